/**
 * What a transaction answers, worked out slowly from a list of everything that ever happened: the twin
 * that the server's reads are held against.
 */

import type { MvccStore } from '../../../src/mvcc/index.js';
import {
  type Compare,
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type RangeRequest,
  type RequestOp,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
  type TxnRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { OpResult, RangeResult, TxnResult } from '../../../src/server/index.js';
import type { OpTrace, TxnTrace } from '../../../src/server/kv/trace.js';
import type { Model, ModelOperation } from '../../mvcc/model.js';

const text = (bytes: Buffer): string => bytes.toString('latin1');

/** The records of a range in the middle of a revision, as {@link RangeRequest} asks for them. */
export function expectedRange(
  model: Pick<Model, 'range'>,
  request: RangeRequest,
  revision: number,
  changes?: number,
): Omit<RangeResult, 'revision'> {
  const all = model
    .range(text(request.key), text(request.rangeEnd), revision, changes)
    .map((record) => KeyValue.decode(record));
  if (request.countOnly) return { kind: 'range', records: [], more: false, count: all.length };
  const hasFilters =
    request.minModRevision + request.maxModRevision !== 0 ||
    request.minCreateRevision + request.maxCreateRevision !== 0;
  let kvs = all.filter(
    (kv) =>
      !(request.maxModRevision !== 0 && kv.modRevision > request.maxModRevision) &&
      !(request.minModRevision !== 0 && kv.modRevision < request.minModRevision) &&
      !(request.maxCreateRevision !== 0 && kv.createRevision > request.maxCreateRevision) &&
      !(request.minCreateRevision !== 0 && kv.createRevision < request.minCreateRevision),
  );
  // Without an order the store cuts first, and what is left is sorted all the same.
  const cutsFirst = request.sortOrder === SortOrder.NONE && !hasFilters && request.limit > 0;
  if (cutsFirst) kvs = kvs.slice(0, request.limit + 1);
  const sign = request.sortOrder === SortOrder.DESCEND ? -1 : 1;
  kvs.sort((a, b) => sign * compareBy(request.sortTarget, a, b));
  const more = request.limit > 0 && kvs.length > request.limit;
  if (more) kvs = kvs.slice(0, request.limit);
  const records = kvs.map((kv) =>
    KeyValue.encode(request.keysOnly ? withoutValue(request, kv) : kv),
  );
  return { kind: 'range', records, more, count: all.length };
}

function withoutValue(request: RangeRequest, kv: KeyValue): KeyValue {
  const value = Buffer.alloc(0);
  return request.sortTarget === SortTarget.VALUE ? { ...kv, value } : { ...kv, value, lease: 0n };
}

function compareBy(target: SortTarget, a: KeyValue, b: KeyValue): number {
  switch (target) {
    case SortTarget.VERSION:
      return a.version - b.version;
    case SortTarget.CREATE:
      return a.createRevision - b.createRevision;
    case SortTarget.MOD:
      return a.modRevision - b.modRevision;
    case SortTarget.VALUE:
      return Buffer.compare(a.value, b.value);
    default:
      return Buffer.compare(a.key, b.key);
  }
}

/** Whether a comparison holds at the newest revision. */
export function expectedToHold(
  model: Pick<Model, 'range' | 'revision'>,
  comparison: Compare,
): boolean {
  const records = model.range(text(comparison.key), text(comparison.rangeEnd), model.revision);
  if (records.length === 0 && comparison.target === CompareTarget.VALUE) return false;
  const kvs =
    records.length === 0 ? [KeyValue.decode(Buffer.alloc(0))] : records.map(KeyValue.decode);
  return kvs.every((kv) => {
    const order = compareWith(comparison, kv);
    switch (comparison.result) {
      case CompareResult.EQUAL:
        return order === 0;
      case CompareResult.NOT_EQUAL:
        return order !== 0;
      case CompareResult.GREATER:
        return order > 0;
      default:
        return order < 0;
    }
  });
}

function compareWith(comparison: Compare, kv: KeyValue): number {
  switch (comparison.target) {
    case CompareTarget.VERSION:
      return kv.version - (comparison.version ?? 0);
    case CompareTarget.CREATE:
      return kv.createRevision - (comparison.createRevision ?? 0);
    case CompareTarget.MOD:
      return kv.modRevision - (comparison.modRevision ?? 0);
    case CompareTarget.VALUE:
      return Buffer.compare(kv.value, comparison.value ?? Buffer.alloc(0));
    default:
      return Number(kv.lease - (comparison.lease ?? 0n));
  }
}

/** Carries out a transaction on the store and on the model; returns what it leaves behind. */
export function carryOut(store: MvccStore, model: Model, request: TxnRequest): TxnTrace {
  const transaction = store.begin();
  const operations: ModelOperation[] = [];
  const run = (op: RequestOp): OpTrace => {
    const changesBefore = transaction.changes;
    let deleted = 0;
    let nested: TxnTrace | undefined;
    if (op.requestPut !== undefined) {
      const { key, value, lease } = op.requestPut;
      transaction.put(text(key), value, lease);
      operations.push({ kind: 'put', key: text(key), value: text(value), lease });
    } else if (op.requestDeleteRange !== undefined) {
      const start = text(op.requestDeleteRange.key);
      const end = text(op.requestDeleteRange.rangeEnd);
      deleted = transaction.deleteRange(start, end);
      operations.push({ kind: 'delete', start, end });
    } else if (op.requestTxn !== undefined) nested = branch(op.requestTxn);
    return { changesBefore, deleted, nested };
  };
  const branch = ({ compare, success, failure }: TxnRequest): TxnTrace => {
    const succeeded = compare.every((comparison) => expectedToHold(model, comparison));
    return { succeeded, ops: (succeeded ? success : failure).map(run) };
  };
  const trace = branch(request);
  transaction.commit();
  model.transact(operations);
  return trace;
}

/** The answer to a transaction that {@link carryOut} has carried out when the model was at `base`. */
export function expectedAnswer(
  model: Model,
  request: TxnRequest,
  trace: TxnTrace,
  base: number,
): TxnResult {
  const answer = (op: RequestOp, { changesBefore, deleted, nested }: OpTrace): OpResult => {
    const revisionAt = (changes: number): number => (changes > 0 ? base + 1 : base);
    const before = (key: Buffer, end: Buffer): Buffer[] =>
      model.range(text(key), text(end), base + 1, changesBefore);
    if (op.requestRange !== undefined) {
      const asked = op.requestRange.revision;
      const read =
        asked > 0
          ? expectedRange(model, op.requestRange, asked)
          : expectedRange(model, op.requestRange, base + 1, changesBefore);
      return { ...read, revision: revisionAt(changesBefore) };
    }
    if (op.requestPut !== undefined) {
      const { key, prevKv } = op.requestPut;
      const previous = prevKv ? before(key, Buffer.alloc(0))[0] : undefined;
      return { kind: 'put', revision: base + 1, previous };
    }
    if (op.requestDeleteRange !== undefined) {
      const { key, rangeEnd, prevKv } = op.requestDeleteRange;
      const previous = prevKv ? before(key, rangeEnd) : [];
      const revision = revisionAt(changesBefore + deleted);
      return { kind: 'deleteRange', revision, deleted, previous };
    }
    return branch(op.requestTxn as TxnRequest, nested as TxnTrace);
  };
  const branch = ({ success, failure }: TxnRequest, { succeeded, ops }: TxnTrace): TxnResult => {
    const chosen = succeeded ? success : failure;
    const responses = chosen.map((op, index) => answer(op, ops[index] as OpTrace));
    return { kind: 'txn', revision: 0, succeeded, responses };
  };
  return { ...branch(request, trace), revision: model.revision };
}
