import { knob } from '../../base/knob.js';
import type { KeyRange } from '../key-range.js';
import { ALL_CHANGES } from './key-entry.js';
import type { KeyTree } from './key-tree.js';
import { type InnerNode, LeafNode, type TreeNode } from './key-tree-nodes.js';

/** Limit of the lists whose last count is remembered, and of the length of their keys. */
const MAX_LISTS = knob('key-count.MAX_LISTS', 64, [1]);
const MAX_LIST_KEY_BYTES = knob('key-count.MAX_LIST_KEY_BYTES', 4096, [8]);

/** A revision, of whose own changes only the first `changes` are visible. */
export interface CountedState {
  readonly revision: number;
  readonly changes: number;
}

/** The last revision that a state contains completely. */
export const completeRevision = ({ revision, changes }: CountedState): number =>
  changes === ALL_CHANGES ? revision : revision - 1;

/**
 * Counts the keys of a range in a state that is not compacted. The tree's counts hold for all nodes in which
 * no key has come or gone since, so only the other leaves are examined.
 *
 * Each page of a list asks for the rest of the range, and would examine those leaves again. So its count is
 * that of the page before, less the keys in between.
 */
export class KeyCount {
  /** Final once {@link advance} has returned true. */
  count = 0;
  readonly #tree: KeyTree;
  readonly #range: KeyRange;
  readonly #state: CountedState;
  /** Names the list of which this may be a page. */
  readonly #list: string | undefined;
  /** What is left to count; the tree may change between two steps. */
  #from: string;
  readonly #end: string | undefined;
  readonly #sign: number = 1;
  #isDone: boolean;
  #maxExamined = 0;

  constructor(tree: KeyTree, range: KeyRange, state: CountedState) {
    const { start, end } = range;
    this.#tree = tree;
    this.#range = range;
    this.#state = state;
    this.#from = start;
    this.#end = end;
    this.#isDone = end !== undefined && start >= end;
    const isPast = state.changes === ALL_CHANGES && tree.root.turnoverRevision > state.revision;
    if (this.#isDone || !isPast || start.length + (end?.length ?? 0) > MAX_LIST_KEY_BYTES.value)
      return;
    this.#list = `${state.revision} ${end ?? ''}`;
    const page = tree.lastPages.get(this.#list);
    if (page === undefined || page.start > start) return;
    this.count = page.count;
    this.#from = page.start;
    this.#end = start;
    this.#sign = -1;
  }

  /** Examines about `maxKeys` keys at most; returns whether the count is complete. */
  advance(maxKeys: number): boolean {
    if (this.#isDone) return true;
    const { root, lastPages, examinedKeys } = this.#tree;
    this.#maxExamined = examinedKeys + maxKeys;
    this.#isDone = this.#add(root, this.#from, this.#end);
    if (!this.#isDone || this.#list === undefined) return this.#isDone;
    lastPages.delete(this.#list);
    lastPages.set(this.#list, { start: this.#range.start, count: this.count });
    if (lastPages.size > MAX_LISTS.value) lastPages.delete(lastPages.keys().next().value as string);
    return true;
  }

  /** A bound is undefined where it lies outside the node. Returns false if the step has ended first. */
  #add(node: TreeNode, from: string | undefined, end: string | undefined): boolean {
    return node instanceof LeafNode
      ? this.#addLeaf(node, from, end)
      : this.#addChildren(node, from, end);
  }

  #addChildren(node: InnerNode, from: string | undefined, end: string | undefined): boolean {
    const first = from === undefined ? -1 : node.childIndex(from);
    const last = end === undefined ? node.length : node.childIndex(end);
    const revision = completeRevision(this.#state);
    for (let at = Math.max(first, 0); at <= last && at < node.length; at++) {
      const child = node.children[at] as TreeNode;
      if (at > first && at < last && child.turnoverRevision <= revision) {
        this.count += this.#sign * (node.liveCounts[at] as number);
        continue;
      }
      if (!this.#add(child, only(at === first, from), only(at === last, end))) return false;
    }
    return true;
  }

  #addLeaf(leaf: LeafNode, from: string | undefined, end: string | undefined): boolean {
    const first = from === undefined ? 0 : leaf.lowerBound(from);
    const stop = leaf.stopAt(end);
    if (first >= stop) return true;
    if (leaf.turnoverRevision <= completeRevision(this.#state)) {
      this.count += this.#sign * (leaf.liveBefore(stop) - leaf.liveBefore(first));
      return true;
    }
    if (this.#tree.examinedKeys >= this.#maxExamined) {
      this.#from = leaf.keyAt(first);
      return false;
    }
    const { revision, changes } = this.#state;
    for (let at = first; at < stop; at++) {
      if (leaf.entryAt(at).isLiveAt(revision, changes)) this.count += this.#sign;
    }
    this.#tree.examinedKeys += stop - first;
    return true;
  }
}

const only = (applies: boolean, bound: string | undefined): string | undefined =>
  applies ? bound : undefined;
