import { knob, relate } from '../../base/knob.js';
import { KeyEntry } from './key-entry.js';
import type { KeyRows } from './key-rows.js';

/** Maximum number of entries in a leaf and of children in an inner node. */
export const NODE_CAPACITY = knob('key-tree-nodes.NODE_CAPACITY', 64, [4, 5]);
/** A node with fewer is merged with a neighbour, or takes over some of its items. */
export const NODE_MINIMUM = knob('key-tree-nodes.NODE_MINIMUM', 16, [2]);
relate(
  'both halves of a split node are large enough',
  () => 2 * NODE_MINIMUM.value <= NODE_CAPACITY.value,
);

export type TreeNode = LeafNode | InnerNode;

/** A leaf of the tree: the rows of its keys, in key order. Leaves form a linked list. */
export class LeafNode {
  readonly all: KeyRows;
  /** The first {@link length} are in use. One more than the capacity fits, until the leaf is split. */
  readonly rows = new Int32Array(NODE_CAPACITY.value + 1);
  length = 0;
  next: LeafNode | undefined = undefined;
  /** Number of entries whose key exists at the newest revision. */
  live = 0;
  /** None of its keys was created or deleted after this revision, so {@link live} holds from there on. */
  turnoverRevision = 0;

  constructor(all: KeyRows) {
    this.all = all;
  }

  /** The entry at `index`. */
  entryAt(index: number): KeyEntry {
    return new KeyEntry(this.all, this.rows[index] as number);
  }

  /** A new string with the key at `index`, which must be below {@link length}. */
  keyAt(index: number): string {
    return this.all.keyOf(this.rows[index] as number);
  }

  /** Whether there is an entry at `index`, and it has this key. */
  hasKeyAt(index: number, key: string): boolean {
    return index < this.length && this.all.hasKey(this.rows[index] as number, key);
  }

  /** The key at `index`, or at the end of this leaf the first of the next one, if there is any. */
  keyFrom(index: number): string | undefined {
    return index < this.length ? this.keyAt(index) : this.next?.keyAt(0);
  }

  isLiveAt(index: number): boolean {
    return this.all.isLive(this.rows[index] as number);
  }

  /**
   * The index of the first key that is equal to or greater than `key`. Keys between two others share
   * with `key` what both of those do, so that part is not compared again.
   */
  lowerBound(key: string): number {
    const { all, rows } = this;
    let low = 0;
    let high = this.length;
    let lowCommon = 0;
    let highCommon = 0;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const row = rows[middle] as number;
      const common = all.commonLength(row, key, Math.min(lowCommon, highCommon));
      if (all.isBelow(row, key, common)) {
        low = middle + 1;
        lowCommon = common;
      } else {
        high = middle;
        highCommon = common;
      }
    }
    return low;
  }

  /** Like {@link lowerBound}, and faster for a key that is usually beyond this leaf; undefined: no end. */
  stopAt(end: string | undefined): number {
    const { all, length } = this;
    if (end === undefined || length === 0) return length;
    const last = this.rows[length - 1] as number;
    return all.isBelow(last, end, all.commonLength(last, end, 0)) ? length : this.lowerBound(end);
  }

  /** Whether none of its keys exists at `revision` or later. */
  isEmptyFrom(revision: number): boolean {
    return this.live === 0 && this.turnoverRevision <= revision;
  }

  /** Number of existing keys before `index`. */
  liveBefore(index: number): number {
    if (this.live === this.length) return index;
    let live = 0;
    for (let at = 0; at < index; at++) if (this.isLiveAt(at)) live++;
    return live;
  }

  insertAt(index: number, row: number): void {
    const { rows } = this;
    for (let at = this.length++; at > index; at--) rows[at] = rows[at - 1] as number;
    rows[index] = row;
    if (this.all.isLive(row)) this.live++;
    noteTurnover(this, this.all.turnoverRevision(row));
  }

  removeAt(index: number): void {
    if (this.isLiveAt(index)) this.live--;
    this.rows.copyWithin(index, index + 1, this.length--);
  }

  /** Moves the entries from `index` on to a new leaf, which becomes the next one. */
  splitAt(index: number): LeafNode {
    const right = new LeafNode(this.all);
    right.next = this.next;
    this.next = right;
    this.#keep(index, right);
    return right;
  }

  /** Takes over all entries of the next leaf. */
  absorb(right: LeafNode): void {
    this.#keep(this.length + right.length, right);
    this.next = right.next;
  }

  /** Distributes the entries evenly between this leaf and the next one. */
  balance(right: LeafNode): void {
    this.#keep((this.length + right.length) >>> 1, right);
  }

  /** Of the entries of both leaves, the first `count` come to this one, the others to `right`. */
  #keep(count: number, right: LeafNode): void {
    const moved = Math.abs(count - this.length);
    if (count < this.length) {
      right.rows.copyWithin(moved, 0, right.length);
      for (let at = 0; at < moved; at++) right.rows[at] = this.rows[count + at] as number;
    } else {
      for (let at = 0; at < moved; at++) this.rows[this.length + at] = right.rows[at] as number;
      right.rows.copyWithin(0, moved, right.length);
    }
    const live = this.live + right.live;
    right.length += this.length - count;
    this.length = count;
    right.live = 0;
    for (let at = 0; at < right.length; at++) if (right.isLiveAt(at)) right.live++;
    this.live = live - right.live;
    noteTurnover(this, right.turnoverRevision);
    noteTurnover(right, this.turnoverRevision);
  }
}

/** A key below the node was created or deleted at `revision`. */
export function noteTurnover(node: TreeNode, revision: number): void {
  if (revision > node.turnoverRevision) node.turnoverRevision = revision;
}

/** The shortest text above all keys of one leaf, and not above any of the next. */
export function separatorOf(left: LeafNode, right: LeafNode): string {
  const first = right.keyAt(0);
  const common = left.all.commonLength(left.rows[left.length - 1] as number, first, 0);
  // A slice would keep the whole key on the heap.
  return Buffer.from(first, 'latin1').toString('latin1', 0, common + 1);
}

/** An inner node: its children in key order, with the number of existing keys below each. */
export class InnerNode {
  readonly children: TreeNode[];
  /** `separators[i]` is greater than all keys of child i, and not greater than any key of child i + 1. */
  readonly separators: string[];
  /** A copy of the children's counts, so that counting reads one array instead of 64 objects. */
  readonly liveCounts: number[];
  /** At least that of each child. */
  turnoverRevision = 0;

  constructor(children: TreeNode[], separators: string[]) {
    this.children = children;
    this.separators = separators;
    this.liveCounts = children.map((child) => child.live);
    for (const child of children) noteTurnover(this, child.turnoverRevision);
  }

  get live(): number {
    let live = 0;
    for (const count of this.liveCounts) live += count;
    return live;
  }

  get length(): number {
    return this.children.length;
  }

  /** The index of the child that contains `key`, or would contain it. */
  childIndex(key: string): number {
    const { separators } = this;
    let low = 0;
    let high = separators.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((separators[middle] as string) <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  insertChild(index: number, separator: string, child: TreeNode): void {
    this.children.splice(index, 0, child);
    this.separators.splice(index - 1, 0, separator);
    this.liveCounts.splice(index, 0, child.live);
  }

  /** Removes the child at `index` (not the first one) and the separator before it. */
  removeChild(index: number): void {
    this.children.splice(index, 1);
    this.separators.splice(index - 1, 1);
    this.liveCounts.splice(index, 1);
  }

  recount(index: number): void {
    this.liveCounts[index] = (this.children[index] as TreeNode).live;
  }

  /** Moves the upper half to a new node; returns that node and the separator between the two. */
  split(index: number): { separator: string; right: InnerNode } {
    const separator = this.separators[index - 1] as string;
    const right = new InnerNode(this.children.slice(index), this.separators.slice(index));
    this.children.length = index;
    this.separators.length = index - 1;
    this.liveCounts.length = index;
    return { separator, right };
  }

  /** Takes over all children of the next node; `separator` is the one between the two. */
  absorb(separator: string, right: InnerNode): void {
    this.children.push(...right.children);
    this.separators.push(separator, ...right.separators);
    this.liveCounts.push(...right.liveCounts);
    noteTurnover(this, right.turnoverRevision);
  }
}
