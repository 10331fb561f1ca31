import { errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import { type Cluster, formatId } from '../../../membership/index.js';
import type { ClusterQueries } from '../../../peer/index.js';
import type { Backend } from '../../../storage/backend/index.js';
import type { OwnRequests } from '../../own-requests.js';
import type { RaftDriver } from '../../replication/raft-driver.js';
import { AlarmType } from '../../state/alarms.js';
import { EVERYBODY } from './compaction-hash-check.js';
import { type Comparison, type ComparisonDependencies, compareMembers } from './comparison.js';

/** A hash reads the whole store, so a large one is compared less often: this much per second on average. */
const BYTES_PER_SECOND = 256 << 10;
/** The slowest hash that is waited for. */
const SLOWEST_BYTES_PER_MS = 2000;
const MIN_TIMEOUT_MS = 10_000;

export interface StateCheckOptions {
  readonly memberId: bigint;
  /** The shortest time between two comparisons; 0: the member starts none. */
  readonly intervalMs: number;
}

export interface StateCheckDependencies extends ComparisonDependencies {
  readonly backend: Pick<Backend, 'liveBytes'> & { reportDamage(cause: Error): unknown };
  readonly cluster: Pick<Cluster, 'membersExcept' | 'clusterId'>;
  readonly queries: Pick<ClusterQueries, 'fact' | 'askToCheck'>;
  readonly requests: Pick<OwnRequests, 'raiseAlarm'>;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'committedIndex'>;
  readonly logger: Logger;
}

/**
 * The leader compares the keys and their history on all members. It asks a member that differs to
 * repeat the comparison. If that member confirms the difference, it declares its own store damaged,
 * which starts a repair. Where that is not possible, a difference that is seen twice raises
 * CORRUPT.
 */
export class StateCheck {
  /** Comparisons in which all members were the same. */
  agreements = 0;
  /** Comparisons that have found no difference, but have failed or left a member out. */
  incompleteChecks = 0;
  /**
   * Incomplete comparisons since the last agreement, counted while this member was responsible for
   * comparing.
   */
  incompleteInARow = 0;
  readonly #options: StateCheckOptions;
  readonly #dependencies: StateCheckDependencies;
  readonly #logger: Logger;
  #lastMs = 0;
  #isBusy = false;

  constructor(options: StateCheckOptions, dependencies: StateCheckDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/corruption');
  }

  start(): void {
    const { scope, backend, driver, cluster } = this.#dependencies;
    const { intervalMs, memberId } = this.#options;
    if (intervalMs <= 0) return;
    this.#lastMs = scope.nowMs();
    scope.setInterval(() => {
      const isDue = scope.nowMs() - this.#lastMs >= (1000 * backend.liveBytes) / BYTES_PER_SECOND;
      if (!driver.isLeader || cluster.membersExcept(memberId).length === 0)
        this.incompleteInARow = 0;
      else if (isDue) this.#alone(() => this.#checkAll());
    }, intervalMs);
  }

  /** The leader suspects this member. */
  checkSelf(): void {
    this.#alone(() => this.#checkSelf());
  }

  #alone(check: () => Promise<void>): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    void check()
      .catch((error: unknown) => {
        if (this.#dependencies.scope.isClosed) return;
        this.incompleteChecks++;
        this.incompleteInARow++;
        this.#logger.warn('the members were not compared', { error: errorText(error) });
      })
      .finally(() => {
        this.#isBusy = false;
      });
  }

  async #checkAll(): Promise<void> {
    const { scope, requests } = this.#dependencies;
    const { revision, differing, doubtful } = await this.#compare();
    this.#lastMs = scope.nowMs();
    if (differing.length + doubtful.length === 0) return;
    if (!differing.includes(EVERYBODY) && (await this.#canAllRepair())) {
      await Promise.all([...differing, ...doubtful].map((id) => this.#askToCheck(id, revision)));
    } else if (differing.length > 0) {
      const again = await this.#compare();
      for (const id of again.differing) void requests.raiseAlarm(id, AlarmType.corrupt);
    }
  }

  async #checkSelf(): Promise<void> {
    const { revision, differing } = await this.#compare();
    if (!differing.includes(this.#options.memberId)) return;
    this.#dependencies.backend.reportDamage(
      new Error(`the keys at revision ${revision} differ from those on a majority of the members`),
    );
  }

  async #compare(): Promise<Comparison> {
    const { liveBytes } = this.#dependencies.backend;
    const timeoutMs = MIN_TIMEOUT_MS + Math.ceil(liveBytes / SLOWEST_BYTES_PER_MS);
    const comparison = await compareMembers(this.#options.memberId, timeoutMs, this.#dependencies);
    const { revision, differing, uncompared } = comparison;
    const about = (ids: readonly bigint[]) => ({ revision, 'member-ids': ids.map(formatId) });
    if (differing.length > 0) {
      this.#logger.error('the keys of the members differ', about(differing));
    } else if (uncompared.length > 0) {
      this.incompleteChecks++;
      this.incompleteInARow++;
      this.#logger.warn('some members were not compared', about(uncompared));
    } else {
      this.agreements++;
      this.incompleteInARow = 0;
    }
    return comparison;
  }

  /** An etcd cannot repair itself. A member that does not answer does not prevent a repair. */
  async #canAllRepair(): Promise<boolean> {
    const { cluster, queries } = this.#dependencies;
    const answers = cluster.membersExcept(this.#options.memberId).map(({ peerUrls }) =>
      queries.fact(peerUrls, 'store').then(
        (traits) => traits !== undefined,
        () => true,
      ),
    );
    return (await Promise.all(answers)).every(Boolean);
  }

  async #askToCheck(id: bigint, revision: number): Promise<void> {
    const { cluster, queries } = this.#dependencies;
    const { memberId } = this.#options;
    if (id === memberId) return await this.#checkSelf();
    const urls = cluster.membersExcept(memberId).find((member) => member.id === id)?.peerUrls ?? [];
    await Promise.any(urls.map((url) => queries.askToCheck(url, revision)));
  }
}
