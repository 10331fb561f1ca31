import { type Clock, nextTurn } from '../../base/clock.js';
import { trimIndex } from '../compaction/index-trim.js';
import { KeyTree } from '../key-index/key-tree.js';
import type { CheckpointStore } from '../types.js';
import { type CheckpointHeader, decodeHeader, IndexDecoder } from './format.js';

/** The revisions of the store's last compactions; -1: none. */
export interface Compactions {
  readonly scheduled: number;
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
   * The index at the checkpoint's revision; undefined if there is none.
   * @throws Error if it is damaged, stale, or belongs to another store
   */
  async load(compactions: Compactions): Promise<{ tree: KeyTree; revision: number } | undefined> {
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
    // A compaction has removed records since, of which the checkpoint still knows.
    if (compactions.finished > header.finishedCompaction) {
      for (const _ of trimIndex(tree, compactions.finished)) await nextTurn(this.#clock);
    }
    return { tree, revision: header.revision };
  }

  /**
   * A compaction beyond the checkpoint may have removed a deletion that came after it. Nothing would
   * then say that the key is gone, and it would come back.
   */
  isStale({ revision }: CheckpointHeader, { scheduled, finished }: Compactions): boolean {
    return Math.max(scheduled, finished) > revision;
  }
}
