import { KV, Lease, type RequestOp } from '../proto/generated/etcdserverpb.js';
import type { Attributes } from './span.js';

/** The attributes of a request, with etcd's names. */
export interface RequestDetails {
  readonly name: string;
  readonly attributes: Attributes;
}

/**
 * Longer keys are shortened to this. A key may be as long as a request, and its beginning is enough to
 * identify it.
 */
export const MAX_KEY_BYTES = 256;

const keyText = (key: Buffer | undefined): string => key?.toString('utf8', 0, MAX_KEY_BYTES) ?? '';

const DETAILS: Readonly<Record<string, (request: Buffer) => RequestDetails>> = {
  [KV.methods.range.path](bytes) {
    const request = KV.methods.range.request.decode(bytes);
    const attributes = {
      range_begin: keyText(request.key),
      range_end: keyText(request.rangeEnd),
      rev: request.revision,
      limit: request.limit,
      count_only: request.countOnly,
      keys_only: request.keysOnly,
    };
    return { name: 'range', attributes };
  },
  [KV.methods.put.path](bytes) {
    const { key } = KV.methods.put.request.decode(bytes);
    return { name: 'put', attributes: { key: keyText(key) } };
  },
  [KV.methods.deleteRange.path](bytes) {
    const { key, rangeEnd } = KV.methods.deleteRange.request.decode(bytes);
    const attributes = { range_begin: keyText(key), range_end: keyText(rangeEnd) };
    return { name: 'delete_range', attributes };
  },
  [KV.methods.txn.path](bytes) {
    const { compare, success, failure } = KV.methods.txn.request.decode(bytes);
    const [first] = success;
    const attributes = {
      compare_first_key: keyText(compare[0]?.key),
      success_first_key: keyText(keyOf(first)),
      success_first_type: typeOf(first),
      success_first_lease: first?.requestPut?.lease ?? -1,
      compare_len: compare.length,
      success_len: success.length,
      failure_len: failure.length,
      read_only: [...success, ...failure].every(isRead),
    };
    return { name: 'txn', attributes };
  },
  [KV.methods.compact.path](bytes) {
    const { physical, revision } = KV.methods.compact.request.decode(bytes);
    return { name: 'compact', attributes: { is_physical: physical, rev: revision } };
  },
  [Lease.methods.leaseGrant.path](bytes) {
    const { id, ttl } = Lease.methods.leaseGrant.request.decode(bytes);
    return { name: 'lease_grant', attributes: { id, ttl } };
  },
  [Lease.methods.leaseRevoke.path](bytes) {
    const { id } = Lease.methods.leaseRevoke.request.decode(bytes);
    return { name: 'lease_revoke', attributes: { id } };
  },
};

/** The attributes of a request; undefined if the method is unknown or the request is malformed. */
export function detailsOf(path: string, request: Buffer): RequestDetails | undefined {
  try {
    return DETAILS[path]?.(request);
  } catch {
    return undefined;
  }
}

const keyOf = (operation: RequestOp | undefined): Buffer | undefined =>
  (operation?.requestPut ?? operation?.requestRange ?? operation?.requestDeleteRange)?.key;

function typeOf(operation: RequestOp | undefined): string {
  if (operation?.requestPut !== undefined) return 'put';
  if (operation?.requestRange !== undefined) return 'range';
  if (operation?.requestDeleteRange !== undefined) return 'delete_range';
  return operation?.requestTxn === undefined ? '' : 'txn';
}

const isRead = ({ requestRange, requestTxn }: RequestOp): boolean =>
  requestRange !== undefined ||
  (requestTxn !== undefined && [...requestTxn.success, ...requestTxn.failure].every(isRead));
