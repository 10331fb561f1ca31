import type { Scope } from '../../base/scope.js';
import type { Cluster } from '../../membership/index.js';
import {
  HealthReport,
  Intake,
  type MemberHealth,
  WalSpeed,
} from '../../proto/generated/healthpb.js';
import { WireError } from '../../proto/wire.js';
import { type Message, MessageType, type NodeId, reportOf, withReport } from '../../raft/index.js';
import type { OwnIntake } from '../intake.js';
import type { DiskMonitor } from '../replication/disk-monitor.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { ServiceState } from '../service-state.js';
import type { SpaceMonitor } from '../space/space-monitor.js';
import { Followers, type FollowersDependencies, SPACE_RANKS } from './followers.js';
import type { Lapses } from './lapses.js';
import type { MemberTests } from './member-tests.js';

/** A member that has lost the leadership claims no priority for this long: it may be faulty, or an operator wants it so. */
const WAIVED_MS = 60_000;

export interface HealthOptions {
  readonly memberId: NodeId;
  readonly tickMs: number;
  readonly electionTicks: number;
  /** `--leader-priority` */
  readonly priority: number;
}

export interface HealthDependencies extends FollowersDependencies {
  readonly scope: Scope;
  readonly cluster: Pick<Cluster, 'members' | 'quorumSize'>;
  readonly driver: Pick<RaftDriver, 'node' | 'lastTerm' | 'leaderHeardMs' | 'mayCampaign'>;
  readonly intake: OwnIntake;
  readonly tests: MemberTests;
  readonly lapses: Pick<Lapses, 'note' | 'movedFor' | 'isWell'>;
  readonly disk: Pick<DiskMonitor, 'health' | 'isBusy'>;
  readonly space: Pick<SpaceMonitor, 'spaceState'>;
  readonly service: Pick<ServiceState, 'cause'>;
}

/**
 * Exchanges the members' reports on their health. A heartbeat carries the leader's report on all members, and each
 * follower answers with a report on itself. So reports pass wherever heartbeats do, and each member knows the health of
 * the others.
 *
 * That happens in each tick, unless the cluster is *at rest*: all members are well, and have the whole log. Then once in
 * an election timeout is enough.
 */
export class Health {
  /** Counts the reports in which the leader has heard this member. */
  heardCount = 0;
  /** The leader's last report in this term. Undefined if the leader is an etcd. */
  report: HealthReport | undefined;
  readonly #options: HealthOptions;
  readonly #dependencies: HealthDependencies;
  #followers: Followers;
  /** The members whose next heartbeat or response gets a report. */
  #due = new Set<NodeId>();
  #term = 0;
  /** For how many more ticks the leader is new: it may not have heard all members, or have sent its first report. */
  #newLeaderTicks = Infinity;
  #encodedReport: Uint8Array = Buffer.alloc(0);
  /** The last report of each sender. */
  readonly #received = new Map<NodeId, Buffer>();
  /** The end of the log when the cluster came to rest, and the ticks until the next report. */
  #rest = { index: 0, ticks: 0 };
  #waivedUntilMs = 0;

  constructor(options: HealthOptions, dependencies: HealthDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#followers = new Followers(options.electionTicks, dependencies);
  }

  /** Whether the leader is an etcd. */
  get lacksReports(): boolean {
    return this.report === undefined && this.#newLeaderTicks <= 0;
  }

  /**
   * Whether this member leads, or has heard a leader lately. Raft's `leader` would not do: a learner never campaigns,
   * so it remembers a leader that is gone.
   */
  get hasLeader(): boolean {
    const { driver, scope } = this.#dependencies;
    const { electionTicks, tickMs } = this.#options;
    return driver.node.isLeader || scope.nowMs() - driver.leaderHeardMs < electionTicks * tickMs;
  }

  /** The health of all members, as far as this one knows. */
  members(): readonly MemberHealth[] {
    const { cluster, driver } = this.#dependencies;
    if (driver.node.isLeader && this.report !== undefined) return this.report.members;
    return cluster.members().map((member) => {
      const { id, isLearner } = member;
      const told = this.#told(id);
      if (id !== this.#options.memberId)
        return told ?? this.#followers.assume(member, this.#isConnected(id));
      return { ...this.#own(), isLearner, intake: told?.intake ?? Intake.CURRENT };
    });
  }

  /** The leader's last report on a member; undefined if the leader has been silent for an election timeout. */
  of(id: NodeId): MemberHealth | undefined {
    return this.hasLeader ? this.#told(id) : undefined;
  }

  /** Returns false if the cluster is at rest, so that there is nothing new to judge. */
  tick(): boolean {
    const { cluster, driver, intake, tests, lapses, disk } = this.#dependencies;
    const { node } = driver;
    const { hasLeader } = this;
    this.#noteTerm();
    if (hasLeader) this.#newLeaderTicks--;
    const isQuiet = this.#followers.tick() && hasLeader && tests.areIdle && !disk.isBusy;
    const isSame = node.lastIndex === this.#rest.index && node.knownCommitIndex === node.lastIndex;
    if (--this.#rest.ticks > 0 && isQuiet && isSame) return false;

    const leader = this.of(node.leader);
    intake.tick(hasLeader, leader);
    tests.tick(cluster.members().filter(({ id }) => this.#needsTest(id)));
    if (node.isLeader) this.#lead();
    this.#notePriority(leader);
    if (hasLeader && this.report) lapses.note(this.report.members, node.leader, this.#term);
    const index = node.lastIndex;
    const members = [this.#own(), ...(this.report?.members ?? [])];
    const rests = intake.hasAppliedAll && members.every((member) => isAtRest(member, index));
    this.#rest = { index, ticks: rests ? this.#options.electionTicks : 0 };
    return true;
  }

  /** Call it with each heartbeat and heartbeat response that is about to be sent. */
  sending(message: Message): Message {
    if (this.#due.size === 0 || !this.#due.delete(message.to)) return message;
    if (message.type === MessageType.heartbeat) return withReport(message, this.#encodedReport);
    return withReport(message, HealthReport.encode({ members: [this.#own()] }));
  }

  /** Call it with each heartbeat and heartbeat response that arrives, before Raft answers it. */
  received(message: Message): void {
    const { type, from, term } = message;
    if (term < this.#dependencies.driver.node.term) return;
    this.#noteTerm(term);
    const report = this.#read(message);
    if (type === MessageType.heartbeatResponse) this.#followers.heard(from, report?.members[0]);
    else if (report !== undefined) {
      this.report = report;
      this.#due.add(from);
      if (this.#told(this.#options.memberId)?.isHeard) this.heardCount++;
      if (report.asksForTests) this.#dependencies.tests.ask();
    }
  }

  /** A report that differs from its sender's last one ends the rest. */
  #read(message: Message): HealthReport | undefined {
    const bytes = reportOf(message);
    if (bytes === undefined) return undefined;
    if (!this.#received.get(message.from)?.equals(bytes)) this.#rest.ticks = 0;
    this.#received.set(message.from, Buffer.from(bytes));
    try {
      return HealthReport.decode(bytes);
    } catch (error) {
      if (error instanceof WireError) return undefined;
      throw error;
    }
  }

  #noteTerm(term = this.#dependencies.driver.node.term): void {
    if (term <= this.#term) return;
    const { tests, lapses } = this.#dependencies;
    // The leadership has probably moved for those that the leader has missed, and this member reaches.
    for (const id of tests.results.reached) if (this.#isMissed(id)) lapses.movedFor(id);
    tests.end();
    this.#term = term;
    this.#newLeaderTicks = this.#options.electionTicks / 2 + 1;
    this.report = undefined;
    this.#followers = new Followers(this.#options.electionTicks, this.#dependencies);
    this.#rest.ticks = 0;
    this.#due.clear();
  }

  /** Unasked, only the links to a member that the leader misses are tested. */
  #needsTest(id: NodeId): boolean {
    const { driver, tests } = this.#dependencies;
    const isConnected = this.#isConnected(id);
    if (!tests.areAsked && (this.#newLeaderTicks > 0 || !this.hasLeader)) return false;
    // A leader waits, because its own link may only be full, and tests would fill it further.
    const patienceTicks = tests.areAsked ? 0 : isConnected ? this.#options.electionTicks : Infinity;
    if (driver.node.isLeader) return this.#followers.missedTicks(id) > patienceTicks;
    // Entries show whether the leader's link works, but not whether the leader can be dialed.
    if (id === driver.node.leader) return tests.areAsked && !isConnected;
    return isConnected && (tests.areAsked || this.#isMissed(id) || this.#waivesPriority);
  }

  /** A member that gave way to a higher priority has not failed. Any other waits until its links have worked throughout. */
  #notePriority(leader: MemberHealth | undefined): void {
    const { driver, scope, tests, lapses } = this.#dependencies;
    const { memberId, priority } = this.#options;
    const isOther = (id: NodeId): boolean => id !== leader?.id && !this.#isMissed(id);
    const isLost = ({ id }: MemberHealth): boolean =>
      id === memberId
        ? this.#isMissed(id)
        : isOther(id) && lapses.isWell(id) && tests.isOverdue(id);
    if (driver.node.isLeader || (this.#waivesPriority && this.report?.members.some(isLost)))
      this.#waivedUntilMs = scope.nowMs() + WAIVED_MS;
    if (priority === 0 || (leader?.priority ?? 0) > priority) this.#waivedUntilMs = 0;
  }

  get #waivesPriority(): boolean {
    const { driver, scope } = this.#dependencies;
    return !driver.node.isLeader && scope.nowMs() < this.#waivedUntilMs;
  }

  #lead(): void {
    const { cluster, driver, tests } = this.#dependencies;
    const others = cluster.members().filter(({ id }) => id !== this.#options.memberId);
    const members = [this.#own(), ...this.#followers.judge(others)];
    // A member that nobody is connected with has stopped.
    for (const member of members)
      member.isLinkBroken &&=
        member.isHeard || members.some((m) => m.connected.includes(member.id));
    const quorumSize = driver.node.leadsAlone ? 1 : cluster.quorumSize();
    this.report = { members, quorumSize, asksForTests: tests.areAsked };
    this.#due = new Set(others.map(({ id }) => id));
    // Leave out the lists of peers, so that a heartbeat with seven members still fits into the smallest packet.
    const brief = members.map((member) => ({ ...member, ...NO_LISTS }));
    this.#encodedReport = HealthReport.encode({ ...this.report, members: brief });
  }

  #own(): MemberHealth {
    const { cluster, driver, disk, space, service, intake, tests } = this.#dependencies;
    return {
      id: this.#options.memberId,
      isLearner: false,
      isLinkBroken: false,
      isHeard: true,
      isReported: true,
      mayLead: driver.mayCampaign && service.cause === undefined,
      intake: intake.isStarved ? Intake.NONE : Intake.CURRENT,
      freeSpace: SPACE_RANKS[space.spaceState],
      priority: this.#waivesPriority ? 0 : this.#options.priority,
      isBehind: intake.isBehind,
      logTerm: driver.lastTerm,
      logIndex: driver.node.lastIndex,
      storedIndex: intake.storedIndex,
      outOfServiceCause: service.cause ?? '',
      connected: cluster.members().flatMap(({ id }) => (this.#isConnected(id) ? id : [])),
      ...disk.health,
      ...(space.spaceState === 'full' && !disk.health.diskHangs && { wal: WalSpeed.QUICK }),
      ...tests.results,
    };
  }

  #told(id: NodeId): MemberHealth | undefined {
    return this.report?.members.find((member) => member.id === id);
  }

  #isMissed(id: NodeId): boolean {
    return this.#told(id)?.intake === Intake.NONE;
  }

  #isConnected(id: NodeId): boolean {
    return this.#dependencies.peers.activeSinceMs(id) !== undefined;
  }
}

const NO_LISTS = { isReported: false, connected: [], reached: [], storing: [] };

const isAtRest = (member: MemberHealth, index: number): boolean =>
  member.intake === Intake.CURRENT &&
  member.storedIndex === index &&
  (member.wal !== WalSpeed.QUICK || !member.isReported) &&
  !(member.isBehind || member.diskHangs || member.outOfServiceCause);
