import { asError } from '../base/errors.js';
import { DataDirectoryError } from '../server/errors.js';
import type { ServerDependencies, ServerOptions } from '../server/options.js';
import { KvorumServer } from '../server/server.js';
import { outdatedAdvice } from './advice.js';
import { BootstrapGate } from './bootstrap-gate.js';
import { unusedForceToken } from './force-token.js';
import { findClusterWithout } from './former-member.js';
import { rememberCluster } from './known-cluster.js';
import { type OpenedMember, openMemberData } from './open-member.js';
import { hasHadLeader } from './raft-log.js';
import { TimelineGuard } from './timeline-guard.js';
import { TimelineKeeper } from './timeline-keeper.js';

const ASK_IF_REMOVED_MS = 1000;

/**
 * A member with the checks that keep it out of the wrong cluster. They need the peer port, so they run
 * after its data is open: before Raft starts, and beside it.
 */
export class GuardedServer extends KvorumServer {
  /** Knows which members are on this member's timeline, and answers their questions about it. */
  readonly timelineGuard: TimelineGuard;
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
    const tools = {
      scope,
      logger,
      queries,
      driver,
      peers,
      random: dependencies.random,
      file: data.timelineFile,
    };
    this.#opened = data;
    this.timelineGuard = new TimelineGuard(options, own, {
      ...tools,
      exclude: (reason) => this.#exclude(reason),
    });
    const { known } = this.timelineGuard;
    this.#timelineKeeper = new TimelineKeeper(options, own, { ...tools, known, publisher });
    peers.attach(this.timelineGuard);
    this.hooks = {
      tookOver: () => this.#timelineKeeper.tookOver(),
      stopping: () => data.timelineFile.save(driver.lastWriteUnixMs),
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
    const identified = this.timelineGuard.start();
    scope.spawn(identified);
    scope.setInterval(() => this.#timelineKeeper.check(), options.tickMs);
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

  /** The last entry of the Raft log. `occasion` is the force token that names it. */
  get logEnd(): { readonly term: number; readonly index: number; readonly occasion: string } {
    const { storage } = this.data.log;
    const index = storage.lastIndex();
    const occasion = unusedForceToken(this.options, storage, this.store.revision);
    return { term: storage.term(index) ?? 0, index, occasion };
  }

  /** While there is no leader, asks every second whether this member was removed. */
  #stopIfRemoved(): void {
    const options = { ...this.options, trustsFirstAnswer: false };
    this.scope.setTimeout(async () => {
      if (this.hasRecentLeader) return;
      await this.#opened.timelineFile.save(this.raft.driver.lastWriteUnixMs);
      if ((await findClusterWithout(this.#opened, options, this)) === undefined)
        this.#stopIfRemoved();
      else this.stopAsRemoved(0);
    }, ASK_IF_REMOVED_MS);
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
    if (reason === undefined) {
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
