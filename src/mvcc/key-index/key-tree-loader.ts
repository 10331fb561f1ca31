import type { KeyRows } from './key-rows.js';
import { type Run, RunMerge, sortedRun } from './key-runs.js';
import { InnerNode, LeafNode, type TreeNode } from './key-tree-nodes.js';

/** Keys that are sorted at once: some milliseconds. */
const RUN_KEYS = 8192;
/** Number of entries or children in a new node. The remaining room is for later insertions. */
const FILL = 48;
/** Leaves built per turn of the event loop. */
const LEAVES_PER_SLICE = 128;

/**
 * Builds a tree from unsorted keys: sorts them in runs, merges the runs, and builds full nodes from the
 * leaves up. With one insertion per key, this took two thirds of the start of a large store, mostly because
 * of cache misses on the way down the tree.
 */
export class KeyTreeLoader {
  private readonly all: KeyRows;
  private readonly runs: Run[] = [];
  private keys: string[] = [];
  private rows: number[] = [];

  constructor(all: KeyRows) {
    this.all = all;
  }

  /** Adds a key. Each key may be added only once. */
  add(key: string, row: number): void {
    this.keys.push(key);
    this.rows.push(row);
    if (this.keys.length === RUN_KEYS) this.closeRun();
  }

  /** Builds the tree and returns its root; yields every few milliseconds. */
  *build(): Generator<void, TreeNode> {
    if (this.keys.length > 0) this.closeRun();
    const count = this.runs.reduce((sum, run) => sum + run.keys.length, 0);
    let nodes: TreeNode[] = yield* this.leaves(count);
    while (nodes.length > 1) {
      nodes = innerNodes(nodes);
      yield;
    }
    return nodes[0] ?? new LeafNode(this.all, [], [], undefined);
  }

  private closeRun(): void {
    this.runs.push(sortedRun(this.keys, this.rows));
    this.keys = [];
    this.rows = [];
  }

  private *leaves(count: number): Generator<void, LeafNode[]> {
    const merge = new RunMerge(this.runs);
    const leaves: LeafNode[] = [];
    for (const size of evenSizes(count)) {
      const keys: string[] = [];
      const rows: number[] = [];
      for (let taken = 0; taken < size; taken++) {
        keys.push(merge.key);
        rows.push(merge.row);
        merge.advance();
      }
      const leaf = new LeafNode(this.all, keys, rows, undefined);
      const previous = leaves.at(-1);
      if (previous !== undefined) previous.next = leaf;
      leaves.push(leaf);
      if (leaves.length % LEAVES_PER_SLICE === 0) yield;
    }
    return leaves;
  }
}

/** Divides `count` items as evenly as possible among the smallest number of nodes of size {@link FILL}. */
function evenSizes(count: number): number[] {
  const nodes = Math.ceil(count / FILL);
  const larger = count % nodes;
  const size = Math.floor(count / nodes);
  return Array.from({ length: nodes }, (_, index) => size + (index < larger ? 1 : 0));
}

/** Creates the level above `children`, of which there must be at least two. */
function innerNodes(children: readonly TreeNode[]): InnerNode[] {
  const nodes: InnerNode[] = [];
  let start = 0;
  for (const size of evenSizes(children.length)) {
    const own = children.slice(start, start + size);
    nodes.push(new InnerNode(own, own.slice(1).map(lowestKey)));
    start += size;
  }
  return nodes;
}

function lowestKey(node: TreeNode): string {
  let lowest = node;
  while (lowest instanceof InnerNode) lowest = lowest.children[0] as TreeNode;
  return lowest.keys[0] as string;
}
