import { EtcdError, GrpcCode, RpcError } from '../../base/errors.js';
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { hasRevisionFilters, isDefaultOrdering } from '../../server/index.js';
import { checkOverlaps } from './overlaps.js';

/** SortOrder and SortTarget are numbered from 0 without gaps; these are the last numbers. */
const LAST_SORT_ORDER = 2;
const LAST_SORT_TARGET = 4;

/** Checks a range request as far as possible without the store. Throws EtcdError. */
export function checkRangeRequest(request: RangeRequest): void {
  if (request.key.length === 0) throw new EtcdError('EmptyKey');
  const { sortOrder, sortTarget } = request;
  if (sortOrder < 0 || sortOrder > LAST_SORT_ORDER) throw new EtcdError('InvalidSortOption');
  if (sortTarget < 0 || sortTarget > LAST_SORT_TARGET) throw new EtcdError('InvalidSortOption');
}

/** A streamed range must be in key order and without filters. Throws RpcError. */
export function checkRangeStreamRequest(request: RangeRequest): void {
  checkRangeRequest(request);
  if (!isDefaultOrdering(request)) {
    throw new RpcError(GrpcCode.unimplemented, 'RangeStream does not support custom sort orders');
  }
  if (hasRevisionFilters(request)) {
    throw new RpcError(GrpcCode.unimplemented, 'RangeStream does not support revision filters');
  }
}

/** Throws EtcdError. */
export function checkPutRequest(request: PutRequest): void {
  if (request.key.length === 0) throw new EtcdError('EmptyKey');
  if (request.ignoreValue && request.value.length > 0) throw new EtcdError('ValueProvided');
  if (request.ignoreLease && request.lease !== 0n) throw new EtcdError('LeaseProvided');
}

/** Throws EtcdError. */
export function checkDeleteRangeRequest(request: DeleteRangeRequest): void {
  if (request.key.length === 0) throw new EtcdError('EmptyKey');
}

/** Checks a transaction: its size, each operation, and that it changes no key twice. Throws EtcdError. */
export function checkTxnRequest(request: TxnRequest, maxOps: number): void {
  checkTxnOps(request, maxOps);
  if (canOverlap(request.success) || canOverlap(request.failure)) checkOverlaps(request);
}

/** Most transactions have one operation per branch, which cannot overlap. */
function canOverlap(ops: readonly RequestOp[]): boolean {
  return ops.length > 1 || ops[0]?.requestTxn !== undefined;
}

/** A transaction with n operations leaves maxOps - n to each transaction nested in it. */
function checkTxnOps(request: TxnRequest, maxOps: number): void {
  const { compare, success, failure } = request;
  const opCount = Math.max(compare.length, success.length, failure.length);
  if (opCount > maxOps) throw new EtcdError('TooManyOps');
  for (const comparison of compare) {
    if (comparison.key.length === 0) throw new EtcdError('EmptyKey');
  }
  for (const op of success) checkRequestOp(op, maxOps - opCount);
  for (const op of failure) checkRequestOp(op, maxOps - opCount);
}

function checkRequestOp(op: RequestOp, maxOps: number): void {
  if (op.requestRange !== undefined) checkRangeRequest(op.requestRange);
  else if (op.requestPut !== undefined) checkPutRequest(op.requestPut);
  else if (op.requestDeleteRange !== undefined) checkDeleteRangeRequest(op.requestDeleteRange);
  else if (op.requestTxn !== undefined) checkTxnOps(op.requestTxn, maxOps);
  else throw new EtcdError('KeyNotFound');
}
