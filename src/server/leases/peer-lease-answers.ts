import { errorText, isEtcdError } from '../../base/errors.js';
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../proto/generated/etcdserverpb.js';
import { LeaseInternalRequest, LeaseInternalResponse } from '../../proto/generated/leasepb.js';
import { EXPIRED_STATUS } from './leader-link.js';
import { type LeaseTime, NotPrimaryError, type PrimaryLeases } from './primary-leases.js';
import * as batch from './renewal-batch.js';

/** A response to another member: an encoded message with status 200, a line of text with any other status. */
export type PeerAnswer =
  | { readonly status: 200; readonly body: Buffer }
  | { readonly status: number; readonly text: string };

const NOT_FOUND: PeerAnswer = { status: 404, text: 'lease not found' };
const UNREADABLE: PeerAnswer = { status: 400, text: 'error unmarshalling request' };
const TOO_SLOW: PeerAnswer = {
  status: 408,
  text: 'waiting for node to catch up its applied index has timed out',
};

const EXPIRED: PeerAnswer = {
  status: EXPIRED_STATUS,
  text: 'the lease has expired and is being revoked',
};

/** Handles lease requests that other members forward to this one. */
export class PeerLeaseAnswers {
  readonly #primary: PrimaryLeases;

  constructor(dependencies: { readonly primary: PrimaryLeases }) {
    this.#primary = dependencies.primary;
  }

  /** Handles an encoded LeaseKeepAliveRequest. */
  async keepAlive(body: Uint8Array): Promise<PeerAnswer> {
    const request = decoded(() => LeaseKeepAliveRequest.decode(body));
    if (request === undefined) return UNREADABLE;
    // Refuse at once, since a waiting request would hold a connection. The follower asks again after the revocation.
    const primary = this.#primary;
    if (primary.isEnding(request.id)) return EXPIRED;
    try {
      // Only the primary can say that a lease does not exist.
      const ttl = await primary.renew(request.id);
      if (ttl === 0) return NOT_FOUND;
      const answer = LeaseKeepAliveResponse.encode({ id: request.id, ttl });
      return { status: 200, body: answer };
    } catch (error) {
      if (isEtcdError(error, 'TimeoutWaitAppliedIndex')) return TOO_SLOW;
      return { status: 400, text: errorText(error) };
    }
  }

  /**
   * Handles a batch of renewals (`renewal-batch.ts`). It never waits for a single lease, so that one lease cannot
   * delay the others.
   */
  async keepAllAlive(body: Uint8Array): Promise<PeerAnswer> {
    const ids = batch.decodeBatch(body);
    if (ids === undefined) return UNREADABLE;
    const primary = this.#primary;
    const isPrimary = await primary.confirm();
    const ttls = ids.map((id) => {
      if (!isPrimary) return batch.NOT_PRIMARY;
      const ttl = primary.renewNow(id);
      if (ttl !== undefined) return BigInt(ttl);
      return primary.isEnding(id) ? batch.EXPIRED : batch.MUST_WAIT;
    });
    return { status: 200, body: batch.encodeBatch(ttls) };
  }

  /** Handles an encoded LeaseInternalRequest. */
  async timeToLive(body: Uint8Array): Promise<PeerAnswer> {
    const request = decoded(() => LeaseInternalRequest.decode(body))?.leaseTimeToLiveRequest;
    if (request === undefined) return UNREADABLE;
    try {
      const lease = await this.#primary.timeToLive(request.id, request.keys);
      return lease === undefined ? NOT_FOUND : { status: 200, body: encodeLeaseTime(lease) };
    } catch (error) {
      if (isEtcdError(error, 'TimeoutWaitAppliedIndex')) return TOO_SLOW;
      return { status: error instanceof NotPrimaryError ? 500 : 400, text: errorText(error) };
    }
  }
}

function encodeLeaseTime(lease: LeaseTime): Buffer {
  return LeaseInternalResponse.encode({
    leaseTimeToLiveResponse: {
      // The header must be present but is empty: the receiving member creates its own.
      header: { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 },
      id: lease.id,
      ttl: lease.ttlSeconds,
      grantedTtl: lease.grantedTtlSeconds,
      keys: [...lease.keys],
    },
  });
}

function decoded<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}
