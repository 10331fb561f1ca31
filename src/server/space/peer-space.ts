import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { Cluster, Member } from '../../membership/index.js';
import type { ClusterQueries, SpaceReport, SpaceState } from '../../peer/index.js';
import type { RaftView } from '../../raft/index.js';
import type { PeerLink } from '../peer-link.js';
import type { LogRetention } from '../snapshots/index.js';
import type { FreeSpace } from './free-space.js';

const ASK_INTERVAL_MS = 250;
/** A reader of the WAL that has stood still for this long is not waited for. A restart takes less. */
export const WAL_PATIENCE_MS = knob('peer-space.WAL_PATIENCE_MS', 15_000, [1000]);
/** Stands for the backup and the receivers of snapshots. No member has this id. */
const RETENTION = 0n;
/** An etcd does not say, and takes every entry. */
const OF_ETCD = { state: 'ample', snapshotBytes: Infinity } as const;

export interface PeerSpaceDependencies {
  readonly clock: Clock;
  readonly cluster: Pick<Cluster, 'members'>;
  readonly queries: Pick<ClusterQueries, 'freeSpace'>;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly node: Pick<RaftView, 'matchIndex' | 'reportedIndex'>;
  readonly freeSpace: Pick<FreeSpace, 'decision'>;
  readonly retention: Pick<LogRetention, 'lowest'>;
  readonly storage: { oldestIndex(): number };
}

/** A member that can be reached, with its last answer if there is one. */
export type OtherSpace = Partial<SpaceReport & { standsStill: boolean }> & Member;

interface Known {
  report?: Partial<SpaceReport> | undefined;
  /** It needs the entries after this one. */
  index: number;
  movedMs: number;
  isAsked?: boolean;
}

/** What the other members say about their disks, and how much of the WAL they need. Nobody asks while all are ample. */
export class PeerSpace {
  readonly #dependencies: PeerSpaceDependencies;
  readonly #known = new Map<bigint, Known>();
  #askedMs = -Infinity;

  constructor(dependencies: PeerSpaceDependencies) {
    this.#dependencies = dependencies;
  }

  /** Asks all that can be reached, unless it has just done so. */
  ask(): void {
    const { clock, retention } = this.#dependencies;
    const pauseMs = clock.nowMs() - this.#askedMs;
    if (pauseMs < ASK_INTERVAL_MS) return;
    if (pauseMs > WAL_PATIENCE_MS.value / 2) this.#known.clear();
    this.#askedMs = clock.nowMs();
    this.#note(this.#knownOf(RETENTION), retention.lowest);
    for (const other of this.all) void this.#askOne(other);
  }

  async #askOne({ id, peerUrls }: Member): Promise<void> {
    const { queries, node, freeSpace } = this.#dependencies;
    const known = this.#knownOf(id);
    if (known.isAsked) return;
    known.isAsked = true;
    const answer = queries
      .freeSpace(peerUrls, freeSpace.decision.wantsToBeAsked)
      .then((report) => report ?? OF_ETCD);
    known.report = await answer.catch(() => undefined);
    if (known.report) this.#note(known, known.report.appliedIndex ?? node.matchIndex(id));
    known.isAsked = false;
  }

  get all(): OtherSpace[] {
    const { clock, cluster, peers } = this.#dependencies;
    return cluster.members().flatMap((member) => {
      if (peers.activeSinceMs(member.id) === undefined) return [];
      const { report, movedMs = Infinity } = this.#known.get(member.id) ?? {};
      return {
        ...member,
        ...report,
        standsStill: clock.nowMs() - movedMs >= WAL_PATIENCE_MS.value,
      };
    });
  }

  /** The entries after this one are needed by a reader that still advances, and whose state `counts`. Infinite if none are. */
  neededIndex(counts: (state: SpaceState | undefined) => boolean): number {
    const { clock, storage } = this.#dependencies;
    let neededIndex = Infinity;
    for (const { report, index, movedMs } of this.#known.values()) {
      if (index + 1 < storage.oldestIndex() || clock.nowMs() - movedMs >= WAL_PATIENCE_MS.value)
        continue;
      if (counts(report?.state)) neededIndex = Math.min(neededIndex, index);
    }
    return neededIndex;
  }

  /** Until it answers, a member may need all of the log. */
  #knownOf(id: bigint): Known {
    const { clock, storage } = this.#dependencies;
    const index = storage.oldestIndex() - 1;
    return this.#known.getOrInsert(id, { index, movedMs: clock.nowMs() });
  }

  #note(known: Known, index = Infinity): void {
    const { clock, node } = this.#dependencies;
    if (index !== known.index || index >= node.reportedIndex) known.movedMs = clock.nowMs();
    known.index = index;
  }
}
