import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { Scope } from '../../base/scope.js';
import { ClusterQueries, type PeerNetwork, PeerRequestError } from '../../peer/index.js';
import { BootstrapError } from './directory/errors.js';
import type { Identity } from './directory/founding.js';
import { EMPTY_ORIGIN } from './facts.js';
import type { JoinOptions } from './join.js';
import { hasPublished, listUnlessPublished, refuseIfUsed } from './used-id.js';

/** Timeout of a request to another founder. Over a slow network, a TLS connection alone may take seconds. */
const FOUNDING_TIMEOUT_MS = 10_000;
const RETRY_MS = 100;
/** So long, a majority waits for the last answers. */
const STRAGGLERS_MS = 1000;
/** The others may be starting at the same time. */
const REPORT_AFTER_MS = 3000;

export interface FounderGateDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly network: Pick<PeerNetwork, 'createRequests' | 'addressOf'>;
}

/**
 * Decides when a member that founds a cluster with others may take part in it. This member has no data. Its disk may have
 * been replaced, and with its vote, a member that lacks acknowledged writes could become leader. So it may take part only
 * if a running cluster confirms that it has never served, or if most founders have answered and none knows of a cluster.
 */
export class FounderGate {
  readonly #options: JoinOptions;
  readonly #identity: Identity;
  readonly #scope: Scope;
  readonly #logger: Logger;
  readonly #queries: ClusterQueries;
  readonly #reportAtMs: number;
  readonly #reported = new Set<string>();
  /** The names of the founders that know of no cluster. */
  readonly #withoutCluster = new Set<string>();

  constructor(options: JoinOptions, identity: Identity, dependencies: FounderGateDependencies) {
    const { clock, logger, network } = dependencies;
    this.#options = options;
    this.#identity = identity;
    this.#scope = new Scope(clock);
    this.#logger = logger;
    this.#queries = new ClusterQueries({ timeoutMs: FOUNDING_TIMEOUT_MS }, { clock, network });
    this.#scope.onClose(() => this.#queries.close());
    this.#reportAtMs = clock.nowMs() + REPORT_AFTER_MS;
    this.#withoutCluster.add(options.name);
  }

  /**
   * Resolves when this member may take part: to whether another founder has restored data, and so has
   * to be the first leader. A clock that is a scope ends the wait with its close.
   * @throws BootstrapError if the member has already served in this cluster, which means that its data is gone
   */
  async opened(): Promise<boolean> {
    const { initialMembers, name } = this.#options;
    const others = initialMembers.filter((member) => member.name !== name);
    try {
      // Each is asked by itself, so one that does not answer holds up nobody.
      await Promise.race(others.map((other) => this.#askUntilOpen(other.name, other.peerUrls)));
      return await this.#findRestored(others.flatMap(({ peerUrls }) => peerUrls));
    } finally {
      this.#scope.close();
    }
  }

  async #findRestored(urls: readonly string[]): Promise<boolean> {
    let isFound = false;
    const asked = urls.map(async (url) => {
      const standing = await this.#queries.standing(url);
      if (standing?.clusterId !== this.#identity.clusterId) return;
      isFound ||= standing.stage === 'founded' && standing.origin !== EMPTY_ORIGIN;
    });
    await Promise.race([Promise.allSettled(asked), this.#scope.sleep(STRAGGLERS_MS)]);
    return isFound;
  }

  async #askUntilOpen(name: string, urls: readonly string[]): Promise<void> {
    for (;;) {
      for (const url of urls) {
        const answer = await this.#ask(url);
        if (answer === 'never served') return;
        if (answer === 'no cluster') this.#withoutCluster.add(name);
      }
      if (2 * this.#withoutCluster.size > this.#options.initialMembers.length) return;
      await this.#scope.sleep(RETRY_MS);
    }
  }

  /** Undefined if the founder does not answer, or cannot know. */
  async #ask(url: string): Promise<'no cluster' | 'never served' | undefined> {
    const queries = this.#queries;
    try {
      const members = await listUnlessPublished(url, this.#identity, queries);
      const hasServed = members.some(hasPublished);
      if (!((await queries.hasHadLeader(url)) ?? hasServed)) return 'no cluster';
      // It may have been down for a while. After this request, it knows everything that was decided before.
      await confirmWithQuorum(url, queries);
      await refuseIfUsed(url, this.#identity, queries);
      return 'never served';
    } catch (error) {
      if (error instanceof BootstrapError) throw error;
      this.#report(url, errorText(error));
      return undefined;
    }
  }

  #report(url: string, error: string): void {
    const isEarly = this.#scope.nowMs() < this.#reportAtMs;
    if (this.#scope.isClosed || isEarly || this.#reported.has(url + error)) return;
    this.#reported.add(url + error);
    this.#logger.warn(
      'waiting for other members: this one has no data, and most of them must confirm that it has never served; if they ' +
        'are lost for good, start one that has data with --force-new-cluster-once, and add this one',
      { address: url, error },
    );
  }
}

/** Sends a request that a member answers only after it has asked a quorum. Before 3.5, etcd has none. */
export async function confirmWithQuorum(url: string, queries: ClusterQueries): Promise<void> {
  try {
    await queries.isDowngradeEnabled(url);
  } catch (error) {
    if (!(error instanceof PeerRequestError) || error.status !== 404) throw error;
  }
}
