import { formatDuration } from '../../base/go/duration.js';
import { eventFields } from '../../base/log-events.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import type { Timeline } from '../../base/timeline.js';
import { type Cluster, formatId, type Member } from '../../membership/index.js';
import { ClusterMemberAttrSetRequest } from '../../proto/generated/membershippb.js';
import { NOBODY, RequestKind } from '../../proto/internal-request.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { ProposalCallback, Proposals } from '../replication/proposals.js';
import { supports } from '../state/releases.js';
import { withTimeline } from '../state/timeline-entry.js';

const KIND = RequestKind.clusterMemberAttrSet;
/** Delay before the member tries again to publish its name. */
const RETRY_MS = 500;
/** How often to check whether the member may publish. */
const CHECK_MS = 50;

export interface PublisherOptions {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly clientUrls: readonly string[];
  /** The timeout of proposals, for the log. */
  readonly timeoutMs?: number;
}

export interface PublisherDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly cluster: Pick<Cluster, 'version' | 'onMoved'> & Partial<Pick<Cluster, 'destination'>>;
  readonly proposals: Pick<
    Proposals,
    'submit' | 'submitInBothForms' | 'proposeAsLeader' | 'proposeAsLeaderInBothForms'
  >;
  readonly reads: Pick<LinearizableReads, 'wait'>;
  /** Whether the member's data is restored, and has no entry of a leader yet. */
  readonly isJustRestored?: () => boolean;
}

/**
 * Publishes this member's name and client URLs to the cluster. The member serves clients only after that, so it has
 * applied again whatever it had served from memory before a crash.
 */
export class Publisher {
  readonly #published = Promise.withResolvers<void>();
  /** Resolves when the cluster knows the name and URLs. */
  readonly published = this.#published.promise;
  readonly #options: PublisherOptions;
  readonly #dependencies: PublisherDependencies;
  #isPublishing = false;

  constructor(options: PublisherOptions, dependencies: PublisherDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /**
   * Call it after a snapshot was installed. If the name and URLs are already published, the member is ready once it has caught up,
   * although the result of its proposal was lost.
   */
  found(member: Member | undefined): void {
    const { name, clientUrls } = this.#options;
    const known = [...(member?.clientUrls ?? [])].sort().join();
    if (member?.name === name && known === [...clientUrls].sort().join()) this.#catchUp();
    else if (member?.moved) this.#repeat();
  }

  #catchUp(): void {
    const { scope, reads } = this.#dependencies;
    reads.wait((error) => {
      if (error === null) this.#published.resolve();
      else if (!scope.isClosed) scope.setTimeout(() => this.#catchUp(), RETRY_MS);
    });
  }

  /** Publishes again. A member that did not know of a move has published too early. */
  #repeat(): void {
    this.#dependencies.scope.setTimeout(() => {
      if (!this.#isPublishing) this.start();
    }, RETRY_MS);
  }

  /** Repeats the proposal until it is applied: it waits for a leader, and can be lost if the leader changes. */
  start(): void {
    const { memberId, clusterId, name, clientUrls, timeoutMs } = this.#options;
    const { scope, cluster, logger, proposals, isJustRestored } = this.#dependencies;
    if (scope.isClosed) return;
    this.#isPublishing = true;
    // The move replaces the client URLs that were published before it. And a member that has just
    // been restored recognizes its cluster by the fact that it has never published there.
    if (cluster.destination !== undefined || isJustRestored?.()) {
      scope.setTimeout(() => this.start(), CHECK_MS);
      return;
    }
    cluster.onMoved = () => this.#repeat();
    const body = this.#request();
    const fields = {
      'local-member-id': formatId(memberId),
      'local-member-attributes': `{Name:${name} ClientURLs:[${clientUrls.join(' ')}]}`,
      'cluster-id': formatId(clusterId),
      'publish-timeout': timeoutMs && formatDuration(timeoutMs),
    };
    const answered: ProposalCallback = (error) => {
      if (error === null) {
        logger.info('published local member to cluster through raft', fields);
        this.#isPublishing = false;
        this.#published.resolve();
        return;
      }
      if (scope.isClosed) return;
      logger.warn(
        'failed to publish local member to cluster through raft',
        eventFields('waiting-for-quorum', { ...fields, error: error.message }),
      );
      // Never retry at once: a refusal is reported within the call, and would be repeated.
      scope.setTimeout(() => this.start(), RETRY_MS);
    };
    if (this.#isKnownToAll) proposals.submit(KIND, body, NOBODY, answered);
    else proposals.submitInBothForms(KIND, body, NOBODY, answered);
  }

  /** Proposes the record of a timeline, if this member leads. It reports no result. */
  proposeTimeline(timeline: Timeline): void {
    const { proposals } = this.#dependencies;
    const body = withTimeline(this.#request(), timeline);
    if (this.#isKnownToAll) proposals.proposeAsLeader(KIND, [body], NOBODY);
    else proposals.proposeAsLeaderInBothForms(KIND, body, NOBODY);
  }

  get #isKnownToAll(): boolean {
    return supports(this.#dependencies.cluster.version, 'clusterRequests') === true;
  }

  #request(): Buffer {
    const { memberId, name, clientUrls } = this.#options;
    const memberAttributes = { name, clientUrls: [...clientUrls] };
    return ClusterMemberAttrSetRequest.encode({ memberId, memberAttributes });
  }
}
