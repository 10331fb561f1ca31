import type { Clock } from '../../base/clock.js';
import type { Cluster } from '../../membership/index.js';
import type { ClusterQueries, RoomState } from '../../peer/index.js';
import { LEAVES_FREE_BYTES } from '../../storage/space-budget.js';
import type { PeerLink } from '../peer-link.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { LogHolds } from '../snapshots/index.js';

const ASK_INTERVAL_MS = 250;
/** A reader of the WAL that has stood still for this long is not waited for. A restart takes less. */
export const WAL_PATIENCE_MS = 15_000;
/** Stands for the backup and the receivers of snapshots. No member has this id. */
const HOLDS = 0n;

export interface PeerRoomsDependencies {
  readonly clock: Clock;
  readonly cluster: Pick<Cluster, 'members'>;
  readonly queries: Pick<ClusterQueries, 'room'>;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly driver: Pick<RaftDriver, 'matchIndex' | 'reportedIndex'>;
  readonly holds: Pick<LogHolds, 'lowest'>;
  readonly storage: { oldestIndex(): number };
}

interface Known {
  state?: RoomState | undefined;
  /** It needs the entries after this one. */
  index: number;
  movedMs: number;
  snapshotBytes?: number | undefined;
  isAsked?: boolean;
}

/** What the other members say about their disks, and how much of the WAL they need. Nobody asks while all have room. */
export class PeerRooms {
  readonly #localId: bigint;
  readonly #dependencies: PeerRoomsDependencies;
  readonly #known = new Map<bigint, Known>();
  #askedMs = -Infinity;

  constructor(localId: bigint, dependencies: PeerRoomsDependencies) {
    this.#localId = localId;
    this.#dependencies = dependencies;
  }

  /** Asks all that can be reached, unless it has just done so. */
  ask(): void {
    const { clock, cluster, queries, driver, holds } = this.#dependencies;
    const pauseMs = clock.nowMs() - this.#askedMs;
    if (pauseMs < ASK_INTERVAL_MS) return;
    if (pauseMs > WAL_PATIENCE_MS / 2) this.#known.clear();
    this.#askedMs = clock.nowMs();
    this.#note(this.#knownOf(HOLDS), holds.lowest);
    for (const { id, peerUrls } of cluster.members()) {
      if (!this.isReachable(id)) continue;
      const known = this.#knownOf(id);
      if (known.isAsked) continue;
      known.isAsked = true;
      void queries
        .room(peerUrls)
        .then(
          (report) => {
            // An etcd does not say, and takes every entry.
            known.state = report?.state ?? 'ample';
            known.snapshotBytes = report?.snapshotBytes;
            this.#note(known, report?.appliedIndex ?? driver.matchIndex(id));
          },
          () => {
            known.state = undefined;
          },
        )
        .finally(() => {
          known.isAsked = false;
        });
    }
  }

  get isAnyTight(): boolean {
    return [...this.#known.keys()].some((id) => (this.stateOf(id) ?? 'ample') !== 'ample');
  }

  isReachable(id: bigint): boolean {
    return id !== this.#localId && this.#dependencies.peers.activeSinceMs(id) !== undefined;
  }

  /** Undefined unless it has answered, and can be reached. */
  stateOf(id: bigint): RoomState | undefined {
    return this.isReachable(id) ? this.#known.get(id)?.state : undefined;
  }

  /** The entries after this one are needed by a reader that still advances, and whose state `counts`. Infinite if none are. */
  neededIndex(counts: (state: RoomState | undefined) => boolean): number {
    const { clock, storage } = this.#dependencies;
    let neededIndex = Infinity;
    for (const { state, index, movedMs } of this.#known.values()) {
      const canFollow =
        index + 1 >= storage.oldestIndex() && clock.nowMs() - movedMs < WAL_PATIENCE_MS;
      if (canFollow && counts(state)) neededIndex = Math.min(neededIndex, index);
    }
    return neededIndex;
  }

  /** What a member can still take if it must; infinite unless it is known to be short of room. */
  reserveOf(id: bigint): number {
    const { state = 'ample', snapshotBytes = 0 } = this.#known.get(id) ?? {};
    return state === 'ample' ? Infinity : Math.min(snapshotBytes, LEAVES_FREE_BYTES.put);
  }

  /** The full members that have fallen behind and stand still, but have room for a snapshot of this size. */
  stuckWithRoomFor(sizeBytes: number): bigint[] {
    const nowMs = this.#dependencies.clock.nowMs();
    return [...this.#known].flatMap(([id, { movedMs, snapshotBytes = 0 }]) => {
      const isStuck = this.stateOf(id) === 'full' && nowMs - movedMs >= WAL_PATIENCE_MS;
      return isStuck && sizeBytes < snapshotBytes ? [id] : [];
    });
  }

  /** Until it answers, a member may need all of the log. */
  #knownOf(id: bigint): Known {
    const { clock, storage } = this.#dependencies;
    const known = this.#known.get(id) ?? {
      index: storage.oldestIndex() - 1,
      movedMs: clock.nowMs(),
    };
    this.#known.set(id, known);
    return known;
  }

  #note(known: Known, index = Infinity): void {
    const { clock, driver } = this.#dependencies;
    if (index !== known.index || index >= driver.reportedIndex) known.movedMs = clock.nowMs();
    known.index = index;
  }
}
