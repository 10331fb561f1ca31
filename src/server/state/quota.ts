import { EtcdError } from '../../base/errors.js';
import { availableMemoryBytes, heapLimitBytes } from '../../base/process-limits.js';
import type { Lessor } from '../../lease/index.js';
import type { MvccStore } from '../../mvcc/index.js';
import type { PutRequest, RequestOp, TxnRequest } from '../../proto/generated/etcdserverpb.js';
import type { Backend } from '../../storage/backend/index.js';

/** The cost of a lease and of a key in addition to their bytes, as in etcd. */
export const LEASE_COST_BYTES = 64;
const KEY_COST_BYTES = 256;

/** The default quota. A larger one only causes a warning. */
export const DEFAULT_QUOTA_BYTES = 2_147_483_648;

/** What the program and its smallest caches and queues need beside the index. */
export const RESERVED_MEMORY_BYTES = 160 << 20;
export const LEAST_MEMORY_QUOTA_BYTES = 16 << 20;

export interface QuotaOptions {
  /** --quota-backend-bytes: 0 means the default, a negative value disables the quota. */
  readonly quotaBackendBytes: number;
  /** --quota-memory-bytes, likewise. */
  readonly quotaMemoryBytes?: number;
}

export interface QuotaDependencies {
  readonly backend: Pick<Backend, 'sizeInUseBytes' | 'excessListBytes'>;
  readonly store: Pick<MvccStore, 'indexMemory' | 'keptDeletionBytes'>;
  readonly lessor: Pick<Lessor, 'size'>;
}

/**
 * Half of the memory that is not reserved. The other half is for caches and queues, which grow with
 * the memory, for deletions beyond the quota, and for compactions and starts.
 */
function defaultMemoryQuotaBytes(memoryBytes: number): number {
  return Math.max(LEAST_MEMORY_QUOTA_BYTES, Math.floor((memoryBytes - RESERVED_MEMORY_BYTES) / 2));
}

/**
 * Checks whether there is space for a request: on disk, where only data in use counts, and in memory,
 * for the key index.
 */
export class Quota {
  /** Infinity if there is no quota. */
  readonly limitBytes: number;
  /** The limit that clients and monitoring see. As in etcd, a negative value means that there is none. */
  readonly reportedBytes: number;
  /** Infinity if there is no quota. */
  readonly memoryLimitBytes: number;
  /** Keys with a lease also take space on V8's heap, which has a limit of its own. */
  readonly #heapLimitBytes: number;
  readonly #dependencies: QuotaDependencies;

  constructor(options: QuotaOptions, dependencies: QuotaDependencies) {
    const { quotaBackendBytes, quotaMemoryBytes = 0 } = options;
    const none = Number.POSITIVE_INFINITY;
    this.reportedBytes = quotaBackendBytes === 0 ? DEFAULT_QUOTA_BYTES : quotaBackendBytes;
    this.limitBytes = quotaBackendBytes < 0 ? none : this.reportedBytes;
    const memoryBytes = quotaMemoryBytes || defaultMemoryQuotaBytes(availableMemoryBytes());
    this.memoryLimitBytes = quotaMemoryBytes < 0 ? none : memoryBytes;
    this.#heapLimitBytes = quotaMemoryBytes < 0 ? none : heapLimitBytes() / 2;
    this.#dependencies = dependencies;
  }

  /** What counts against the quota on disk. */
  get usedBytes(): number {
    const { backend, lessor } = this.#dependencies;
    return backend.sizeInUseBytes() + lessor.size * LEASE_COST_BYTES;
  }

  /**
   * How much of the memory quota is used; 1: all. In a full store, deletions that a compaction had to
   * keep count half: only a later revision can remove them, and that needs space for a write. The
   * list of compacted revisions counts as far as it is over its own limit.
   */
  get memoryShare(): number {
    const { store, backend } = this.#dependencies;
    const { memoryBytes: indexBytes, heapBytes } = store.indexMemory;
    const memoryBytes = indexBytes + backend.excessListBytes;
    const isNearlyFull = memoryBytes > 0.8 * this.memoryLimitBytes;
    const countedBytes = isNearlyFull ? memoryBytes - store.keptDeletionBytes / 2 : memoryBytes;
    return Math.max(countedBytes / this.memoryLimitBytes, heapBytes / this.#heapLimitBytes);
  }

  /** How much of the fuller of the two quotas is used. */
  get usedShare(): number {
    return Math.max(this.usedBytes / this.limitBytes, this.memoryShare);
  }

  /** True if the request costs nothing, or fits into the remaining space. */
  hasSpaceFor(costBytes: number): boolean {
    if (costBytes === 0) return true;
    return this.usedBytes + costBytes < this.limitBytes && this.memoryShare < 1;
  }

  /**
   * The cause that etcd's error and alarm do not name; undefined unless the memory quota is used
   * up.
   */
  get explanation(): string | undefined {
    if (this.memoryShare < 1) return undefined;
    return 'the key index has reached its quota of memory (--quota-memory-bytes)';
  }

  /** The error for a request that does not fit. */
  refusal(): EtcdError {
    return new EtcdError('NoSpace', this.explanation);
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
