import type { IncomingMessage, ServerResponse } from 'node:http';
import { type AuthState, Callers, RequestAccess } from '../auth/index.js';
import type { BackupSource } from '../backup/index.js';
import { asError, EtcdError } from '../base/errors.js';
import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { Scope } from '../base/scope.js';
import type { Lessor } from '../lease/index.js';
import type { Cluster } from '../membership/index.js';
import type { MvccStore } from '../mvcc/index.js';
import { ClusterQueries, type PeerStatistics, type WitnessReport } from '../peer/index.js';
import { NOBODY, type Requester, type RequestKind } from '../proto/internal-request.js';
import { type Backend, damageBehind } from '../storage/backend/index.js';
import type { Disk } from '../storage/disk.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import { BackendTasks } from './backend-tasks.js';
import { MemberBackupSource } from './backup/member-source.js';
import type { Scrub, StateCheck } from './corruption/index.js';
import type { MemberLeases } from './leases/index.js';
import type { Logins } from './logins.js';
import type { MemberCore } from './member-core.js';
import type { MemberData } from './member-data.js';
import { MemberServices } from './member-services.js';
import {
  type ConfChangeOutcome,
  type Leadership,
  type MembershipChanges,
  PromotionAccess,
  type Replacements,
} from './membership/index.js';
import type { MemberMetrics } from './metrics.js';
import type { ServerDependencies, ServerOptions } from './options.js';
import { OwnRequests } from './own-requests.js';
import { Replica, type ReplicaOwner } from './replica.js';
import { canonicalRequest } from './replication/canonical-request.js';
import type { ReadCallback } from './replication/linearizable-reads.js';
import { unlessDiskHangs } from './replication/log-monitor.js';
import type { ProposalCallback } from './replication/proposals.js';
import type { RevisionTimes } from './revision-times.js';
import type { SnapshotTraffic } from './snapshots/index.js';
import type { StateDonor } from './snapshots/state-donor.js';
import { outdatedAdvice } from './start/advice.js';
import { DataDirectoryError } from './start/directory/errors.js';
import { findClusterWithout } from './start/former-member.js';
import { FounderGate } from './start/founders.js';
import { HistoryGuard } from './start/history-guard.js';
import { openMemberData } from './start/index.js';
import { rememberCluster } from './start/known-cluster.js';
import { occasionOf } from './start/occasion.js';
import { REMOVED_TEXT } from './start/plan.js';
import { hasHadLeader } from './start/raft-log.js';
import type { Alarms } from './state/alarms.js';
import type { DowngradeInfo } from './state/downgrade-state.js';
import type { Quota } from './state/quota.js';
import { announcedVersion, isKnownAt } from './state/releases.js';
import type { MemberState } from './state/state.js';
import type { TenantQuotas } from './tenant-quotas/index.js';
import type { Downgrades } from './version/index.js';
import type { WitnessStatus } from './witness/index.js';

/** Timeout of requests to other members. */
const QUERY_TIMEOUT_MS = 5000;
/** After its removal, a member continues to respond for this time. */
const REMOVED_STOP_DELAY_MS = 1000;
const ASK_IF_LEFT_MS = 1000;

/**
 * One member, as other modules see it: its data, the `Replica` that keeps it in step with the other
 * members, and the `MemberServices` on top. It serves clients as soon as it is {@link ready}.
 */
export class KvorumServer {
  readonly options: ServerOptions;
  readonly memberId: bigint;
  /** The clock of all background work. It closes when the member begins to stop. */
  readonly scope: Scope;
  /**
   * Resolves when there is a leader and this member has published its name and URLs; if it is alone, it has also
   * decided the cluster version. Never resolves if the member stops before that.
   */
  readonly ready: Promise<void>;
  /**
   * Resolves when the member has stopped: to the error that caused this, or to undefined after {@link stop}.
   */
  readonly stopped: Promise<Error | undefined>;
  /** Identifies the caller of a request. */
  readonly callers: Callers;
  /** Checks the caller's permissions. */
  readonly access: RequestAccess;
  readonly promotionAccess: PromotionAccess;
  readonly logins: Logins;
  /** The times at which revisions were created. */
  readonly revisionTimes: RevisionTimes;
  /** Limits of the data below some prefixes. */
  readonly tenantQuotas: TenantQuotas;
  /** The data of this member for continuous backups. */
  readonly backupSource: BackupSource;
  /** Knows which members have the history of this one, and answers their question about it. */
  readonly history: HistoryGuard;
  readonly #dependencies: ServerDependencies;
  readonly #data: MemberData;
  readonly #state: MemberState;
  readonly #logger: Logger;
  readonly #replica: Replica;
  readonly #queries: ClusterQueries;
  readonly #services: MemberServices;
  readonly #tasks: BackendTasks;
  #resolveStopped: (error: Error | undefined) => void = () => {};
  /** The content of the mark that keeps this member from starting again; see `base/layout.ts`. */
  #exclusion: string | undefined;
  #stopping: Promise<void> | undefined;
  #gate: FounderGate | undefined;

  /**
   * Opens the data directory. The member answers requests of other members, but does not participate in the
   * cluster yet. Throws if the directory cannot be used, or if the cluster to join does not match the
   * options.
   */
  static async open(
    options: ServerOptions,
    dependencies: ServerDependencies,
  ): Promise<KvorumServer> {
    // The disk may fail before the server object exists; then keep the error for it.
    let failedEarly: Error | undefined;
    let failed = (error: Error): void => {
      failedEarly ??= error;
    };
    const data = await openMemberData(options, { ...dependencies, failed: (e) => failed(e) });
    const server = new KvorumServer(options, dependencies, data);
    failed = (error) => server.#fail(error);
    if (failedEarly !== undefined) failed(failedEarly);
    return server;
  }

  private constructor(options: ServerOptions, dependencies: ServerDependencies, data: MemberData) {
    const { clock, logger, random } = dependencies;
    const scope = new Scope(clock);
    const { log, state } = data;
    this.options = options;
    this.memberId = log.memberId;
    this.#dependencies = dependencies;
    this.#data = data;
    this.#state = state;
    this.scope = scope;
    this.#logger = logger.child('server/server');
    this.stopped = new Promise((resolve) => {
      this.#resolveStopped = resolve;
    });
    this.#queries = new ClusterQueries({ timeoutMs: QUERY_TIMEOUT_MS }, dependencies);
    this.callers = new Callers({ auth: state.auth, tokens: state.tokens, clock: scope });
    this.access = new RequestAccess({ auth: state.auth, leases: state.lessor });
    const tools = { ...dependencies, scope, queries: this.#queries };
    this.#replica = new Replica(options, tools, data, this.#ownerOfReplica());
    const { driver, peers, ids, proposals, reads, timeouts } = this.#replica;
    const requests = new OwnRequests({ proposals, auth: state.auth, logger });
    const core: MemberCore = {
      ...state,
      ...{ driver, peers, ids, proposals, reads, timeouts },
      ...{ queries: this.#queries, requests, disk: data.disk },
      ...{ scope, clock: scope, random, witnessPlace: dependencies.witness },
      ...{ logger, metrics: data.metrics, etcdRollback: data.etcdRollback, wal: log.wal },
    };
    this.#services = new MemberServices(options, log, core);
    this.#tasks = new BackendTasks({ ...core, logger: this.#logger });
    this.promotionAccess = new PromotionAccess({ ...core, callers: this.callers });
    this.logins = this.#services.logins;
    this.revisionTimes = this.#services.revisionTimes;
    this.tenantQuotas = this.#services.tenantQuotas;
    this.ready = this.#services.ready;
    const { logHolds: holds, diskLog } = this.#replica;
    this.backupSource = new MemberBackupSource(data, {
      holds,
      diskLog,
      driver,
      reads,
      clock,
      revisionTimes: this.revisionTimes,
    });
    this.history = new HistoryGuard(
      options,
      { log, state, diskLog },
      { ...core, logger: this.#logger, exclude: (reason) => this.#exclude(reason) },
    );
    peers.attach(this.history);
  }

  #ownerOfReplica(): ReplicaOwner {
    return {
      entryApplied: (index) => this.revisionTimes.entryApplied(index),
      applied: () => {
        this.#services.leases.applied();
        if (this.#state.alarms.areRaised) this.#services.space.update();
        this.#services.cluster.membership.advanced(this.#replica.driver.reportedIndex);
      },
      confChangeDecided: (index, outcome) => this.#confChangeDecided(index, outcome),
      installed: () => {
        this.#services.publisher.found(this.cluster.member(this.memberId));
        this.#services.cluster.membership.installed();
      },
      becameLeader: () => this.#services.cluster.becameLeader(),
      spaceExceeded: () => void this.#services.space.raise(),
      failed: (error) => this.#fail(error),
    };
  }

  /**
   * Starts to participate in the cluster. Throws DataInconsistencyError if the initial corruption check is
   * enabled and this member's data differs from the others, and BootstrapError if its witness ignores
   * conditions. The member is stopped then. One that founds a cluster with others participates when
   * they have answered.
   */
  async start(): Promise<void> {
    // 1. It finds out who has another history. Until then it does not campaign.
    const identified = this.history.start();
    this.scope.spawn(identified);
    // 2. Data that differs from the others' must not take part, nor a witness that cannot be trusted.
    const { corruption, witness } = this.#services.cluster;
    // The checks may wait for a silent member. Meanwhile, one without data has to hear that it is dialed.
    if (this.options.initialCorruptCheck) this.#replica.peers.setPeers(this.cluster.members());
    try {
      if (this.options.initialCorruptCheck && this.cluster.memberCount > 1) await identified;
      if (this.#stopping !== undefined) return;
      if (this.options.initialCorruptCheck) await corruption.initialCheck();
      if (witness !== undefined) await witness.checkAtStart();
    } catch (error) {
      await this.stop();
      throw error;
    }
    if (this.#stopping !== undefined) return;
    // 3. Raft and the services start; those of a founder, when it is sure to be one.
    if (this.#data.log.bootstrapPeers.length > 1) void this.#found();
    else {
      this.#services.start(this.#replica);
      this.scope.spawn(identified.then(() => this.#replica.campaignIfAlone()));
    }
    if (this.options.firstMembers !== undefined) this.#stopIfLeft();
  }

  /** The others may have been silent when the start asked them. */
  #stopIfLeft(): void {
    const options = { ...this.options, believesFirst: false };
    const tools = { queries: this.#queries, scope: this.scope };
    this.scope.setTimeout(async () => {
      if (this.hasRecentLeader) return;
      if ((await findClusterWithout(this.#data, options, tools)) === undefined) this.#stopIfLeft();
      else this.#stopAsRemoved(0);
    }, ASK_IF_LEFT_MS);
  }

  async #found(): Promise<void> {
    const { options, clusterId } = this;
    const remember = (): Promise<void> =>
      rememberCluster({ clusterId, members: [] }, { options, disk: this.#data.disk });
    const tools = { ...this.#dependencies, clock: this.scope, remember };
    try {
      this.#gate = new FounderGate(this.options, this.#data.log, tools);
      const hasRestored = await this.#gate.opened();
      this.#gate = undefined;
      if (this.#stopping !== undefined) return;
      if (hasRestored) {
        this.#logger.warn('this member has no data, and waits for a restored founder to lead');
        this.#replica.driver.allowCampaigns(false, 'empty founder');
        void this.ready.then(() => this.#replica.driver.allowCampaigns(true, 'empty founder'));
      }
      this.#services.start(this.#replica);
    } catch (error) {
      if (!this.scope.isClosed) this.#fail(asError(error));
    }
  }

  /** Set while this member has no data, and waits for the answers of the other initial members. */
  get founderGate(): Pick<FounderGate, 'failureOf' | 'hasFoundData'> | undefined {
    return this.#gate;
  }

  get store(): MvccStore {
    return this.#state.store;
  }

  get lessor(): Lessor {
    return this.#state.lessor;
  }

  get alarms(): Alarms {
    return this.#state.alarms;
  }

  get auth(): AuthState {
    return this.#state.auth;
  }

  get cluster(): Cluster {
    return this.#state.cluster;
  }

  get quota(): Quota {
    return this.#state.quota;
  }

  get backend(): Backend {
    return this.#state.backend;
  }

  get disk(): Pick<Disk, 'freeBytes'> {
    return this.#data.disk;
  }

  get queries(): Pick<ClusterQueries, 'fact' | 'version' | 'addressOf'> {
    return this.#queries;
  }

  get clusterId(): bigint {
    return this.#data.log.clusterId;
  }

  get term(): number {
    return this.#replica.driver.term;
  }

  get leaderId(): bigint {
    return this.#replica.driver.leader;
  }

  /** Whether the cluster has ever had a leader, as far as this member knows. */
  get hasHadLeader(): boolean {
    return hasHadLeader(this.#data.log);
  }

  /** The last entry of the log, and the `--force-new-cluster-once` that names it. */
  get logEnd(): { readonly term: number; readonly index: number; readonly occasion: string } {
    const { storage } = this.#data.log;
    const index = storage.lastIndex();
    const occasion = occasionOf(this.options.name, storage, this.store.revision);
    return { term: storage.term(index) ?? 0, index, occasion };
  }

  /** The connected members that are ignored, because their data is of another history. */
  get membersOfOtherHistory(): readonly bigint[] {
    return this.history.others;
  }

  /** Why `--force-new-cluster` must not stay set; undefined if it is not, or can do no harm. */
  get forceDanger(): string | undefined {
    if (!this.options.forceNewCluster || this.cluster.memberCount < 2) return undefined;
    return 'this member was started with --force-new-cluster: remove it, or a start at which the others do not answer splits the cluster';
  }

  get replacements(): Replacements {
    return this.#services.cluster.replacements;
  }

  /** Whether this member is a learner, which has no vote. */
  get isLearner(): boolean {
    return this.#state.cluster.isLearner(this.memberId);
  }

  /** Whether this member has a vote. One that joins is neither voter nor learner until it has applied its addition. */
  get isVoter(): boolean {
    return this.#state.cluster.member(this.memberId)?.isLearner === false;
  }

  /** Changes of the membership. */
  get membershipChanges(): MembershipChanges {
    return this.#services.cluster.membership;
  }

  get forwardedPromotions(): readonly bigint[] {
    return this.#services.cluster.forwarder.learnerIds;
  }

  get leadership(): Leadership {
    return this.#services.cluster.leadership;
  }

  /** Begins and cancels downgrades of the cluster. */
  get downgrades(): Downgrades {
    return this.#services.cluster.downgrades;
  }

  /**
   * The release that this member claims to run when others ask. If an etcd may be started here again, this is
   * the cluster's version, which no leader raises then.
   */
  get versionForPeers(): string {
    const { version } = this.cluster;
    const isPinned =
      this.#data.etcdRollback.pinsClusterVersion(version) && !this.downgradeInfo.enabled;
    return isPinned && version !== undefined ? version : announcedVersion(version);
  }

  /** The state of a downgrade of the cluster. */
  get downgradeInfo(): DowngradeInfo {
    return this.#state.downgrade.info;
  }

  get leases(): MemberLeases {
    return this.#services.leases;
  }

  get scrub(): Pick<Scrub, 'progress' | 'completedPasses' | 'failure'> {
    return this.#services.scrub;
  }

  get stateCheck(): Pick<
    StateCheck,
    'checkSelf' | 'agreements' | 'incompleteChecks' | 'incompleteInARow'
  > {
    return this.#services.cluster.stateCheck;
  }

  /** Gives this member's state to those whose store is damaged. */
  get donor(): Pick<StateDonor, 'offer' | 'piece'> {
    return this.#services.cluster.donor;
  }

  /** Undefined without `--witness-url`. */
  get witnessStatus(): WitnessStatus | undefined {
    return this.#services.cluster.witness?.status;
  }

  /** For the other member; undefined without `--witness-url`. */
  get witnessReport(): WitnessReport | undefined {
    return this.#services.cluster.witness?.report;
  }

  /** How often this process has repaired the store. */
  get repairCount(): number {
    return this.#dependencies.repairs?.completed ?? 0;
  }

  /** Whether this member knows a leader, or has heard one within an election timeout. */
  get hasRecentLeader(): boolean {
    const { leader, leaderHeardMs } = this.#replica.driver;
    const { electionTicks, tickMs } = this.options;
    return leader !== 0n || this.scope.nowMs() - leaderHeardMs < electionTicks * tickMs;
  }

  /** The member's counters and measurements. */
  get metrics(): MemberMetrics {
    return this.#data.metrics;
  }

  /** Number of requests whose entry is not applied yet. */
  get pendingProposals(): number {
    return this.#replica.proposals.waitingCount;
  }

  /** Statistics of the snapshots sent to other members and received from them. */
  get snapshotTraffic(): Readonly<Record<'sent' | 'received', SnapshotTraffic>> {
    const { sentSnapshots, receivedSnapshots } = this.#replica.peers;
    return { sent: sentSnapshots, received: receivedSnapshots };
  }

  /** Statistics about the connections to the other members. */
  get peerStatistics(): ReadonlyMap<bigint, PeerStatistics> {
    return this.#replica.peers.statistics;
  }

  /** How many log entries another member is behind; undefined unless this member is the leader. */
  lagOf(memberId: bigint): number | undefined {
    const match = this.#replica.driver.matchIndex(memberId);
    return match === undefined ? undefined : Math.max(0, this.committedIndex - match);
  }

  /** The members that have acknowledged entries in this term; undefined unless this one is the leader. */
  get followers(): bigint[] | undefined {
    if (!this.isLeader) return undefined;
    const ids = this.cluster.members().map(({ id }) => id);
    return ids.filter((id) => (this.#replica.driver.matchIndex(id) ?? 0) > 0);
  }

  get isLeader(): boolean {
    return this.#replica.driver.isLeader;
  }

  get committedIndex(): number {
    return this.#replica.driver.committedIndex;
  }

  get appliedIndex(): number {
    return this.#state.backend.consistentIndex;
  }

  /** An id for a lease if the client lets the server choose: positive, never 0. */
  newLeaseId(): bigint {
    for (;;) {
      const id = this.#replica.ids.full(this.#replica.ids.next()) & 0x7fff_ffff_ffff_ffffn;
      if (id !== 0n) return id;
    }
  }

  /** Frees the disk space of deleted records. */
  defragment(): Promise<void> {
    return this.#tasks.defragment();
  }

  /** The checksum of all buckets (Maintenance.Hash). */
  hashBackend(): Promise<number> {
    return this.#tasks.hash();
  }

  /**
   * Replicates and applies a client's request; `body` is its encoded form. Every member checks the
   * requester's permissions when it applies the request. The callback gets an EtcdError if the request was
   * refused or its result is unknown.
   */
  propose(
    kind: RequestKind,
    body: Uint8Array,
    requester: Requester,
    callback: ProposalCallback,
  ): void {
    // An unauthenticated caller could otherwise fill the log with requests that all members refuse.
    const isRefused = requester === NOBODY && this.auth.isEnabled;
    if (isRefused) {
      callback(new EtcdError('UserEmpty'), undefined);
      return;
    }
    const isReadByAll = isKnownAt(this.cluster.version, 'unusualEncodings') === true;
    const request = isReadByAll ? body : canonicalRequest(kind, body);
    this.#replica.proposals.submit(kind, request, requester, callback);
  }

  /** Calls back when this member has applied every write that was acknowledged before the call. */
  linearizableRead(callback: ReadCallback): void {
    this.#replica.reads.wait(callback);
  }

  /** Handles a request of another member; returns false if its path does not belong to the Raft protocol. */
  handlePeerRequest(request: IncomingMessage, response: ServerResponse): boolean {
    return this.#replica.peers.handle(request, response);
  }

  /** Raises the NOSPACE alarm for this member; calls back when the result is known. */
  raiseNoSpaceAlarm(done: () => void): void {
    void this.#services.space.raise().then(done);
  }

  #confChangeDecided(index: number, outcome: ConfChangeOutcome): void {
    this.#services.cluster.membership.applied(index, outcome);
    const danger = outcome.change?.kind === 'add' ? this.forceDanger : undefined;
    if (danger !== undefined) this.#logger.warn(danger);
    if (outcome.removedSelf) this.#stopAsRemoved(REMOVED_STOP_DELAY_MS);
  }

  #stopAsRemoved(delayMs: number): void {
    this.#exclusion = '';
    this.#logger.warn('server error', { error: REMOVED_TEXT });
    this.scope.setTimeout(() => void this.#stop(undefined).catch(() => {}), delayMs);
  }

  #exclude(reason: string | undefined): void {
    if (reason === undefined) {
      this.#stopAsRemoved(0);
      return;
    }
    // A restore that has not served yet is newer than whatever it has met, which the operator may still stop.
    if (this.hasHadLeader) this.#exclusion = reason;
    const advice = outdatedAdvice(this.options, this.scope.unixMs(), this.hasHadLeader);
    this.#fail(new DataDirectoryError(`${reason}; ${advice}`));
  }

  /** Its log may lack the removal. Two such members would elect each other while the cluster is silent. */
  async #markExclusion(): Promise<void> {
    if (this.#exclusion === undefined) return;
    const { removedMark } = layoutOf(this.options.dataDir);
    const order = this.options.forceNewClusterOnce;
    await writeSmallFile(
      this.#data.disk,
      removedMark,
      this.#exclusion + (order ? `\n${order}` : ''),
    );
  }

  #fail(error: Error): void {
    if (damageBehind(error) === undefined) {
      this.#logger.error('fatal error, the member is stopping', { error: error.message });
    }
    this.#stop(error).catch(() => {});
  }

  /** If this member is the leader, transfers the leadership to another member that can take it. */
  handOver(): Promise<void> {
    return this.#services.cluster.leadership.transferOnStop();
  }

  /** Stops the member: no more writes are acknowledged, and all acknowledged ones are on disk. */
  stop(): Promise<void> {
    return this.#stop(undefined);
  }

  #stop(cause: Error | undefined): Promise<void> {
    this.#stopping ??= this.#shutDown(cause);
    return this.#stopping;
  }

  async #shutDown(cause: Error | undefined): Promise<void> {
    // 1. Timers and waits end, nothing new is proposed, and no other member is asked.
    this.scope.close();
    this.#queries.close();
    let failure = cause;
    const steps = [
      // 2. Raft and the apply loop end, and with them all writes.
      () => this.#replica.stop(),
      () => this.#markExclusion(),
      // 3. Compactions and checkpoints end.
      () => this.#state.store.close(),
      // 4. The files are closed, each even if the one before has failed.
      () => this.#data.log.wal.close(),
      () => this.#state.backend.close(),
    ];
    for (const step of steps) {
      try {
        await unlessDiskHangs(step(), [this.#data.log.wal, this.backend], this.#dependencies.clock);
      } catch (error) {
        failure ??= asError(error);
      }
    }
    this.#resolveStopped(failure);
  }
}
