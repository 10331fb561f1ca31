import { EtcdError, GrpcCode, RpcError } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import { Semaphore } from '../../base/semaphore.js';
import type { ClusterQueries } from '../../peer/index.js';
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../proto/generated/etcdserverpb.js';
import { LeaseInternalRequest, LeaseInternalResponse } from '../../proto/generated/leasepb.js';
import type { LeaseTime } from './primary-leases.js';

/** Limit of concurrent requests, and so of connections, to the leader, and of waiting requests. */
const MAX_CONCURRENT = knob('lease-forwarding.MAX_CONCURRENT', 16, [1, 2]);
export const MAX_QUEUED = 50_000;
/** Size limit of the leader's response. A lease may have many keys, but not this many. */
const MAX_ANSWER_BYTES = 100 * 1024 * 1024;
const HEADERS = { 'Content-Type': 'application/protobuf' };

/**
 * Where to send a request, and how long to wait for the response; undefined if it need not be sent any more. It is
 * determined when a slot is free: while the request waited, another member may have become the leader.
 */
export type Route = () => { readonly url: string; readonly timeoutMs: number } | undefined;

/** The status with which the leader refuses to renew an expired lease that is not revoked yet. etcd never sends it. */
export const EXPIRED_STATUS = 409;

/** The lease has expired, but its revocation is not applied yet. */
export class LeaseExpiredError extends RpcError {
  override readonly name = 'LeaseExpiredError';
}

/** Sends requests about leases, which only the leader can answer, to its peer port. */
export class LeaseForwarding {
  readonly #queries: Pick<ClusterQueries, 'exchange'>;
  readonly #slots = new Semaphore(MAX_CONCURRENT.value, MAX_QUEUED);
  /** Each ends the wait for a request that is under way. */
  readonly #underWay = new Set<(reason: Error) => void>();

  constructor(dependencies: { readonly queries: Pick<ClusterQueries, 'exchange'> }) {
    this.#queries = dependencies.queries;
  }

  /**
   * Renews a lease at another member. Returns the TTL in seconds, 0 if the lease does not exist.
   * @throws EtcdError RequestTooManyRequests, LeaseExpiredError; any other error may be temporary
   */
  async renew(route: Route, id: bigint): Promise<number> {
    const body = await this.#post(route, '/leases', LeaseKeepAliveRequest.encode({ id }));
    if (body === undefined) return 0;
    const answer = LeaseKeepAliveResponse.decode(body);
    if (answer.id !== id) throw unusable('renew id mismatch');
    return answer.ttl;
  }

  /**
   * The remaining time of a lease according to another member; undefined if the lease does not exist.
   * @throws the same errors as {@link renew}
   */
  async timeToLive(route: Route, id: bigint, withKeys: boolean): Promise<LeaseTime | undefined> {
    const request = { leaseTimeToLiveRequest: { id, keys: withKeys } };
    const encoded = LeaseInternalRequest.encode(request);
    const body = await this.#post(route, '/leases/internal', encoded);
    if (body === undefined) return undefined;
    const answer = LeaseInternalResponse.decode(body).leaseTimeToLiveResponse;
    if (answer?.id !== id) throw unusable('TTL id mismatch');
    const { ttl, grantedTtl, keys } = answer;
    return { id, ttlSeconds: ttl, grantedTtlSeconds: grantedTtl, keys };
  }

  /** A leader that has lost its power neither answers nor closes its connections. */
  leaderChanged(): void {
    for (const giveUp of this.#underWay) giveUp(unusable('there is another leader'));
  }

  #untilLeaderChanges<T>(answer: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#underWay.add(reject);
      void answer.then(resolve, reject).finally(() => this.#underWay.delete(reject));
    });
  }

  /** The body of the response; undefined if the lease does not exist. */
  async #post(route: Route, path: string, body: Buffer): Promise<Buffer | undefined> {
    const isFree = await this.#slots.take();
    if (!isFree) throw new EtcdError('RequestTooManyRequests');
    try {
      const target = route();
      if (target === undefined) throw unusable('there is another leader');
      const { url, timeoutMs } = target;
      const exchange = this.#queries.exchange(url, {
        method: 'POST',
        path,
        headers: HEADERS,
        body,
        // If the request is sent twice, the lease is renewed twice, which does no harm.
        reuseConnection: true,
        timeoutMs,
        maxAnswerBytes: MAX_ANSWER_BYTES,
      });
      const answer = await this.#untilLeaderChanges(exchange);
      if (answer.status === 404) return undefined;
      if (answer.status === 200) return answer.body;
      const text = answer.body.toString('utf8');
      if (answer.status === EXPIRED_STATUS) throw new LeaseExpiredError(GrpcCode.unknown, text);
      throw unusable(`unknown error(${text})`);
    } finally {
      this.#slots.release();
    }
  }
}

function unusable(reason: string): RpcError {
  return new RpcError(GrpcCode.unknown, `lease: ${reason}`);
}
