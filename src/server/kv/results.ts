/** The results of applied requests, which src/api encodes as responses. */
import type { RecordList, RecordStream } from '../../mvcc/index.js';

/** Encoded mvccpb.KeyValue records; a RecordList if there may be many. */
export type AnswerRecords = readonly Buffer[] | RecordList;

export interface PutResult {
  readonly kind: 'put';
  /** The store's revision after the put. */
  readonly revision: number;
  /** The encoded previous record, if it was requested and existed. */
  readonly previous: Buffer | undefined;
}

/**
 * The records of all lists in a result that have some on disk, in the order of the response. Only
 * the outermost result has one, and the caller must release it.
 */
interface Streamed {
  readonly stream?: RecordStream;
}

export interface DeleteRangeResult extends Streamed {
  readonly kind: 'deleteRange';
  readonly revision: number;
  readonly deleted: number;
  /** The encoded deleted records, if they were requested. */
  readonly previous: AnswerRecords;
}

export interface RangeResult {
  readonly kind: 'range';
  /** The store's revision at the time of the read. */
  readonly revision: number;
  /** Encoded mvccpb.KeyValue records, filtered, sorted and limited as requested. */
  readonly records: AnswerRecords;
  readonly more: boolean;
  readonly count: number;
}

/** A range whose records may come from disk while it is sent. */
export interface StreamedRange extends Omit<RangeResult, 'records'> {
  readonly records: AnswerRecords | RecordStream;
}

export interface TxnResult extends Streamed {
  readonly kind: 'txn';
  readonly revision: number;
  readonly succeeded: boolean;
  readonly responses: readonly OpResult[];
}

export type OpResult = PutResult | DeleteRangeResult | RangeResult | TxnResult;

export interface CompactionResult {
  readonly kind: 'compaction';
  readonly revision: number;
  /** Resolves when all old revisions are removed from disk. */
  readonly physicallyDone: Promise<void>;
}

export interface LeaseGrantResult {
  readonly kind: 'leaseGrant';
  readonly revision: number;
  readonly id: bigint;
  readonly ttlSeconds: number;
}

/** The result of a request whose response is only a header. */
export interface PlainResult {
  readonly kind: 'plain';
  readonly revision: number;
}

export interface LoginResult {
  readonly kind: 'login';
  readonly revision: number;
  readonly token: string;
}

export interface AlarmResult {
  readonly kind: 'alarm';
  readonly revision: number;
  readonly alarms: readonly Alarm[];
}

/** An active alarm and the member it concerns. */
export interface Alarm {
  readonly memberId: bigint;
  /** 1 NOSPACE, 2 CORRUPT; other numbers are stored unchanged. */
  readonly type: number;
}

export type ApplyResult =
  OpResult | CompactionResult | LeaseGrantResult | PlainResult | LoginResult | AlarmResult;
