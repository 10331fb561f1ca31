import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import type { Cluster } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import type { MemberMetrics } from '../metrics.js';
import type { PeerLink } from '../peer-link.js';
import { diskHangs } from '../replication/disk-monitor.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { Leadership } from './leadership.js';

const CHECK_PERIOD_MS = 5000;
/**
 * After a member has lost the leadership, it does not take it back for this time: its disk or network may be
 * faulty. This does not apply if a member with a higher priority has taken over.
 */
const PAUSE_AFTER_LOSS_MS = 60_000;
/** After a failed attempt. While the leader waits for this member, it accepts no writes. */
const PAUSE_AFTER_FAILURE_MS = 30_000;

export interface PreferredLeaderOptions {
  readonly localId: bigint;
  /** The value of `--leader-priority`. */
  readonly priority: number;
  /** The leader gives up a transfer after this time. */
  readonly electionTimeoutMs: number;
}

export interface PreferredLeaderDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Pick<Cluster, 'member' | 'members' | 'votingMembers'>;
  readonly driver: Pick<RaftDriver, 'leader'>;
  readonly queries: Pick<ClusterQueries, 'fact'>;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly leadership: Pick<Leadership, 'takeOver'>;
  readonly metrics: Pick<MemberMetrics, 'logHungMs' | 'storeHungMs'>;
  /** A member without room would hand the leadership back at once. */
  readonly space?: { readonly isFull: boolean };
}

/**
 * Takes over the leadership from a member with a lower priority. So the leader can be near most clients, or
 * on the fastest machine. Elections are not affected, so any member can lead while the preferred one is down.
 */
export class PreferredLeader {
  readonly #options: PreferredLeaderOptions;
  readonly #dependencies: PreferredLeaderDependencies;
  readonly #logger: Logger;
  #wasLeader = false;
  #pausedUntilMs = 0;

  constructor(options: PreferredLeaderOptions, dependencies: PreferredLeaderDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/preferred-leader');
  }

  start(): void {
    if (this.#options.priority <= 0) return;
    this.#dependencies.scope.every(CHECK_PERIOD_MS, () => this.#check());
  }

  async #check(): Promise<void> {
    try {
      const { driver } = this.#dependencies;
      const { leader } = driver;
      if (this.#noticeLoss()) await this.#pauseAfterLoss();
      if (!this.#mayTakeOver()) return;
      if ((await this.#priorityOfLeader()) >= this.#options.priority) return;
      if (!(await this.#reachesOthers())) return;
      if ((await this.#isUpToDate()) && driver.leader === leader) await this.#takeOver();
    } catch (error) {
      this.#logger.warn('the leadership was not taken over', { error: errorText(error) });
    }
  }

  /**
   * Whether this member reaches all others that the leader reaches. If only the connection between
   * this member and another one is interrupted, that one would be without a leader. If the leader
   * does not report which members it reaches, all others must be reachable.
   */
  async #reachesOthers(): Promise<boolean> {
    const { cluster, peers, queries } = this.#dependencies;
    const reachable = await queries.fact(this.#leaderUrls, 'reachable');
    return cluster.members().every(({ id }) => {
      const isReached = id === this.#options.localId || peers.activeSinceMs(id) !== undefined;
      return isReached || reachable?.includes(id) === false;
    });
  }

  /**
   * Whether this member applies quickly what is committed. Otherwise it could not catch up within the time of
   * a transfer, and all writes would have waited in vain.
   */
  async #isUpToDate(): Promise<boolean> {
    const { scope, reads } = this.#dependencies;
    const startMs = scope.nowMs();
    const isReady = await reads.ready().then(
      () => true,
      () => false,
    );
    return isReady && scope.nowMs() - startMs < this.#options.electionTimeoutMs / 2;
  }

  async #takeOver(): Promise<void> {
    const { scope, leadership } = this.#dependencies;
    this.#pausedUntilMs = scope.nowMs() + PAUSE_AFTER_FAILURE_MS;
    await leadership.takeOver();
    // The next check must notice if the leadership has been lost by then.
    this.#wasLeader = true;
  }

  /** Whether this member was the leader at the last check and is not now. */
  #noticeLoss(): boolean {
    const isLeader = this.#dependencies.driver.leader === this.#options.localId;
    const hasLost = this.#wasLeader && !isLeader;
    this.#wasLeader = isLeader;
    return hasLost;
  }

  async #pauseAfterLoss(): Promise<void> {
    this.#pausedUntilMs = this.#dependencies.scope.nowMs() + PAUSE_AFTER_LOSS_MS;
    if ((await this.#priorityOfLeader()) > this.#options.priority) this.#pausedUntilMs = 0;
  }

  #mayTakeOver(): boolean {
    const { scope, cluster, driver, metrics, space } = this.#dependencies;
    const { localId } = this.#options;
    const isLeader = driver.leader === localId;
    if (isLeader || driver.leader === 0n || scope.nowMs() < this.#pausedUntilMs) return false;
    const isVoter = cluster.votingMembers().some(({ id }) => id === localId);
    return isVoter && space?.isFull !== true && !diskHangs(metrics);
  }

  async #priorityOfLeader(): Promise<number> {
    return (await this.#dependencies.queries.fact(this.#leaderUrls, 'leaderPriority')) ?? 0;
  }

  get #leaderUrls(): readonly string[] {
    const { cluster, driver } = this.#dependencies;
    return cluster.member(driver.leader)?.peerUrls ?? [];
  }
}
