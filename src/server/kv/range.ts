import { EtcdError } from '../../base/errors.js';
import { latin1Of } from '../../base/latin1.js';
import {
  type KeyCursor,
  type KeyState,
  type MvccStore,
  type RangeOptions,
  type RecordList,
  readRecordMeta,
  type Slice,
  type StateOptions,
  type Steps,
  type RangeResult as StoreRange,
  stripRecordValue,
} from '../../mvcc/index.js';
import {
  type RangeRequest,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
} from '../../proto/generated/etcdserverpb.js';
import { ChosenRecords } from './chosen-records.js';
import { ResponseRecords } from './response-records.js';
import type { RangeResult, StreamedRange } from './results.js';

/**
 * Whether the store's own order can be used without sorting. This includes NONE with a target other than KEY.
 */
export function isDefaultOrdering(request: RangeRequest): boolean {
  return (
    request.sortOrder === SortOrder.NONE ||
    (request.sortTarget === SortTarget.KEY && request.sortOrder === SortOrder.ASCEND)
  );
}

export function hasRevisionFilters(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

/**
 * Converts a request to options for the store. It reads one key more than the limit, to find out whether
 * there are more. `state` overrides the requested revision.
 */
export function rangeOptionsOf(request: RangeRequest, state?: StateOptions): RangeOptions {
  const limited = request.limit > 0 && isDefaultOrdering(request) && !hasRevisionFilters(request);
  return {
    start: latin1Of(request.key),
    end: latin1Of(request.rangeEnd),
    revision: state === undefined ? request.revision : state.revision,
    changes: state?.changes,
    limit: limited ? request.limit + 1 : 0,
    countOnly: request.countOnly,
    keysOnly: request.keysOnly && request.sortTarget !== SortTarget.VALUE,
  };
}

/** Throws EtcdError FutureRev or Compacted if the requested revision cannot be read. */
export function checkRevision(
  { revision: asked }: RangeRequest,
  revision: number,
  compactedRevision: number,
): void {
  if (asked === 0) return;
  if (asked > revision) throw new EtcdError('FutureRev');
  if (asked < compactedRevision) throw new EtcdError('Compacted');
}

/**
 * Reads a range if that takes no more than a moment; otherwise returns undefined. `state` overrides the
 * requested revision. Throws the store's errors for compacted and future revisions.
 */
export function rangeAtOnce(
  store: MvccStore,
  request: RangeRequest,
  state?: StateOptions,
): RangeResult | undefined {
  const read = store.rangeIfSmall(rangeOptionsOf(request, state));
  return read && finishRange(request, read);
}

/**
 * Reads a range: at once if it is small, otherwise in several turns, at the revision of the call. Records on disk
 * come as a stream, which the caller must release. Throws or rejects with the errors for compacted and future
 * revisions.
 */
export function streamRange(
  store: MvccStore,
  request: RangeRequest,
): StreamedRange | Promise<StreamedRange> {
  return rangeAtOnce(store, request) ?? readLong(store, request);
}

function readLong(store: MvccStore, request: RangeRequest): StreamedRange | Promise<StreamedRange> {
  if (!store.isReadable) return store.whenReadable().then(() => readLong(store, request));
  const newest = store.revision;
  const isOlder = request.revision > 0;
  if (isOlder) checkRevision(request, newest, store.compactedRevision);
  const revision = isOlder ? request.revision : newest;
  return store.inTurns(function* (slice): Steps<StreamedRange> {
    const read = yield* streamInSteps(store, request, { revision }, slice);
    return { ...read, revision: newest };
  }, revision);
}

function* streamInSteps(
  store: MvccStore,
  request: RangeRequest,
  state: StateOptions,
  slice: Slice,
): Steps<StreamedRange> {
  const read = yield* chooseRecords(store, request, state, slice);
  if (read.records.storedCount === 0) return read;
  return { ...read, records: store.streamRecords([read.records], state.revision) };
}

/**
 * Reads a range in several steps, in a state that stays readable. Tests compare the order of its steps with
 * {@link finishRange}. The result contains the revision of that state, and its records may still be on disk. Throws
 * RpcError if `held` exceeds its limit.
 */
export function* chooseRecords(
  store: MvccStore,
  request: RangeRequest,
  state: StateOptions,
  slice: Slice,
  response = new ResponseRecords(false),
): Steps<RangeResult & { readonly records: RecordList }> {
  const cursor = store.openCursor(latin1Of(request.key), latin1Of(request.rangeEnd), state, slice);
  store.counts.ranges++;
  const count = yield* cursor.count();
  const chosen = new ChosenRecords(store, request, slice);
  const read = new RangeRead(request, cursor, chosen);
  while (read.readMore()) {
    if (chosen.isFull) yield* chosen.prune();
    response.update(chosen.records);
    if (chosen.isFinal) response.checkAnswer();
    if (slice.isUsedUp) yield;
  }
  const records = yield* chosen.finish();
  response.update(records);
  response.checkAnswer();
  response.finishRange();
  const { more } = read;
  return { kind: 'range', revision: state.revision, records, more, count };
}

/** A range that is being read in several steps. */
class RangeRead {
  readonly #chosen: ChosenRecords;
  readonly #request: RangeRequest;
  readonly #cursor: KeyCursor;
  readonly #isFiltered: boolean;
  /** When this many matching keys are found, the others are not visited. */
  readonly #enough: number;
  #matching = 0;

  constructor(request: RangeRequest, cursor: KeyCursor, chosen: ChosenRecords) {
    const { limit = 0 } = rangeOptionsOf(request);
    const isInKeyOrder =
      request.sortTarget === SortTarget.KEY && request.sortOrder !== SortOrder.DESCEND;
    this.#chosen = chosen;
    this.#request = request;
    this.#cursor = cursor;
    this.#isFiltered = hasRevisionFilters(request);
    if (request.countOnly) this.#enough = 0;
    else if (limit > 0) this.#enough = limit;
    else if (request.limit > 0 && isInKeyOrder) this.#enough = request.limit + 1;
    else this.#enough = Number.POSITIVE_INFINITY;
  }

  get more(): boolean {
    const { limit } = this.#request;
    return limit > 0 && this.#matching > limit;
  }

  /** Reads until the slice is used up or records must be pruned; returns false when everything is read. */
  readMore(): boolean {
    const cursor = this.#cursor;
    while (!this.#chosen.isFull) {
      if (this.#matching >= this.#enough) return false;
      if (!cursor.next()) return !cursor.isAtEnd;
      if (this.#isFiltered && !passes(this.#request, cursor)) continue;
      this.#matching++;
      this.#chosen.add(cursor);
    }
    return true;
  }
}

type KeyRevisions = Pick<KeyState, 'createRevision' | 'modRevision'>;

/** Whether the revisions of a key match the filters of the request. */
function passes(request: RangeRequest, { modRevision, createRevision }: KeyRevisions): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return !(
    (maxModRevision !== 0 && modRevision > maxModRevision) ||
    (minModRevision !== 0 && modRevision < minModRevision) ||
    (maxCreateRevision !== 0 && createRevision > maxCreateRevision) ||
    (minCreateRevision !== 0 && createRevision < minCreateRevision)
  );
}

/** Filters, sorts and limits the records from the store, in the same order as etcd. */
function finishRange(
  request: RangeRequest,
  read: Pick<StoreRange, 'records' | 'count' | 'revision'>,
): RangeResult {
  let records = hasRevisionFilters(request)
    ? read.records.filter((record) => passes(request, readRecordMeta(record)))
    : read.records;
  records = sorted(request, records);
  const more = request.limit > 0 && records.length > request.limit;
  if (more) records = records.slice(0, request.limit);
  if (request.keysOnly && request.sortTarget === SortTarget.VALUE) {
    records = records.map(stripRecordValue);
  }
  return { kind: 'range', revision: read.revision, records, more, count: read.count };
}

/** A record with its sort key; equal ones remain in key order. */
interface SortItem {
  readonly record: Buffer;
  readonly number: number;
  readonly value: Buffer | undefined;
}

function sorted(request: RangeRequest, records: Buffer[]): Buffer[] {
  const byKey = request.sortTarget === SortTarget.KEY;
  const descending = request.sortOrder === SortOrder.DESCEND;
  if (byKey) return descending ? records.toReversed() : records;
  const sign = descending ? -1 : 1;
  return records
    .map((record) => sortItem(request.sortTarget, record))
    .sort((a, b) => sign * compareItems(a, b))
    .map((item) => item.record);
}

function sortItem(target: SortTarget, record: Buffer): SortItem {
  const meta = readRecordMeta(record);
  switch (target) {
    case SortTarget.VERSION:
      return { record, number: meta.version, value: undefined };
    case SortTarget.CREATE:
      return { record, number: meta.createRevision, value: undefined };
    case SortTarget.MOD:
      return { record, number: meta.modRevision, value: undefined };
    default:
      return {
        record,
        number: 0,
        value: record.subarray(meta.valueOffset, meta.valueOffset + meta.valueLength),
      };
  }
}

function compareItems(a: SortItem, b: SortItem): number {
  if (a.value !== undefined && b.value !== undefined) return Buffer.compare(a.value, b.value);
  return a.number - b.number;
}
