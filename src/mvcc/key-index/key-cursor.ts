import { knob } from '../../base/knob.js';
import type { KeyRange } from '../key-range.js';
import type { KeySpace } from '../key-space.js';
import { recordAt } from '../range-read.js';
import { compareRecordValue, emptyMeta, hashRecordValue, readMetaInto } from '../record.js';
import type { RecordList } from '../record-list.js';
import { isTombstoneCode } from '../revision-key.js';
import { codeOf } from '../sized-code.js';
import type { Slice, Steps } from '../slice.js';
import type { KeyCursor, RecordMeta, StateOptions } from '../types.js';
import { KeyCount } from './key-count.js';
import { ALL_CHANGES, KeyEntry, type LocatedRevision } from './key-entry.js';
import {
  ADDRESS,
  CREATE_REVISION,
  indexInChunk,
  MOD_REVISION,
  NUMBERS_PER_ROW,
  SIZED_CODE,
  VERSION,
} from './key-rows.js';
import type { LeafNode } from './key-tree-nodes.js';

/** The cost of reading a record in memory, in key look-ups. */
const LOOKUPS_PER_VALUE = 2;

/** Keys that a count examines between two looks at the slice, and the cost of each. */
const KEYS_PER_COUNT_STEP = knob('key-cursor.KEYS_PER_COUNT_STEP', 256, [1, 3]);
const LOOKUPS_PER_COUNTED = 3;

const located: LocatedRevision = { main: 0, code: 0 };

/**
 * See {@link KeyCursor}. The tree may change between two turns, so the position is then found again by its
 * key. Reads the rows directly: with an object for each key, a walk took three times as long.
 */
export class TreeCursor implements KeyCursor {
  isAtEnd = false;
  private readonly space: KeySpace;
  private readonly slice: Slice;
  private readonly range: KeyRange;
  private readonly revision: number;
  private readonly changes: number;
  private leaf: LeafNode | undefined;
  /** The next entry of the leaf, and the entry at which the range ends. */
  private index = 0;
  private stop = 0;
  private turn = -1;
  /** The last key that was visited, unless that is the current one, whose row cannot be removed. */
  private skippedKey: string | undefined;
  private isAtCurrent = false;
  /** The row of the current key. */
  private row = 0;
  private numbers: Float64Array | undefined;
  private at = 0;
  /**
   * The key has changed since the state that is read. The index then only knows where the record was at that
   * time.
   */
  private isOlder = false;
  private readonly older = emptyMeta();
  private hasOlder = false;

  constructor(space: KeySpace, range: KeyRange, state: StateOptions, slice: Slice) {
    const { revision, changes = ALL_CHANGES } = state;
    this.space = space;
    this.slice = slice;
    // The smallest key after a given one is the same key with a zero byte appended.
    this.range = range.single ? { ...range, end: `${range.start}\0` } : range;
    this.revision = revision;
    this.changes = changes;
    slice.read(1);
  }

  *count(): Steps<number> {
    const { slice, revision, changes } = this;
    const { tree } = this.space;
    const keys = new KeyCount(tree, this.range, { revision, changes });
    for (;;) {
      const { examinedKeys } = tree;
      const isDone = keys.advance(KEYS_PER_COUNT_STEP.value);
      slice.countLookups((tree.examinedKeys - examinedKeys) * LOOKUPS_PER_COUNTED);
      if (isDone) return keys.count;
      if (slice.isUsedUp) yield;
    }
  }

  next(): boolean {
    const { slice } = this;
    if (this.turn !== slice.turn) this.find();
    while (!slice.isUsedUp) {
      const leaf = this.leaf as LeafNode;
      const { index: from, stop } = this;
      for (let index = from; index < stop; index++) {
        if (!this.select(leaf, index)) continue;
        this.index = index + 1;
        this.isAtCurrent = true;
        this.countExamined(index + 1 - from);
        return true;
      }
      if (stop > from) {
        this.skippedKey = leaf.keyAt(stop - 1);
        this.isAtCurrent = false;
      }
      this.countExamined(stop - from);
      if (!this.enterNextLeaf()) return false;
    }
    return false;
  }

  private countExamined(keys: number): void {
    this.slice.countLookups(keys);
    this.space.tree.examinedKeys += keys;
  }

  /** Makes an entry the current one, if its key exists in the state that is read. */
  private select(leaf: LeafNode, index: number): boolean {
    const row = leaf.rows[index] as number;
    const { numbers } = leaf.all.chunkOf(row);
    const at = indexInChunk(row) * NUMBERS_PER_ROW;
    const modRevision = numbers[at + MOD_REVISION] as number;
    const isNewest =
      modRevision < this.revision ||
      (modRevision === this.revision &&
        codeOf(numbers[at + SIZED_CODE] as number) < this.changes * 2);
    if (isNewest ? (numbers[at + VERSION] as number) === 0 : !this.existed(row)) return false;
    this.row = row;
    this.numbers = numbers;
    this.at = at;
    this.isOlder = !isNewest;
    this.hasOlder = false;
    return true;
  }

  private existed(row: number): boolean {
    const entry = new KeyEntry(this.space.tree.rows, row);
    return entry.locate(this.revision, located, this.changes) && !isTombstoneCode(located.code);
  }

  get key(): string {
    return this.space.tree.rows.keyOf(this.row);
  }

  get createRevision(): number {
    const created = this.number(CREATE_REVISION);
    const isSameLife = created > 0 && created < this.revision;
    return this.isOlder && !isSameLife ? this.olderMeta.createRevision : created;
  }

  get modRevision(): number {
    if (!this.isOlder) return this.number(MOD_REVISION);
    const { entry } = this;
    return entry.mainAt(entry.countUpTo(this.revision, this.changes) - 1);
  }

  get version(): number {
    return this.isOlder ? this.olderMeta.version : this.number(VERSION);
  }

  get lease(): bigint {
    return this.isOlder ? this.olderMeta.lease : this.entry.lease;
  }

  get isInMemory(): boolean {
    return !this.isOlder && this.space.records.has(this.number(ADDRESS));
  }

  private number(column: number): number {
    return (this.numbers as Float64Array)[this.at + column] as number;
  }

  private get entry(): KeyEntry {
    return new KeyEntry(this.space.tree.rows, this.row);
  }

  private get olderMeta(): RecordMeta {
    if (this.hasOlder) return this.older;
    const record = this.record(false);
    readMetaInto(this.older, record, 0, record.length);
    this.hasOlder = true;
    return this.older;
  }

  record(keysOnly: boolean): Buffer {
    const { records } = this.space;
    const fetched = records.fetches;
    const { revision, changes } = this;
    const record = recordAt(this.space, this.entry, { revision, changes, keysOnly });
    this.slice.read(1, records.fetches - fetched);
    return record;
  }

  addTo(list: RecordList, keysOnly: boolean): void {
    if (keysOnly) {
      list.add(this.record(true));
      return;
    }
    const { records } = this.space;
    const fetched = records.fetches;
    const { entry } = this;
    records.addTo(list, entry, entry.countUpTo(this.revision, this.changes) - 1);
    this.slice.read(1, records.fetches - fetched);
  }

  compareValue(value: Buffer): number {
    if (this.isOlder) return compareRecordValue(this.record(false), value);
    const { records } = this.space;
    const fetched = records.fetches;
    const order = records.compareNewest(this.entry, value);
    this.slice.countLookups(LOOKUPS_PER_VALUE);
    if (records.fetches !== fetched) this.slice.read(0, records.fetches - fetched);
    return order;
  }

  valueHash(): number {
    if (this.isOlder) return hashRecordValue(this.record(false));
    const { records } = this.space;
    const fetched = records.fetches;
    const hash = records.hashNewest(this.entry);
    this.slice.countLookups(LOOKUPS_PER_VALUE);
    if (records.fetches !== fetched) this.slice.read(0, records.fetches - fetched);
    return hash;
  }

  private find(): void {
    const lastKey = this.isAtCurrent ? this.key : this.skippedKey;
    const { leaf, index } = this.space.tree.seek(lastKey ?? this.range.start);
    this.turn = this.slice.turn;
    this.enter(leaf, lastKey !== undefined && leaf.hasKeyAt(index, lastKey) ? index + 1 : index);
  }

  private enter(leaf: LeafNode, index: number): void {
    this.leaf = leaf;
    this.index = index;
    this.stop = leaf.stopAt(this.range.end);
  }

  private enterNextLeaf(): boolean {
    const leaf = this.leaf as LeafNode;
    if (this.stop < leaf.length || leaf.next === undefined) {
      this.isAtEnd = true;
      return false;
    }
    this.enter(leaf.next, 0);
    return true;
  }
}
