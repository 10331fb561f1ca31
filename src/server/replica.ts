import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { memoryLimitBytes } from '../base/process-limits.js';
import type { Scope } from '../base/scope.js';
import { formatId } from '../membership/index.js';
import type { ClusterQueries } from '../peer/index.js';
import {
  type ConfState,
  NO_NODE,
  RaftInvariantError,
  type RawNode,
  type Snapshot,
  type SoftState,
} from '../raft/index.js';
import { Admission } from './admission.js';
import { ApplyLoop, type ApplyObserver } from './apply/apply-loop.js';
import { Backlog } from './backlog.js';
import { DataDirectoryError, REPLACE_MEMBER } from './errors.js';
import { OwnIntake } from './intake.js';
import { Health } from './leadership/health.js';
import { Lapses } from './leadership/lapses.js';
import { Leadership } from './leadership/leadership.js';
import { MemberTests } from './leadership/member-tests.js';
import type { MemberData } from './member-data.js';
import { MemberSnapshots } from './member-snapshots.js';
import { ConfChangeApplier, type ConfChangeOutcome } from './membership/index.js';
import { requestTimeoutMs, type ServerDependencies, type ServerOptions } from './options.js';
import { PeerLink } from './peer-link.js';
import { appliedPosition, createRaftNode, saveConfState } from './raft-node.js';
import type { DiskLog } from './replication/disk-log.js';
import { DiskMonitor } from './replication/disk-monitor.js';
import { HeartbeatMonitor } from './replication/heartbeat-monitor.js';
import { LeaderLoss } from './replication/leader-loss.js';
import { LinearizableReads } from './replication/linearizable-reads.js';
import { Proposals } from './replication/proposals.js';
import { type DriverOwner, RaftDriver } from './replication/raft-driver.js';
import { RequestIds } from './replication/request-id.js';
import { RequestTimeouts } from './replication/request-timeouts.js';
import { causeNamed, type ServiceCause, ServiceState } from './service-state.js';
import { type LogRetention, PeerFormats } from './snapshots/index.js';
import { FreeSpace } from './space/free-space.js';
import { type OtherSpace, PeerSpace } from './space/peer-space.js';
import { SpaceMonitor, type SpaceOwner } from './space/space-monitor.js';
import { AlarmType } from './state/alarms.js';

/**
 * Limits of the requests that are in progress at the same time: their number and total size. On a
 * slow disk, each byte takes up to four: the WAL and the store have copies.
 */
export const MAX_WAITING_REQUESTS = 100_000;
export const MAX_WAITING_BYTES = memoryLimitBytes(256 * 1024 * 1024, 1 / 16);
export const MAX_WAITING_READS = 1_000_000;
/** After a start, check every 50 ms, for up to 5 s, whether other members are reachable. */
const TICK_ADVANCE_ATTEMPTS = 100;
const TICK_ADVANCE_INTERVAL_MS = 50;

export type ReplicaDependencies = ServerDependencies & {
  readonly queries: ClusterQueries;
  readonly scope: Scope;
};

/** Events that a replica reports to its owner. */
export interface ReplicaOwner {
  /** Called for each entry, before its client gets the response. */
  entryApplied(index: number): void;
  /** Entries or a snapshot were applied. */
  applied(): void;
  /** A change of the membership in the entry at `index` was applied or refused. */
  confChangeDecided(index: number, outcome: ConfChangeOutcome): void;
  /** The state of a snapshot replaces this member's state in this step. */
  installed(): void;
  /** A leader is known now, after another one or none. */
  leaderChanged(): void;
  /** This member is the leader and has applied all earlier entries. Called once per term. */
  becameLeader(): void;
  /** An applied request has filled the backend, or disks are full. Resolves when the alarm was applied or refused. */
  spaceExceeded(): Promise<void>;
  /** Whether a witness lets either of two voters go on alone. */
  hasWitness(): boolean;
  /** The member must stop. */
  failed(error: Error): void;
}

/**
 * The replicated state machine of one member. An entry passes these parts in order: {@link Proposals}
 * collects the requests of one turn; {@link RaftDriver} writes them to the log and sends them to the other
 * members until they are committed; {@link ApplyLoop} changes the state and returns the result to the client.
 */
export class Replica implements DriverOwner, ApplyObserver, SpaceOwner {
  readonly ids: RequestIds;
  readonly driver: RaftDriver;
  readonly peers: PeerLink;
  readonly timeouts: RequestTimeouts;
  readonly proposals: Proposals;
  readonly reads: LinearizableReads;
  readonly backlog: Backlog;
  readonly space: SpaceMonitor;
  readonly service: ServiceState;
  readonly intake: OwnIntake;
  readonly health: Health;
  readonly tests: MemberTests;
  readonly leadership: Leadership;
  readonly #peerSpace: PeerSpace;
  readonly #admission: Admission;
  readonly #options: ServerOptions;
  readonly #dependencies: ReplicaDependencies;
  readonly #data: MemberData;
  readonly #owner: ReplicaOwner;
  readonly #logger: Logger;
  readonly #electionTimeoutMs: number;
  readonly #snapshots: MemberSnapshots;
  readonly #leaderLoss: LeaderLoss;
  readonly #diskMonitor: DiskMonitor;
  readonly #heartbeatMonitor: HeartbeatMonitor;
  readonly #applyLoop: ApplyLoop;
  /** The last term in which this member became leader and took over. */
  #ledTerm = 0;
  #loggedLeader = NO_NODE;

  constructor(
    options: ServerOptions,
    dependencies: ReplicaDependencies,
    data: MemberData,
    owner: ReplicaOwner,
  ) {
    const { clock, scope, logger, random } = dependencies;
    const { log, state } = data;
    const { backend } = state;
    const { memberId, wal, storage } = log;
    const { tickMs, electionTicks } = options;
    const electionTimeoutMs = electionTicks * tickMs;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#data = data;
    this.#owner = owner;
    this.#logger = logger.child('server/replica');
    this.#electionTimeoutMs = electionTimeoutMs;

    const applied = appliedPosition(backend);
    const node = createRaftNode(options, log, applied, dependencies);
    const ids = new RequestIds(memberId, clock.unixMs());
    const storeDirectory = layoutOf(options.dataDir).memberDirectory;
    const freeSpace = new FreeSpace({ ...data, ...state, wal, storeDirectory });
    const driver = new RaftDriver(options, {
      node,
      storage,
      wal,
      backend,
      freeSpace,
      clock,
      logger,
    });
    backend.follow(driver.durable);
    this.ids = ids;
    this.driver = driver;
    const snapshotParts = { clock, scope, logger, driver, node, freeSpace, owner: this };
    const snapshots = new MemberSnapshots(options, data, snapshotParts);
    this.#snapshots = snapshots;
    this.#leaderLoss = new LeaderLoss(
      { heartbeatIntervalMs: tickMs },
      { clock: scope, random, logger: this.#logger, driver },
    );
    const peers = this.#createPeerLink();
    const timeoutMs = requestTimeoutMs(options);
    const timing = { memberId, tickMs, electionTicks, timeoutMs, priority: options.leaderPriority };
    // All components get the same `parts`, and each one's type declares which of them it uses.
    const own = { logger: this.#logger, ids, driver, node, freeSpace, peers, snapshots };
    const parts = { ...dependencies, ...data, ...state, ...log, ...own };
    const timeouts = new RequestTimeouts({ memberId, electionTimeoutMs }, parts);
    const reads = new LinearizableReads({ timeoutMs, maxWaiting: MAX_WAITING_READS }, parts);
    const service = new ServiceState({ logger: this.#logger, reads });
    const others = new PeerSpace({ ...parts, retention: snapshots.retention });
    const space = new SpaceMonitor(options.maxWals, { ...parts, others, service, owner: this });
    const admission = new Admission(MAX_WAITING_BYTES, { ...parts, space });
    const disk = new DiskMonitor(timing, parts);
    const intake = new OwnIntake(electionTicks, parts);
    const tests = new MemberTests(timing, { ...parts, disk, space });
    const lapses = new Lapses(electionTimeoutMs, scope);
    const signs = { disk, space, service, others, intake, tests, lapses };
    const health = new Health(timing, { ...parts, ...signs });
    this.peers = peers;
    this.timeouts = timeouts;
    this.reads = reads;
    this.service = service;
    this.space = space;
    this.intake = intake;
    this.health = health;
    this.tests = tests;
    this.#peerSpace = others;
    this.#admission = admission;
    this.#diskMonitor = disk;
    this.proposals = new Proposals(
      {
        ...options,
        timeoutMs,
        maxWaiting: MAX_WAITING_REQUESTS,
        maxWaitingBytes: MAX_WAITING_BYTES,
      },
      { ...parts, timeouts, admission },
    );
    this.backlog = new Backlog(timing, { ...parts, ...signs, health });
    this.leadership = new Leadership(timing, { ...parts, ...signs, health, reads });
    this.#heartbeatMonitor = new HeartbeatMonitor(timing, { ...parts, clock: scope });
    this.#applyLoop = this.#createApplyLoop(node, applied.confState ?? log.confState);
    driver.attach({ applier: this.#applyLoop, peers, reads, owner: this, admission });
  }

  #createPeerLink(): PeerLink {
    const { scope, logger, network, queries } = this.#dependencies;
    const { log, state } = this.#data;
    const { compactHashCheckTimeMs } = this.#options;
    const formats = new PeerFormats(
      { memberId: log.memberId, comparesHashes: compactHashCheckTimeMs > 0 },
      { ...state, queries, clock: scope },
    );
    state.store.hashDemand = formats;
    const { incoming, retention } = this.#snapshots;
    return new PeerLink(
      {
        memberId: log.memberId,
        clusterId: log.clusterId,
        peerUrls: this.#options.advertisePeerUrls,
        electionTimeoutMs: this.#electionTimeoutMs,
        ioTimeoutMs: this.#options.peerTimeoutMs,
      },
      {
        scope,
        logger,
        network,
        cluster: state.cluster,
        backend: state.backend,
        driver: this.driver,
        incoming,
        retention,
        leaderLoss: this.#leaderLoss,
        formats,
        freeSpaceOf: (id) =>
          this.#peerSpace.all.find((other) => other.id === id)?.snapshotBytes ?? Infinity,
      },
    );
  }

  /** `start` is the configuration with which Raft was started. */
  #createApplyLoop(node: RawNode, start: ConfState): ApplyLoop {
    const { clock, logger } = this.#dependencies;
    const { log, state, metrics } = this.#data;
    const { backend, cluster } = state;
    const confChanges = new ConfChangeApplier(
      { localId: log.memberId },
      {
        node,
        cluster,
        connections: this.peers,
        logger: logger.child('server/membership'),
        saveConfState: (confState) => saveConfState(backend, confState),
      },
      start,
    );
    return new ApplyLoop(
      {
        idPrefix: this.ids.prefix,
        warningApplyDurationMs: this.#options.warningApplyDurationMs,
      },
      { state, proposals: this.proposals, confChanges, clock, logger, metrics, observer: this },
    );
  }

  /** Keep entries in the log for members that still need them. */
  get logRetention(): LogRetention {
    return this.#snapshots.retention;
  }

  get neededIndex(): number {
    return this.#peerSpace.neededIndex((state) => state !== 'ample');
  }

  /** Whether this member or another one is out of service, as far as this one knows. */
  isOutOfService(id: bigint): boolean {
    return this.outOfServiceCause(id) !== undefined;
  }

  outOfServiceCause(id: bigint): ServiceCause | undefined {
    if (id === this.#data.log.memberId) return this.service.cause;
    const told = this.health.of(id)?.outOfServiceCause;
    if (told) return causeNamed(told);
    const report = this.#peerSpace.all.find((other) => other.id === id && other.isOutOfService);
    return report && (report.isSlow ? causeNamed(report.cause) : 'full');
  }

  /** Whether another voter's disk is full, and this member's is not. */
  get isPartnerFull(): boolean {
    const isFullVoter = ({ state, isLearner }: OtherSpace): boolean =>
      state === 'full' && !isLearner;
    return !this.space.isFull && this.#peerSpace.all.some(isFullVoter);
  }

  get diskLog(): DiskLog {
    return this.#snapshots.diskLog;
  }

  /** Starts to participate in the cluster. */
  start(): void {
    const { log, state } = this.#data;
    this.peers.start(this.health);
    this.peers.addRemotes(log.remotes);
    this.peers.setPeers(state.cluster.members());
    // A joining member connects to them, too: if it was removed meanwhile, it would not learn that
    // otherwise.
    for (const { id, peerUrls } of log.remotes) this.peers.addPeer(id, peerUrls);
    this.#snapshots.start();
    this.#useWitness();
    // Start this timer before Raft's, so that the heartbeats of each tick carry the newest health report.
    this.#dependencies.scope.setInterval(() => this.#tick(), this.#options.tickMs);
    this.driver.start();
    this.space.start(state.alarms.has({ memberId: log.memberId, type: AlarmType.noSpace }));
    this.leadership.start();
    this.#heartbeatMonitor.start();
    this.campaignIfAlone();
    if (this.#options.initialElectionTickAdvance) this.#advanceTicks();
  }

  #tick(): void {
    this.#diskMonitor.tick();
    if (!this.health.tick()) return;
    this.backlog.tick();
    this.leadership.tick();
  }

  /** Resolves when log and state are no longer in use. Close the scope first. */
  async stop(): Promise<void> {
    const steps = [
      () => this.peers.stop(),
      () => this.driver.stop(),
      () => this.#snapshots.whenEnded(),
    ];
    const failures: unknown[] = [];
    for (const step of steps) await step().catch((error: unknown) => failures.push(error));
    if (failures.length > 0) throw failures[0];
  }

  // Events of the driver.

  applied(index: number): void {
    this.#applyLoop.endRun();
    this.proposals.termApplied(this.#data.state.backend.consistentTerm);
    this.proposals.flush();
    this.reads.applied();
    this.#owner.applied();
    this.#snapshots.truncateIfDue(index, this.#applyLoop.confState);
    this.campaignIfAlone();
  }

  reported(): void {
    this.#owner.applied();
  }

  roleChanged({ leader }: SoftState): void {
    const { log, state, metrics } = this.#data;
    if (leader !== log.memberId) state.lessor.demote();
    this.peers.roleChanged();
    this.#logLeader(leader);
    this.timeouts.leaderIs(leader);
    metrics.leaderIs(leader);
    if (leader === NO_NODE) return;
    this.reads.leaderChanged();
    this.#owner.leaderChanged();
    // Pass waiting requests to the new leader, but later, because Raft is still processing its current step.
    this.#dependencies.clock.setImmediate(() => this.proposals.flush());
  }

  #logLeader(leader: bigint): void {
    const former = this.#loggedLeader;
    if (leader === former) return;
    this.#loggedLeader = leader;
    let change = `changed leader from ${formatId(former)} to ${formatId(leader)}`;
    if (former === NO_NODE) change = `elected leader ${formatId(leader)}`;
    if (leader === NO_NODE) change = `lost leader ${formatId(former)}`;
    const id = formatId(this.#data.log.memberId);
    this.#logger.info(`raft.node: ${id} ${change} at term ${this.driver.term}`, { logger: 'raft' });
  }

  async install(snapshot: Snapshot, persist: () => Promise<void>): Promise<void> {
    const { metrics } = this.#data;
    metrics.snapshotsBeingApplied++;
    await this.#snapshots.install(snapshot, persist).finally(() => metrics.snapshotsBeingApplied--);
  }

  failed(error: Error): void {
    // This member's Raft log contradicts what the other members rely on.
    const isInconsistent = error instanceof RaftInvariantError;
    const advice =
      `${error.message}; if another member has lost its data, remove that one and add it again, because this one may have the ` +
      `only copy of the newest writes; otherwise ${REPLACE_MEMBER}`;
    this.#owner.failed(isInconsistent ? new DataDirectoryError(advice, { cause: error }) : error);
  }

  /** The state of a snapshot has replaced this member's state. */
  installed({ metadata }: Snapshot): void {
    this.#applyLoop.restored(metadata);
    this.proposals.snapshotInstalled();
    this.peers.setPeers(this.#data.state.cluster.members());
    this.#useWitness();
    this.#owner.installed();
    // Reads that are waiting check again when the new state can be read.
    this.#dependencies.clock.setImmediate(() => {
      this.reads.applied();
      this.#owner.applied();
    });
  }

  // For the monitor of disk space.

  quorum(): ReturnType<SpaceOwner['quorum']> {
    const { log, state } = this.#data;
    const { isLeader, leadsAlone } = this.driver.node;
    const otherRole = state.cluster.isLearner(log.memberId) ? 'learner' : 'follower';
    const others = leadsAlone ? [] : this.#peerSpace.all;
    return {
      role: isLeader ? 'leader' : otherRole,
      others: others.filter(({ isLearner }) => !isLearner),
      quorumSize: leadsAlone || this.#owner.hasWitness() ? 1 : state.cluster.quorumSize(),
    };
  }

  hasAlarm(): boolean {
    return this.#data.state.alarms.isRaised(AlarmType.noSpace);
  }

  spaceMeasured(): void {
    this.#admission.reviewWaiting();
    this.driver.process();
  }

  // Events of the apply loop.

  entryApplied(index: number, sizeBytes: number): void {
    this.#snapshots.entryApplied(index, sizeBytes);
    this.#owner.entryApplied(index);
  }

  confChangeDecided(index: number, outcome: ConfChangeOutcome): void {
    if (outcome.error === null) this.#snapshots.configurationChanged(index, outcome.confState);
    this.#useWitness();
    // Make the commit index durable at once. Otherwise, if this member restarts, it may need the vote of one that was
    // removed and deleted meanwhile.
    this.#data.log.wal.sync(() => {});
    this.#owner.confChangeDecided(index, outcome);
  }

  spaceExceeded(): void {
    void this.#owner.spaceExceeded();
  }

  /** The first entry of a term is applied. If this member is the leader, it has now taken over. */
  leaderReady(term: number): void {
    if (!this.driver.isLeader || term !== this.driver.term || term === this.#ledTerm) return;
    // Do this only once per term: otherwise, every later empty entry would restart the time of all leases.
    this.#ledTerm = term;
    const { log, state } = this.#data;
    // The previous leader may not know about this one. It can renew leases for an election timeout after its
    // last contact with a quorum.
    state.lessor.promote(this.#electionTimeoutMs);
    this.#logger.info('became leader', { term, 'local-member-id': formatId(log.memberId) });
    this.#owner.becameLeader();
  }

  /** Without `--witness-url` this member never goes on without the other, which is always safe. */
  #useWitness(): void {
    if (this.#dependencies.witness === undefined) return;
    this.driver.useWitness(this.#data.state.cluster.witness?.epoch ?? 0);
  }

  /** A single voter can start an election at once, because there cannot be another leader. */
  campaignIfAlone(): void {
    const { log, state } = this.#data;
    const { voters } = this.#applyLoop.confState;
    const isAlone = voters.length === 1 && voters[0] === log.memberId;
    const isApplied = state.backend.consistentIndex >= this.driver.committedIndex;
    if (isAlone && isApplied && this.driver.leader === NO_NODE && this.driver.mayCampaign) {
      this.#dependencies.clock.setImmediate(() => {
        if (this.driver.leader === NO_NODE && !this.#dependencies.scope.isClosed)
          this.driver.campaign();
      });
    }
  }

  /**
   * Once other members are reachable, an existing leader would be heard within one or two heartbeats. So most
   * of the first election timeout can be skipped. A new cluster has no leader yet, so one of its initial members starts the first
   * election at once.
   */
  #advanceTicks(attemptsLeft = TICK_ADVANCE_ATTEMPTS): void {
    if (attemptsLeft === 0 || this.driver.leader !== NO_NODE) return;
    const { memberId, bootstrapPeers } = this.#data.log;
    if (this.peers.activePeerCount > 1 && this.driver.mayCampaign) {
      if (bootstrapPeers[0]?.id === memberId) this.driver.campaign();
      else this.driver.advanceTicks(this.#options.electionTicks - 2);
    } else {
      const again = (): void => this.#advanceTicks(attemptsLeft - 1);
      this.#dependencies.scope.setTimeout(again, TICK_ADVANCE_INTERVAL_MS);
    }
  }
}
