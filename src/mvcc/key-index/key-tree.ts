import { KeyEntry } from './key-entry.js';
import { KeyRows } from './key-rows.js';
import { KeyTable } from './key-table.js';
import { buildTree } from './key-tree-loader.js';
import {
  InnerNode,
  LeafNode,
  NODE_CAPACITY,
  NODE_MINIMUM,
  noteTurnover,
  separatorOf,
  type TreeNode,
} from './key-tree-nodes.js';

/** The result of a split, which the parent node has to insert. */
interface Split {
  separator: string;
  right: TreeNode;
}

/** A position in the tree; valid until the tree changes. */
export interface TreePosition {
  leaf: LeafNode;
  index: number;
}

/**
 * The ordered index: a B+tree from key to {@link KeyEntry}. Its nodes contain the number of keys that exist
 * at the newest revision, so counting a range takes O(log n); etcd visits every key.
 *
 * A hash table finds single keys faster. Nothing in the tree is an object per key: a leaf holds row
 * numbers, and only the separators between leaves are strings.
 *
 * Anybody who creates or deletes a key must adjust the counts with {@link adjustLive}.
 */
export class KeyTree {
  root: TreeNode;
  /** How many keys reads of ranges have looked at, to find or to count them. */
  examinedKeys = 0;
  /** For `KeyCount`: the last page of each recent list, with the number of keys from its start on. */
  readonly lastPages = new Map<string, { readonly start: string; readonly count: number }>();
  readonly rows = new KeyRows();
  private readonly table = new KeyTable(this.rows);
  /**
   * The leaf of the last insertion. It is used to fill leaves completely when keys arrive in ascending order.
   */
  private lastLeaf: LeafNode | undefined;

  constructor() {
    this.root = new LeafNode(this.rows);
  }

  /** Number of entries, including those of deleted keys. */
  get size(): number {
    return this.rows.totals.rows;
  }

  /** Number of keys that exist at the newest revision. */
  get live(): number {
    return this.root.live;
  }

  get(key: string): KeyEntry | undefined {
    const row = this.table.find(key);
    return row === undefined ? undefined : new KeyEntry(this.rows, row);
  }

  /** Creates an entry for a new key. Fill it, then insert or load it. */
  create(key: string): KeyEntry {
    return new KeyEntry(this.rows, this.rows.add(key));
  }

  /** The position of the first entry whose key is equal to or greater than `key`. */
  seek(key: string): TreePosition {
    const leaf = this.leafFor(key);
    return { leaf, index: leaf.lowerBound(key) };
  }

  /**
   * The first position from `key` on in a leaf that contains existing keys; skips leaves with only deleted
   * keys. Undefined if there is none.
   */
  seekLive(key: string): TreePosition | undefined {
    const leaf = liveLeaf(this.root, key);
    return leaf === undefined ? undefined : { leaf, index: leaf.lowerBound(key) };
  }

  /** The last key before `end`, including deleted keys; undefined if there is none. */
  lastBelow(end: string): string | undefined {
    return lastBelow(this.root, end);
  }

  /** Number of existing keys before `key`; undefined means all. */
  liveBelow(key: string | undefined): number {
    if (key === undefined) return this.live;
    let live = 0;
    let node = this.root;
    while (node instanceof InnerNode) {
      const index = node.childIndex(key);
      for (let before = 0; before < index; before++) live += node.liveCounts[before] as number;
      node = node.children[index] as TreeNode;
    }
    return live + node.liveBefore(node.lowerBound(key));
  }

  /** Inserts the entry that {@link create} has made for `key`. */
  insert(key: string, entry: KeyEntry): void {
    this.table.add(entry.row);
    const split = this.insertBelow(this.root, key, entry);
    if (split !== undefined) this.root = new InnerNode([this.root, split.right], [split.separator]);
  }

  /** Adds a row to a new tree. Until {@link finishLoad}, only {@link get} finds it. */
  load(row: number): void {
    this.table.add(row);
  }

  /**
   * Builds the tree from the loaded rows; `isSorted` says that they came in the order of their keys.
   * Run the generator to its end, with turns of the event loop in between.
   */
  *finishLoad(isSorted: boolean): Generator<void, void> {
    this.root = yield* buildTree(this.rows, isSorted);
  }

  /**
   * Changes the count of existing keys in the leaf of `key`: +1 for a created key, -1 for a deleted one, or a
   * larger number for several keys of that leaf. `revision` is that of the change.
   */
  adjustLive(key: string, change: number, revision: number): void {
    let node = this.root;
    while (node instanceof InnerNode) {
      const index = node.childIndex(key);
      node.liveCounts[index] = (node.liveCounts[index] as number) + change;
      noteTurnover(node, revision);
      node = node.children[index] as TreeNode;
    }
    node.live += change;
    noteTurnover(node, revision);
  }

  /** Removes the entry of `key`, which has no older versions and no lease; returns false if there is none. */
  remove(key: string): boolean {
    const row = this.table.delete(key);
    if (row === undefined) return false;
    this.removeBelow(this.root, key);
    this.rows.remove(row);
    this.lastLeaf = undefined;
    if (this.root instanceof InnerNode && this.root.length === 1) {
      this.root = this.root.children[0] as TreeNode;
    }
    return true;
  }

  private leafFor(key: string): LeafNode {
    let node = this.root;
    while (node instanceof InnerNode) node = node.children[node.childIndex(key)] as TreeNode;
    return node;
  }

  private insertBelow(node: TreeNode, key: string, entry: KeyEntry): Split | undefined {
    if (node instanceof LeafNode) return this.insertIntoLeaf(node, key, entry.row);
    const index = node.childIndex(key);
    const child = node.children[index] as TreeNode;
    const split = this.insertBelow(child, key, entry);
    noteTurnover(node, child.turnoverRevision);
    if (split === undefined) {
      if (entry.isLive) node.liveCounts[index] = (node.liveCounts[index] as number) + 1;
      return undefined;
    }
    node.recount(index);
    node.insertChild(index + 1, split.separator, split.right);
    if (node.length <= NODE_CAPACITY.value) return undefined;
    // Keys that arrive in ascending order always split the last child. The full part then never grows again,
    // so leave it full.
    const atEnd = index + 2 === node.length;
    return node.split(atEnd ? node.length - NODE_MINIMUM.value : node.length >>> 1);
  }

  private insertIntoLeaf(leaf: LeafNode, key: string, row: number): Split | undefined {
    const index = leaf === this.lastLeaf ? leaf.stopAt(key) : leaf.lowerBound(key);
    const continuesRun = leaf === this.lastLeaf && index === leaf.length;
    leaf.insertAt(index, row);
    this.lastLeaf = leaf;
    if (leaf.length <= NODE_CAPACITY.value) return undefined;
    const right = leaf.splitAt(continuesRun ? leaf.length - 1 : leaf.length >>> 1);
    if (continuesRun) this.lastLeaf = right;
    return { separator: separatorOf(leaf, right), right };
  }

  private removeBelow(node: TreeNode, key: string): void {
    if (node instanceof LeafNode) {
      node.removeAt(node.lowerBound(key));
      return;
    }
    const index = node.childIndex(key);
    const child = node.children[index] as TreeNode;
    this.removeBelow(child, key);
    node.recount(index);
    if (child.length < NODE_MINIMUM.value && node.length > 1)
      repair(node, index === 0 ? 0 : index - 1);
  }
}

function lastBelow(node: TreeNode, end: string): string | undefined {
  if (node instanceof LeafNode) {
    const index = node.lowerBound(end);
    return index === 0 ? undefined : node.keyAt(index - 1);
  }
  // After removals, a separator can be greater than all keys to its right. Then the previous child contains
  // the last key.
  for (let index = node.childIndex(end); index >= 0; index--) {
    const key = lastBelow(node.children[index] as TreeNode, end);
    if (key !== undefined) return key;
  }
  return undefined;
}

/** The first leaf with existing keys that may contain some from `key` on. */
function liveLeaf(node: TreeNode, key: string): LeafNode | undefined {
  if (node instanceof LeafNode) return node.live > 0 ? node : undefined;
  for (let index = node.childIndex(key); index < node.length; index++) {
    if (node.liveCounts[index] === 0) continue;
    const leaf = liveLeaf(node.children[index] as TreeNode, key);
    if (leaf !== undefined) return leaf;
  }
  return undefined;
}

/**
 * Merges the children at `index` and `index + 1`, or distributes their items evenly if they do not fit into
 * one.
 */
function repair(parent: InnerNode, index: number): void {
  const left = parent.children[index] as TreeNode;
  const right = parent.children[index + 1] as TreeNode;
  const joins = left.length + right.length <= NODE_CAPACITY.value;
  if (left instanceof LeafNode && right instanceof LeafNode) {
    if (joins) left.absorb(right);
    else {
      left.balance(right);
      parent.separators[index] = separatorOf(left, right);
    }
  } else if (left instanceof InnerNode && right instanceof InnerNode) {
    left.absorb(parent.separators[index] as string, right);
    if (!joins) {
      const half = left.split(left.length >>> 1);
      parent.children[index + 1] = half.right;
      parent.separators[index] = half.separator;
    }
  }
  parent.recount(index);
  if (joins) parent.removeChild(index + 1);
  else parent.recount(index + 1);
}
