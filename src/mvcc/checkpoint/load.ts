import { type Clock, nextTurn } from '../../base/clock.js';
import { trimIndex } from '../compaction/index-trim.js';
import { KeyTree } from '../key-index/key-tree.js';
import type { CheckpointStore } from '../types.js';
import { type CheckpointHeader, decodeHeader, IndexDecoder } from './format.js';

/** Each field is a compaction's revision, or -1 if there has been none. */
export interface Compactions {
  /** The last compaction that has begun to remove records. */
  readonly removing: number;
  /** The last one that has removed all of them. */
  readonly finished: number;
}

/** The rules that decide whether a checkpoint still describes the records on disk. */
export class CheckpointLoader {
  readonly #file: CheckpointStore;
  readonly #clock: Clock;

  constructor(file: CheckpointStore, clock: Clock) {
    this.#file = file;
    this.#clock = clock;
  }

  /**
   * The index at the checkpoint's revision; undefined if there is none. `finished` is the revision
   * of the last finished compaction.
   * @throws Error if it is damaged, stale, or belongs to another store
   */
  async load(finished: number): Promise<{ tree: KeyTree; revision: number } | undefined> {
    const compactions = { removing: this.#file.removalRevision, finished };
    const tree = new KeyTree();
    const decoder = new IndexDecoder(tree);
    let header: CheckpointHeader | undefined;
    for await (const block of this.#file.read()) {
      if (header !== undefined) decoder.add(block);
      header ??= decodeHeader(block);
      if (this.isStale(header, compactions))
        throw new Error('it is older than the last compaction');
    }
    if (header === undefined) return undefined;
    for (const _ of tree.finishLoad(true)) await nextTurn(this.#clock);
    // A compaction has since removed records that the checkpoint still lists.
    if (finished > header.finishedCompaction) {
      for (const _ of trimIndex(tree, finished)) await nextTurn(this.#clock);
    }
    return { tree, revision: header.revision };
  }

  /**
   * A compaction beyond the checkpoint may have removed a deletion that came after it. Nothing would
   * then say that the key is gone, and it would come back. One that is only scheduled has removed
   * nothing, and is resumed after the start.
   */
  isStale({ revision }: CheckpointHeader, { removing, finished }: Compactions): boolean {
    return Math.max(removing, finished) > revision;
  }
}
