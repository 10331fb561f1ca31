import type { PutRequest, RequestOp, TxnRequest } from '../../proto/generated/etcdserverpb.js';

/** The cost of a lease and of a key in addition to their bytes, as in etcd. */
const LEASE_COST_BYTES = 64;
const KEY_COST_BYTES = 256;

/** The default quota. A larger one only causes a warning. */
export const DEFAULT_QUOTA_BYTES = 2_147_483_648;

export interface QuotaOptions {
  /** --quota-backend-bytes: 0 means the default, a negative value disables the quota. */
  readonly quotaBackendBytes: number;
}

/** Checks whether the backend has room for a request. */
export class Quota {
  /** Infinity if there is no quota. */
  readonly limitBytes: number;
  /** The limit that clients and monitoring see. As in etcd, a negative value means that there is none. */
  readonly reportedBytes: number;
  readonly #backendSizeBytes: () => number;

  constructor(options: QuotaOptions, dependencies: { readonly backendSizeBytes: () => number }) {
    const { quotaBackendBytes } = options;
    this.reportedBytes = quotaBackendBytes === 0 ? DEFAULT_QUOTA_BYTES : quotaBackendBytes;
    this.limitBytes = quotaBackendBytes < 0 ? Number.POSITIVE_INFINITY : this.reportedBytes;
    this.#backendSizeBytes = dependencies.backendSizeBytes;
  }

  /** True if the request costs nothing, or fits into the remaining space. */
  hasRoomFor(costBytes: number): boolean {
    return costBytes === 0 || this.#backendSizeBytes() + costBytes < this.limitBytes;
  }
}

export const leaseGrantCost = LEASE_COST_BYTES;

export function putCost(request: PutRequest): number {
  return KEY_COST_BYTES + request.key.length + request.value.length;
}

/** The cost of the more expensive branch; 0 if there are no puts. */
export function txnCost(request: TxnRequest, costOf = putCost): number {
  return Math.max(opsCost(request.success, costOf), opsCost(request.failure, costOf));
}

function opsCost(ops: readonly RequestOp[], costOf: (put: PutRequest) => number): number {
  let cost = 0;
  for (const op of ops) {
    if (op.requestPut !== undefined) cost += costOf(op.requestPut);
    else if (op.requestTxn !== undefined) cost += txnCost(op.requestTxn, costOf);
  }
  return cost;
}

/** The keys that either branch of a transaction puts, and the start keys of its deletes. */
export function* writtenKeys({ success, failure }: TxnRequest): Iterable<Buffer> {
  for (const ops of [success, failure]) {
    for (const { requestPut, requestDeleteRange, requestTxn } of ops) {
      if (requestPut !== undefined) yield requestPut.key;
      else if (requestDeleteRange !== undefined) yield requestDeleteRange.key;
      else if (requestTxn !== undefined) yield* writtenKeys(requestTxn);
    }
  }
}
