import { eventFields } from '../../base/log-events.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, formatId, type Member } from '../../membership/index.js';
import { ClusterMemberAttrSetRequest } from '../../proto/generated/membershippb.js';
import { NOBODY, RequestKind } from '../../proto/internal-request.js';
import type { ProposalCallback, Proposals } from '../replication/proposals.js';
import { supports } from '../state/releases.js';

/** Delay before the member tries again to publish its name. */
const RETRY_MS = 500;
/** How often to check whether a move is over. */
const MOVE_CHECK_MS = 50;

export interface PublisherOptions {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly clientUrls: readonly string[];
}

export interface PublisherDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Pick<Cluster, 'version' | 'onMoved'> & Partial<Pick<Cluster, 'destination'>>;
  readonly proposals: Pick<Proposals, 'submit' | 'submitInBothForms'>;
}

/** Publishes this member's name and client URLs to the cluster. The member serves clients only after that. */
export class Publisher {
  /** Resolves when the cluster knows the name and URLs. */
  readonly published: Promise<void>;
  readonly #options: PublisherOptions;
  readonly #dependencies: PublisherDependencies;
  #resolve: () => void = () => {};
  #isPublishing = false;

  constructor(options: PublisherOptions, dependencies: PublisherDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.published = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /**
   * Call it after a snapshot was installed. If the name and URLs are already published, the member is ready,
   * although the result of its proposal was lost.
   */
  found(member: Member | undefined): void {
    const { name, clientUrls } = this.#options;
    const known = [...(member?.clientUrls ?? [])].sort().join();
    if (member?.name === name && known === [...clientUrls].sort().join()) this.#resolve();
    else if (member?.moved) this.#repeat();
  }

  /** Publishes again. A member that did not know of a move has published too early. */
  #repeat(): void {
    this.#dependencies.scope.setTimeout(() => {
      if (!this.#isPublishing) this.start();
    }, RETRY_MS);
  }

  /** Repeats the proposal until it is applied: it waits for a leader, and can be lost if the leader changes. */
  start(): void {
    const { memberId, clusterId, name, clientUrls } = this.#options;
    const { scope, cluster, logger, proposals } = this.#dependencies;
    if (scope.isClosed) return;
    this.#isPublishing = true;
    // The move replaces the client URLs that were published before it.
    if (cluster.destination !== undefined) {
      scope.setTimeout(() => this.start(), MOVE_CHECK_MS);
      return;
    }
    cluster.onMoved = () => this.#repeat();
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
        this.#isPublishing = false;
        this.#resolve();
        return;
      }
      if (scope.isClosed) return;
      logger.warn(
        'failed to publish local member to cluster through raft',
        eventFields('waiting-for-quorum', { error: error.message }),
      );
      // Never retry at once: a refusal is reported within the call, and would be repeated.
      scope.setTimeout(() => this.start(), RETRY_MS);
    };
    const kind = RequestKind.clusterMemberAttrSet;
    const isKnownToAll = supports(cluster.version, 'clusterRequests') === true;
    if (isKnownToAll) proposals.submit(kind, body, NOBODY, answered);
    else proposals.submitInBothForms(kind, body, NOBODY, answered);
  }
}
