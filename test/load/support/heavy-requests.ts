import {
  type Compare,
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  KV,
  type RangeRequest,
  type RequestOp,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
  TxnRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../../src/proto/wire.js';
import { isFull } from '../../support/size.js';

/** A small request that asks for much work. */
export interface HeavyRequest {
  readonly name: string;
  readonly path: string;
  readonly bytes: Buffer;
}

const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const { ASCEND, DESCEND, NONE } = SortOrder;

function range(name: string, request: Init<RangeRequest>): HeavyRequest {
  const bytes = KV.methods.range.request.encode({ ...ALL, ...request });
  return { name, path: KV.methods.range.path, bytes };
}

function txn(name: string, request: Init<TxnRequest>): HeavyRequest {
  return { name, path: KV.methods.txn.path, bytes: TxnRequest.encode(request) };
}

function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

function ranges(count: number, make: (index: number) => Init<RangeRequest>): Init<RequestOp>[] {
  return times(count, (index) => ({ requestRange: { ...ALL, ...make(index) } }));
}

function compares(count: number, make: (index: number) => Init<Compare>): Init<Compare>[] {
  return times(count, (index) => ({ ...ALL, ...make(index) }));
}

const everything = { requestDeleteRange: ALL };

/** Writes that touch every key. Each leaves nothing behind, so the store is to be filled before it. */
const HEAVY_WRITES: readonly HeavyRequest[] = [
  {
    name: 'a delete of everything that wants to know what it was',
    path: KV.methods.deleteRange.path,
    bytes: KV.methods.deleteRange.request.encode({ ...ALL, prevKv: true }),
  },
  txn('a delete of everything between sorted ranges', {
    success: [
      ...ranges(10, () => ({ sortTarget: SortTarget.VALUE, sortOrder: DESCEND })),
      everything,
      ...ranges(10, () => ({ sortTarget: SortTarget.VALUE, sortOrder: DESCEND })),
    ],
  }),
];

/** Deletes of everything among thousands of nested transactions. */
const NESTED_HEAVY_WRITES: readonly HeavyRequest[] = [
  txn('3600 deletes of everything', {
    success: times(60, () => ({ requestTxn: { success: times(60, () => everything) } })),
  }),
  txn('a delete of everything after 3600 comparisons with values that are there', {
    success: [
      ...times(60, (outer) => ({
        requestTxn: {
          success: times(60, (inner) => ({
            requestTxn: {
              compare: compares(1, () => ({
                target: CompareTarget.VALUE,
                result: CompareResult.NOT_EQUAL,
                value: Buffer.from(`value-${50_000 + outer * 60 + inner}`),
              })),
            },
          })),
        },
      })),
      everything,
    ],
  }),
];

/** More of them, which are like those above in most of what they do. */
const SIMILAR_HEAVY_WRITES: readonly HeavyRequest[] = [
  {
    name: 'a delete of everything',
    path: KV.methods.deleteRange.path,
    bytes: KV.methods.deleteRange.request.encode(ALL),
  },
  txn('a delete of everything after 20 comparisons of all values', {
    compare: compares(20, (index) => ({
      target: CompareTarget.VALUE,
      result: CompareResult.NOT_EQUAL,
      value: Buffer.from(`none ${index}`),
    })),
    success: [everything],
  }),
];

/** Reads of every odd shape, for a store whose values are `value-…` and whose revision is beyond 100. */
const HEAVY_READS: readonly HeavyRequest[] = [
  range('everything', {}),
  range('everything, by value', { sortTarget: SortTarget.VALUE, sortOrder: DESCEND }),
  range('the newest key', { sortTarget: SortTarget.CREATE, sortOrder: DESCEND, limit: 1 }),
  range('half of the keys, by version', {
    sortTarget: SortTarget.VERSION,
    sortOrder: ASCEND,
    limit: 50_000,
    keysOnly: true,
  }),
  range('a filter that nothing passes', { minCreateRevision: 2 ** 50 }),
  range('all keys, values looked at', { sortTarget: SortTarget.VALUE, keysOnly: true }),
  range('how many there were some time ago', { revision: 100, countOnly: true }),
  txn('20 sorted ranges', {
    success: ranges(20, () => ({ sortTarget: SortTarget.VALUE, sortOrder: DESCEND })),
  }),
  txn('20 ranges, each sorted for itself', {
    success: ranges(20, (index) => ({
      sortTarget: SortTarget.MOD,
      sortOrder: DESCEND,
      limit: 10,
      minModRevision: index,
    })),
  }),
  txn('127 counts of the past', {
    success: ranges(127, (index) => ({ revision: 100 - (index % 50), countOnly: true })),
  }),
  txn('127 pages in no order', {
    success: ranges(127, (index) => ({
      sortTarget: SortTarget.VALUE,
      sortOrder: NONE,
      limit: 100 + index,
      keysOnly: true,
    })),
  }),
  txn('20 comparisons of all values', {
    compare: compares(20, (index) => ({
      target: CompareTarget.VALUE,
      result: CompareResult.GREATER,
      value: Buffer.from(`value${index}`.slice(0, 5 - (index % 5))),
    })),
  }),
  txn('128 comparisons of all versions', {
    compare: compares(128, (index) => ({
      target: CompareTarget.VERSION,
      result: CompareResult.NOT_EQUAL,
      version: 10 + index,
    })),
  }),
  txn('20 comparisons with values that are missing', {
    compare: compares(20, (index) => ({
      target: CompareTarget.VALUE,
      result: CompareResult.NOT_EQUAL,
      value: Buffer.from(`value-5${index}x`),
    })),
  }),
];

/** The store is filled again after each write, which takes most of the time. */
export const HEAVY_REQUESTS: readonly HeavyRequest[] = [
  ...HEAVY_READS,
  ...HEAVY_WRITES,
  ...NESTED_HEAVY_WRITES,
  ...(isFull ? SIMILAR_HEAVY_WRITES : []),
];

/** How long a request may take follows the election timeout. */
export const PATIENT_FLAGS = ['--heartbeat-interval=2000', '--election-timeout=20000'];
