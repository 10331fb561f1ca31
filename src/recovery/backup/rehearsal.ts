import {
  BackupError,
  type BackupStorage,
  type HashRecord,
  type Position,
  planRestore,
  readNewestHash,
  type StoreHash,
  type Timeline,
} from '../../backup/index.js';
import { backendDirectory } from '../../base/layout.js';
import { Replay, type ReplayDependencies } from './replay.js';
import { type ReplayObserver, restoreBackup } from './restore-backup.js';

/** The restored member is never started. */
const MEMBER = { name: 'rehearsal', peerUrls: ['http://localhost:2380'] };

export interface RehearsalOptions {
  /** The timelines of one cluster. */
  readonly timelines: readonly Timeline[];
  /** An empty directory for the restored member. The caller removes it. */
  readonly dataDir: string;
}

/** A restore that has worked. */
export interface Rehearsal extends Position {
  /** The member's hash that it has matched; undefined if none was recorded since the full backup. */
  readonly matched: StoreHash | undefined;
}

const hashText = ({ hash, hashRevision }: StoreHash): string =>
  `hash ${hash} at revision ${hashRevision}`;

/**
 * Restores the newest state, and compares two hashes: the replayed store with the member's at the
 * revision that the member recorded, and the finished data directory with the replayed store.
 * @throws BackupError if the restore fails or a hash differs
 */
export async function rehearseRestore(
  storage: BackupStorage,
  { timelines, dataDir }: RehearsalOptions,
  dependencies: ReplayDependencies,
): Promise<Rehearsal> {
  const { full, last = full } = await planRestore(storage, timelines, {});
  const recorded = await readNewestHash(storage, full, last.index);
  const observer = new HashComparison(recorded);
  const { index, revision, unixMs } = await restoreBackup(
    storage,
    {
      timelines,
      moment: {},
      observer,
      newestRevision: 0,
      revisionBump: 0,
      dataDir,
      walDir: '',
      name: MEMBER.name,
      initialMembers: [MEMBER],
      initialClusterToken: MEMBER.name,
    },
    dependencies,
  );
  await using restored = await Replay.open(backendDirectory(dataDir), dependencies);
  observer.checkRestored(await restored.hash());
  return { index, revision, unixMs, matched: recorded };
}

class HashComparison implements ReplayObserver {
  /** Until the replay has reached it. */
  #awaited: HashRecord | undefined;
  #replayed: StoreHash | undefined;

  constructor(recorded: HashRecord | undefined) {
    this.#awaited = recorded;
  }

  reached(replay: Replay): Promise<void> | undefined {
    const recorded = this.#awaited;
    if (replay.revision !== recorded?.hashRevision) return undefined;
    if (replay.compactedRevision !== recorded.compactRevision) return undefined;
    this.#awaited = undefined;
    return replay.hash().then((found) => {
      if (found.hash === recorded.hash) return;
      throw new BackupError(
        `the restored store has ${hashText(found)}, but the member had hash ${recorded.hash}`,
      );
    });
  }

  async ended(replay: Replay): Promise<void> {
    if (this.#awaited !== undefined) {
      const state = hashText(this.#awaited);
      throw new BackupError(`the restore never passes the state that the member had: ${state}`);
    }
    this.#replayed = await replay.hash();
  }

  checkRestored(found: StoreHash): void {
    const wanted = this.#replayed && hashText(this.#replayed);
    if (hashText(found) === wanted) return;
    throw new BackupError(`the restored data directory has ${hashText(found)}, not ${wanted}`);
  }
}
