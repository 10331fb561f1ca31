import type { MemberHealth } from '../proto/generated/healthpb.js';
import { NO_NODE } from '../raft/index.js';
import type { Backend } from '../storage/backend/index.js';
import type { PeerLink } from './peer-link.js';
import type { RaftDriver } from './replication/raft-driver.js';
import { Wait } from './replication/wait.js';

export interface OwnIntakeDependencies {
  readonly backend: Pick<Backend, 'consistentIndex' | 'flushedIndex' | 'writingSinceMs'>;
  readonly driver: Pick<RaftDriver, 'node' | 'durable' | 'lastTerm' | 'hasWaitingAppends'>;
  readonly peers: Pick<PeerLink, 'partialBytesFrom' | 'isStoringSnapshot'>;
}

/**
 * Whether this member gets the leader's log, and keeps up with it. A heartbeat shows only that small messages pass, so
 * what counts is entries, or bytes of a large message or a snapshot, however slowly they arrive. Times are counted in
 * ticks, because a pause of this process says nothing about its links.
 */
export class OwnIntake {
  /** Whether the log or its commit index has advanced in the last tick. */
  hasAdvanced = false;
  /** What has arrived of large messages and snapshots in the last tick. */
  arrivedBytes = 0;
  /** For how long the leader has had entries, and has committed none. */
  uncommittedTicks = 0;
  readonly #patienceTicks: number;
  readonly #dependencies: OwnIntakeDependencies;
  readonly #applying = new Wait();
  /** A snapshot makes a member current for a moment, even if no entry follows. So it must stay current for this long. */
  #catchingUpTicks = 0;
  #starvedTicks = 0;
  #commitIndex = 0;
  #position = '';
  #leader = NO_NODE;
  #partialBytes = 0;

  constructor(electionTicks: number, dependencies: OwnIntakeDependencies) {
    this.#patienceTicks = electionTicks / 2;
    this.#dependencies = dependencies;
  }

  /** It lacks entries, has nothing to write, and receives nothing. */
  get isStarved(): boolean {
    return this.#starvedTicks > this.#patienceTicks;
  }

  /** It takes long to apply what is committed. */
  get isBehind(): boolean {
    return this.#applying.usualTicks > this.#patienceTicks || this.#catchingUpTicks > 0;
  }

  get hasAppliedAll(): boolean {
    const { driver, backend } = this.#dependencies;
    return backend.consistentIndex >= driver.node.lastIndex;
  }

  /** It has entries or a snapshot that its disk has not taken. So if it gets no more, its link is not to blame. */
  get hasWork(): boolean {
    const { driver, peers } = this.#dependencies;
    const isWriting = driver.durable.index < driver.node.lastIndex;
    return isWriting || driver.hasWaitingAppends || peers.isStoringSnapshot;
  }

  /** The last entry that its disk has taken. A store that only waits for its next batch does not count as behind. */
  get storedIndex(): number {
    const { driver, backend } = this.#dependencies;
    const isWriting = backend.writingSinceMs !== undefined;
    return Math.min(driver.node.reportedIndex, isWriting ? backend.flushedIndex : Infinity);
  }

  /** `leader` is what the leader has reported of itself; undefined if it is an etcd. */
  tick(hasLeader: boolean, leader: MemberHealth | undefined): void {
    const { driver, backend, peers } = this.#dependencies;
    const { lastTerm, node } = driver;
    const { lastIndex, committedIndex, knownCommitIndex } = node;
    const waitedTicks = this.#applying.tick(backend.consistentIndex, knownCommitIndex);
    this.#catchingUpTicks =
      waitedTicks > this.#patienceTicks ? 2 * this.#patienceTicks : this.#catchingUpTicks - 1;

    const hasMore = hasLeader && knownCommitIndex < (leader?.logIndex ?? lastIndex);
    const isStalled = hasMore && knownCommitIndex === this.#commitIndex;
    this.uncommittedTicks = isStalled ? this.uncommittedTicks + 1 : 0;
    this.#commitIndex = knownCommitIndex;

    const position = `${lastTerm} ${lastIndex} ${committedIndex}`;
    const bytes = peers.partialBytesFrom(node.leader);
    this.hasAdvanced = position !== this.#position;
    this.arrivedBytes = node.leader === this.#leader ? Math.max(0, bytes - this.#partialBytes) : 0;
    this.#position = position;
    this.#leader = node.leader;
    this.#partialBytes = bytes;

    const { logTerm = 0, logIndex = 0 } = leader ?? {};
    const isShorter = lastTerm < logTerm || (lastTerm === logTerm && lastIndex < logIndex);
    const lacks = !node.isLeader && (isShorter || committedIndex < knownCommitIndex);
    const isFed = this.hasAdvanced || this.arrivedBytes > 0 || this.hasWork;
    this.#starvedTicks = lacks && !isFed ? this.#starvedTicks + 1 : 0;
  }
}
