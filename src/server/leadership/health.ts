import type { Scope } from '../../base/scope.js';
import type { Cluster, Member } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import {
  HealthReport,
  Intake,
  type MemberHealth,
  newMemberHealth,
  WalSpeed,
} from '../../proto/generated/healthpb.js';
import { WireError } from '../../proto/wire.js';
import {
  type Message,
  MessageType,
  NO_NODE,
  type NodeId,
  reportOf,
  saysStarved,
  withReport,
  withStarvedFlag,
} from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { PeerLink } from '../peer-link.js';
import type { DiskMonitor } from '../replication/disk-monitor.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { Wait } from '../replication/wait.js';
import type { ServiceState } from '../service-state.js';
import type { OtherRoom, PeerRooms } from '../space/peer-rooms.js';
import type { SpaceMonitor } from '../space/space-monitor.js';
import { Followers } from './followers.js';
import { LinkTests } from './link-tests.js';

const ROOMS = { full: 0, tight: 1, ample: 2 };
/** A member that has lost the leadership claims no priority for this long: it may be faulty, or an operator wants it so. */
const PRIORITY_REST_MS = 60_000;

export interface HealthOptions {
  readonly memberId: NodeId;
  readonly tickMs: number;
  readonly electionTicks: number;
  /** `--leader-priority` */
  readonly priority: number;
}

export interface HealthDependencies {
  readonly scope: Scope;
  readonly cluster: Pick<Cluster, 'members' | 'quorumSize'>;
  readonly backend: Pick<Backend, 'consistentIndex' | 'flushedIndex' | 'writingSinceMs'>;
  readonly driver: Pick<
    RaftDriver,
    'node' | 'durable' | 'lastTerm' | 'leaderHeardMs' | 'mayCampaign' | 'hasWaitingAppends'
  >;
  readonly peers: Pick<
    PeerLink,
    'activeSinceMs' | 'partialBytesFrom' | 'isStoringSnapshot' | 'isSendingSnapshotTo'
  >;
  readonly queries: Pick<ClusterQueries, 'testLink'>;
  readonly disk: Pick<DiskMonitor, 'health' | 'testWal'>;
  readonly space: Pick<SpaceMonitor, 'roomState'>;
  readonly service: Pick<ServiceState, 'cause'>;
  /** For members that send no reports. */
  readonly others: Pick<PeerRooms, 'all'>;
}

/**
 * Tracks the health of each member, judged by its progress. A heartbeat shows only that small messages pass. So a link
 * counts as working only while entries or bytes of a large message arrive over it, however slowly. If a follower has
 * entries that its disk has not taken, the disk is at fault, not the link.
 *
 * Once in each tick, a heartbeat carries the leader's report on all members, and each follower answers with a report on
 * itself. So reports pass wherever heartbeats do, and each member knows the health of the others. Times are counted in
 * ticks, because a pause of this process says nothing about other members.
 */
export class Health {
  readonly #options: HealthOptions;
  readonly #dependencies: HealthDependencies;
  readonly #links: LinkTests;
  readonly #applying = new Wait();
  /** A snapshot makes a member current for a moment, even if no entry follows. So it must stay current for this long. */
  #catchingUpTicks = 0;
  #commits = { index: 0, stalledTicks: 0 };
  #followers: Followers;
  /** The members whose next heartbeat or response gets a report. */
  #due = new Set<NodeId>();
  #term = 0;
  /** For how many ticks this member has followed a leader in this term. */
  #followedTicks = 0;
  /** The leader's last report in this term. Undefined if the leader is an etcd or a kvorum up to 0.5.0. */
  #report: HealthReport | undefined;
  #encodedReport: Uint8Array = Buffer.alloc(0);
  /** For how many more ticks this member tests its links and its WAL. */
  #testingTicks = 0;
  #walTestingTicks = 0;
  #starvedTicks = 0;
  #position = '';
  #ledMs = -Infinity;

  constructor(options: HealthOptions, dependencies: HealthDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#links = new LinkTests(options.electionTicks * options.tickMs, dependencies);
    this.#followers = this.#newFollowers();
  }

  /**
   * Whether the leader is an etcd or a kvorum up to 0.5.0. Later versions send a report in each tick, so this is true
   * after several ticks without one.
   */
  get lacksReports(): boolean {
    return this.#report === undefined && this.#followedTicks > this.#patienceTicks;
  }

  /**
   * The health of all members, as far as this one knows. If the leader sends no reports, `isHeard` says which members
   * it hears.
   */
  members(isHeard = (id: NodeId) => this.#isConnected(id)): readonly MemberHealth[] {
    const { cluster, driver } = this.#dependencies;
    if (driver.node.isLeader && this.#report !== undefined) return this.#report.members;
    return cluster.members().map((member) => {
      const told = this.#told(member.id);
      if (member.id !== this.#options.memberId)
        return told ?? this.#unreported(member, isHeard(member.id));
      return {
        ...this.#own(),
        isLearner: member.isLearner,
        intake: told?.intake ?? Intake.CURRENT,
      };
    });
  }

  /** The leader's last report on a member; undefined if the leader has been silent for an election timeout. */
  of(id: NodeId): MemberHealth | undefined {
    return this.#hasLeader ? this.#told(id) : undefined;
  }

  /**
   * The last entry that a quorum has stored without this follower; undefined unless such a quorum is known to serve. If
   * the leader sends no reports, this is the commit index.
   */
  get servedIndex(): number | undefined {
    if (!this.#hasLeader) return undefined;
    if (this.#report === undefined) return this.#dependencies.driver.node.knownCommitIndex;
    const { members, quorumSize } = this.#report;
    const serves = ({ id, isLearner, intake }: MemberHealth): boolean =>
      id !== this.#options.memberId && !isLearner && intake !== Intake.NONE;
    const stored = members.filter(serves).map(({ storedIndex }) => storedIndex);
    return stored.sort((a, b) => b - a)[quorumSize - 1];
  }

  /** This follower gets none of the committed entries that it lacks, or its messages do not reach the leader. */
  get isCutOff(): boolean {
    const { committedIndex, knownCommitIndex } = this.#dependencies.driver.node;
    const { isHeard = true, isLinkBroken = false } = this.#told(this.#options.memberId) ?? {};
    return !isHeard || isLinkBroken || (this.#isStarved && committedIndex < knownCommitIndex);
  }

  /**
   * The last entry that this member's disk has taken. A store that only waits for its next batch does not count as
   * behind.
   */
  get storedIndex(): number {
    const { driver, backend } = this.#dependencies;
    const isWriting = backend.writingSinceMs !== undefined;
    return Math.min(driver.node.reportedIndex, isWriting ? backend.flushedIndex : Infinity);
  }

  /** For how long the leader has had entries, and has committed none. */
  get uncommittedMs(): number {
    return this.#commits.stalledTicks * this.#options.tickMs;
  }

  /** How often the link to a follower has been broken in this term, and has worked again. */
  healedCount(id: NodeId): number {
    return this.#followers.healedCount(id);
  }

  /** Makes this member test its WAL and its links for one election timeout. A leader asks all others to do so too. */
  test(): void {
    this.#testingTicks = this.#options.electionTicks;
    this.#walTestingTicks = Math.max(this.#walTestingTicks, this.#testingTicks);
    this.#runTests();
  }

  /** Answers another member's test of its link: whether this one could store entries. */
  linkTested(): boolean {
    const { disk, space } = this.#dependencies;
    this.#walTestingTicks = 2 * this.#options.electionTicks;
    return disk.health.wal === WalSpeed.QUICK && space.roomState !== 'full';
  }

  tick(): void {
    const { driver, backend, scope } = this.#dependencies;
    const { node } = driver;
    this.#noteTerm();
    const waitedTicks = this.#applying.tick(backend.consistentIndex, node.knownCommitIndex);
    this.#catchingUpTicks =
      waitedTicks > this.#patienceTicks ? 2 * this.#patienceTicks : this.#catchingUpTicks - 1;
    this.#noteCommits();
    this.#testingTicks--;
    this.#walTestingTicks--;
    this.#runTests();
    if (node.isLeader) {
      this.#ledMs = scope.nowMs();
      this.#starvedTicks = 0;
      this.#lead();
    } else if (this.#hasLeader) this.#follow();
  }

  /** Call it with each heartbeat and heartbeat response that is about to be sent. */
  sending(message: Message): Message {
    const isResponse = message.type === MessageType.heartbeatResponse;
    if (isResponse && this.#isStarvedUnreported && this.#isProvenToStore)
      return withStarvedFlag(message);
    if (this.#due.size === 0 || !this.#due.delete(message.to)) return message;
    if (!isResponse) return withReport(message, this.#encodedReport);
    return withReport(message, HealthReport.encode({ members: [this.#own()] }));
  }

  /** Call it with each heartbeat and heartbeat response that arrives, before Raft answers it. */
  received(message: Message): void {
    const { type, from, term } = message;
    if (term < this.#dependencies.driver.node.term) return;
    this.#noteTerm(term);
    const report = decodeReport(message);
    if (type === MessageType.heartbeatResponse) {
      const { disk, peers } = this.#dependencies;
      // 0.5.0 also sets the flag while a snapshot arrives. Giving way then would abandon that snapshot.
      const waitsForDisk =
        saysStarved(message) && disk.health.diskHangs && !peers.isSendingSnapshotTo(from);
      this.#followers.heard(from, report?.members[0], waitsForDisk);
    } else if (report !== undefined) {
      this.#report = report;
      this.#due.add(from);
      if (report.asksForTests) this.test();
    }
  }

  #noteTerm(term = this.#dependencies.driver.node.term): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#followedTicks = 0;
    this.#report = undefined;
    this.#followers = this.#newFollowers();
    this.#due.clear();
    // Stop testing in a new term: a test of the WAL would delay the sync of a vote.
    this.#testingTicks = 0;
    this.#walTestingTicks = 0;
  }

  #newFollowers(): Followers {
    const { driver, peers } = this.#dependencies;
    const assume = (member: Member, isHeard: boolean) => this.#unreported(member, isHeard);
    const parts = { node: driver.node, peers, links: this.#links, assume };
    return new Followers(this.#options.electionTicks, parts);
  }

  #noteCommits(): void {
    const { leader, lastIndex, knownCommitIndex: index } = this.#dependencies.driver.node;
    const hasMore = this.#hasLeader && index < (this.#told(leader)?.logIndex ?? lastIndex);
    const isStalled = hasMore && index === this.#commits.index;
    this.#commits = { index, stalledTicks: isStalled ? this.#commits.stalledTicks + 1 : 0 };
  }

  #lead(): void {
    const { cluster, driver } = this.#dependencies;
    const others = cluster.members().filter(({ id }) => id !== this.#options.memberId);
    const members = [this.#own(), ...this.#followers.tick(others)];
    for (const member of members) {
      // A member that cannot be dialed gets no link test. Its link is broken if no entries arrive although the member
      // runs.
      const { id, intake, isHeard } = member;
      const runs = isHeard || members.some(({ connected }) => connected.includes(id));
      const isCut = intake === Intake.NONE && !this.#isConnected(id);
      member.isLinkBroken = runs && (member.isLinkBroken || isCut);
    }
    const quorumSize = driver.node.leadsAlone ? 1 : cluster.quorumSize();
    this.#report = { members, quorumSize, asksForTests: this.#testingTicks > 0 };
    this.#due = new Set(others.map(({ id }) => id));
    if (others.length === 0) return;
    // Leave out the lists of peers, so that a heartbeat with seven members still fits into the smallest packet.
    const brief = members.map((member) => ({ ...member, ...NO_LISTS }));
    this.#encodedReport = HealthReport.encode({ ...this.#report, members: brief });
  }

  /**
   * A follower's tick. It counts as starved while it lacks entries, has nothing to write, and receives nothing of the
   * leader's log.
   */
  #follow(): void {
    const { driver, peers } = this.#dependencies;
    const { leader, lastIndex, committedIndex, knownCommitIndex } = driver.node;
    const { lastTerm } = driver;
    if (leader !== NO_NODE) this.#followedTicks++;
    const { logTerm = 0, logIndex = 0, priority = 0 } = this.#told(leader) ?? {};
    const isShorter = lastTerm < logTerm || (lastTerm === logTerm && lastIndex < logIndex);
    const hasWork =
      driver.durable.index < lastIndex || driver.hasWaitingAppends || peers.isStoringSnapshot;
    const position = `${lastTerm} ${lastIndex} ${committedIndex} ${peers.partialBytesFrom(leader)}`;
    const waits = (isShorter || committedIndex < knownCommitIndex) && !hasWork;
    this.#starvedTicks = waits && position === this.#position ? this.#starvedTicks + 1 : 0;
    this.#position = position;
    // A member that gave way to a higher priority has not failed, so `PRIORITY_REST_MS` does not apply.
    if (priority > this.#options.priority) this.#ledMs = -Infinity;
  }

  /**
   * A WAL that was too slow is tested again unasked, but only while there is a leader. A full disk is never tested, so
   * that its reserve stays free for a vote.
   */
  #runTests(): void {
    const { cluster, driver, disk, space } = this.#dependencies;
    const { isLeader, leader } = driver.node;
    const mayHaveRecovered = disk.health.wal === WalSpeed.TOO_SLOW && leader !== NO_NODE;
    const needsTest = this.#walTestingTicks > 0 || mayHaveRecovered || this.#isStarvedUnreported;
    if (needsTest && space.roomState !== 'full') disk.testWal();
    const isInDoubt = ({ id }: Member): boolean => {
      if (isLeader) return this.#followers.isInDoubt(id) && this.#isConnected(id);
      // A follower tests its connected peers, but the leader only if it is not connected. Entries show whether the
      // leader's link works, but not whether the leader can be dialed.
      return this.#testingTicks > 0 && this.#isConnected(id) !== (id === leader);
    };
    this.#links.run(cluster.members().filter(isInDoubt));
  }

  #own(): MemberHealth {
    const { cluster, driver, disk, space, service, scope } = this.#dependencies;
    const { memberId, priority } = this.#options;
    const { node } = driver;
    const rests = !node.isLeader && scope.nowMs() < this.#ledMs + PRIORITY_REST_MS;
    return {
      id: memberId,
      isLearner: false,
      isLinkBroken: false,
      isHeard: true,
      isReported: true,
      mayLead: driver.mayCampaign && service.cause === undefined,
      intake: this.#isStarved ? Intake.NONE : Intake.CURRENT,
      room: ROOMS[space.roomState],
      priority: rests ? 0 : priority,
      isBehind: this.#applying.usualTicks > this.#patienceTicks || this.#catchingUpTicks > 0,
      logTerm: driver.lastTerm,
      logIndex: node.lastIndex,
      storedIndex: this.storedIndex,
      outOfServiceCause: service.cause ?? '',
      connected: cluster.members().flatMap(({ id }) => (this.#isConnected(id) ? id : [])),
      ...disk.health,
      ...(space.roomState === 'full' && !disk.health.diskHangs && { wal: WalSpeed.QUICK }),
      ...this.#links.results,
    };
  }

  /** The health to assume for a member that sends no report. */
  #unreported({ id, isLearner }: Member, isHeard: boolean): MemberHealth {
    const isOut = (other: OtherRoom): boolean => other.id === id && other.isOutOfService === true;
    const mayLead = isHeard && !this.#dependencies.others.all.some(isOut);
    const intake = isHeard ? Intake.CURRENT : Intake.NONE;
    return { ...newMemberHealth(), id, isLearner, isHeard, mayLead, intake, room: ROOMS.ample };
  }

  #told(id: NodeId): MemberHealth | undefined {
    return this.#report?.members.find((member) => member.id === id);
  }

  #isConnected(id: NodeId): boolean {
    return this.#dependencies.peers.activeSinceMs(id) !== undefined;
  }

  get #isStarved(): boolean {
    return this.#starvedTicks > this.#patienceTicks;
  }

  /** A leader of 0.5.0 reads no reports. If its disk hangs, it gives way to a starved follower only for a flag. */
  get #isStarvedUnreported(): boolean {
    return this.#isStarved && this.lacksReports && this.#hasLeader;
  }

  /** Without this proof, a leader that gives way could leave the cluster without one. */
  get #isProvenToStore(): boolean {
    const { disk, space } = this.#dependencies;
    const { wal, diskHangs } = disk.health;
    return wal === WalSpeed.QUICK && !diskHangs && space.roomState !== 'full';
  }

  /**
   * After this many ticks without progress, a member counts as starved or behind. A follower also waits this long for
   * its leader's first report.
   */
  get #patienceTicks(): number {
    return this.#options.electionTicks / 2;
  }

  /**
   * Whether this member leads, or has heard a leader lately. Raft's `leader` would not do: a learner never campaigns,
   * so it remembers a leader that is gone.
   */
  get #hasLeader(): boolean {
    const { driver, scope } = this.#dependencies;
    const { electionTicks, tickMs } = this.#options;
    return driver.node.isLeader || scope.nowMs() - driver.leaderHeardMs < electionTicks * tickMs;
  }
}

const NO_LISTS = { isReported: false, connected: [], reached: [], storing: [] };

function decodeReport(message: Message): HealthReport | undefined {
  const bytes = reportOf(message);
  try {
    return bytes && HealthReport.decode(bytes);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
