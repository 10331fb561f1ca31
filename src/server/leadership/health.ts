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
import { type Message, MessageType, type NodeId, reportOf, withReport } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { PeerLink } from '../peer-link.js';
import type { DiskMonitor } from '../replication/disk-monitor.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { Wait } from '../replication/wait.js';
import type { ServiceState } from '../service-state.js';
import type { OtherRoom, PeerRooms } from '../space/peer-rooms.js';
import type { SpaceMonitor } from '../space/space-monitor.js';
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
  readonly backend: Pick<Backend, 'consistentIndex' | 'flushedIndex'>;
  readonly driver: Pick<
    RaftDriver,
    'node' | 'durable' | 'lastTerm' | 'leaderHeardMs' | 'mayCampaign' | 'hasWaitingAppends'
  >;
  readonly peers: Pick<PeerLink, 'activeSinceMs' | 'partialBytesFrom' | 'isStoringSnapshot'>;
  readonly queries: Pick<ClusterQueries, 'testLink'>;
  readonly disk: Pick<DiskMonitor, 'health' | 'testWal'>;
  readonly space: Pick<SpaceMonitor, 'roomState'>;
  readonly service: Pick<ServiceState, 'cause'>;
  /** For members that send no reports. */
  readonly others: Pick<PeerRooms, 'all'>;
}

/** What a leader knows of a follower in its term. */
interface Follower {
  report: MemberHealth | undefined;
  silentTicks: number;
  partialBytes: number;
  readonly acknowledgement: Wait;
}

/**
 * How each member is doing. Health is progress: a heartbeat shows only that small messages pass, so a link works if entries
 * arrive over it, or bytes of a large message, however slowly. A follower that has entries which its disk has not taken blames the disk.
 *
 * The leader sends what it knows of all members with one heartbeat in each tick, and each follower answers with its own part.
 * So the reports pass wherever heartbeats do, and all members see the same. Times are ticks, because a pause of this process
 * says nothing about the others.
 */
export class Health {
  readonly #options: HealthOptions;
  readonly #dependencies: HealthDependencies;
  readonly #links: LinkTests;
  readonly #applying = new Wait();
  #commits = { index: 0, stalledTicks: 0 };
  readonly #followers = new Map<NodeId, Follower>();
  /** The members whose next heartbeat or response gets a report. */
  readonly #due = new Set<NodeId>();
  #term = 0;
  #termTicks = 0;
  /** The leader's last one in this term. Undefined under an etcd or a kvorum up to 0.5.0. */
  #report: HealthReport | undefined;
  #encodedReport: Uint8Array = Buffer.alloc(0);
  /** For how many more ticks it tests its links and its WAL. */
  #testingTicks = 0;
  #walTestingTicks = 0;
  #starvedTicks = 0;
  #position = '';
  #ledMs = -Infinity;

  constructor(options: HealthOptions, dependencies: HealthDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#links = new LinkTests(options.electionTicks * options.tickMs, dependencies);
  }

  get hasReports(): boolean {
    return this.#report !== undefined;
  }

  /** All members, as far as this one knows. Of the others, a leader that sends no reports hears those that `isHeard` says. */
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

  /** What the leader has last said about a member, unless that is too long ago. */
  of(id: NodeId): MemberHealth | undefined {
    return this.#hasLeader ? this.#told(id) : undefined;
  }

  /**
   * The last entry that a quorum has stored without this follower; undefined unless it knows that one serves. A leader that
   * sends no reports says only what is committed.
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

  /** This follower gets none of the committed entries that it lacks, or its leader does not hear it. */
  get isCutOff(): boolean {
    const { committedIndex, knownCommitIndex } = this.#dependencies.driver.node;
    const isUnheard = this.#told(this.#options.memberId)?.isHeard === false;
    return isUnheard || (this.#isStarved && committedIndex < knownCommitIndex);
  }

  /** For how long the leader has had entries, and has committed none. */
  get uncommittedMs(): number {
    return this.#commits.stalledTicks * this.#options.tickMs;
  }

  /** Makes this member test its WAL and its links for the next moments; a leader asks all others too. */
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
    this.#applying.tick(backend.consistentIndex, node.knownCommitIndex);
    this.#noteCommits();
    this.#termTicks++;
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
    if (this.#due.size === 0 || !this.#due.delete(message.to)) return message;
    if (message.type === MessageType.heartbeat) return withReport(message, this.#encodedReport);
    return withReport(message, HealthReport.encode({ members: [this.#own()] }));
  }

  /** Call it with each one that has arrived, before Raft answers it. */
  received(message: Message): void {
    const { type, from, term } = message;
    if (term < this.#dependencies.driver.node.term) return;
    this.#noteTerm(term);
    const report = decodeReport(message);
    if (type === MessageType.heartbeatResponse) {
      const follower = this.#followers.get(from);
      if (follower === undefined) return;
      follower.silentTicks = 0;
      follower.report = report?.members[0] ?? follower.report;
    } else if (report !== undefined) {
      this.#report = report;
      this.#due.add(from);
      if (report.asksForTests) this.test();
    }
  }

  #noteTerm(term = this.#dependencies.driver.node.term): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#termTicks = 0;
    this.#report = undefined;
    this.#followers.clear();
    this.#due.clear();
  }

  #noteCommits(): void {
    const { leader, lastIndex, knownCommitIndex: index } = this.#dependencies.driver.node;
    const hasMore = this.#hasLeader && index < (this.#told(leader)?.logIndex ?? lastIndex);
    const isStalled = hasMore && index === this.#commits.index;
    this.#commits = { index, stalledTicks: isStalled ? this.#commits.stalledTicks + 1 : 0 };
  }

  #lead(): void {
    const { cluster, driver } = this.#dependencies;
    const all = cluster.members();
    for (const id of this.#followers.keys())
      if (!all.some((member) => member.id === id)) this.#followers.delete(id);
    const members = all.map((member) =>
      member.id === this.#options.memberId ? this.#own() : this.#tickFollower(member),
    );
    for (const member of members) {
      const { id, intake, isHeard } = member;
      const runs = isHeard || members.some(({ connected }) => connected.includes(id));
      const hasFailed = this.#links.hasFailed(id) || !this.#isConnected(id);
      member.isLinkBroken = intake === Intake.NONE && runs && hasFailed;
    }
    const quorumSize = driver.node.leadsAlone ? 1 : cluster.quorumSize();
    this.#report = { members, quorumSize, asksForTests: this.#testingTicks > 0 };
    this.#due.clear();
    if (all.length < 2) return;
    // Without the lists, a heartbeat of seven members still fits into the smallest packet.
    const brief = members.map((member) => ({ ...member, ...NO_LISTS }));
    this.#encodedReport = HealthReport.encode({ ...this.#report, members: brief });
    for (const id of this.#followers.keys()) this.#due.add(id);
  }

  #tickFollower(member: Member): MemberHealth {
    const { driver, peers } = this.#dependencies;
    const { node } = driver;
    const { id, isLearner } = member;
    const partialBytes = peers.partialBytesFrom(id);
    const follower = this.#followers.get(id) ?? {
      report: undefined,
      silentTicks: Infinity,
      partialBytes,
      acknowledgement: new Wait(),
    };
    this.#followers.set(id, follower);
    // Its responses may wait behind a large proposal.
    follower.silentTicks = partialBytes === follower.partialBytes ? follower.silentTicks + 1 : 0;
    follower.partialBytes = partialBytes;
    const match = node.matchIndex(id) ?? 0;
    follower.acknowledgement.tick(match, node.lastIndex);
    if (follower.silentTicks > this.#patienceTicks) return this.#unreported(member, false);
    // An acknowledgement waits for up to two writes.
    const lags = follower.acknowledgement.usualTicks >= 2 * this.#options.electionTicks;
    const report = follower.report ?? {
      ...this.#unreported(member, true),
      wal: lags ? WalSpeed.TOO_SLOW : WalSpeed.QUICK,
      logTerm: node.term,
      logIndex: match,
      storedIndex: match,
    };
    const intake = Math.max(report.intake, lags ? Intake.LAGGING : Intake.CURRENT) as Intake;
    return { ...report, id, isLearner, intake };
  }

  #follow(): void {
    const { driver, peers } = this.#dependencies;
    const { leader, lastIndex, committedIndex, knownCommitIndex } = driver.node;
    const { lastTerm } = driver;
    const { logTerm = 0, logIndex = 0, priority = 0 } = this.#told(leader) ?? {};
    const isShorter = lastTerm < logTerm || (lastTerm === logTerm && lastIndex < logIndex);
    const hasWork =
      driver.durable.index < lastIndex || driver.hasWaitingAppends || peers.isStoringSnapshot;
    const position = `${lastTerm} ${lastIndex} ${committedIndex} ${peers.partialBytesFrom(leader)}`;
    const waits = (isShorter || committedIndex < knownCommitIndex) && !hasWork;
    this.#starvedTicks = waits && position === this.#position ? this.#starvedTicks + 1 : 0;
    this.#position = position;
    if (priority > this.#options.priority) this.#ledMs = -Infinity;
  }

  /** A link to the leader needs a test exactly while no entries arrive over it. A full disk keeps its reserve for a vote. */
  #runTests(): void {
    const { cluster, driver, disk, space } = this.#dependencies;
    const { isLeader, leader } = driver.node;
    // A new leader has heard nobody yet.
    const isMissed = (id: NodeId): boolean =>
      this.#termTicks > this.#patienceTicks && this.#told(id)?.intake === Intake.NONE;
    const isInDoubt = (id: NodeId): boolean =>
      isLeader ? isMissed(id) : id !== leader && this.#testingTicks > 0;
    if (this.#walTestingTicks > 0 && space.roomState !== 'full') disk.testWal();
    this.#links.run(cluster.members().filter(({ id }) => isInDoubt(id) && this.#isConnected(id)));
  }

  #own(): MemberHealth {
    const { cluster, driver, backend, disk, space, service, scope } = this.#dependencies;
    const { memberId, priority } = this.#options;
    const { node } = driver;
    const rests = !node.isLeader && scope.nowMs() < this.#ledMs + PRIORITY_REST_MS;
    return {
      id: memberId,
      isLearner: false,
      isLinkBroken: false,
      isHeard: true,
      isReported: true,
      mayLead: driver.mayCampaign && !disk.health.diskHangs && service.cause === undefined,
      intake: this.#isStarved ? Intake.NONE : Intake.CURRENT,
      room: ROOMS[space.roomState],
      priority: rests ? 0 : priority,
      isBehind: this.#applying.usualTicks > this.#patienceTicks,
      logTerm: driver.lastTerm,
      logIndex: node.lastIndex,
      storedIndex: Math.min(node.reportedIndex, backend.flushedIndex),
      outOfServiceCause: service.cause ?? '',
      connected: cluster.members().flatMap(({ id }) => (this.#isConnected(id) ? id : [])),
      ...disk.health,
      ...(space.roomState === 'full' && !disk.health.diskHangs && { wal: WalSpeed.QUICK }),
      ...this.#links.results,
    };
  }

  /** What can be assumed of a member that says nothing about itself. */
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

  /** So long without progress raises a doubt. Nothing is decided before tests have confirmed it. */
  get #patienceTicks(): number {
    return this.#options.electionTicks / 2;
  }

  /** A learner never campaigns, so it remembers a leader that is gone. */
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
