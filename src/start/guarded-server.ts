import { asError } from '../base/errors.js';
import { DataDirectoryError } from '../server/errors.js';
import type { ServerDependencies, ServerOptions } from '../server/options.js';
import { KvorumServer } from '../server/server.js';
import { keepRemovedAdvice, outdatedAdvice } from './advice.js';
import { BootstrapGate } from './bootstrap-gate.js';
import { CampaignHold } from './campaign-hold.js';
import { unusedForceToken } from './force-token.js';
import { findClusterWithout } from './former-member.js';
import { rememberCluster } from './known-cluster.js';
import { LateCalls } from './late-calls.js';
import { type OpenedMember, openMemberData } from './open-member.js';
import { ASK_INTERVAL_MS, PeerTimelines } from './peer-timelines.js';
import { hasHadLeader } from './raft-log.js';
import { RestoreWarnings } from './restore-warnings.js';
import { StandingAnswers } from './standing-answers.js';
import { StopReasons } from './stop-reasons.js';
import { TimelineGuard } from './timeline-guard.js';
import { TimelineKeeper } from './timeline-keeper.js';

/**
 * A member with the checks that keep it out of the wrong cluster. They need the peer port, so they run
 * after its data is open: before Raft starts, and beside it.
 */
export class GuardedServer extends KvorumServer {
  readonly timelineGuard: TimelineGuard;
  readonly campaignHold: CampaignHold;
  readonly standingAnswers: StandingAnswers;
  readonly lateCalls: LateCalls;
  readonly #timelineKeeper: TimelineKeeper;
  readonly #opened: OpenedMember;
  #gate: BootstrapGate | undefined;

  /**
   * Opens the data directory. The member then answers requests of other members, but does not take part in the
   * cluster yet.
   * @throws DataDirectoryError if the directory cannot be used
   * @throws BootstrapError if the cluster to join does not match the options
   */
  static async open(
    options: ServerOptions,
    dependencies: ServerDependencies,
  ): Promise<GuardedServer> {
    // The disk may fail before the server object exists; then keep the error for it.
    let failedEarly: Error | undefined;
    let failed = (error: Error): void => {
      failedEarly ??= error;
    };
    const data = await openMemberData(options, { ...dependencies, failed: (e) => failed(e) });
    const server = new GuardedServer(options, dependencies, data);
    failed = (error) => server.fail(error);
    if (failedEarly !== undefined) failed(failedEarly);
    return server;
  }

  private constructor(
    options: ServerOptions,
    dependencies: ServerDependencies,
    data: OpenedMember,
  ) {
    super(options, dependencies, data);
    const { scope, logger, queries, publisher } = this;
    const { driver, peers, diskLog } = this.raft;
    const own = { log: data.log, state: data.state, diskLog };
    const warnings = new RestoreWarnings(options, own, { scope, logger });
    void publisher.published.then(() => warnings.caughtUp());
    const known = new PeerTimelines(own, options.electionTicks * options.tickMs, {
      scope,
      logger,
      queries,
      peers,
      answered(peer, answer, asked) {
        guard.answered(peer, answer);
        warnings.answered(peer, answer);
        stops.checkRemoval(peer, answer, asked);
      },
    });
    const tools = { scope, logger, driver, peers, known, random: dependencies.random };
    const stops = new StopReasons(options, own, { ...tools, stop: (text) => this.#exclude(text) });
    const hold = new CampaignHold(own, tools);
    const guard = new TimelineGuard(own, { ...tools, hold, stops });
    this.#opened = data;
    this.campaignHold = hold;
    this.timelineGuard = guard;
    this.standingAnswers = new StandingAnswers(options, own, { ...tools, guard, hold });
    this.#timelineKeeper = new TimelineKeeper(options, own, { ...tools, publisher });
    this.lateCalls = new LateCalls(options, own, { scope, stop: (error) => this.stopWith(error) });
    peers.attach(guard, stops, this.lateCalls);
    this.hooks = {
      tookOver: () => this.#timelineKeeper.tookOver(),
      beforeServing: () => this.lateCalls.beforeServing(),
      stopping: () => data.timelineFile.save(),
    };
  }

  /**
   * Starts to take part in the cluster. An initial member of a new cluster does so later, when the others have
   * answered. If this throws, the member is stopped.
   * @throws DataInconsistencyError if the initial corruption check finds that this member's data differs
   * @throws BootstrapError if the witness ignores conditional writes
   */
  async start(): Promise<void> {
    const { options, scope, raft } = this;
    // 1. Find out who is on another timeline. Until then, this member does not campaign.
    const identified = this.campaignHold.start(options);
    scope.spawn(identified);
    scope.setInterval(() => this.#checkTimeline(), options.tickMs);
    scope.every(ASK_INTERVAL_MS, () => this.timelineGuard.askAgain());
    // 2. Check the data and the witness. The corruption check may wait for a silent member, so dial the
    //    others before it: one that has lost its data learns from our calls that its cluster exists.
    if (options.initialCorruptCheck) raft.peers.setPeers(this.cluster.members());
    try {
      if (options.initialCorruptCheck && this.cluster.memberCount > 1) await identified;
      if (scope.isClosed) return;
      if (options.initialCorruptCheck) await this.corruption.initialCheck();
      if (this.witness !== undefined) await this.witness.checkAtStart();
    } catch (error) {
      await this.stop();
      throw error;
    }
    if (scope.isClosed) return;
    // 3. Start Raft and the services.
    if (this.data.log.bootstrapPeers.length > 1) void this.#bootstrap();
    else {
      this.takePart();
      scope.spawn(identified.then(() => raft.campaignIfAlone()));
    }
    if (options.firstMembers !== undefined) this.#stopIfRemoved();
  }

  /** Set while this member has no data, and waits for the answers of the other initial members. */
  get bootstrapGate(): Pick<BootstrapGate, 'failureOf' | 'hasFoundData'> | undefined {
    return this.#gate;
  }

  /** Whether the cluster has ever had a leader, as far as this member knows. */
  get hasHadLeader(): boolean {
    return hasHadLeader(this.data.log);
  }

  /** The last entry of the Raft log that a restart would find. `occasion` is the force token that names it. */
  get logEnd(): { readonly term: number; readonly index: number; readonly occasion: string } {
    const { storage } = this.data.log;
    const { index } = this.raft.driver.durable;
    const occasion = unusedForceToken(this.options, storage, this.store.revision, index);
    return { term: storage.term(index) ?? 0, index, occasion };
  }

  #checkTimeline(): void {
    for (const peer of this.timelineGuard.known.all) this.timelineGuard.checkConnection(peer);
    this.campaignHold.check();
    this.#timelineKeeper.check();
    void this.#opened.timelineFile.save();
  }

  /** Until there is a leader, asks every second whether this numbered member was removed. */
  #stopIfRemoved(): void {
    this.scope.setTimeout(async () => {
      if (this.hasRecentLeader) return;
      if ((await findClusterWithout(this.#opened, 'running', this)) === undefined)
        this.#stopIfRemoved();
      else this.stopAsRemoved(0);
    }, ASK_INTERVAL_MS);
  }

  async #bootstrap(): Promise<void> {
    const { options, clusterId, disk, scope } = this;
    const remember = (): Promise<void> =>
      rememberCluster({ clusterId, members: [] }, { options, disk });
    const tools = { ...this.dependencies, clock: scope, remember };
    try {
      this.#gate = new BootstrapGate(options, this.data.log, tools);
      const hasRestored = await this.#gate.opened();
      this.#gate = undefined;
      if (scope.isClosed) return;
      if (hasRestored) {
        this.logger.warn('this member has no data, and waits for a restored member to lead');
        this.raft.driver.allowCampaigns(false, 'no data');
        void this.ready.then(() => this.raft.driver.allowCampaigns(true, 'no data'));
      }
      this.takePart();
    } catch (error) {
      if (!scope.isClosed) this.fail(asError(error));
    }
  }

  #exclude(reason: string | undefined): void {
    if (this.exclusion !== undefined || this.scope.isClosed) return;
    if (reason === undefined) {
      const advice = keepRemovedAdvice(this.options);
      this.logger.warn('another member has removed this one, whose data stays', { advice });
      this.stopAsRemoved(0);
      return;
    }
    // A restored member that has not served yet is newer than the cluster that it has met. The operator may
    // still stop that cluster, so this member is allowed to start again.
    if (this.hasHadLeader) this.exclusion = reason;
    const advice = outdatedAdvice(this.options, this.scope.unixMs(), this.hasHadLeader);
    this.fail(new DataDirectoryError(`${reason}; ${advice}`));
  }
}
