import { knob, relate } from '../../base/knob.js';
import { Sorter } from '../sorter.js';
import type { KeyRows } from './key-rows.js';
import {
  InnerNode,
  LeafNode,
  NODE_CAPACITY,
  separatorOf,
  type TreeNode,
} from './key-tree-nodes.js';

/** Number of entries or children in a new node. The remaining space is for later insertions. */
const FILL = knob('key-tree-loader.FILL', 48, [3, 4]);
relate('a new node is not too full', () => FILL.value <= NODE_CAPACITY.value);
/** Leaves built per turn of the event loop. */
const LEAVES_PER_TURN = knob('key-tree-loader.LEAVES_PER_TURN', 128, [1]);

/**
 * Builds a tree of all rows from the leaves up, and returns its root; yields every few
 * milliseconds. No row may be free. With one insertion per key, this took two thirds of the start
 * of a large store, mostly because of cache misses on the way down the tree.
 */
export function* buildTree(all: KeyRows, isSorted: boolean): Generator<void, TreeNode> {
  const sorter = isSorted ? undefined : new Sorter(all);
  for (let row = 0; sorter !== undefined && row < all.length; row++) {
    sorter.add(row);
    if (row % (FILL.value * LEAVES_PER_TURN.value) === 0) yield;
  }
  let level: Level = { nodes: [], separators: [] };
  let previous: LeafNode | undefined;
  let nextRow = 0;
  for (const size of evenSizes(all.length)) {
    const leaf = new LeafNode(all);
    for (let index = 0; index < size; index++) leaf.insertAt(index, sorter?.take() ?? nextRow++);
    level.separators.push(previous === undefined ? '' : separatorOf(previous, leaf));
    if (previous !== undefined) previous.next = leaf;
    previous = leaf;
    if (level.nodes.push(leaf) % LEAVES_PER_TURN.value === 0) yield;
  }
  while (level.nodes.length > 1) {
    level = levelAbove(level);
    yield;
  }
  return level.nodes[0] ?? new LeafNode(all);
}

/** The nodes of one depth, each with the separator before it. */
interface Level {
  readonly nodes: TreeNode[];
  readonly separators: string[];
}

/** Divides `count` items as evenly as possible among the fewest nodes of size {@link FILL}. */
function evenSizes(count: number): number[] {
  const nodes = Math.ceil(count / FILL.value);
  const larger = count % nodes;
  const size = Math.floor(count / nodes);
  return Array.from({ length: nodes }, (_, index) => size + (index < larger ? 1 : 0));
}

function levelAbove({ nodes, separators }: Level): Level {
  const above: Level = { nodes: [], separators: [] };
  let start = 0;
  for (const size of evenSizes(nodes.length)) {
    const end = start + size;
    above.nodes.push(new InnerNode(nodes.slice(start, end), separators.slice(start + 1, end)));
    above.separators.push(separators[start] as string);
    start = end;
  }
  return above;
}
