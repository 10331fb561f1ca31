import type { AuthState, Callers } from '../../auth/index.js';
import { EtcdError } from '../../base/errors.js';
import type { Cluster } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';

/**
 * Anybody can make the leader ask all members, which takes a connection to each. A member that is
 * refused asks again.
 */
const MAX_SURVEYS = 16;

export interface PromotionAccessDependencies {
  readonly auth: Pick<AuthState, 'isEnabled' | 'checkAdmin'>;
  readonly callers: Pick<Callers, 'of'>;
  readonly cluster: Pick<Cluster, 'members'>;
  readonly queries: Pick<ClusterQueries, 'fact'>;
}

/**
 * Decides who may promote a learner through the peer port. As in etcd, root's token is enough. But
 * root has no token if it uses a certificate, nor has a learner with `--auto-replace`. So the
 * leader asks the members, at their own URLs, whether one of them has sent the request.
 */
export class PromotionAccess {
  readonly #dependencies: PromotionAccessDependencies;
  #surveyCount = 0;

  constructor(dependencies: PromotionAccessDependencies) {
    this.#dependencies = dependencies;
  }

  /** @throws EtcdError PermissionDenied, RequestTooManyRequests */
  async check(learnerId: bigint, token: string | undefined): Promise<void> {
    const { auth, cluster, queries } = this.#dependencies;
    if (!auth.isEnabled || this.#isRoot(token)) return;
    if (this.#surveyCount >= MAX_SURVEYS) throw new EtcdError('RequestTooManyRequests');
    const refusal = new EtcdError('PermissionDenied');
    // Ask this member too: it may have become the leader while it was forwarding the request.
    const urls = cluster.members().flatMap(({ peerUrls }) => peerUrls);
    const confirmations = urls.map(async (url) => {
      const ids = await queries.fact([url], 'promoting');
      // An etcd cannot confirm a request, and its requests must keep working.
      if (ids !== undefined && !ids.includes(learnerId)) throw refusal;
    });
    this.#surveyCount++;
    void Promise.allSettled(confirmations).then(() => this.#surveyCount--);
    await Promise.any(confirmations).catch(() => Promise.reject(refusal));
  }

  #isRoot(token: string | undefined): boolean {
    const { auth, callers } = this.#dependencies;
    try {
      auth.checkAdmin(callers.of({ metadata: (name) => (name === 'token' ? token : undefined) }));
      return true;
    } catch (error) {
      if (error instanceof EtcdError) return false;
      throw error;
    }
  }
}
