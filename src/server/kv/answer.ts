/**
 * Creates responses for applied requests. The state that an operation saw is identified by its revision and
 * the number of earlier changes in the transaction. So it can be read after the commit, and only if a client
 * waits for the response. Small responses are created at once, others in several turns.
 *
 * Call these functions in the step of the commit: later, the state may be compacted.
 */
import { knob, relate } from '../../base/knob.js';
import type {
  MvccStore,
  RecordList,
  RecordStream,
  Slice,
  StateOptions,
  Steps,
} from '../../mvcc/index.js';
import {
  type DeleteRangeRequest,
  type PutRequest,
  RangeRequest,
  type RequestOp,
  type TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { chooseRecords, rangeAtOnce } from './range.js';
import { ResponseRecords } from './response-records.js';
import type { DeleteRangeResult, OpResult, PutResult, RangeResult, TxnResult } from './results.js';
import type { OpTrace, TxnTrace } from './trace.js';

/** Up to this many small reads are done at once; nearly all transactions have fewer. */
const MAX_READS_AT_ONCE = knob('answer.MAX_READS_AT_ONCE', 4, [0, 1]);

/** A stream would fetch this much ahead anyway. */
const MAX_LOADED_BYTES = knob('answer.MAX_LOADED_BYTES', 1 << 20, [0, 0, 100]);
/** Up to this many records are loaded instead of streamed, whatever their size. */
const MAX_LOADED_RECORDS = knob('answer.MAX_LOADED_RECORDS', 4, [2]);
relate('the records of a lock or an election are loaded', () => MAX_LOADED_RECORDS.value >= 2);

/** A range request without options. */
const PLAIN_RANGE = RangeRequest.decode(Buffer.alloc(0));

/** The response to a put. `baseRevision` is the store's revision before it. */
export function answerPut(store: MvccStore, request: PutRequest, baseRevision: number): PutResult {
  const previous = request.prevKv
    ? store.recordOf(request.key.toString('latin1'), { revision: baseRevision })
    : undefined;
  return { kind: 'put', revision: baseRevision + 1, previous };
}

/** The response to a delete of `deleted` keys. `baseRevision` is the store's revision before it. */
export function answerDeleteRange(
  store: MvccStore,
  request: DeleteRangeRequest,
  deleted: number,
  baseRevision: number,
): DeleteRangeResult | Promise<DeleteRangeResult> {
  const revision = deleted > 0 ? baseRevision + 1 : baseRevision;
  const result: DeleteRangeResult = { kind: 'deleteRange', revision, deleted, previous: [] };
  if (!request.prevKv || deleted === 0) return result;
  const before = { revision: baseRevision };
  return store.inTurns(function* (slice): Steps<DeleteRangeResult> {
    const { records } = yield* chooseRecords(store, previousOf(request), before, slice);
    const streamed = yield* loadOrStream(store, [records], baseRevision, slice);
    return { ...result, previous: records, ...streamed };
  }, baseRevision);
}

/**
 * Loads the records that are on disk if they are few or small, and otherwise returns their stream. So the results of
 * the member's own transactions, such as those of elections, are always in memory.
 */
function* loadOrStream(
  store: MvccStore,
  lists: readonly RecordList[],
  oldest: number,
  slice: Slice,
): Steps<{ readonly stream?: RecordStream }> {
  const stored = lists.filter((list) => list.storedCount > 0);
  const count = stored.reduce((sum, list) => sum + list.storedCount, 0);
  const sizeBytes = stored.reduce((sum, list) => sum + list.storedBytes, 0);
  if (count > MAX_LOADED_RECORDS.value && sizeBytes > MAX_LOADED_BYTES.value) {
    return { stream: store.streamRecords(stored, oldest) };
  }
  for (const list of stored) yield* store.loadRecords(list, slice);
  return {};
}

/**
 * The response to a transaction, created from the trace of its execution. `baseRevision` is the store's
 * revision before it. Transactions that changed nothing use this function too.
 */
export function answerTxn(
  store: MvccStore,
  request: TxnRequest,
  trace: TxnTrace,
  baseRevision: number,
): TxnResult | Promise<TxnResult> {
  const answer = new TxnAnswer(store, request, trace, baseRevision);
  return (
    answer.readAtOnce() ??
    store.inTurns((slice) => answer.readInSteps(slice), answer.oldestRevision)
  );
}

type Writable<T> = T extends object ? { -readonly [Name in keyof T]: T[Name] } : T;

/** A read that is still missing in the response: the range, and the state that the operation saw. */
interface PendingRead {
  readonly request: RangeRequest;
  readonly state: StateOptions;
  readonly result: Writable<RangeResult | PutResult | DeleteRangeResult>;
}

/** The response to a transaction. Its structure is created first, and the records are filled in later. */
export class TxnAnswer {
  readonly #store: MvccStore;
  readonly #baseRevision: number;
  /** Number of changes made by the whole transaction. */
  readonly #changes: number;
  readonly #reads: PendingRead[] = [];
  readonly #result: TxnResult;

  constructor(store: MvccStore, request: TxnRequest, trace: TxnTrace, baseRevision: number) {
    this.#store = store;
    this.#baseRevision = baseRevision;
    this.#changes = changesOf(request, trace);
    this.#result = this.#shapeOf(request, trace, this.#revisionAfter(this.#changes));
  }

  /** The oldest revision that is needed. */
  get oldestRevision(): number {
    let oldest = this.#baseRevision;
    for (const { state } of this.#reads) oldest = Math.min(oldest, state.revision);
    return oldest;
  }

  /** Reads all records, or returns undefined if that takes longer than a moment. */
  readAtOnce(): TxnResult | undefined {
    if (this.#reads.length > MAX_READS_AT_ONCE.value) return undefined;
    for (const { request, state, result } of this.#reads) {
      const read = rangeAtOnce(this.#store, request, state);
      if (read === undefined) return undefined;
      complete(result, read);
    }
    return this.#result;
  }

  /** Throws RpcError if the records need too much memory. */
  *readInSteps(slice: Slice): Steps<TxnResult> {
    using response = new ResponseRecords(true, this.#changes > 0);
    const lists = yield* this.#readAll(slice, response);
    const streamed = yield* loadOrStream(this.#store, lists, this.oldestRevision, slice);
    return { ...this.#result, ...streamed };
  }

  /** Identical ranges of the same state are read once and share their records. Returns the list of each read. */
  *#readAll(slice: Slice, response: ResponseRecords): Steps<RecordList[]> {
    const known = new Map<string, RangeResult & { readonly records: RecordList }>();
    const lists: RecordList[] = [];
    for (const { request, state, result } of this.#reads) {
      const isShared = request.rangeEnd.length > 0;
      const name = isShared ? nameOf(request, state) : '';
      let read = known.get(name);
      if (read === undefined) {
        read = yield* chooseRecords(this.#store, request, state, slice, response);
        if (isShared) known.set(name, read);
      }
      if (result.kind === 'put') yield* this.#store.loadRecords(read.records, slice);
      complete(result, read);
      lists.push(read.records);
    }
    return lists;
  }

  /** Only the response to the outermost transaction contains the revision. */
  #shapeOf(request: TxnRequest, { succeeded, ops }: TxnTrace, revision = 0): TxnResult {
    const responses: OpResult[] = [];
    const branch = succeeded ? request.success : request.failure;
    for (let index = 0; index < branch.length; index++) {
      const op = branch[index] as RequestOp;
      const { changesBefore, deleted, nested } = ops[index] as OpTrace;
      if (op.requestRange !== undefined) {
        responses.push(this.#range(op.requestRange, changesBefore));
      } else if (op.requestPut !== undefined) {
        responses.push(this.#put(op.requestPut, changesBefore));
      } else if (op.requestDeleteRange !== undefined) {
        responses.push(this.#deleteRange(op.requestDeleteRange, changesBefore, deleted));
      } else if (op.requestTxn !== undefined && nested !== undefined) {
        responses.push(this.#shapeOf(op.requestTxn, nested));
      }
    }
    return { kind: 'txn', revision, succeeded, responses };
  }

  #range(request: RangeRequest, changesBefore: number): RangeResult {
    const revision = this.#revisionAfter(changesBefore);
    const result: RangeResult = { kind: 'range', revision, records: [], more: false, count: 0 };
    const asked = request.revision;
    const state = asked > 0 ? { revision: asked } : this.#stateAfter(changesBefore);
    this.#reads.push({ request, state, result });
    return result;
  }

  #put(request: PutRequest, changesBefore: number): PutResult {
    const revision = this.#revisionAfter(changesBefore + 1);
    const result: PutResult = { kind: 'put', revision, previous: undefined };
    if (request.prevKv) this.#readPrevious({ key: request.key }, changesBefore, result);
    return result;
  }

  #deleteRange(
    request: DeleteRangeRequest,
    changesBefore: number,
    deleted: number,
  ): DeleteRangeResult {
    const revision = this.#revisionAfter(changesBefore + deleted);
    const result: DeleteRangeResult = { kind: 'deleteRange', revision, deleted, previous: [] };
    if (request.prevKv && deleted > 0) this.#readPrevious(request, changesBefore, result);
    return result;
  }

  #readPrevious(
    range: { readonly key: Buffer; readonly rangeEnd?: Buffer },
    changesBefore: number,
    result: PutResult | DeleteRangeResult,
  ): void {
    const state = this.#stateAfter(changesBefore);
    this.#reads.push({ request: previousOf(range), state, result });
  }

  #revisionAfter(changes: number): number {
    return changes > 0 ? this.#baseRevision + 1 : this.#baseRevision;
  }

  #stateAfter(changes: number): StateOptions {
    const revision = this.#revisionAfter(changes);
    // Reading a complete revision is cheaper than reading a state in the middle of one.
    return changes === 0 || changes === this.#changes ? { revision } : { revision, changes };
  }
}

/** The number of changes by the outermost transaction up to the end of this nested one. */
function changesOf(request: TxnRequest, { succeeded, ops }: TxnTrace): number {
  let changes = 0;
  const branch = succeeded ? request.success : request.failure;
  for (let index = 0; index < branch.length; index++) {
    const op = branch[index] as RequestOp;
    const { changesBefore, deleted, nested } = ops[index] as OpTrace;
    const own = op.requestPut === undefined ? deleted : 1;
    changes = Math.max(changes, changesBefore + own);
    if (op.requestTxn === undefined || nested === undefined) continue;
    changes = Math.max(changes, changesOf(op.requestTxn, nested));
  }
  return changes;
}

function previousOf({
  key,
  rangeEnd = PLAIN_RANGE.rangeEnd,
}: {
  readonly key: Buffer;
  readonly rangeEnd?: Buffer;
}): RangeRequest {
  return { ...PLAIN_RANGE, key, rangeEnd };
}

/** A name for the read; reads with the same result have the same name. */
function nameOf(request: RangeRequest, { revision, changes }: StateOptions): string {
  return `${revision} ${changes} ${RangeRequest.encode(request).toString('latin1')}`;
}

function complete(result: PendingRead['result'], read: RangeResult): void {
  switch (result.kind) {
    case 'range':
      result.records = read.records;
      result.more = read.more;
      result.count = read.count;
      break;
    case 'put':
      result.previous = read.records.at(0);
      break;
    case 'deleteRange':
      result.previous = read.records;
      break;
  }
}
