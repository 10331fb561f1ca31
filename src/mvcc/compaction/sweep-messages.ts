/** The messages between a sweep thread and its owner. */
import type { TableDirectory } from '../../storage/backend/index.js';
import type { KeyValueHash } from '../types.js';
import type { RevisionLists } from './kept-revisions.js';
import type { SweepBounds } from './sweep.js';

/** The data with which the thread starts. */
export interface SweepTask extends SweepBounds {
  readonly directory: TableDirectory;
  readonly kept: RevisionLists;
  /** How many records are processed between two pauses, and how long a pause is. */
  readonly batchLimit: number;
  readonly sleepIntervalMs: number;
}

/** To the thread: `true` means that the removals were received, so continue; `false` means stop. */
export type SweepAnswer = boolean;

/** From the thread. */
export type SweepMessage =
  /**
   * Records to remove, and how many records were processed since the last message. The thread waits for an
   * answer.
   */
  | { readonly removals: PackedRemovals; readonly lookedAt: number }
  /** All records have been processed. */
  | { readonly hash: KeyValueHash };

/** A list of records in two arrays that can be transferred to another thread without copying. */
export interface PackedRemovals {
  /** For each record {@link SLOT_BYTES} bytes: its bucket key, padded with zeros. */
  readonly keys: Uint8Array<ArrayBuffer>;
  /** For each record: the size of its key and of its value. */
  readonly sizes: Uint32Array<ArrayBuffer>;
}

/** The length of the longest revision key. */
export const SLOT_BYTES = 18;

/** Collects records to be removed, for sending. */
export class RemovalList {
  length = 0;
  private keys = new Uint8Array(INITIAL_REMOVALS * SLOT_BYTES);
  private sizes = new Uint32Array(INITIAL_REMOVALS * 2);

  add(key: Uint8Array, valueSizeBytes: number): void {
    if ((this.length + 1) * 2 > this.sizes.length) this.grow();
    const slot = this.length * SLOT_BYTES;
    for (let at = 0; at < key.length; at++) this.keys[slot + at] = key[at] as number;
    this.sizes[this.length * 2] = key.length;
    this.sizes[this.length * 2 + 1] = valueSizeBytes;
    this.length++;
  }

  private grow(): void {
    const keys = new Uint8Array(this.keys.length * 2);
    keys.set(this.keys);
    this.keys = keys;
    const sizes = new Uint32Array(this.sizes.length * 2);
    sizes.set(this.sizes);
    this.sizes = sizes;
  }

  /** Returns the records added since the last call. */
  take(): PackedRemovals {
    const taken = {
      keys: this.keys.slice(0, this.length * SLOT_BYTES),
      sizes: this.sizes.slice(0, this.length * 2),
    };
    this.length = 0;
    return taken;
  }
}

const INITIAL_REMOVALS = 1024;
