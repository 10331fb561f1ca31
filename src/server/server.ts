import { type AuthState, Callers, RequestAccess } from '../auth/index.js';
import type { BackupSource } from '../backup/index.js';
import { asError, EtcdError } from '../base/errors.js';
import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { Scope } from '../base/scope.js';
import type { Lessor } from '../lease/index.js';
import type { Cluster } from '../membership/index.js';
import type { MvccStore } from '../mvcc/index.js';
import { ClusterQueries, type PeerStatistics } from '../peer/index.js';
import { NOBODY, type Requester, type RequestKind } from '../proto/internal-request.js';
import { type Backend, damageBehind } from '../storage/backend/index.js';
import type { Disk } from '../storage/disk.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import { MemberBackupSource } from './backup-source.js';
import { REMOVED_TEXT } from './errors.js';
import type { Leadership } from './leadership/leadership.js';
import { MemberLeases } from './leases/index.js';
import type { MemberData } from './member-data.js';
import {
  ClusterSize,
  type ConfChangeOutcome,
  MembershipChanges,
  Mover,
  PromotionAccess,
  PromotionForwarder,
  Replacements,
} from './membership/index.js';
import { Publisher } from './membership/publisher.js';
import type { MemberMetrics } from './metrics.js';
import { requestTimeoutMs, type ServerDependencies, type ServerOptions } from './options.js';
import { OwnRequests } from './own-requests.js';
import { Replica, type ReplicaOwner } from './replica.js';
import { canonicalRequest } from './replication/canonical-request.js';
import { unlessDiskHangs } from './replication/disk-monitor.js';
import type { ReadCallback } from './replication/linearizable-reads.js';
import type { ClientCall, ProposalCallback } from './replication/proposals.js';
import { type AutoCompactor, createAutoCompactor } from './services/auto-compaction/index.js';
import {
  CorruptionChecker,
  CorruptionMonitor,
  PeerHashes,
  Scrub,
  StateCheck,
} from './services/corruption/index.js';
import { Logins } from './services/logins.js';
import { Maintenance } from './services/maintenance.js';
import { RevisionTimes } from './services/revision-times.js';
import {
  type RootPasswordDependencies,
  settleRootPassword,
} from './services/root-password/initial.js';
import { answerResets } from './services/root-password/reset.js';
import { SpaceAlarm } from './services/space-alarm.js';
import { TenantQuotas } from './services/tenant-quotas/index.js';
import { Witness, WitnessSwitch } from './services/witness/index.js';
import { StateDonor } from './snapshots/state-donor.js';
import { logStart } from './start-lines.js';
import type { Alarms } from './state/alarms.js';
import type { DowngradeState } from './state/downgrade-state.js';
import type { Quota } from './state/quota.js';
import { isDecided, reportedVersion, supports } from './state/releases.js';
import { Downgrades, VersionMonitor } from './version/index.js';

/** Timeout of requests to other members. */
const QUERY_TIMEOUT_MS = 5000;
/** After its removal, a member continues to respond for this time. */
const REMOVED_STOP_DELAY_MS = 1000;

interface ServerHooks {
  /** This member leads, and has applied all earlier entries. */
  tookOver(): void;
  /** The member is about to become ready. If it is stopped now, it serves no client. */
  beforeServing(): void;
  /** Its log has its last entry. */
  stopping(): Promise<void>;
}

/**
 * A running member: the one list of its parts, and the order in which they start and stop. It serves
 * clients as soon as it is {@link ready}. `start/guarded-server.ts` opens its data, and decides when it may
 * take part in its cluster.
 */
export class KvorumServer {
  readonly options: ServerOptions;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The clock of all background work. It closes when the member begins to stop. */
  readonly scope: Scope;
  readonly metrics: MemberMetrics;
  readonly disk: Disk;
  /**
   * Resolves when there is a leader and this member has published its name and URLs; if it is alone, it has also
   * decided the cluster version. Never resolves if the member stops before that.
   */
  readonly ready: Promise<void>;
  /**
   * Resolves when the member has stopped: to the error that caused this, or to undefined after {@link stop}.
   */
  readonly stopped: Promise<Error | undefined>;

  // The replicated state.
  readonly backend: Backend;
  readonly store: MvccStore;
  readonly lessor: Lessor;
  readonly auth: AuthState;
  readonly cluster: Cluster;
  readonly alarms: Alarms;
  readonly quota: Quota;
  readonly downgrade: DowngradeState;

  // Replication.
  /** The WAL, Raft, proposals, reads, the apply loop and the connections to the other members. */
  readonly raft: Replica;
  /** Sends requests to the peer ports of other members. */
  readonly queries: ClusterQueries;
  /** Sends this member's state to those whose store is damaged. */
  readonly donor: StateDonor;

  // Clients.
  /** Identifies the caller of a request. */
  readonly callers: Callers;
  /** Checks the caller's permissions. */
  readonly access: RequestAccess;
  readonly logins: Logins;
  readonly leases: MemberLeases;
  readonly tenantQuotas: TenantQuotas;
  readonly revisionTimes: RevisionTimes;

  // Membership and versions.
  readonly membershipChanges: MembershipChanges;
  readonly promotionAccess: PromotionAccess;
  readonly promotionForwarder: PromotionForwarder;
  readonly replacements: Replacements;
  readonly leadership: Leadership;
  readonly downgrades: Downgrades;
  /** Undefined without `--witness-url`. */
  readonly witness: Witness | undefined;
  readonly #witnessSwitch: WitnessSwitch;
  protected readonly publisher: Publisher;
  readonly #mover: Mover;
  readonly #versions: VersionMonitor;

  // Upkeep of the data.
  readonly maintenance: Maintenance;
  readonly spaceAlarm: SpaceAlarm;
  readonly scrub: Scrub;
  readonly stateCheck: StateCheck;
  readonly corruption: CorruptionChecker;
  readonly backupSource: BackupSource;
  readonly #corruptionMonitor: CorruptionMonitor;
  readonly #autoCompactor: AutoCompactor | undefined;

  protected readonly data: MemberData;
  protected readonly dependencies: ServerDependencies;
  readonly logger: Logger;
  /** If set, the member stores this text when it stops, and refuses to start again (`base/layout.ts`). */
  protected exclusion: string | undefined;
  protected hooks: ServerHooks | undefined;
  readonly #rootPassword: RootPasswordDependencies;
  /** Whether no move to new addresses is under way. */
  #hasArrived = false;
  readonly #arrived = Promise.withResolvers<void>();
  readonly #stopped = Promise.withResolvers<Error | undefined>();
  #stopping: Promise<void> | undefined;

  protected constructor(
    options: ServerOptions,
    dependencies: ServerDependencies,
    data: MemberData,
  ) {
    const { clock, logger, random, witness: place } = dependencies;
    const { log, state, metrics, disk } = data;
    const { memberId, clusterId, wal } = log;
    const scope = new Scope(clock);
    this.options = options;
    this.memberId = memberId;
    this.clusterId = clusterId;
    this.scope = scope;
    this.metrics = metrics;
    this.disk = disk;
    this.data = data;
    this.dependencies = dependencies;
    this.logger = logger.child('server/server');
    this.stopped = this.#stopped.promise;

    this.backend = state.backend;
    this.store = state.store;
    this.lessor = state.lessor;
    this.auth = state.auth;
    this.cluster = state.cluster;
    this.alarms = state.alarms;
    this.quota = state.quota;
    this.downgrade = state.downgrade;

    const queries = new ClusterQueries({ timeoutMs: QUERY_TIMEOUT_MS }, dependencies);
    this.queries = queries;
    this.raft = new Replica(options, { ...dependencies, scope, queries }, data, this.#raftEvents());
    const { driver, peers, ids, proposals, reads, timeouts } = this.raft;
    const requests = new OwnRequests({ proposals, auth: state.auth, logger });
    // Each service declares which of these it needs.
    const tools = { scope, clock: scope, random, logger, metrics, disk, wal };
    const raft = {
      driver,
      node: driver.node,
      peers,
      ids,
      proposals,
      reads,
      timeouts,
      queries,
      requests,
    };
    const core = { ...state, ...tools, ...raft };
    logStart(memberId, options, { ...state, logger: this.logger });
    this.donor = new StateDonor(memberId, { ...core, logger: logger.child('server/repair') });

    const { tickMs, strictReconfigCheck, downgradeCheckTimeMs } = options;
    const timeoutMs = requestTimeoutMs(options);
    const electionTimeoutMs = options.electionTicks * tickMs;
    this.callers = new Callers(core);
    this.access = new RequestAccess({ auth: state.auth, leases: state.lessor });
    this.logins = new Logins(options, core);
    this.leases = new MemberLeases(
      { electionTimeoutMs, requestTimeoutMs: timeoutMs, checkpoints: options.leaseCheckpoints },
      core,
    );
    this.tenantQuotas = new TenantQuotas(core);
    this.revisionTimes = new RevisionTimes(core);
    this.#rootPassword = core;

    const localId = memberId;
    const forwarder = new PromotionForwarder(core);
    // For a quorum, a member that is out of service counts as stopped.
    const inService = {
      activeSinceMs: (id: bigint) =>
        this.raft.isOutOfService(id) ? undefined : peers.activeSinceMs(id),
    };
    const { leadership } = this.raft;
    const membership = new MembershipChanges(
      { localId, strictReconfigCheck, timeoutMs },
      { ...core, forwarder, leadership, peers: inService },
    );
    this.promotionForwarder = forwarder;
    this.leadership = leadership;
    this.membershipChanges = membership;
    this.promotionAccess = new PromotionAccess({ ...core, callers: this.callers });
    const { name, advertiseClientUrls: clientUrls, initialMembers, firstMembers } = options;
    const isJustRestored = (): boolean =>
      state.cluster.restoredRevision > 0 && state.backend.consistentTerm === 1;
    this.publisher = new Publisher(
      { memberId, clusterId, name, clientUrls, timeoutMs },
      { ...core, isJustRestored },
    );
    this.#mover = new Mover(localId, { ...core, membership });
    const { sizeFile, sizeAskedFile } = layoutOf(options.dataDir);
    const size =
      firstMembers &&
      new ClusterSize({ localId, firstMembers, sizeFile, sizeAskedFile }, { ...core, membership });
    // Initial members are voters, even if all members share one configuration with --learner-reads.
    const staysLearner = options.learnerReads && options.initialClusterState === 'existing';
    this.replacements = new Replacements(
      { localId, isEnabled: options.autoReplace ?? false, staysLearner, initialMembers },
      { ...core, membership, size, inService },
    );
    this.witness =
      place &&
      new Witness(
        { localId, tickMs },
        { ...core, place, isPartnerFull: () => this.raft.isPartnerFull },
      );
    this.#witnessSwitch = new WitnessSwitch(localId, {
      ...core,
      membership,
      witness: this.witness,
    });
    this.#versions = new VersionMonitor(
      { localId, downgradeCheckTimeMs },
      { ...core, member: this },
    );
    this.downgrades = new Downgrades(core);

    this.maintenance = new Maintenance({ ...core, logger: this.logger });
    this.spaceAlarm = new SpaceAlarm(memberId, {
      ...core,
      peers: inService,
      disks: this.raft.space,
      service: this.raft.service,
    });
    this.scrub = new Scrub(options.scrubIntervalMs ?? 0, core);
    const peerHashes = new PeerHashes({ localId }, core);
    const intervalMs = options.stateCheckIntervalMs ?? 0;
    this.stateCheck = new StateCheck({ memberId, intervalMs }, { ...core, peerHashes });
    this.corruption = new CorruptionChecker({ memberId }, { ...core, peerHashes });
    this.#corruptionMonitor = new CorruptionMonitor(options, { ...core, checker: this.corruption });
    this.#autoCompactor = createAutoCompactor(options.autoCompaction, core);
    const { logRetention: retention, diskLog } = this.raft;
    const { revisionTimes } = this;
    this.backupSource = new MemberBackupSource(data, {
      retention,
      diskLog,
      driver,
      reads,
      clock,
      revisionTimes,
    });

    this.ready = new Promise((resolve) => void this.#resolveWhenReady(resolve));
  }

  #raftEvents(): ReplicaOwner {
    return {
      entryApplied: (index) => this.revisionTimes.entryApplied(index),
      applied: () => {
        this.leases.applied();
        if (this.alarms.areRaised) this.spaceAlarm.update();
        this.membershipChanges.advanced(this.raft.driver.node.reportedIndex);
      },
      confChangeDecided: (index, outcome) => this.#confChangeDecided(index, outcome),
      installed: () => {
        this.publisher.found(this.cluster.member(this.memberId));
        this.membershipChanges.installed();
      },
      leaderChanged: () => this.leases.leaderChanged(),
      becameLeader: () => {
        this.hooks?.tookOver();
        this.#versions.check();
        if (this.#hasArrived) this.#witnessSwitch.start();
      },
      spaceExceeded: () => this.spaceAlarm.raise(),
      hasWitness: () => ['ready', 'behind'].includes(this.witness?.status.state ?? ''),
      failed: (error) => this.fail(error),
    };
  }

  /** Starts Raft and all services. */
  protected takePart(): void {
    // 1. The services that must not miss an applied entry or a change of the leader.
    this.leases.start();
    this.replacements.start();
    this.#mover.run(() => {
      this.#hasArrived = true;
      this.witness?.start();
      this.#witnessSwitch.start();
      this.#arrived.resolve();
    });
    this.#versions.start();
    this.#autoCompactor?.start();
    this.#corruptionMonitor.start();
    this.stateCheck.start();
    this.spaceAlarm.update();
    // 2. Raft, and the services that propose to it.
    this.raft.start();
    // Once the others know its name, a start would take a WAL without entries for lost data.
    this.raft.driver.durable.reaches(1).then(
      () => this.publisher.start(),
      () => {},
    );
    this.revisionTimes.start();
    this.scrub.start();
    void answerResets(this.options.dataDir, this.#rootPassword);
    // 3. These wait until the member has caught up, so that old entries do not count as new alarms or writes.
    void this.ready.then(() => {
      this.raft.backlog.hasClients = true;
      this.spaceAlarm.caughtUp();
      if (!this.scope.isClosed) this.tenantQuotas.start();
    });
  }

  async #resolveWhenReady(resolveReady: () => void): Promise<void> {
    await this.#arrived.promise;
    await this.publisher.published;
    await this.#versions.decidedIfAlone();
    await settleRootPassword(this.options, this.#rootPassword);
    if (!this.scope.isClosed) this.hooks?.beforeServing();
    // A stop also ends the wait for the password.
    if (!this.scope.isClosed) resolveReady();
  }

  get term(): number {
    return this.raft.driver.term;
  }

  get leaderId(): bigint {
    return this.raft.driver.leader;
  }

  get isLeader(): boolean {
    return this.raft.driver.isLeader;
  }

  get committedIndex(): number {
    return this.raft.driver.committedIndex;
  }

  get appliedIndex(): number {
    return this.backend.consistentIndex;
  }

  get peerStatistics(): ReadonlyMap<bigint, PeerStatistics> {
    return this.raft.peers.statistics;
  }

  get isOutOfService(): boolean {
    return this.raft.service.isOut;
  }

  /** Why this member is out of service; undefined if it is not. */
  get outOfServiceReason(): string | undefined {
    return this.isOutOfService ? this.raft.service.reason : undefined;
  }

  /** Whether writes wait here because the disk hangs. */
  get isStalled(): boolean {
    return this.raft.backlog.isStalled;
  }

  /** Whether NOSPACE is raised, or would be if a disk had free space for its entry. */
  get refusesPuts(): boolean {
    return this.raft.hasAlarm() || this.raft.space.explanation !== undefined;
  }

  /** Whether this member is a learner, which has no vote. */
  get isLearner(): boolean {
    return this.cluster.isLearner(this.memberId);
  }

  /** Whether this member has a vote. One that joins is neither voter nor learner until it has applied its addition. */
  get isVoter(): boolean {
    return this.cluster.member(this.memberId)?.isLearner === false;
  }

  /** Whether this member knows a leader, or has heard one within an election timeout. */
  get hasRecentLeader(): boolean {
    const { leader, leaderHeardMs } = this.raft.driver;
    const { electionTicks, tickMs } = this.options;
    return leader !== 0n || this.scope.nowMs() - leaderHeardMs < electionTicks * tickMs;
  }

  /** How many log entries another member is behind; undefined unless this member is the leader. */
  lagOf(memberId: bigint): number | undefined {
    const match = this.raft.driver.node.matchIndex(memberId);
    return match === undefined ? undefined : Math.max(0, this.committedIndex - match);
  }

  /** The members that have acknowledged entries in this term; undefined unless this one is the leader. */
  get followers(): bigint[] | undefined {
    if (!this.isLeader) return undefined;
    const ids = this.cluster.members().map(({ id }) => id);
    return ids.filter((id) => (this.raft.driver.node.matchIndex(id) ?? 0) > 0);
  }

  /**
   * It has taken over an etcd's data only recently, so the cluster keeps its version. That must end by itself:
   * at version 3.4, new passwords are logged as plain text.
   */
  get mayReturnToEtcd(): boolean {
    const { etcdIndex } = this.data;
    return etcdIndex !== undefined && this.appliedIndex < etcdIndex + this.options.snapshotCount;
  }

  /**
   * The release that this member claims to run when others ask. If it may return to etcd, this is
   * the cluster's version, which no leader raises then.
   */
  get versionForPeers(): string {
    const { version } = this.cluster;
    const isKept = this.mayReturnToEtcd && !this.downgrade.info.enabled;
    return isKept && isDecided(version) ? version : reportedVersion(version);
  }

  /** Why `--force-new-cluster` must not stay set; undefined if it is not, or can do no harm. */
  get forceDanger(): string | undefined {
    if (!this.options.forceNewCluster || this.cluster.memberCount < 2) return undefined;
    return 'this member was started with --force-new-cluster: remove it, or it cannot start again';
  }

  /** How often this process has repaired the store. */
  get repairCount(): number {
    return this.dependencies.repairs?.completed ?? 0;
  }

  /** An id for a lease if the client lets the server choose: positive, never 0. */
  newLeaseId(): bigint {
    for (;;) {
      const id = this.raft.ids.full(this.raft.ids.next()) & 0x7fff_ffff_ffff_ffffn;
      if (id !== 0n) return id;
    }
  }

  /**
   * Replicates and applies a client's request; `body` is its encoded form. Every member checks the
   * requester's permissions when it applies the request. The callback gets an EtcdError if the request was
   * refused or its result is unknown. A request that is lost with a leader is repeated, unless its call is over.
   */
  propose(
    kind: RequestKind,
    body: Uint8Array,
    requester: Requester,
    callback: ProposalCallback,
    call?: ClientCall,
  ): void {
    // An unauthenticated caller could otherwise fill the log with requests that all members refuse.
    const isRefused = requester === NOBODY && this.auth.isEnabled;
    if (isRefused) {
      callback(new EtcdError('UserEmpty'), undefined);
      return;
    }
    const isReadByAll = supports(this.cluster.version, 'unusualEncodings') === true;
    const request = isReadByAll ? body : canonicalRequest(kind, body);
    this.raft.proposals.submit(kind, request, requester, callback, call);
  }

  /** Calls back when this member has applied every write that was acknowledged before the call. */
  linearizableRead(callback: ReadCallback): void {
    this.raft.reads.wait(callback);
  }

  #confChangeDecided(index: number, outcome: ConfChangeOutcome): void {
    this.membershipChanges.applied(index, outcome);
    const danger = outcome.change?.kind === 'add' ? this.forceDanger : undefined;
    if (danger !== undefined) this.logger.warn(danger);
    if (outcome.removedSelf) this.stopAsRemoved(REMOVED_STOP_DELAY_MS);
  }

  protected stopAsRemoved(delayMs: number): void {
    this.exclusion = '';
    this.logger.warn('server error', { error: REMOVED_TEXT });
    this.scope.setTimeout(() => void this.#stop(undefined).catch(() => {}), delayMs);
  }

  async #confirmRemoval(): Promise<void> {
    const { ownRemoval } = this.membershipChanges;
    if (this.exclusion === undefined || !ownRemoval.isAwaited) return;
    // The member's other queries end when it begins to stop.
    await ownRemoval.confirm(
      new ClusterQueries({ timeoutMs: QUERY_TIMEOUT_MS }, this.dependencies),
    );
  }

  /**
   * The WAL of a removed member may lack its removal. Without this mark, two such members could restart
   * while the others are unreachable, and elect each other.
   */
  async #markExclusion(): Promise<void> {
    if (this.exclusion === undefined) return;
    const { removedMark } = layoutOf(this.options.dataDir);
    const token = this.options.forceNewClusterOnce;
    await writeSmallFile(this.data.disk, removedMark, this.exclusion + (token ? `\n${token}` : ''));
  }

  protected fail(error: Error): void {
    if (damageBehind(error) === undefined) {
      this.logger.error('fatal error, the member is stopping', { error: error.message });
    }
    this.stopWith(error);
  }

  /** Ends this run with `error`, which whoever awaits the end may answer with another start. */
  protected stopWith(error: Error): void {
    this.#stop(error).catch(() => {});
  }

  /** Stops the member: no more writes are acknowledged. Unless its disk hangs, all acknowledged ones are on it. */
  stop(): Promise<void> {
    return this.#stop(undefined);
  }

  #stop(cause: Error | undefined): Promise<void> {
    this.#stopping ??= this.#shutDown(cause);
    return this.#stopping;
  }

  async #shutDown(cause: Error | undefined): Promise<void> {
    const confirmed = this.#confirmRemoval();
    // 1. Timers and waits end, nothing new is proposed, and no other member is asked.
    this.scope.close();
    this.queries.close();
    let failure = cause;
    const steps = [
      // 2. Raft and the apply loop end, and with them all writes.
      () => this.raft.stop(),
      () => this.#markExclusion(),
      async () => await this.hooks?.stopping(),
      // A client that has asked for this member's removal gets its answer before the sockets close.
      () => confirmed,
      // 3. Compactions and checkpoints end.
      () => this.store.close(),
      // 4. The files are closed, each even if the one before has failed.
      () => this.data.log.wal.close(),
      () => this.backend.close(),
    ];
    for (const step of steps) {
      try {
        await unlessDiskHangs(step(), [this.data.log.wal, this.backend], this.dependencies.clock);
      } catch (error) {
        failure ??= asError(error);
      }
    }
    this.#stopped.resolve(failure);
  }
}
