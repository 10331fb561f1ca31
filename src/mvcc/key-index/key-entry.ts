import { invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import { valueLengthIn } from '../record.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf, sizedCode, sizeOf } from '../sized-code.js';
import { Histories, MAIN, SIZED } from './histories.js';
import {
  ADDRESS,
  CREATE_REVISION,
  indexInChunk,
  type KeyRows,
  MOD_REVISION,
  NUMBERS_PER_ROW,
  type RowChunk,
  rowsPerChunk,
  SIZED_CODE,
  VERSION,
} from './key-rows.js';

/** Means all changes of a revision. It is a small integer in V8, which needs no heap object. */
export const ALL_CHANGES = 2 ** 30 - 1;

/** Up to this length, a loop over the bytes is faster than a native call. */
const SHORT_KEY_BYTES = knob('key-entry.SHORT_KEY_BYTES', 64, [4]);

/** One revision of a key; {@link KeyEntry.locate} fills it. */
export interface LocatedRevision {
  main: number;
  code: number;
}

/**
 * A view of a key's row in the index: the newest version in full, and revision and size of older
 * ones. It is created on demand and must not be kept, because after a compaction the row may belong
 * to another key. Versions have positions from 0, the oldest; a compaction shifts them.
 */
export class KeyEntry {
  readonly #chunk: RowChunk;
  /** The position of the row in its chunk. */
  readonly #index: number;

  constructor(rows: KeyRows, row: number) {
    this.#chunk = rows.chunkOf(row);
    this.#index = indexInChunk(row);
  }

  /** The number of the row. */
  get row(): number {
    return this.#chunk.firstRow + this.#index;
  }

  /** Creates a string. */
  get key(): string {
    const { keys } = this.#chunk;
    const offset = keys.offsetOf(this.#index);
    return keys.bufferOf(this.#index).toString('latin1', offset, offset + this.keyLength);
  }

  copyKeyTo(target: Buffer, at: number): void {
    const { keys } = this.#chunk;
    const source = keys.bufferOf(this.#index);
    const start = keys.offsetOf(this.#index);
    const length = keys.lengthOf(this.#index);
    if (length > SHORT_KEY_BYTES.value) source.copy(target, at, start, start + length);
    else for (let n = 0; n < length; n++) target[at + n] = source[start + n] as number;
  }

  get keyLength(): number {
    return this.#chunk.keys.lengthOf(this.#index);
  }

  /** Main revision of the newest change. It never goes back. */
  get modRevision(): number {
    return this.#number(MOD_REVISION);
  }

  /** Code of the newest change. */
  get code(): number {
    return codeOf(this.#number(SIZED_CODE));
  }

  /** Size of the newest record. */
  get sizeBytes(): number {
    return sizeOf(this.#number(SIZED_CODE));
  }

  /** Length of the newest value; the record is not read for it. */
  get valueLength(): number {
    return valueLengthIn(this.sizeBytes, this);
  }

  get createRevision(): number {
    return this.#number(CREATE_REVISION);
  }

  /** 0: deleted. */
  get version(): number {
    return this.#number(VERSION);
  }

  /** 0n: none. */
  get lease(): bigint {
    return this.#chunk.leases?.[this.#index] ?? 0n;
  }

  /** The address of the newest record in the value log; it may have been dropped there. Negative: see `Records.takeFetched`. */
  get address(): number {
    return this.#number(ADDRESS);
  }

  set address(address: number) {
    this.#chunk.numbers[this.#index * NUMBERS_PER_ROW + ADDRESS] = address;
  }

  get isLive(): boolean {
    return this.version > 0;
  }

  /** Number of versions before the newest, which is therefore the position of the newest. */
  get olderCount(): number {
    return this.#chunk.histories?.count(this.#index) ?? 0;
  }

  #number(column: number): number {
    return this.#chunk.numbers[this.#index * NUMBERS_PER_ROW + column] as number;
  }

  /** The main revision of the version at a position. */
  mainAt(position: number): number {
    if (position === this.olderCount) return this.modRevision;
    return (this.#chunk.histories as Histories).numberAt(this.#index, position, MAIN);
  }

  /** Code and size of the version at a position in one number, see `sized-code.ts`. */
  sizedAt(position: number): number {
    if (position === this.olderCount) return this.#number(SIZED_CODE);
    return (this.#chunk.histories as Histories).numberAt(this.#index, position, SIZED);
  }

  /**
   * Adds a put or a delete (version 0) as the newest version. `address` and `sizeBytes` belong to
   * the new record.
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
    const chunk = this.#chunk;
    const { numbers } = chunk;
    const at = this.#index * NUMBERS_PER_ROW;
    const before = numbers[at + MOD_REVISION] as number;
    invariant(main >= before, "a key's revisions rise", main, before);
    if (before !== 0) {
      chunk.histories ??= new Histories(rowsPerChunk());
      chunk.histories.push(this.#index, before, numbers[at + SIZED_CODE] as number);
      chunk.totals.olderVersions++;
    }
    if (before !== 0 || isTombstoneCode(code)) chunk.markGarbage(this.#index, true);
    numbers[at + MOD_REVISION] = main;
    numbers[at + SIZED_CODE] = sizedCode(code, sizeBytes);
    numbers[at + CREATE_REVISION] = createRevision;
    numbers[at + VERSION] = version;
    numbers[at + ADDRESS] = address;
    if (lease !== 0n || chunk.leases !== undefined) this.#setLease(lease);
  }

  /** Call it before {@link change} if many keys of the index are about to change. */
  expectManyChanges(): void {
    this.#chunk.histories?.expectMany(this.#index);
  }

  /** Call it before the row is freed. */
  forgetLease(): void {
    if (this.lease !== 0n) this.#setLease(0n);
  }

  #setLease(lease: bigint): void {
    const chunk = this.#chunk;
    const change = Number(lease !== 0n) - Number(this.lease !== 0n);
    chunk.totals.leasedKeys += change;
    chunk.totals.leasedKeyBytes += change * this.keyLength;
    chunk.leases ??= new BigInt64Array(rowsPerChunk());
    chunk.leases[this.#index] = lease;
  }

  /**
   * Whether the key has not changed after `revision`. Of the changes in `revision` itself, only the
   * first `changes` are considered.
   */
  isNewestAt(revision: number, changes = ALL_CHANGES): boolean {
    const { modRevision } = this;
    if (modRevision !== revision) return modRevision < revision;
    return this.code < changes * 2;
  }

  /** Number of versions up to `revision`; `changes` as in {@link isNewestAt}. */
  countUpTo(revision: number, changes = ALL_CHANGES): number {
    let high = this.olderCount;
    if (this.isNewestAt(revision, changes)) return high + 1;
    const histories = this.#chunk.histories as Histories;
    let low = 0;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const main = histories.numberAt(this.#index, middle, MAIN);
      const isSeen =
        main === revision
          ? codeOf(histories.numberAt(this.#index, middle, SIZED)) < changes * 2
          : main < revision;
      if (isSeen) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Number of versions before the given one, which a compaction may have removed meanwhile. */
  countBefore(main: number, sized: number): number {
    return this.countUpTo(main, Math.floor(codeOf(sized) / 2));
  }

  /** Finds the newest change up to `revision`, also a deletion; returns false if there is none. */
  locate(revision: number, found: LocatedRevision, changes = ALL_CHANGES): boolean {
    const count = this.countUpTo(revision, changes);
    if (count === 0) return false;
    found.main = this.mainAt(count - 1);
    found.code = codeOf(this.sizedAt(count - 1));
    return true;
  }

  /** Whether the key existed at `revision`. */
  isLiveAt(revision: number, changes = ALL_CHANGES): boolean {
    if (this.isNewestAt(revision, changes)) return this.version > 0;
    const count = this.countUpTo(revision, changes);
    return count > 0 && !this.#isDeletionAt(count - 1);
  }

  /** Size of the record at `revision`; 0 if the key did not exist then. */
  sizeAt(revision: number): number {
    return this.isLiveAt(revision) ? sizeOf(this.sizedAt(this.countUpTo(revision) - 1)) : 0;
  }

  /** Whether the key was deleted in `revision`, even if it was written again there. */
  wasDeletedIn(revision: number): boolean {
    for (let at = this.countUpTo(revision) - 1; at >= 0 && this.mainAt(at) === revision; at--) {
      if (this.#isDeletionAt(at)) return true;
    }
    return false;
  }

  /**
   * How many of the oldest versions a compaction at `revision` removes: of those up to it, only the
   * newest stays, unless it is a deletion in an earlier revision. (A restore with `--bump-revision`
   * leaves a put without a key and version. etcd keeps it, and it is in the hash.)
   */
  deadCount(revision: number): number {
    const count = this.countUpTo(revision);
    if (count === 0) return 0;
    return this.#isDeletionAt(count - 1) && this.mainAt(count - 1) < revision ? count : count - 1;
  }

  /** Forgets the oldest versions, at most {@link olderCount}. */
  dropOldest(count: number): void {
    const chunk = this.#chunk;
    if (count === 0 || chunk.histories === undefined) return;
    chunk.histories.drop(this.#index, count);
    chunk.totals.olderVersions -= count;
    if (chunk.histories.isEmpty) chunk.histories = undefined;
    chunk.markGarbage(this.#index, this.olderCount > 0 || isTombstoneCode(this.code));
  }

  #isDeletionAt(position: number): boolean {
    return isTombstoneCode(codeOf(this.sizedAt(position)));
  }
}
