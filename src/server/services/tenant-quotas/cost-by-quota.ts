import type { PutRequest, RequestOp, TxnRequest } from '../../../proto/generated/etcdserverpb.js';
import type { TenantQuota } from './tenant-quota.js';

export interface PutCosts {
  /** The quotas that apply to a key. */
  readonly quotasOf: (key: Buffer) => readonly TenantQuota[];
  readonly sizeOf: (put: PutRequest) => number;
}

/**
 * The bytes that a transaction needs from each quota: those of the more expensive branch. All quotas are added up
 * in one pass, because there may be a thousand of them, and as many puts.
 */
export function costByQuota(request: TxnRequest, costs: PutCosts): Map<TenantQuota, number> {
  const larger = sumOf(request.success, costs);
  for (const [quota, bytes] of sumOf(request.failure, costs)) {
    larger.set(quota, Math.max(larger.get(quota) ?? 0, bytes));
  }
  return larger;
}

function sumOf(ops: readonly RequestOp[], costs: PutCosts): Map<TenantQuota, number> {
  const sum = new Map<TenantQuota, number>();
  const add = (quota: TenantQuota, bytes: number): void => {
    sum.set(quota, (sum.get(quota) ?? 0) + bytes);
  };
  for (const { requestPut, requestTxn } of ops) {
    if (requestPut !== undefined) {
      const quotas = costs.quotasOf(requestPut.key);
      const bytes = quotas.length === 0 ? 0 : costs.sizeOf(requestPut);
      for (const quota of quotas) add(quota, bytes);
    } else if (requestTxn !== undefined) {
      for (const [quota, bytes] of costByQuota(requestTxn, costs)) add(quota, bytes);
    }
  }
  return sum;
}
