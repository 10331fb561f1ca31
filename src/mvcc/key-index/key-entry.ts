import { invariant } from '../../base/invariant.js';
import { valueLengthIn } from '../record.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf, sizedCode, sizeOf } from '../sized-code.js';
import {
  ADDRESS,
  CREATE_REVISION,
  HISTORY_CHUNK_REVISIONS,
  type HistoryChunk,
  type KeyRows,
  MOD_REVISION,
  NUMBERS_PER_ROW,
  ROWS_PER_CHUNK,
  type RowChunk,
  SIZED_CODE,
  VERSION,
} from './key-rows.js';

/** Means all changes of a revision. It is a small integer in V8, which needs no heap object. */
export const ALL_CHANGES = 2 ** 30 - 1;

/** One revision of a key; {@link KeyEntry.locate} fills it. */
export interface LocatedRevision {
  main: number;
  code: number;
}

/**
 * A view of a key's row in the index: the newest revision in full, and the position of older ones. It is
 * created on demand and must not be kept, because after a compaction the row may belong to another key.
 */
export class KeyEntry {
  private readonly chunk: RowChunk;
  /** The position of the row in its chunk. */
  private readonly index: number;

  constructor(rows: KeyRows, row: number) {
    this.chunk = rows.chunkOf(row);
    this.index = rows.indexOf(row);
  }

  /** The number of the row. */
  get row(): number {
    return this.chunk.firstRow + this.index;
  }

  get key(): string {
    return this.chunk.keys[this.index] as string;
  }

  /** Main revision of the newest change. */
  get modRevision(): number {
    return this.chunk.numbers[this.index * NUMBERS_PER_ROW + MOD_REVISION] as number;
  }

  /** Code of the newest change. */
  get code(): number {
    return codeOf(this.sizedCode);
  }

  /** Size of the newest record. */
  get sizeBytes(): number {
    return sizeOf(this.sizedCode);
  }

  /** Length of the newest value; the record is not read for it. */
  get valueLength(): number {
    return valueLengthIn(this.sizeBytes, this);
  }

  /** Code and size in one number, see `sized-code.ts`. */
  get sizedCode(): number {
    return this.chunk.numbers[this.index * NUMBERS_PER_ROW + SIZED_CODE] as number;
  }

  get createRevision(): number {
    return this.chunk.numbers[this.index * NUMBERS_PER_ROW + CREATE_REVISION] as number;
  }

  /** 0: deleted. */
  get version(): number {
    return this.chunk.numbers[this.index * NUMBERS_PER_ROW + VERSION] as number;
  }

  /** 0n: none. */
  get lease(): bigint {
    return this.chunk.leases?.get(this.index) ?? 0n;
  }

  /** The address of the newest record in the value log; it may have been dropped there. */
  get address(): number {
    return this.chunk.numbers[this.index * NUMBERS_PER_ROW + ADDRESS] as number;
  }

  set address(address: number) {
    this.chunk.numbers[this.index * NUMBERS_PER_ROW + ADDRESS] = address;
  }

  /** All revisions except the newest. Read only; the returned list does not change when the key changes. */
  get olderRevisions(): HistoryChunk | undefined {
    return this.history;
  }

  private get history(): HistoryChunk | undefined {
    return this.chunk.histories?.[this.index];
  }

  private set history(history: HistoryChunk | undefined) {
    const { chunk } = this;
    if (history === undefined && chunk.histories === undefined) return;
    chunk.histories ??= new Array<HistoryChunk | undefined>(ROWS_PER_CHUNK).fill(undefined);
    chunk.histories[this.index] = history;
  }

  get isLive(): boolean {
    return this.version > 0;
  }

  /**
   * Adds a put or a delete (version 0) as the newest revision; the previous one becomes history. `address`
   * and `sizeBytes` belong to the new record.
   */
  change(
    main: number,
    code: number,
    createRevision: number,
    version: number,
    lease: bigint,
    address: number,
    sizeBytes: number,
  ): void {
    const { numbers } = this.chunk;
    const at = this.index * NUMBERS_PER_ROW;
    const before = numbers[at + MOD_REVISION] as number;
    invariant(main >= before, "a key's revisions rise", main, before);
    if (before !== 0) this.remember(before, numbers[at + SIZED_CODE] as number);
    numbers[at + MOD_REVISION] = main;
    numbers[at + SIZED_CODE] = sizedCode(code, sizeBytes);
    numbers[at + CREATE_REVISION] = createRevision;
    numbers[at + VERSION] = version;
    numbers[at + ADDRESS] = address;
    if (lease !== 0n || this.chunk.leases !== undefined) this.setLease(lease);
  }

  private setLease(lease: bigint): void {
    const { chunk, index } = this;
    chunk.leases ??= new Map();
    if (lease === 0n) chunk.leases.delete(index);
    else chunk.leases.set(index, lease);
  }

  private remember(main: number, sized: number): void {
    const chunk = this.history;
    if (chunk === undefined || chunk.pairs.length >= HISTORY_CHUNK_REVISIONS * 2) {
      this.history = { pairs: [main, sized], older: chunk };
    } else {
      chunk.pairs.push(main, sized);
    }
  }

  /**
   * Whether the key has not changed after `revision`. Of the changes in `revision` itself, only the first
   * `changes` are considered.
   */
  isNewestAt(revision: number, changes = ALL_CHANGES): boolean {
    const { modRevision } = this;
    if (modRevision !== revision) return modRevision < revision;
    return this.code < changes * 2;
  }

  /**
   * Finds the newest change up to `revision`, including deletions. Of the changes in `revision` itself, only
   * the first `changes` are considered. Returns false if there is none.
   */
  locate(revision: number, found: LocatedRevision, changes = ALL_CHANGES): boolean {
    if (this.isNewestAt(revision, changes)) {
      found.main = this.modRevision;
      found.code = this.code;
      return true;
    }
    for (let chunk = this.history; chunk !== undefined; chunk = chunk.older) {
      if (!isSeen(chunk.pairs, 0, revision, changes)) continue;
      const position = lastPairAt(chunk.pairs, revision, changes);
      found.main = chunk.pairs[position] as number;
      found.code = codeOf(chunk.pairs[position + 1] as number);
      return true;
    }
    return false;
  }

  /** Whether the key existed at `revision`; `changes` as in {@link locate}. */
  isLiveAt(revision: number, changes = ALL_CHANGES): boolean {
    if (this.isNewestAt(revision, changes)) return this.version > 0;
    if (this.history === undefined) return false;
    return this.locate(revision, scratch, changes) && isPut(scratch.code);
  }

  /** Size of the record at `revision`; 0 if the key did not exist then. */
  sizeAt(revision: number): number {
    if (this.modRevision <= revision) return this.isLive ? this.sizeBytes : 0;
    for (let chunk = this.history; chunk !== undefined; chunk = chunk.older) {
      if ((chunk.pairs[0] as number) > revision) continue;
      const sized = chunk.pairs[lastPairAt(chunk.pairs, revision) + 1] as number;
      return isPut(codeOf(sized)) ? sizeOf(sized) : 0;
    }
    return 0;
  }

  /** Whether the key was deleted in `revision`, even if it was written again there. */
  wasDeletedIn(revision: number): boolean {
    if (this.modRevision === revision && !isPut(this.code)) return true;
    for (let chunk = this.history; chunk !== undefined; chunk = chunk.older) {
      for (let position = chunk.pairs.length - 2; position >= 0; position -= 2) {
        const main = chunk.pairs[position] as number;
        if (main < revision) return false;
        if (main === revision && !isPut(codeOf(chunk.pairs[position + 1] as number))) return true;
      }
    }
    return false;
  }

  /**
   * Removes old revisions for a compaction at `revision`: of the changes up to it, only the newest is kept,
   * unless it is a deletion in an earlier revision. Returns what is kept (see {@link Kept}).
   */
  compact(revision: number): Kept {
    if (this.modRevision <= revision) {
      this.history = undefined;
      // A restore with --bump-revision leaves a put without a key and version. etcd keeps it, and it is in the hash.
      if (isPut(this.code)) return Kept.put;
      return this.modRevision === revision ? Kept.tombstone : Kept.nothingAndDead;
    }
    return this.compactHistory(revision);
  }

  private compactHistory(revision: number): Kept {
    let newer: HistoryChunk | undefined;
    let chunk = this.history;
    while (chunk !== undefined && (chunk.pairs[0] as number) > revision) {
      newer = chunk;
      chunk = chunk.older;
    }
    if (chunk === undefined) return Kept.nothing;
    const position = lastPairAt(chunk.pairs, revision);
    const tombstone = !isPut(codeOf(chunk.pairs[position + 1] as number));
    const drop = tombstone && (chunk.pairs[position] as number) < revision;
    const rest = chunk.pairs.slice(drop ? position + 2 : position);
    const trimmed = rest.length === 0 ? undefined : { pairs: rest, older: undefined };
    if (newer === undefined) this.history = trimmed;
    else newer.older = trimmed;
    if (drop) return Kept.nothing;
    return tombstone ? Kept.tombstone : Kept.put;
  }

  /** All revisions, oldest first, for tests and checks. */
  revisions(): LocatedRevision[] {
    const all: LocatedRevision[] = [{ main: this.modRevision, code: this.code }];
    for (let chunk = this.history; chunk !== undefined; chunk = chunk.older) {
      for (let position = chunk.pairs.length - 2; position >= 0; position -= 2) {
        all.push({
          main: chunk.pairs[position] as number,
          code: codeOf(chunk.pairs[position + 1] as number),
        });
      }
    }
    return all.reverse();
  }
}

/** What a compaction keeps of a key at or below its revision. */
export const Kept = {
  /** Nothing is kept, but there are newer changes. */
  nothing: 0,
  put: 1,
  /** A deletion exactly at the revision is kept. */
  tombstone: 2,
  /** Nothing is kept and there are no newer changes, so the entry is removed. */
  nothingAndDead: 3,
} as const;
export type Kept = (typeof Kept)[keyof typeof Kept];

const scratch: LocatedRevision = { main: 0, code: 0 };

const isPut = (code: number): boolean => !isTombstoneCode(code);

/**
 * Whether the change at `position` is at or below `revision`; of the changes in `revision`, only the first
 * `changes` count.
 */
function isSeen(
  pairs: readonly number[],
  position: number,
  revision: number,
  changes: number,
): boolean {
  const main = pairs[position] as number;
  if (main !== revision) return main < revision;
  return codeOf(pairs[position + 1] as number) < changes * 2;
}

/** The position of the last pair for which {@link isSeen} is true. There must be one. */
function lastPairAt(pairs: readonly number[], revision: number, changes = ALL_CHANGES): number {
  let low = 0;
  let high = pairs.length / 2 - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (isSeen(pairs, middle * 2, revision, changes)) low = middle;
    else high = middle - 1;
  }
  return low * 2;
}
