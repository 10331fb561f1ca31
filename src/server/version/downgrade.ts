import { EtcdError } from '../../base/errors.js';
import type { Cluster } from '../../membership/index.js';
import { compareMinor, parseVersion, type SemanticVersion } from '../../peer/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import { clusterVersionText, downgradeTarget, majorMinorText } from '../state/cluster-version.js';
import type { DowngradeState } from '../state/downgrade-state.js';
import { supports } from '../state/releases.js';

export interface DowngradesDependencies {
  readonly cluster: Pick<Cluster, 'version'>;
  readonly downgrade: Pick<DowngradeState, 'info'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly requests: Pick<OwnRequests, 'setDowngrade'>;
}

/** Maintenance.Downgrade. Each method returns the cluster version in the form `3.7`. */
export class Downgrades {
  readonly #dependencies: DowngradesDependencies;

  constructor(dependencies: DowngradesDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Checks whether the cluster can be downgraded to `version` (`3.6` or `3.6.0`).
   * @throws EtcdError WrongDowngradeVersionFormat, ClusterVersionUnavailable, InvalidDowngradeTargetVersion,
   * DowngradeInProcess, and those of a linearizable read
   */
  async validate(version: string): Promise<string> {
    const target = parseTarget(version);
    const answer = this.#answer();
    await this.#validate(target);
    return answer;
  }

  /**
   * Starts a downgrade of the cluster to `version`.
   * @throws the same errors as {@link validate}, and EtcdErrors of the proposal
   */
  async enable(version: string): Promise<string> {
    const target = parseTarget(version);
    await this.#validate(target);
    await this.#dependencies.requests.setDowngrade(true, clusterVersionText(target));
    return this.#answer();
  }

  /** Cancels the downgrade. As in etcd, it is not an error if there is none or cancelling fails. */
  async cancel(): Promise<string> {
    try {
      await this.#dependencies.reads.ready();
      if (this.#dependencies.downgrade.info.enabled) {
        await this.#dependencies.requests.setDowngrade(false, '');
      }
    } catch (error) {
      // Report the failure if the downgrade continues. Otherwise the client would believe that it was
      // cancelled.
      if (this.#dependencies.downgrade.info.enabled) throw error;
    }
    return this.#answer();
  }

  /**
   * Whether the cluster's version still has to go down, by a linearizable read. Joining members ask this. As long as the
   * answer is yes, they accept only a cluster one minor version above their own, so nobody could join if it stayed yes
   * after the version went down.
   * @throws EtcdErrors of a linearizable read
   */
  async isEnabled(): Promise<boolean> {
    await this.#dependencies.reads.ready();
    const { cluster, downgrade } = this.#dependencies;
    return downgrade.info.enabled && downgrade.info.targetVersion !== cluster.version;
  }

  async #validate(target: SemanticVersion): Promise<void> {
    // This member's state may be outdated, so wait for a linearizable read first.
    await this.#dependencies.reads.ready();
    const { version } = this.#dependencies.cluster;
    const current = parseVersion(version ?? '');
    if (current === undefined) throw new EtcdError('ClusterVersionUnavailable');
    // In a cluster of the lower version, members must know what is written, too.
    const isSupported = supports(clusterVersionText(target), 'clusterRequests') === true;
    if (!isSupported || compareMinor(target, downgradeTarget(current)) !== 0) {
      throw new EtcdError('InvalidDowngradeTargetVersion');
    }
    if (this.#dependencies.downgrade.info.enabled) throw new EtcdError('DowngradeInProcess');
  }

  #answer(): string {
    const version = this.#dependencies.cluster.version;
    if (version === undefined) throw new EtcdError('ClusterVersionUnavailable');
    return majorMinorText(version);
  }
}

function parseTarget(version: string): SemanticVersion {
  const target = parseVersion(version) ?? parseVersion(`${version}.0`);
  if (target === undefined) throw new EtcdError('WrongDowngradeVersionFormat');
  return target;
}
