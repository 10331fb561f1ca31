import type { KeyEntry } from '../key-index/key-entry.js';
import type { KeySpace } from '../key-space.js';
import { recordOf } from '../range-read.js';
import { readRecordMeta } from '../record.js';
import { isTombstoneCode } from '../revision-key.js';
import { encodeDeleteEvent, encodePutEvent } from './event-encoding.js';

/**
 * The encoded event of one change, with and without prev_kv. Each form is created when the first watcher
 * needs it, and then shared.
 */
export class ChangeEvent {
  private readonly space: KeySpace;
  private readonly key: string;
  private readonly main: number;
  readonly code: number;
  private readonly record: Buffer;
  /** The key's entry and the address of its previous record, if the caller knows them. */
  private readonly entry: KeyEntry | undefined;
  private readonly previousAddress: number;
  private plain: Buffer | undefined;
  private withPrevious: Buffer | undefined;
  private hasFailed = false;
  private plainList: readonly Buffer[] | undefined;
  private listWithPrevious: readonly Buffer[] | undefined;

  constructor(
    space: KeySpace,
    change: { key: string; main: number; code: number; record: Buffer },
    entry: KeyEntry | undefined,
    previousAddress: number,
  ) {
    this.space = space;
    this.key = change.key;
    this.main = change.main;
    this.code = change.code;
    this.record = change.record;
    this.entry = entry;
    this.previousAddress = previousAddress;
  }

  /** Size of the encoded forms that exist. */
  get sizeBytes(): number {
    const { plain, withPrevious } = this;
    const plainBytes = plain?.length ?? 0;
    if (withPrevious === undefined || withPrevious === plain) return plainBytes;
    return plainBytes + withPrevious.length;
  }

  /** {@link encoded} as a list with one item, which all watchers share. */
  asList(prevKv: boolean): readonly Buffer[] {
    if (prevKv) {
      this.listWithPrevious ??= [this.encoded(true)];
      return this.listWithPrevious;
    }
    this.plainList ??= [this.encoded(false)];
    return this.plainList;
  }

  /**
   * Whether the event can be encoded now. With `prev_kv`, this may need a read from disk, which can fail
   * temporarily. The caller must then try again later.
   */
  isReadable(prevKv: boolean): boolean {
    if (!prevKv || this.withPrevious !== undefined) return true;
    if (this.hasFailed) return false;
    try {
      this.encoded(true);
    } catch {
      this.hasFailed = true;
    }
    return !this.hasFailed;
  }

  encoded(prevKv: boolean): Buffer {
    if (!prevKv) {
      this.plain ??= this.encode(undefined);
      return this.plain;
    }
    if (this.withPrevious === undefined) {
      const previous = this.previous();
      this.withPrevious = previous === undefined ? this.encoded(false) : this.encode(previous);
    }
    return this.withPrevious;
  }

  private encode(previous: Buffer | undefined): Buffer {
    return isTombstoneCode(this.code)
      ? encodeDeleteEvent(this.record, this.main, previous)
      : encodePutEvent(this.record, previous);
  }

  /**
   * The key's previous record; undefined if the key was created by this change or the record is compacted.
   */
  private previous(): Buffer | undefined {
    const { space, main } = this;
    if (main - 1 < space.compactedRevision) return undefined;
    const isPut = !isTombstoneCode(this.code);
    if (isPut && readRecordMeta(this.record).createRevision === main) return undefined;
    if (this.previousAddress !== 0) {
      const known = space.records.inMemory(this.previousAddress);
      if (known !== undefined) return known;
    }
    // An entry is a view of a row, which may belong to another key by now.
    const entry =
      this.entry?.modRevision === main && this.entry.code === this.code
        ? this.entry
        : space.tree.get(this.key);
    return entry === undefined ? undefined : recordOf(space, entry, main - 1);
  }
}
