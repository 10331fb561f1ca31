import { childPrefixOf } from '../../base/prefix-of.js';
import type { KeyTree } from '../key-index/key-tree.js';
import type { LeafNode } from '../key-index/key-tree-nodes.js';
import type { Slice, Steps } from '../slice.js';
import { endOfPrefix, type KeyInterval } from './prefixes.js';
import type { PrefixUsage, UsageResult } from './usage-result.js';
import type { VersionCount } from './version-count.js';

/** The cost of starting a prefix, in key look-ups. There can be a prefix for each key. */
const LOOKUPS_PER_PREFIX = 2;

/** Counts keys in their order. Only one prefix is open at a time, however many there are. */
export class UsageCount {
  readonly #tree: KeyTree;
  readonly #prefix: string;
  readonly #delimiter: string;
  readonly #versions: VersionCount;
  readonly #result: UsageResult;
  readonly #slice: Slice;
  #current: PrefixUsage;

  constructor(
    tree: KeyTree,
    { prefix, delimiter }: { readonly prefix: string; readonly delimiter: string },
    versions: VersionCount,
    result: UsageResult,
    slice: Slice,
  ) {
    this.#tree = tree;
    this.#prefix = prefix;
    this.#delimiter = delimiter;
    this.#versions = versions;
    this.#result = result;
    this.#slice = slice;
    this.#current = result.open('', true);
  }

  /** Intervals must be added in ascending order, without overlaps. */
  *add({ start, end }: KeyInterval): Steps<void> {
    let from: string | undefined = start;
    while (from !== undefined) {
      // The tree may have changed since the last turn.
      const { leaf, index } = this.#tree.seek(from);
      from = yield* this.#addLeaves(leaf, index, end);
      if (from !== undefined && this.#slice.isUsedUp) yield;
    }
  }

  /** Ends the current prefix. */
  close(): void {
    this.#result.add(this.#current);
  }

  /** Counts until the interval or the turn ends; returns where to continue. */
  *#addLeaves(first: LeafNode, firstIndex: number, end: string): Steps<string | undefined> {
    let index = firstIndex;
    for (let leaf: LeafNode | undefined = first; leaf !== undefined; leaf = leaf.next) {
      if (this.#slice.isUsedUp) return leaf.keyFrom(index);
      const stop = leaf.stopAt(end);
      while (index < stop) {
        const prefixStop = this.#enterPrefix(leaf, index, stop);
        while (index < prefixStop) {
          const older = this.#versions.addKey(this.#current, leaf.rows[index++] as number);
          if (older === undefined) continue;
          const next = `${leaf.keyAt(index - 1)}\0`;
          yield* this.#versions.addOlder(this.#current, older);
          return next;
        }
      }
      if (stop < leaf.length) return undefined;
      index = 0;
    }
    return undefined;
  }

  /** Makes the prefix of a key the current one; returns where it ends in the leaf. */
  #enterPrefix(leaf: LeafNode, index: number, stop: number): number {
    const key = leaf.keyAt(index);
    if (this.#current.isKey || !key.startsWith(this.#current.name)) {
      this.close();
      const child = childPrefixOf(key, this.#prefix, this.#delimiter);
      this.#slice.countLookups(LOOKUPS_PER_PREFIX);
      this.#current = this.#result.open(child ?? key, child === undefined);
    }
    const { name, isKey } = this.#current;
    if (isKey) return index + 1;
    const hasPrefix = (at: number): boolean => leaf.all.startsWith(leaf.rows[at] as number, name);
    if (hasPrefix(stop - 1)) return stop;
    return hasPrefix(index + 1) ? leaf.lowerBound(endOfPrefix(name)) : index + 1;
  }
}
