import { invariant } from '../base/invariant.js';
import type { KeyEntry } from './key-index/key-entry.js';
import type { TreePosition } from './key-index/key-tree.js';
import type { LeafNode } from './key-index/key-tree-nodes.js';
import { type KeySpan, keyRange } from './key-range.js';
import type { KeyChange, KeySpace } from './key-space.js';
import { readRange } from './range-read.js';
import { readRecordMeta } from './record.js';
import type { RangeOptions, RangeResult, WriteTransaction } from './types.js';

/**
 * Limit of changes that are listed for the watchers. A list of some millions would not fit into V8's heap. With
 * more changes, watchers read them from the store.
 */
const MAX_LISTED_CHANGES = 100_000;

/** The check runs in one turn, which 100,000 changes would stretch to 300 ms. */
const MAX_CHECKED_CHANGES = 1000;

const extended = (span: KeySpan, { key }: Pick<KeyChange, 'key'>): KeySpan =>
  key >= span.first && key <= span.last
    ? span
    : { first: key < span.first ? key : span.first, last: key > span.last ? key : span.last };

/** See {@link WriteTransaction}. Changes are made in the index at once; no other code runs in between. */
export class Transaction implements WriteTransaction {
  private readonly space: KeySpace;
  private readonly onCommit: (transaction: Transaction) => void;
  private readonly base: number;
  private readonly log: KeyChange[] = [];
  changes = 0;
  /** Number of operations so far, whether they found a key or not. */
  ranges = 0;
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
  get listedChanges(): readonly KeyChange[] | undefined {
    return this.log.length === this.changes ? this.log : undefined;
  }

  /** The first and the last changed key. Known only if not all changes are listed. */
  changedSpan: KeySpan | undefined = undefined;

  private note(change: KeyChange): void {
    if (this.changes++ < MAX_LISTED_CHANGES) {
      this.log.push(change);
      return;
    }
    this.changedSpan ??= this.log.reduce(extended, { first: change.key, last: change.key });
    this.changedSpan = extended(this.changedSpan, change);
  }

  put(key: string, value: Uint8Array, lease: bigint): void {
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
    this.deleteEntry(entry);
    this.space.tree.adjustLive(key, -1);
  }

  /**
   * Deleting marks entries and does not change the structure of the tree, so the walk can continue. It skips
   * leaves with only deleted keys, because a transaction may delete the same large range many times.
   */
  deleteSome(start: string, end: string, limit: number): string | undefined {
    const range = keyRange(start, end);
    const { tree } = this.space;
    let position = tree.seekLive(start);
    for (let seen = 0; position !== undefined; ) {
      const { leaf, index }: TreePosition = position;
      const stop: number = leaf.stopAt(range.end);
      seen += stop - index;
      this.deleteFromLeaf(leaf, index, stop);
      const next: string | undefined = leaf.next?.keyAt(0);
      if (stop < leaf.length || next === undefined) break;
      if (seen >= limit) return next;
      position = tree.seekLive(next);
    }
    this.deletes++;
    return undefined;
  }

  private deleteFromLeaf(leaf: LeafNode, from: number, below: number): void {
    if (leaf.live === 0) return;
    const before = this.changes;
    for (let index = from; index < below; index++) {
      if (leaf.isLiveAt(index)) this.deleteEntry(leaf.entryAt(index));
    }
    const count = this.changes - before;
    if (count > 0) this.space.tree.adjustLive(leaf.keyAt(from), -count);
  }

  private deleteEntry(entry: KeyEntry): void {
    this.note(this.space.delete(this.base + 1, this.changes, entry));
  }

  range(options: RangeOptions): RangeResult {
    this.ranges++;
    return readRange(this.space, options, this.revision);
  }

  /** A costly check: the index says of the keys changed last what their last records say. */
  checkAgainstIndex(): void {
    for (const { key, main, record } of new Map(
      this.log.slice(-MAX_CHECKED_CHANGES).map((change) => [change.key, change]),
    ).values()) {
      const entry = this.space.tree.get(key);
      invariant(entry?.modRevision === main, 'a changed key is in the index');
      if (!entry.isLive) continue;
      const { createRevision, version, lease } = readRecordMeta(record);
      const isSame =
        entry.createRevision === createRevision &&
        entry.version === version &&
        entry.lease === lease;
      invariant(isSame, 'index and record agree');
    }
  }

  commit(): number {
    this.onCommit(this);
    return this.revision;
  }
}
