import type { Answer, ClusterQueries } from '../../peer/index.js';
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../proto/generated/etcdserverpb.js';
import { LeaseInternalRequest, LeaseInternalResponse } from '../../proto/generated/leasepb.js';
import type { LeaseTime } from './primary-leases.js';
import { BATCH_PATH, decodeBatch, EXPIRED, encodeBatch, MUST_WAIT } from './renewal-batch.js';

/** Time limit of a single request to the leader, whose connection may be dead. */
const MAX_ATTEMPT_MS = 2500;
/** Size limit of the leader's response. A lease may have many keys, but not this many. */
const MAX_ANSWER_BYTES = 100 * 1024 * 1024;

/** The status with which the leader refuses to renew an expired lease that is not revoked yet. etcd never sends it. */
export const EXPIRED_STATUS = 409;

/** A request about a lease that only the leader can answer. */
export interface LeaseQuestion {
  readonly kind: 'renewal' | 'time' | 'timeAndKeys';
  readonly id: bigint;
}

export interface LeaseAnswer {
  /** Undefined if the lease does not exist. After a renewal, the remaining and the granted TTL are equal. */
  readonly lease: LeaseTime | undefined;
}

/**
 * The leader's answer, or why there is none. `otherUrl` means that the request failed, but the leader has another URL
 * to try.
 */
export type Outcome = LeaseAnswer | 'expired' | 'askAlone' | 'otherUrl' | 'failed';

export interface LeaderLinkDependencies {
  readonly queries: Pick<ClusterQueries, 'exchange'>;
}

/** Makes the HTTP requests about leases to one leader, and remembers what works with it. No method rejects. */
export class LeaderLink {
  readonly #dependencies: LeaderLinkDependencies;
  #takesBatches = true;
  /** Which of the leader's URLs is in use. */
  #place = 0;
  #answerCount = 0;

  constructor(dependencies: LeaderLinkDependencies) {
    this.#dependencies = dependencies;
  }

  /** False if the leader has refused a batch: it is an etcd. */
  get takesBatches(): boolean {
    return this.#takesBatches;
  }

  /** Returns an outcome for each id. */
  async renewAll(urls: readonly string[], ids: readonly bigint[]): Promise<Outcome[]> {
    const answer = await this.#post(urls, BATCH_PATH, 'application/octet-stream', encodeBatch(ids));
    if (typeof answer === 'string') return ids.map(() => answer);
    // A reverse proxy may answer anything for a path that it does not know.
    const ttls = answer.status === 200 ? decodeBatch(answer.body) : undefined;
    this.#takesBatches = ttls?.length === ids.length;
    if (!this.#takesBatches) return ids.map(() => 'askAlone');
    return ids.map((id, place) => {
      const ttl = ttls?.[place] ?? MUST_WAIT;
      if (ttl === MUST_WAIT) return 'askAlone';
      if (ttl === EXPIRED) return 'expired';
      return ttl > 0n ? renewed(id, Number(ttl)) : 'failed';
    });
  }

  /** Asks about a single lease, on etcd's routes. */
  async ask(urls: readonly string[], question: LeaseQuestion): Promise<Outcome> {
    const { kind, id } = question;
    const isRenewal = kind === 'renewal';
    const keys = kind === 'timeAndKeys';
    const body = isRenewal
      ? LeaseKeepAliveRequest.encode({ id })
      : LeaseInternalRequest.encode({ leaseTimeToLiveRequest: { id, keys } });
    const path = isRenewal ? '/leases' : '/leases/internal';
    const answer = await this.#post(urls, path, 'application/protobuf', body);
    const outcome = typeof answer === 'string' ? answer : outcomeOf(question, answer);
    // Try batches again: the same fault may have made the leader seem to refuse them, and a failed batch costs less
    // than many failed requests.
    if (outcome === 'failed') this.#takesBatches = true;
    return outcome;
  }

  async #post(
    urls: readonly string[],
    path: string,
    contentType: string,
    body: Buffer,
  ): Promise<Answer | 'otherUrl' | 'failed'> {
    const place = this.#place % urls.length;
    const answersBefore = this.#answerCount;
    try {
      const answer = await this.#dependencies.queries.exchange(urls[place] ?? '', {
        method: 'POST',
        path,
        headers: { 'Content-Type': contentType },
        body,
        // If the request is sent twice, the lease is renewed twice, which does no harm.
        reuseConnection: true,
        isBulk: path !== BATCH_PATH,
        timeoutMs: MAX_ATTEMPT_MS,
        maxAnswerBytes: MAX_ANSWER_BYTES,
      });
      if ([200, 404, EXPIRED_STATUS].includes(answer.status)) this.#answerCount++;
      else if (this.#answerCount === answersBefore) this.#place = place + 1;
      return answer;
    } catch {
      // The URL works if other requests were answered meanwhile.
      if (this.#answerCount !== answersBefore) return 'failed';
      this.#place = place + 1;
      return this.#place < urls.length ? 'otherUrl' : 'failed';
    }
  }
}

function renewed(id: bigint, ttlSeconds: number): LeaseAnswer {
  return { lease: { id, ttlSeconds, grantedTtlSeconds: ttlSeconds, keys: [] } };
}

function outcomeOf({ kind, id }: LeaseQuestion, { status, body }: Answer): Outcome {
  if (status === 404) return { lease: undefined };
  if (status === EXPIRED_STATUS) return 'expired';
  if (status !== 200) return 'failed';
  try {
    if (kind === 'renewal') {
      const renewal = LeaseKeepAliveResponse.decode(body);
      return renewal.id === id ? renewed(id, renewal.ttl) : 'failed';
    }
    const time = LeaseInternalResponse.decode(body).leaseTimeToLiveResponse;
    if (time?.id !== id) return 'failed';
    const { ttl, grantedTtl, keys } = time;
    return { lease: { id, ttlSeconds: ttl, grantedTtlSeconds: grantedTtl, keys } };
  } catch {
    return 'failed';
  }
}
