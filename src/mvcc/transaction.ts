import { invariant } from '../base/invariant.js';
import { knob } from '../base/knob.js';
import { DeletionRun } from './deletion-run.js';
import type { ChangeList, KeyChange } from './key-change.js';
import type { KeyEntry } from './key-index/key-entry.js';
import type { TreePosition } from './key-index/key-tree.js';
import { type LeafNode, NODE_CAPACITY } from './key-index/key-tree-nodes.js';
import { type KeyRange, type KeySpan, keyRange } from './key-range.js';
import type { KeySpace } from './key-space.js';
import { countLive } from './range-read.js';
import { readRecordMeta } from './record.js';
import type { WriteTransaction } from './types.js';

/**
 * Limit of changes that are listed for the watchers. A list of some millions would not fit into V8's heap. With
 * more changes, watchers read them from the store.
 */
const MAX_LISTED_CHANGES = knob('transaction.MAX_LISTED_CHANGES', 100_000, [1, 3, 8]);

/** The check runs in one turn, which 100,000 changes would stretch to 300 ms. */
const MAX_CHECKED_CHANGES = 1000;

/** A range with so many keys is deleted in runs. For fewer, a run costs more than it saves. */
const MIN_RUN_KEYS = knob('transaction.MIN_RUN_KEYS', 256, [1, 1, 3]);
/** A run of single keys gets its memory in advance, without knowing how many will follow. */
const MAX_OPEN_RUN_KEYS = knob('transaction.MAX_OPEN_RUN_KEYS', 4096, [1, 2]);

const extended = (span: KeySpan, { key }: Pick<KeyChange, 'key'>): KeySpan =>
  key >= span.first && key <= span.last
    ? span
    : { first: key < span.first ? key : span.first, last: key > span.last ? key : span.last };

const endsOf = (run: DeletionRun): [KeyChange, KeyChange] => [
  run.changeAt(0),
  run.changeAt(run.length - 1),
];

/** The changes of both lists, in the order in which they were made. */
function* merged(singles: readonly KeyChange[], runs: readonly DeletionRun[]) {
  let next = 0;
  let sub = 0;
  for (const run of runs) {
    for (; sub < run.firstSub; sub++) yield singles[next++] as KeyChange;
    yield* run.changes();
    sub += run.length;
  }
  while (next < singles.length) yield singles[next++] as KeyChange;
}

/** See {@link WriteTransaction}. Changes are made in the index at once; no other code runs in between. */
export class Transaction implements WriteTransaction {
  private readonly space: KeySpace;
  private readonly onCommit: (transaction: Transaction) => void;
  private readonly base: number;
  /** The listed changes: single ones, and runs. */
  private readonly log: KeyChange[] = [];
  private runs: DeletionRun[] | undefined = undefined;
  /** The run that single deletions join. It is closed before any other operation. */
  private openRun: { readonly run: DeletionRun; readonly maxLength: number } | undefined =
    undefined;
  /** The number of single deletions of ascending keys since any other operation, and the last key. */
  private ascendingKeys = 0;
  private lastDeletedKey = '';
  changes = 0;
  /** Number of operations so far, whether they found a key or not. */
  puts = 0;
  deletes = 0;
  /** Total size of the keys and values that were put. */
  putBytes = 0;

  constructor(space: KeySpace, onCommit: (transaction: Transaction) => void) {
    this.space = space;
    this.onCommit = onCommit;
    this.base = space.revision;
  }

  get revision(): number {
    return this.changes > 0 ? this.base + 1 : this.base;
  }

  /** All changes; undefined if there are too many. */
  get listedChanges(): ChangeList | undefined {
    const { changes, log, runs } = this;
    if (changes > MAX_LISTED_CHANGES.value) return undefined;
    return runs === undefined
      ? log
      : { length: changes, [Symbol.iterator]: () => merged(log, runs) };
  }

  /** The first and the last changed key. Known only if not all changes are listed. */
  changedSpan: KeySpan | undefined = undefined;

  private note(change: KeyChange): void {
    if (++this.changes <= MAX_LISTED_CHANGES.value) this.log.push(change);
    else this.noteUnlisted([change]);
  }

  /** Its changes are already counted. */
  private keepRun(run: DeletionRun): void {
    this.space.records.keepRun(run);
    if (this.changes <= MAX_LISTED_CHANGES.value) {
      this.runs ??= [];
      this.runs.push(run);
    } else this.noteUnlisted(endsOf(run));
  }

  private noteUnlisted(changes: readonly [KeyChange, ...KeyChange[]]): void {
    const { key } = changes[0];
    this.changedSpan ??= this.log
      .concat(this.runs?.flatMap(endsOf) ?? [])
      .reduce(extended, { first: key, last: key });
    this.changedSpan = changes.reduce(extended, this.changedSpan);
  }

  put(key: string, value: Uint8Array, lease: bigint): void {
    this.endSingleDeletions();
    this.puts++;
    this.putBytes += key.length + value.length;
    this.note(this.space.put(this.base + 1, this.changes, key, value, lease));
  }

  deleteRange(start: string, end: string): number {
    const before = this.changes;
    if (end === '') this.deleteKey(start);
    else this.deleteSome(start, end, Number.POSITIVE_INFINITY);
    return this.changes - before;
  }

  private deleteKey(key: string): void {
    this.deletes++;
    const entry = this.space.tree.get(key);
    if (entry?.isLive !== true) return;
    if (key < this.lastDeletedKey) this.endSingleDeletions();
    this.lastDeletedKey = key;
    if (++this.ascendingKeys > MIN_RUN_KEYS.value) this.deleteInOpenRun(entry);
    else this.note(this.space.delete(this.base + 1, this.changes, entry));
    this.space.tree.adjustLive(key, -1, this.base + 1);
  }

  /** The revocation of a lease deletes its keys one by one, and they may be all that fit into the memory. */
  private deleteInOpenRun(entry: KeyEntry): void {
    if (this.openRun === undefined) {
      const maxLength = Math.min(this.ascendingKeys, MAX_OPEN_RUN_KEYS.value);
      this.openRun = { run: new DeletionRun(this.base + 1, this.changes, maxLength), maxLength };
    }
    const { run, maxLength } = this.openRun;
    this.space.deleteInRun(run, entry);
    this.changes++;
    if (run.length === maxLength) this.closeRun();
  }

  private closeRun(): void {
    if (this.openRun !== undefined) this.keepRun(this.openRun.run);
    this.openRun = undefined;
  }

  private endSingleDeletions(): void {
    this.closeRun();
    this.ascendingKeys = 0;
  }

  deleteSome(start: string, end: string, limit: number): string | undefined {
    this.endSingleDeletions();
    const range = keyRange(start, end);
    // The walk ends after the leaf in which it reaches the limit.
    const most = Math.min(countLive(this.space, range), limit + NODE_CAPACITY.value);
    const run =
      most >= MIN_RUN_KEYS.value ? new DeletionRun(this.base + 1, this.changes, most) : undefined;
    const next = this.deleteFromLeaves(range, limit, run);
    if (run !== undefined && run.length > 0) {
      this.changes += run.length;
      this.keepRun(run);
    }
    if (next === undefined) this.deletes++;
    return next;
  }

  /**
   * Deleting marks entries and does not change the structure of the tree, so the walk can continue. It skips
   * leaves with only deleted keys, because a transaction may delete the same large range many times.
   */
  private deleteFromLeaves(range: KeyRange, limit: number, run?: DeletionRun): string | undefined {
    const { tree } = this.space;
    let position = tree.seekLive(range.start);
    for (let seen = 0; position !== undefined;) {
      const { leaf, index }: TreePosition = position;
      const stop: number = leaf.stopAt(range.end);
      seen += stop - index;
      this.deleteFromLeaf(leaf, index, stop, run);
      const { next } = leaf;
      if (stop < leaf.length || next === undefined) break;
      if (seen >= limit) return next.keyAt(0);
      position = next.live > 0 ? { leaf: next, index: 0 } : tree.seekLive(next.keyAt(0));
    }
    return undefined;
  }

  private deleteFromLeaf(leaf: LeafNode, from: number, below: number, run?: DeletionRun): void {
    if (leaf.live === 0) return;
    const { space } = this;
    let count = 0;
    for (let index = from; index < below; index++) {
      if (!leaf.isLiveAt(index)) continue;
      count++;
      if (run !== undefined) space.deleteInRun(run, leaf.entryAt(index));
      else this.note(space.delete(this.base + 1, this.changes, leaf.entryAt(index)));
    }
    if (count > 0) space.tree.adjustLive(leaf.keyAt(from), -count, this.base + 1);
  }

  /** A costly check: the index says of the keys changed last what their last records say. */
  checkAgainstIndex(): void {
    const last = [...(this.runs?.flatMap(endsOf) ?? []), ...this.log.slice(-MAX_CHECKED_CHANGES)];
    for (const { key, main, code, record } of new Map(
      last.map((change) => [change.key, change]),
    ).values()) {
      const entry = this.space.tree.get(key);
      invariant(entry?.modRevision === main, 'a changed key is in the index');
      // A key may have been put again by a change that is not listed.
      if (!entry.isLive || entry.code !== code) continue;
      const { createRevision, version, lease } = readRecordMeta(record);
      const isSame =
        entry.createRevision === createRevision &&
        entry.version === version &&
        entry.lease === lease;
      invariant(isSame, 'index and record agree');
    }
  }

  commit(): number {
    this.endSingleDeletions();
    this.onCommit(this);
    return this.revision;
  }
}
