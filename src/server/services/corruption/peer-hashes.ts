import { errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import type { Cluster, Member } from '../../../membership/index.js';
import { type ClusterQueries, type MemberHash, PeerRequestError } from '../../../peer/index.js';
import type { PeerLink } from '../../peer-link.js';

/** A peer's hash, or the reason why it has none. */
export interface PeerHash {
  readonly peer: Member;
  readonly hash: MemberHash | undefined;
  readonly error: unknown;
}

/** Why a peer could not return its hash, if the reason is known. */
export type HashRefusal = 'compacted' | 'future' | 'other cluster' | 'unknown';

/** Determines the reason from a failed request. */
export function hashRefusal(error: unknown): HashRefusal {
  if (!(error instanceof PeerRequestError)) return 'unknown';
  const { status, body } = error;
  if (status === 400 && body.includes('required revision has been compacted')) return 'compacted';
  if (status === 400 && body.includes('required revision is a future revision')) return 'future';
  if (status === 412 && body.includes('cluster ID mismatch')) return 'other cluster';
  return 'unknown';
}

/** Whether a member of this cluster has answered, with its hash or without the revision. */
export const hasAnswered = ({ hash, error }: PeerHash): boolean =>
  hash !== undefined || ['compacted', 'future'].includes(hashRefusal(error));

export interface PeerHashesDependencies {
  readonly cluster: Pick<Cluster, 'membersExcept' | 'clusterId'>;
  readonly queries: Pick<ClusterQueries, 'hashKv'>;
  readonly peers?: Pick<PeerLink, 'isOfOtherHistory' | 'identify'>;
  readonly logger: Logger;
}

/** Requests the hashes of other members' data on their peer ports. */
export class PeerHashes {
  readonly #localId: bigint;
  readonly #dependencies: PeerHashesDependencies;
  readonly #logger: Logger;

  constructor(options: { readonly localId: bigint }, dependencies: PeerHashesDependencies) {
    this.#localId = options.localId;
    this.#dependencies = dependencies;
    this.#logger = dependencies.logger.child('server/corruption');
  }

  /** The hashes of all other members at a revision. */
  at(revision: number, timeoutMs?: number): Promise<PeerHash[]> {
    const others = this.#dependencies.cluster.membersExcept(this.#localId);
    const asked = others.filter(({ peerUrls }) => peerUrls.length > 0);
    return Promise.all(asked.map((peer) => this.#askIfOurs(peer, revision, timeoutMs)));
  }

  /** Other data at a member's address is not a corruption of this cluster. It may have started just now. */
  async #askIfOurs(peer: Member, revision: number, timeoutMs?: number): Promise<PeerHash> {
    const { peers } = this.#dependencies;
    // An added member has no name until it starts. Until then, a clone may run at its address.
    if (peer.name === '') return { peer, hash: undefined, error: new Error('it has not started') };
    if (!peers?.isOfOtherHistory(peer.id)) {
      const answer = await this.#ask(peer, revision, timeoutMs);
      if (hasAnswered(answer)) await peers?.identify(peer.id);
      if (!peers?.isOfOtherHistory(peer.id)) return answer;
    }
    return { peer, hash: undefined, error: new Error('its data is from another timeline') };
  }

  /** Sends the request to the member's URLs, one after the other. */
  async #ask(peer: Member, revision: number, timeoutMs?: number): Promise<PeerHash> {
    const { queries, cluster } = this.#dependencies;
    let lastError: unknown;
    for (const url of peer.peerUrls) {
      try {
        const hash = await queries.hashKv(url, cluster.clusterId, revision, timeoutMs);
        return { peer, hash, error: undefined };
      } catch (error) {
        lastError = error;
        this.#logger.warn('failed hash kv request', {
          'requested-revision': revision,
          'remote-peer-endpoint': url,
          error: errorText(error),
        });
      }
    }
    return { peer, hash: undefined, error: lastError };
  }
}
