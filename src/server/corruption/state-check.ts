import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { type Cluster, formatId } from '../../membership/index.js';
import type { MvccStore } from '../../mvcc/index.js';
import type { ClusterQueries } from '../../peer/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { OwnRequests } from '../own-requests.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { AlarmType } from '../state/alarms.js';
import { checkCompactionHash } from './compaction-hash-check.js';
import { hashRefusal, type PeerHashes } from './peer-hashes.js';

/** A hash reads the whole store, so a large one is compared less often: this much per second on average. */
const BYTES_PER_SECOND = 256 << 10;
/** The slowest hash that is waited for. */
const SLOWEST_BYTES_PER_MS = 2000;
const MIN_TIMEOUT_MS = 10_000;
/** Time for the others to apply the revision. */
const HEAD_START_MS = 1000;
/** Members of earlier formats cannot repair themselves. */
const REPAIRING_FORMAT = 2;
/** In the place of a member: no majority agrees. */
const EVERYBODY = 0n;

export interface StateCheckOptions {
  readonly memberId: bigint;
  /** The shortest time between two comparisons; 0: the member starts none. */
  readonly intervalMs: number;
}

export interface StateCheckDependencies {
  readonly store: Pick<MvccStore, 'hashByRevision' | 'revision'>;
  readonly backend: Pick<Backend, 'liveBytes' | 'reportDamage'>;
  readonly cluster: Pick<Cluster, 'membersExcept' | 'clusterId'>;
  readonly peerHashes: Pick<PeerHashes, 'at'>;
  readonly queries: Pick<ClusterQueries, 'fact' | 'askToCheck'>;
  readonly requests: Pick<OwnRequests, 'raiseAlarm'>;
  readonly driver: Pick<RaftDriver, 'isLeader'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Comparison {
  /** Those who differ from a majority that agrees, or {@link EVERYBODY}. */
  readonly differing: readonly bigint[];
  /** Those who do not have the revision: they are behind, or count differently. */
  readonly behind: readonly bigint[];
}

/**
 * The leader compares the keys and their history on all members. It asks one that differs to compare for
 * itself; if that confirms it, this member declares its own store damaged, and so is repaired. Where
 * that is not possible, a difference that is seen twice raises CORRUPT.
 */
export class StateCheck {
  /** Comparisons in which all that answered were the same. */
  agreements = 0;
  readonly #options: StateCheckOptions;
  readonly #dependencies: StateCheckDependencies;
  readonly #logger: Logger;
  #lastMs = 0;
  #isBusy = false;
  #cancel = (): void => {};
  #cancelHeadStart = (): void => {};

  constructor(options: StateCheckOptions, dependencies: StateCheckDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/corruption');
  }

  start(): void {
    const { clock, backend, driver, cluster } = this.#dependencies;
    const { intervalMs, memberId } = this.#options;
    if (intervalMs <= 0) return;
    this.#lastMs = clock.nowMs();
    this.#cancel = clock.setInterval(() => {
      const isDue = clock.nowMs() - this.#lastMs >= (1000 * backend.liveBytes) / BYTES_PER_SECOND;
      if (!isDue || !driver.isLeader || cluster.membersExcept(memberId).length === 0) return;
      this.#alone(() => this.#checkAll());
    }, intervalMs);
  }

  stop(): void {
    this.#cancel();
    this.#cancelHeadStart();
  }

  /** The leader suspects this member. */
  checkSelf(revision: number): void {
    this.#alone(() => this.#checkSelf(revision));
  }

  #alone(check: () => Promise<void>): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    void check()
      .catch((error: unknown) => {
        this.#logger.info('the members were not compared', { error: errorText(error) });
      })
      .finally(() => {
        this.#isBusy = false;
      });
  }

  async #checkAll(): Promise<void> {
    const { store, clock, requests } = this.#dependencies;
    const { revision } = store;
    await new Promise<void>((resolve) => {
      this.#cancelHeadStart = clock.setTimeout(resolve, HEAD_START_MS);
    });
    const { differing, behind } = await this.#compare(revision);
    this.#lastMs = clock.nowMs();
    if (differing.length + behind.length === 0) return;
    if (!differing.includes(EVERYBODY) && (await this.#canAllRepair())) {
      for (const id of [...differing, ...behind]) await this.#askToCheck(id, revision);
    } else if (differing.length > 0) {
      const again = await this.#compare(revision);
      for (const id of again.differing) void requests.raiseAlarm(id, AlarmType.corrupt);
    }
  }

  async #checkSelf(asked: number): Promise<void> {
    const { store, backend } = this.#dependencies;
    const revision = Math.min(asked, store.revision);
    if (!(await this.#compare(revision)).differing.includes(this.#options.memberId)) return;
    backend.reportDamage(
      new Error(`the keys at revision ${revision} differ from those on a majority of the members`),
    );
  }

  async #compare(revision: number): Promise<Comparison> {
    const { store, backend, peerHashes } = this.#dependencies;
    const timeoutMs = MIN_TIMEOUT_MS + Math.ceil(backend.liveBytes / SLOWEST_BYTES_PER_MS);
    // At the same time, since hashes on two sides of a compaction cannot be compared.
    const [own, peers] = await Promise.all([
      store.hashByRevision(revision),
      peerHashes.at(revision, timeoutMs),
    ]);
    const behind = peers.flatMap(({ peer, error }) =>
      hashRefusal(error) === 'future' ? peer.id : [],
    );
    // Without keys, the hash depends on how far a compaction has come.
    if (own.isEmpty === true) return { differing: [], behind: [] };
    const outcome = checkCompactionHash(this.#options.memberId, own, peers);
    if (outcome.kind !== 'mismatch') {
      if (outcome.skipped.length < peers.length) this.agreements++;
      return { differing: [], behind };
    }
    const fields = { revision, 'member-ids': outcome.suspects.map(formatId) };
    this.#logger.error('the keys of the members differ', fields);
    return { differing: outcome.suspects, behind };
  }

  /** One that does not answer is not in the way. */
  async #canAllRepair(): Promise<boolean> {
    const { cluster, queries } = this.#dependencies;
    const answers = cluster.membersExcept(this.#options.memberId).map(({ peerUrls }) =>
      queries.fact(peerUrls, 'store').then(
        (traits) => traits !== undefined && traits.dataFormat >= REPAIRING_FORMAT,
        () => true,
      ),
    );
    return (await Promise.all(answers)).every(Boolean);
  }

  async #askToCheck(id: bigint, revision: number): Promise<void> {
    const { cluster, queries } = this.#dependencies;
    const { memberId } = this.#options;
    if (id === memberId) return await this.#checkSelf(revision);
    const urls = cluster.membersExcept(memberId).find((member) => member.id === id)?.peerUrls ?? [];
    await Promise.any(urls.map((url) => queries.askToCheck(url, revision)));
  }
}
