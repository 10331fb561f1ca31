/** What entries will take on disk. A few bytes can delete a million keys, and each deletion is a record. */
import type { Lessor } from '../../lease/index.js';
import type { MvccStore } from '../../mvcc/index.js';
import {
  DeleteRangeRequest,
  LeaseRevokeRequest,
  PutRequest,
  TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { decodeInternalRequest, RequestKind } from '../../proto/internal-request.js';
import { WireError } from '../../proto/wire.js';

/** Beside key and value: the rest of a record, and later its place in the list of deleted revisions. */
const RECORD_BYTES = 96;

export interface Cost {
  sizeBytes: number;
  /** The least urgent work among the entries; undefined if none of them writes a key or grants a lease. */
  work: 'put' | 'deletion' | undefined;
}

export interface CostSource {
  readonly store: Pick<MvccStore, 'countKeys' | 'meanKeyBytes' | 'valueLength'>;
  readonly lessor: Pick<Lessor, 'get'>;
}

/** Without decoding: the bytes of each entry, in the WAL and in the store. */
export function plainBytesOf(entries: readonly Uint8Array[]): number {
  return entries.reduce((sum, { length }) => sum + 2 * length + RECORD_BYTES, 0);
}

/** An estimate from the present state. Both branches of a transaction count. */
export function costOf(entries: readonly Uint8Array[], { store, lessor }: CostSource): Cost {
  const cost: Cost = { sizeBytes: plainBytesOf(entries), work: undefined };
  const put = ({ key, ignoreValue }: PutRequest): void => {
    cost.work = 'put';
    cost.sizeBytes += RECORD_BYTES;
    if (ignoreValue) cost.sizeBytes += store.valueLength(key.toString('latin1')) ?? 0;
  };
  const deleteKeys = (count: number): void => {
    cost.work ??= 'deletion';
    cost.sizeBytes += count * (RECORD_BYTES + Math.ceil(store.meanKeyBytes));
  };
  const deleteRange = ({ key, rangeEnd }: DeleteRangeRequest): void =>
    deleteKeys(store.countKeys(key.toString('latin1'), rangeEnd.toString('latin1')));
  const txn = ({ success, failure }: TxnRequest): void => {
    for (const { requestPut, requestDeleteRange, requestTxn } of [...success, ...failure]) {
      if (requestPut !== undefined) put(requestPut);
      else if (requestDeleteRange !== undefined) deleteRange(requestDeleteRange);
      else if (requestTxn !== undefined) txn(requestTxn);
    }
  };
  for (const entry of entries) {
    try {
      const { kind, body } = decodeInternalRequest(entry);
      if (kind === RequestKind.put) put(PutRequest.decode(body));
      else if (kind === RequestKind.txn) txn(TxnRequest.decode(body));
      else if (kind === RequestKind.deleteRange) deleteRange(DeleteRangeRequest.decode(body));
      else if (kind === RequestKind.leaseGrant) cost.work = 'put';
      else if (kind === RequestKind.leaseRevoke)
        deleteKeys(lessor.get(LeaseRevokeRequest.decode(body).id)?.keys.size ?? 0);
    } catch (error) {
      // Empty entries and those of etcd's v2 API write no keys.
      if (!(error instanceof WireError)) throw error;
    }
  }
  return cost;
}
