import { type Clock, nextTurn } from '../base/clock.js';
import { knob } from '../base/knob.js';
import { SharedWork } from '../base/shared-work.js';
import { Bucket } from '../storage/backend/index.js';
import { CompactedError, FutureRevisionError, StoreClosedError } from './errors.js';
import type { KeyEntry, LocatedRevision } from './key-index/key-entry.js';
import type { LeafNode } from './key-index/key-tree-nodes.js';
import type { KeySpace } from './key-space.js';
import { type KeepTest, KeyValueHasher } from './key-value-hasher.js';
import { readRecordKey } from './record.js';
import { RevisionGaps } from './revision-gaps.js';
import { encodeMainRevision, isTombstoneCode } from './revision-key.js';
import type { RevisionPins } from './revision-pins.js';
import type { KeyValueHash, RecordStore } from './types.js';

/** Number of compaction hashes that are kept, in memory only. */
export const MAX_STORED = 10;
/** Index entries processed per turn of the event loop. */
const ENTRIES_PER_TURN = knob('hashes.ENTRIES_PER_TURN', 20_000, [1]);

export interface HashesDependencies {
  space: KeySpace;
  store: RecordStore;
  pins: RevisionPins;
  clock: Clock;
  /** Resolves when the content can be read; waits if it is being replaced. */
  whenReadable: () => Promise<void>;
}

/** Computes the hashes for HashKV, and keeps those that compactions have computed. */
export class Hashes {
  private readonly dependencies: HashesDependencies;
  private readonly work = new SharedWork<KeyValueHash>();
  private stored: KeyValueHash[] = [];

  constructor(dependencies: HashesDependencies) {
    this.dependencies = dependencies;
  }

  /** The hashes of the latest compactions, ordered by revision. */
  get ofCompactions(): readonly KeyValueHash[] {
    return this.stored;
  }

  /** Stores the hash of a compaction. `anyKept` is what {@link anyKept} said before it. */
  remember(hash: KeyValueHash, anyKept: boolean): KeyValueHash {
    const complete = withKeys(hash, anyKept);
    this.stored = [...this.stored, complete]
      .sort((a, b) => a.hashRevision - b.hashRevision)
      .slice(-MAX_STORED);
    return complete;
  }

  forgetAll(): void {
    this.stored = [];
  }

  /**
   * The hash at a revision; 0 means the current one. Rejects with {@link CompactedError}, {@link
   * FutureRevisionError}, and RequestTooManyRequests: each hash reads all records, which slows down others
   * that need the disk.
   */
  async at(asked: number): Promise<KeyValueHash> {
    return this.remembered(asked) ?? this.work.run(asked, () => this.computeAt(asked));
  }

  /**
   * The stored hash of a compaction, if there is one. Throws if no hash can exist for this revision, or no
   * longer.
   */
  private remembered(asked: number): KeyValueHash | undefined {
    const remembered = this.stored.find((hash) => hash.hashRevision === asked);
    if (remembered !== undefined) return remembered;
    const { space } = this.dependencies;
    if (asked > 0 && asked < space.compactedRevision) {
      throw new CompactedError(space.compactedRevision);
    }
    if (asked > space.revision) throw new FutureRevisionError(space.revision);
    return undefined;
  }

  private async computeAt(asked: number): Promise<KeyValueHash> {
    // The store may have been compacted or replaced since the request.
    await this.dependencies.whenReadable();
    const remembered = this.remembered(asked);
    if (remembered !== undefined) return remembered;
    const { space, pins } = this.dependencies;
    const release = pins.pin(space.compactedRevision);
    try {
      return await this.compute(asked === 0 ? space.revision : asked, space.compactedRevision);
    } finally {
      release();
    }
  }

  private async compute(revision: number, compactRevision: number): Promise<KeyValueHash> {
    const { space, store } = this.dependencies;
    const { epoch } = space;
    const anyKept = await this.anyKept(revision);
    // If no change is kept at this revision, hash what the last compaction left.
    const keepRevision = anyKept ? revision : compactRevision;
    const hasher = new KeyValueHasher(compactRevision, revision, keptAt(space, keepRevision));
    const range = { lt: encodeMainRevision(Math.max(revision, 0) + 1) };
    const gaps = new RevisionGaps(0);
    for await (const batch of store.scan(Bucket.key, range)) {
      if (gaps.isIn(batch, compactRevision)) await store.checkComplete?.();
      if (space.epoch !== epoch) throw new StoreClosedError();
      for (const [key, record] of batch) hasher.add(key, record);
    }
    if (gaps.isAtEnd(revision + 1, compactRevision)) await store.checkComplete?.();
    return withKeys(hasher.result(), anyKept);
  }

  /**
   * Whether any change is kept at a revision. A key that was deleted and written again in exactly that
   * revision has none: the first generation of the key that reaches the revision ends with the deletion.
   */
  async anyKept(revision: number): Promise<boolean> {
    const { space, clock } = this.dependencies;
    const found = { main: 0, code: 0 };
    const isKept = (entry: KeyEntry): boolean =>
      entry.locate(revision, found) &&
      !isTombstoneCode(found.code) &&
      !entry.wasDeletedIn(revision);
    let resumeAt: string | undefined = '';
    while (resumeAt !== undefined) {
      let leaf: LeafNode | undefined = space.tree.seek(resumeAt).leaf;
      resumeAt = undefined;
      for (let seen = 0; leaf !== undefined; leaf = leaf.next) {
        for (let index = 0; index < leaf.length; index++) {
          if (isKept(leaf.entryAt(index))) return true;
        }
        seen += leaf.length;
        if (seen < ENTRIES_PER_TURN.value) continue;
        resumeAt = leaf.next?.keyAt(0);
        break;
      }
      if (resumeAt !== undefined) await nextTurn(clock);
    }
    return false;
  }
}

const withKeys = (hash: KeyValueHash, anyKept: boolean): KeyValueHash =>
  anyKept ? hash : { ...hash, isEmpty: true };

/**
 * The test for the changes that are kept at a revision: for each key, the newest put up to it, unless a
 * deletion follows.
 */
function keptAt(space: KeySpace, revision: number): KeepTest {
  const located: LocatedRevision = { main: 0, code: 0 };
  return (main, code, source, start) => {
    if (isTombstoneCode(code)) return false;
    const entry = space.tree.get(readRecordKey(source, start));
    if (entry === undefined || !entry.locate(revision, located)) return false;
    return located.main === main && located.code === code;
  };
}
