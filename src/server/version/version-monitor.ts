import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import { withoutPatch } from '../../base/version.js';
import type { Cluster, Member } from '../../membership/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { DowngradeState } from '../state/downgrade-state.js';
import { isDecided, reportedVersion } from '../state/releases.js';
import { decideClusterVersion, isDowngradeDone } from './version-decision.js';

/** How often the leader asks the members for their versions. */
const CHECK_INTERVAL_MS = 4000;

export interface VersionMonitorOptions {
  readonly localId: bigint;
  /** --downgrade-check-time: how often to check whether a downgrade has finished; 0: never. */
  readonly downgradeCheckTimeMs: number;
}

/** Asks the member at a URL for its versions, like ClusterQueries. */
export interface VersionSource {
  version(url: string): Promise<{ readonly server: string }>;
}

export interface VersionMonitorDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly driver: Pick<RaftDriver, 'isLeader'>;
  readonly cluster: Pick<Cluster, 'version' | 'membersExcept'>;
  readonly downgrade: Pick<DowngradeState, 'info'>;
  readonly queries: VersionSource;
  readonly requests: Pick<OwnRequests, 'setClusterVersion' | 'setDowngrade'>;
  readonly member: { readonly mayReturnToEtcd: boolean };
}

/**
 * Sets the cluster version to the highest version that all members support, and ends finished downgrades.
 * Only the leader does this, when it takes over and then every four seconds. Runs on every member.
 */
export class VersionMonitor {
  readonly #options: VersionMonitorOptions;
  readonly #dependencies: VersionMonitorDependencies;
  readonly #logger: Logger;
  /** The checks in progress; never rejects. */
  #running: Promise<void> | undefined;
  /** Another check was requested while one was in progress. */
  #isWanted = false;

  constructor(options: VersionMonitorOptions, dependencies: VersionMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/version');
  }

  start(): void {
    const { scope } = this.#dependencies;
    const { downgradeCheckTimeMs } = this.#options;
    scope.setInterval(() => this.check(), CHECK_INTERVAL_MS);
    if (downgradeCheckTimeMs > 0) scope.every(downgradeCheckTimeMs, () => this.#checkDowngrade());
  }

  /** Checks now. Called when this member has applied the first entry of its own term. */
  check(): void {
    this.#isWanted = true;
    if (!this.#dependencies.scope.isClosed) this.#running ??= this.#run();
  }

  /**
   * Resolves when a member that is alone has finished the check in progress, so that its first client already sees a
   * cluster version. With other members it resolves at once: those that are down would delay the start.
   */
  async decidedIfAlone(): Promise<void> {
    const others = this.#dependencies.cluster.membersExcept(this.#options.localId);
    if (others.length === 0) await this.#running;
  }

  async #run(): Promise<void> {
    while (this.#isWanted && !this.#dependencies.scope.isClosed) {
      this.#isWanted = false;
      try {
        await this.#update();
      } catch (error) {
        this.#logger.warn('failed to update cluster version', { error: errorText(error) });
      }
    }
    this.#running = undefined;
  }

  async #update(): Promise<void> {
    const { driver, cluster, downgrade, requests, member } = this.#dependencies;
    if (!driver.isLeader) return;
    // A cluster can go down only by one version, so a higher one would end the way back to an older etcd.
    if (member.mayReturnToEtcd && isDecided(cluster.version) && !downgrade.info.enabled) return;
    if (this.#isSettled) return;
    const serverVersions = await this.#serverVersions();
    // Much may have changed while waiting for the members' responses.
    if (!driver.isLeader || this.#dependencies.scope.isClosed) return;
    const decision = decideClusterVersion({
      clusterVersion: cluster.version,
      serverVersions,
      downgrade: downgrade.info,
    });
    if (decision.kind === 'keep') return;
    if (decision.kind === 'invalid downgrade target') {
      const target = downgrade.info.targetVersion;
      this.#logger.error('Failed to monitor cluster version', {
        error: decision.kind,
        'downgrade-target': target,
      });
      return;
    }
    const fields = { from: cluster.version, to: decision.version };
    this.#logger.info('updating cluster version using v3 API', fields);
    const target = { 'cluster-version': withoutPatch(decision.version) };
    if (cluster.version === undefined)
      this.#logger.info('setting up initial cluster version using v3 API', target);
    await requests.setClusterVersion(decision.version);
    this.#logger.info('cluster version is updated', target);
  }

  /** No answer could change the version, and each request costs two members a TLS handshake. */
  get #isSettled(): boolean {
    const { version: clusterVersion } = this.#dependencies.cluster;
    const { info: downgrade } = this.#dependencies.downgrade;
    const facts = { clusterVersion, downgrade, serverVersions: [reportedVersion(clusterVersion)] };
    return !downgrade.enabled && decideClusterVersion(facts).kind === 'keep';
  }

  async #checkDowngrade(): Promise<void> {
    const { driver, downgrade, requests } = this.#dependencies;
    if (!driver.isLeader || !downgrade.info.enabled) return;
    try {
      const serverVersions = await this.#serverVersions();
      const { enabled, targetVersion } = downgrade.info;
      if (!enabled || !driver.isLeader || this.#dependencies.scope.isClosed) return;
      if (!isDowngradeDone(targetVersion, serverVersions)) return;
      this.#logger.info('the cluster has been downgraded', { 'cluster-version': targetVersion });
      await requests.setDowngrade(false, '');
    } catch (error) {
      this.#logger.warn('failed to cancel downgrade', { error: errorText(error) });
    }
  }

  /** The versions of all members, including this one. */
  async #serverVersions(): Promise<(string | undefined)[]> {
    const { cluster } = this.#dependencies;
    const others = cluster.membersExcept(this.#options.localId);
    const answers = await Promise.all(others.map((peer) => this.#ask(peer)));
    return [reportedVersion(cluster.version), ...answers];
  }

  async #ask(peer: Member): Promise<string | undefined> {
    const id = peer.id.toString(16);
    let failure: string | undefined;
    for (const url of peer.peerUrls) {
      try {
        return (await this.#dependencies.queries.version(url)).server;
      } catch (error) {
        failure = errorText(error);
        const fields = { address: url, 'remote-member-id': id, error: failure };
        this.#logger.warn('failed to reach the peer URL', fields);
      }
    }
    this.#logger.warn('failed to get version', { 'remote-member-id': id, error: failure });
    return undefined;
  }
}
