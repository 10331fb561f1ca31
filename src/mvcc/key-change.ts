import type { KeyEntry } from './key-index/key-entry.js';

/** One change of a transaction, in the form that the watch hub receives. */
export interface KeyChange {
  readonly key: string;
  readonly main: number;
  readonly code: number;
  /** The encoded record. */
  readonly record: Buffer;
  /** The key's entry, if it is at hand. */
  readonly entry: KeyEntry | undefined;
  /** The memory address of the key's previous record, which may have been dropped; 0 if unknown or none. */
  readonly previousAddress: number;
}

/** The changes of a transaction, in their order. */
export interface ChangeList extends Iterable<KeyChange> {
  readonly length: number;
}
