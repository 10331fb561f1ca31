import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { type Cluster, formatId, type Member } from '../../membership/index.js';
import { ClusterMemberAttrSetRequest } from '../../proto/generated/membershippb.js';
import { NOBODY, RequestKind } from '../../proto/internal-request.js';
import type { ProposalCallback, Proposals } from '../replication/proposals.js';
import { isKnownAt } from '../state/releases.js';

/** Delay before the member tries again to publish its name. */
const RETRY_MS = 500;
/** Delay before the next check if the other members are not known yet. */
const RECHECK_MS = 50;

export interface PublisherOptions {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly clientUrls: readonly string[];
}

export interface PublisherDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cluster: Cluster;
  /** Asks the member at a peer URL for its versions; rejects if there is no response. */
  readonly queries: { version(url: string): Promise<{ readonly server: string }> };
  readonly proposals: Pick<Proposals, 'submit' | 'submitLegacyAttributes'>;
}

/** Publishes this member's name and client URLs to the cluster. The member serves clients only after that. */
export class Publisher {
  /** Resolves when the cluster knows the name and URLs. */
  readonly published: Promise<void>;
  readonly #options: PublisherOptions;
  readonly #dependencies: PublisherDependencies;
  #resolve: () => void = () => {};
  #cancelRetry: (() => void) | undefined;
  #isStopped = false;

  constructor(options: PublisherOptions, dependencies: PublisherDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.published = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /**
   * Repeats the proposal until it is applied: it waits for a leader, and can be lost if the leader changes.
   */
  start(): void {
    void this.#publish();
  }

  /**
   * Call it after a snapshot was installed. If the name and URLs are already published, the member is ready,
   * although the result of its proposal was lost.
   */
  found(member: Member | undefined): void {
    const { name, clientUrls } = this.#options;
    const known = [...(member?.clientUrls ?? [])].sort().join();
    if (member?.name === name && known === [...clientUrls].sort().join()) this.#resolve();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry?.();
  }

  async #publish(): Promise<void> {
    const isLegacy = await this.#hasOldMembers();
    if (this.#isStopped) return;
    if (isLegacy === undefined) this.#scheduleCheck(RECHECK_MS);
    else this.#propose(isLegacy);
  }

  #propose(isLegacy: boolean): void {
    const { memberId, clusterId, name, clientUrls } = this.#options;
    const { logger, proposals } = this.#dependencies;
    const body = ClusterMemberAttrSetRequest.encode({
      memberId,
      memberAttributes: { name, clientUrls: [...clientUrls] },
    });
    const answered: ProposalCallback = (error) => {
      if (error === null) {
        logger.info('published local member to cluster through raft', {
          'local-member-id': formatId(memberId),
          'cluster-id': formatId(clusterId),
        });
        this.#resolve();
        return;
      }
      if (this.#isStopped) return;
      logger.warn('failed to publish local member to cluster through raft', {
        error: error.message,
      });
      // Never retry at once: a refusal is reported within the call, and would be repeated.
      this.#scheduleCheck(RETRY_MS);
    };
    if (isLegacy) proposals.submitLegacyAttributes(body, answered);
    else proposals.submit(RequestKind.clusterMemberAttrSet, body, NOBODY, answered);
  }

  #scheduleCheck(delayMs: number): void {
    this.#cancelRetry = this.#dependencies.clock.setTimeout(() => this.start(), delayMs);
  }

  /**
   * Whether a member may run a version before 3.5, for which the other form is fatal. The cluster's version tells it; in a
   * new cluster, which begins with the lowest one, the members are asked. Undefined if it is not known yet, or if this
   * member does not know the other members yet.
   */
  async #hasOldMembers(): Promise<boolean | undefined> {
    const { cluster, queries } = this.#dependencies;
    const isOldCluster = isOld(cluster.version ?? '');
    // An old member may be down, and an etcd that ran here before may be started again.
    if (isOldCluster !== undefined) return isOldCluster;
    const { memberId } = this.#options;
    if (cluster.member(memberId) === undefined) return undefined;
    const others = cluster.members().filter(({ id }) => id !== memberId);
    const urls = others.map(({ peerUrls }) => peerUrls[0] ?? '');
    const answers = await Promise.allSettled(urls.map((url) => queries.version(url)));
    const versions = answers.flatMap((answer) =>
      answer.status === 'fulfilled' ? [answer.value.server] : [],
    );
    if (versions.some((version) => isOld(version) === true)) return true;
    return others.length === 0 || versions.length > 0 ? false : undefined;
  }
}

/** Undefined if the text is not a valid version, or the placeholder. */
function isOld(version: string): boolean | undefined {
  const knows = isKnownAt(version, 'clusterRequests');
  return knows === undefined ? undefined : !knows;
}
