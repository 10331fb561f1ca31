/** The part of a compaction that happens in the index. Each generator yields after a few milliseconds. */
import { knob } from '../../base/knob.js';
import { KeyEntry } from '../key-index/key-entry.js';
import type { KeyTree } from '../key-index/key-tree.js';
import { codeOf } from '../sized-code.js';
import { RevisionCollector, type RevisionLists } from './kept-revisions.js';

const VERSIONS_PER_TURN = knob('index-trim.VERSIONS_PER_TURN', 8192, [1, 5]);
/** Removing a key from table and tree takes as long as dropping this many versions. */
const VERSIONS_PER_REMOVAL = 4;

/** Called for each version that leaves the index. */
export interface DropListener {
  add(main: number, sized: number): void;
}

/** Drops what a compaction at `revision` removes. Visits only keys with a history or a deletion. */
export function* trimIndex(
  tree: KeyTree,
  revision: number,
  dropped?: DropListener,
): Generator<void, void> {
  const { rows } = tree;
  let work = 0;
  for (let row = rows.nextWithGarbage(0); row < rows.length; row = rows.nextWithGarbage(row)) {
    const entry = new KeyEntry(rows, row);
    const deadCount = entry.deadCount(revision);
    const count = Math.min(deadCount, VERSIONS_PER_TURN.value);
    for (let at = 0; at < count; at++) dropped?.add(entry.mainAt(at), entry.sizedAt(at));
    const isGone = count > entry.olderCount;
    entry.dropOldest(isGone ? count - 1 : count);
    if (isGone) {
      // In a checkpoint, a deleted key can have the lease of a later put (`checkpoint/format.ts`).
      entry.forgetLease();
      tree.remove(entry.key);
    }
    // A long history takes several turns.
    if (count === deadCount) row++;
    work += 1 + count + (isGone ? VERSIONS_PER_REMOVAL : 0);
    if (work < VERSIONS_PER_TURN.value) continue;
    work = 0;
    yield;
  }
}

/** The changes up to `revision` that are left after {@link trimIndex}. Visits every key. */
export function* keptRevisions(
  { rows }: KeyTree,
  revision: number,
): Generator<void, RevisionLists> {
  const kept = new RevisionCollector();
  for (let row = 0; row < rows.length; row++) {
    if (row % VERSIONS_PER_TURN.value === VERSIONS_PER_TURN.value - 1) yield;
    const entry = new KeyEntry(rows, row);
    const isFree = entry.modRevision === 0;
    if (!isFree && entry.mainAt(0) <= revision) kept.add(entry.mainAt(0), codeOf(entry.sizedAt(0)));
  }
  return kept.take();
}
