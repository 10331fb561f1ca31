/**
 * The public types of the module. Keys are latin1 strings (one character per byte), so that comparing strings
 * compares bytes. Values and records are Buffers, revisions are numbers, and the ids of leases and watches
 * are bigint.
 */
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Histogram } from '../base/metrics.js';
import type { Bucket, RecordRun, RecordVisitor, SpaceRegion } from '../storage/backend/index.js';
import type { Work } from '../storage/space-budget.js';

import type { RecordList } from './record-list.js';
import type { Steps } from './slice.js';

/** Bounds of a scan: `gte` inclusive, `lt` exclusive. */
export interface RecordScanRange {
  readonly gte?: Buffer;
  readonly lt?: Buffer;
  /**
   * Fail before a gap, not only at the end. For readers that pass records on before they have read
   * all of them.
   */
  readonly isChecked?: boolean;
  /** Do not wait for the disk, which may hang. Records that a compaction has just removed may be included. */
  readonly isUrgent?: boolean;
}

/**
 * The store for records on disk: the part of the storage module's Backend that this module uses. Writes are
 * buffered; reads and scans see all earlier writes. The writes of one synchronous step become durable
 * together when their group is closed, by the index of the applied entry or by `closeGroup`.
 */
export interface RecordStore {
  /** Only a store on disk has sizes. */
  readonly knownSizeBytes?: number;
  sizeInUseBytes?(): number;
  /** Buffers a write. Do not modify `key` and `value` afterwards. */
  put(bucket: Bucket, key: Buffer, value: Buffer): void;
  /** The same for many records of the key bucket. A store without it gets them one by one. */
  putRun?(run: RecordRun): void;
  /** Buffers a removal. The key need not exist. */
  delete(bucket: Bucket, key: Buffer, valueSizeBytes?: number): void;
  /** Closes a group of writes that does not belong to a log entry. */
  closeGroup(): void;
  /**
   * True if writes outside of log entries must wait, because the buffer is full or an entry is being applied.
   * Wait for {@link whenNotFull}, then check again.
   */
  readonly isBusy: boolean;
  whenNotFull(): Promise<void>;
  /** How much of the buffer is used, and the wait until what is in it now is written. */
  readonly unflushedShare?: number;
  whenWritten?(): Promise<void>;
  getSync(bucket: Bucket, key: Buffer): Buffer | undefined;
  /** The same for many keys, outside the main thread. The values are copies, which the caller may free. */
  getMany(bucket: typeof Bucket.key, keys: readonly Buffer[]): Promise<(Buffer | undefined)[]>;
  /** The state at the call or a later one. Without this method, a compaction waits for the lists that are being sent. */
  view?(): Promise<RecordView>;
  /**
   * Pairs in byte order, in batches that take a few milliseconds. They show one consistent state, not older
   * than the call.
   */
  scan(bucket: Bucket, range: RecordScanRange): AsyncIterable<readonly [Buffer, Buffer][]>;
  /**
   * Passes the records of a bucket, or those from a key on, to `visit` in byte order, in several turns. Nothing may be written to the
   * bucket meanwhile. The buffers are valid only during the call of `visit`.
   */
  visitAll(bucket: Bucket, visit: RecordVisitor, from?: Buffer): Promise<void>;
  /** Reports that a record is missing or wrong. Nothing may be read from the store afterwards. */
  reportDamage?(damage: Error): void;
  /** Counts the records, and rejects if any has vanished. Only the first call that passes reads them. */
  checkComplete?(): Promise<void>;
  /** A store without these two gets no checkpoints, and its space is not reclaimed. */
  readonly checkpoint?: CheckpointStore;
  readonly space?: StoreSpace;
}

/** A state of the record store, with the records that are removed later. It must be closed. */
export interface RecordView {
  /** One call at a time. */
  get(bucket: typeof Bucket.key, key: Buffer): Promise<Buffer | undefined>;
  close(): Promise<void>;
}

/** One file of blocks that is bound to the store. */
export interface CheckpointStore {
  /** Replaces the file, once everything that was written to the store meanwhile is durable. */
  write(blocks: AsyncIterable<Buffer>): Promise<void>;
  /** Nothing if there is no file. Throws, at the latest at the end, if it cannot be trusted. */
  read(): AsyncIterable<Buffer>;
  remove(): Promise<void>;
  /** Buffers a note that a compaction at `revision` begins to remove records. */
  noteRemoval(revision: number): void;
  /** The revision of the last such note that can concern a checkpoint; -1: none. */
  readonly removalRevision: number;
}

/** The disk space of the key bucket. Removed records stay on disk, and in a list in memory, until their region is rewritten. */
export interface StoreSpace {
  /** The size of all its records that are not removed. */
  readonly liveBytes: number;
  /** The size of the list, and the size at which it should be shortened. */
  readonly listBytes: number;
  readonly listLimitBytes: number;
  /** What the member waits for beyond the usual space. */
  readonly wantedBytes: number;
  /** Whether a reader keeps the present tables of a region on disk. */
  isKept(region: SpaceRegion): boolean;
  /** How much this work may write to the disk. */
  freeSpaceFor(work: Work): Promise<number>;
  /** Gives the newest records a region. */
  writeTables(): Promise<void>;
  /** In ascending order. */
  regions(): Promise<SpaceRegion[]>;
  /** Frees the space of the removed records in a region; resolves to its size. It may be refused for lack of space. */
  rewrite(region: SpaceRegion): Promise<number>;
  /** Frees the space of all other records that are gone, if that is worthwhile. It may be refused too. */
  freeMetadata(): Promise<void>;
}

/**
 * Is told when keys are attached to leases or detached from them. A key is detached from its old lease before
 * it is attached to the new one. Called in the synchronous step of the change; after a restore, called once
 * for each existing key with a lease.
 */
export interface LeaseAttachments {
  attach(lease: bigint, key: string): void;
  detach(lease: bigint, key: string): void;
}

export interface MvccOptions {
  /** The most memory for encoded records; default 96 MiB. */
  cacheSizeBytes?: number;
  /** Records that a compaction processes between two pauses (--compaction-batch-limit); default 1000. */
  compactionBatchLimit?: number;
  /** The pause between two batches of a compaction; default 10 ms. */
  compactionSleepIntervalMs?: number;
  /**
   * A checkpoint of the index is written when a start would have to read this much; default 64 MiB. A
   * smaller store is read whole.
   */
  checkpointDueBytes?: number;
  /** Removed records may take this much disk space, besides three tenths of the others; default 4 MiB. */
  toleratedDeadBytes?: number;
  /**
   * Work per turn for large reads and for watchers that catch up, in entries or changes; default 4096, which
   * takes some milliseconds. Work is counted, not timed, so that a run can be repeated exactly.
   */
  sliceWork?: number;
  /** Revisions per response to a watcher that catches up; default 1000. */
  watchBatchRevisions?: number;
  /**
   * Size of the events of one revision that are collected for watchers that catch up. A watcher that needs more
   * ends. Default: a quarter of the memory, but at most 2 GB.
   */
  watchRevisionBytes?: number;
  /** How often idle watchers with `progressNotify` receive the current revision; default 10 min. */
  watchProgressNotifyIntervalMs?: number;
}

/** Knows whether anybody needs the hash of a compaction, for which all records have to be read. */
export interface HashDemand {
  /** Never rejects. */
  areHashesWanted(): Promise<boolean>;
}

export interface MvccDependencies {
  records: RecordStore;
  leases: LeaseAttachments;
  clock: Clock;
  logger: Logger;
}

/** How the store is loaded again. By default, it uses the same records and leases. */
export interface ReloadOptions {
  /** Replaces the records. The store does not access them meanwhile. */
  readonly replaceRecords?: () => Promise<void>;
  /** Receives the leases of keys during loading, until {@link switched} takes them over. */
  readonly leases?: LeaseAttachments;
  /** Called in the step in which the new state appears and can already be read. */
  readonly switched?: () => void;
}

/** A read of `[start, end)`. */
export interface RangeOptions {
  start: string;
  /** `''`: only the key `start`; `'\0'`: every key from `start` on. */
  end: string;
  /** 0 or less: the current revision. */
  revision?: number;
  /**
   * Of the changes in `revision` itself, only the first ones are visible, this many. This selects a state in
   * the middle of a past transaction. Default: all.
   */
  changes?: number | undefined;
  /** Maximum number of records; 0 or less: no limit. */
  limit?: number;
  /** Return only the count. */
  countOnly?: boolean;
  /** Return records without value and, as in etcd 3.7, without lease. */
  keysOnly?: boolean;
}

export interface RangeResult {
  /**
   * Encoded mvccpb.KeyValue messages in key order. These are views of shared memory: do not modify them, and
   * copy what you keep for long, because a view keeps a whole slab in memory.
   */
  records: Buffer[];
  /** Total size of the records. */
  sizeBytes: number;
  /** Number of keys in the range at the revision, regardless of the limit. */
  count: number;
  /** Whether the limit excluded keys. */
  more: boolean;
  /** The store's current revision at the time of the read. */
  revision: number;
}

/** A part of a range that is read in pieces. */
export interface RangeChunk {
  records: RecordList;
  /** Set in the last piece. */
  end: RangeEnd | undefined;
}

export interface RangeEnd {
  count: number;
  more: boolean;
  /** The current revision when the reader was opened. */
  revision: number;
}

/** Reads a range in pieces, at the revision at which it was opened; later writes are not visible. */
export interface RangeReader {
  /**
   * The next piece, of about `maxBytes`, or of `maxStoredBytes` if it needs the disk. Call this once per turn.
   * Throws {@link CompactedError} if the revision was compacted.
   */
  next(maxBytes: number, maxStoredBytes?: number): RangeChunk | Promise<RangeChunk>;
}

/** A state of the store: a revision, or a point in the middle of the transaction that created it. */
export interface StateOptions {
  readonly revision: number;
  /** As in {@link RangeOptions}. */
  readonly changes?: number | undefined;
}

/** The properties of a key other than its value, in some state. */
export interface KeyState {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0n: none. */
  readonly lease: bigint;
}

/**
 * Visits the existing keys of a range in a given state, in key order. The data of the current key is valid
 * until the next step or the end of the turn. Records are read only for keys that have changed since that
 * state.
 */
export interface KeyCursor extends KeyState {
  /** Moves to the next key. Returns false at the end of the range, and when the slice is used up. */
  next(): boolean;
  readonly key: string;
  /** Whether the range has been visited completely. */
  readonly isAtEnd: boolean;
  /** The number of keys in the whole range; it does not move the cursor. */
  count(): Steps<number>;
  /** Whether it is sure that the record can be read without the disk. */
  readonly isInMemory: boolean;
  /** The encoded record, as in {@link RangeResult}. */
  record(keysOnly: boolean): Buffer;
  /** Adds the record to a list; one that is only on disk stays there, see `MvccStore.loadRecords`. */
  addTo(list: RecordList, keysOnly: boolean): void;
  /** Compares the key's value with `value`; returns a number below, equal to or above zero. */
  compareValue(value: Buffer): number;
  /** The hash of the key's value, see `hashValue`. */
  valueHash(): number;
}

/**
 * All changes of one log entry, which share a main revision. There is only one transaction at a time. It
 * cannot fail, so the caller must validate the entry first. After an exception the store is unusable.
 */
export interface WriteTransaction {
  /** The revision of the transaction: the current one, plus one after the first change. */
  readonly revision: number;
  /** Number of changes so far. */
  readonly changes: number;
  /** Writes a key. `value` is copied; `lease` 0n means none. To return `prev_kv`, read the key first. */
  put(key: string, value: Uint8Array, lease: bigint): void;
  /**
   * Deletes `[start, end)` (see {@link RangeOptions}) in byte order, with one sub revision per key. Returns
   * the number of deleted keys.
   */
  deleteRange(start: string, end: string): number;
  /**
   * Like {@link deleteRange}, but processes only about `limit` keys. Returns where to continue, or undefined
   * at the end. Other work may run in between: reads see the revision before the transaction until it is
   * committed.
   */
  deleteSome(start: string, end: string, limit: number): string | undefined;
  /**
   * Makes all changes visible at once. Returns the revision, which is unchanged if there are no changes.
   * Afterwards `MvccStore.notifyWatchers` notifies the watchers.
   */
  commit(): number;
}

/** The fields of a record other than key and value. */
export interface RecordMeta {
  createRevision: number;
  modRevision: number;
  version: number;
  lease: bigint;
  keyOffset: number;
  keyLength: number;
  valueOffset: number;
  valueLength: number;
}

/** The result of HashKV. */
export interface KeyValueHash {
  /** CRC-32C, unsigned. */
  hash: number;
  /** -1: never compacted. */
  compactRevision: number;
  /** The revision that was hashed. */
  hashRevision: number;
  /**
   * No key existed at that revision, or only such that were deleted and written again in it. As in etcd, the hash is then
   * another one once a compaction has computed it, so it does not show whether two members have the same data.
   */
  isEmpty?: true;
}

/**
 * The result of a compaction: all old revisions are removed from disk, or only some of them. In that case it
 * is retried.
 */
export type CompactionOutcome = 'finished' | 'interrupted' | 'failed';

/** A request to create a watcher; key ranges are as in {@link RangeOptions}. */
export interface WatchRequest {
  /** 0n: choose the next free id. */
  id: bigint;
  start: string;
  end: string;
  /** 0: start at the next revision. */
  startRevision: number;
  noPut: boolean;
  noDelete: boolean;
  prevKv: boolean;
  progressNotify: boolean;
  /** Not used here, only passed to {@link WatchSink.events}. */
  fragment: boolean;
}

/** The range of a watcher. */
export type WatchedRange = Pick<WatchRequest, 'id' | 'start' | 'end'>;

/** The result of creating a watcher: the content of the `created` response. */
export interface WatchCreated {
  /** -1n if it failed. */
  watchId: bigint;
  /** The revision for the header. */
  revision: number;
  /** Why it failed, or empty. If it failed, the response has both `created` and `canceled` set. */
  cancelReason: string;
}

/**
 * Receives the responses of one stream. It is never called during {@link WatchStream.create}, so the created
 * response can be sent after that returns. It is called while log entries are applied, so it must not throw.
 */
export interface WatchSink {
  /** Identifies the client's connection. */
  readonly connection?: object;
  /** The client has opened the stream with `hasleader`, as every API server does. It never changes. */
  readonly requiresLeader?: boolean;
  /** Responses without events have filled its buffer, so it wants no progress that was not requested. */
  readonly isFull?: boolean;
  /**
   * Events of one watcher in order of revision; `revision` is for the header. Each item of `events` is an
   * encoded mvccpb.Event that is shared between watchers, so do not modify it. The sink must accept them in
   * any case. If it returns false, its buffer is full. Then watchers that are catching up get what has been read for
   * them, in one response each, and no more events follow until {@link WatchStream.resume} is called, which must happen
   * after this call has returned.
   */
  events(
    watchId: bigint,
    revision: number,
    events: readonly Buffer[],
    totalSizeBytes: number,
    fragment: boolean,
  ): boolean;
  /** A response without events; `watchId` -1n means all watchers of the stream. */
  progress(watchId: bigint, revision: number): void;
  /** The watcher needs revisions that are compacted. Its id stays in use until it is cancelled. */
  compacted(watchId: bigint, compactRevision: number): void;
  /**
   * The events of the watcher cannot be read (even after retries) or sent, or do not fit into memory. Its id
   * stays in use.
   */
  failed(watchId: bigint): void;
}

/** The watchers of one client stream. */
export interface WatchStream {
  create(request: WatchRequest): WatchCreated;
  /** Removes a watcher. Returns false if the id does not exist; then no response is sent. */
  cancel(watchId: bigint): boolean;
  /**
   * Calls `progress(-1n, current)` as soon as no watcher lags behind. There is no call if a watcher has ended, or
   * starts at a future revision.
   */
  requestProgress(): void;
  /** The sink can accept events again. */
  resume(): void;
  close(): void;
  /** The ids and requested ranges of all watchers. */
  watched(): Iterable<WatchedRange>;
}

/** Number of operations since the start, whether they found a key or not. */
export interface StoreCounts {
  ranges: number;
  puts: number;
  /** Deletions of a key or a range. */
  deletes: number;
  /** Transactions with more than one operation. */
  transactions: number;
  /** Total size of the keys and values that were put. */
  putBytes: number;
}

/** What compactions have done since the start. */
export interface CompactionCounts {
  removedRecords: number;
  /** When the last compaction finished; 0 before the first. */
  finishedAtUnixMs: number;
  readonly durationsMs: Histogram;
  /** How long each step has held up other work: in the index, and in the store. */
  readonly indexPausesMs: Histogram;
  readonly storePausesMs: Histogram;
}
