/**
 * The store on LevelDB. It has a single writer and writes batches without fsync. Reads see complete groups of
 * writes at once. If a crash loses the latest writes, they are replayed from the write-ahead log.
 */

import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import type { Disk } from '../disk.js';
import { nodeDisk, promised } from '../disk.js';
import { makeFolder } from '../make-folder.js';
import { addChecksums } from './add-checksums.js';
import type { BucketName } from './buckets.js';
import { BUCKET_PREFIXES, CONSISTENT_INDEX_KEY, LOCAL_PREFIX, TERM_KEY } from './buckets.js';
import type { CheckedDatabase } from './checked-database.js';
import { CheckpointFile, type LocalRecords } from './checkpoint-file.js';
import { assertNoDamageNoted, noteDamage } from './damage-note.js';
import { type Database, hasDatabases } from './database.js';
import { TornLogError } from './defragment.js';
import {
  BackendClosedError,
  BackendCorruptError,
  BackendError,
  BackendFailedError,
  BackendReplacedError,
  RecordDamagedError,
  RecordsMissingError,
} from './errors.js';
import { openInFormat } from './format.js';
import type { FrozenState } from './frozen-state.js';
import type { StoreRange } from './key-value-store.js';
import { openLevelDatabase } from './level-database.js';
import type { CheckProgress, RecordVisitor } from './leveldb/index.js';
import { encodeNumber } from './numbers.js';
import { moveIntoPlace, type ReplaceStep, removeReplaced } from './replace.js';
import type { ScanRange } from './scan.js';
import { type BackendView, PrefixedKeys, prefixedRange } from './scan.js';
import { KeyBucketSpace, SizeEstimate } from './size.js';
import { Views } from './views.js';
import type { RecordRun } from './write-buffer.js';
import { WriteQueue } from './write-queue.js';

export interface BackendOptions {
  /** The folder of LevelDB; created if missing. */
  readonly path: string;
  /** Maximum time that a record waits in the buffer (default 100). */
  readonly batchIntervalMs?: number;
  /** Records that trigger a flush; values above 2,000 (`DUE_RECORDS`) have no effect. */
  readonly batchLimit?: number;
  /** The size of LevelDB's block cache (default 32 MiB, less in a small container). */
  readonly cacheSizeBytes?: number;
  /**
   * {@link Backend.isFull} is true while at least this many bytes are not flushed (default 64 MiB, less in a small
   * container).
   */
  readonly maxUnflushedBytes?: number;
}

export interface BackendDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The file system for the store (default: the operating system's). */
  readonly disk?: Disk;
  /** Called once when a write to LevelDB fails, or damage is found. The process must not continue to use this store. */
  readonly onFailure?: (error: BackendFailedError) => void;
  /** Called with the duration of each batch write to LevelDB. */
  readonly onBatchWritten?: (seconds: number) => void;
  /** Called with the duration of each defragmentation. */
  readonly onDefragmented?: (seconds: number) => void;
  /** Called with the duration of each full export, see {@link Backend.timeExport}. */
  readonly onExported?: (seconds: number) => void;
}

const DEFAULT_BATCH_INTERVAL_MS = 100;
const DEFAULT_BATCH_LIMIT = 10_000;
const DEFAULT_CACHE_BYTES = memoryLimitBytes(32 << 20, 1 / 32);
const DEFAULT_MAX_UNFLUSHED_BYTES = memoryLimitBytes(64 << 20, 1 / 16);

async function openStore(
  { path, cacheSizeBytes = DEFAULT_CACHE_BYTES }: BackendOptions,
  { disk = nodeDisk, logger, clock }: BackendDependencies,
): Promise<CheckedDatabase> {
  await assertNoDamageNoted(disk, path);
  const open = hasDatabases(disk) ? disk.openDatabase : openLevelDatabase;
  return await openInFormat(path, () => open({ path, cacheSizeBytes }, { disk, logger, clock }));
}

/** See index.ts for an example. */
export class Backend {
  /** A file for the owner's index of the key bucket, which comes and goes with the store's content. */
  readonly checkpoint: CheckpointFile;
  /** The disk space of the key bucket. */
  readonly space: KeyBucketSpace;
  readonly #options: BackendOptions;
  readonly #path: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #disk: Disk;
  readonly #dependencies: BackendDependencies;
  readonly #onFailure: ((error: BackendFailedError) => void) | undefined;
  readonly #onBatchWritten: ((seconds: number) => void) | undefined;
  readonly #onDefragmented: ((seconds: number) => void) | undefined;
  readonly #onExported: ((seconds: number) => void) | undefined;
  #defragmentsUnderWay = 0;
  // These fields belong to the current LevelDB, and change together when it is replaced.
  #database: CheckedDatabase;
  #queue: WriteQueue;
  #size: SizeEstimate;
  #views: Views;
  /** Whether nothing was written since LevelDB was opened. All records are in its tables then. */
  #isUntouched = true;
  #replacing: Promise<void> | undefined;
  readonly #prefixed = new PrefixedKeys();
  #failure: BackendFailedError | undefined;
  /** The owner has abandoned the store, so it already knows about the failure. */
  #isAbandoned = false;
  #closing: Promise<void> | undefined;
  #counted: CheckedDatabase | undefined;
  #noting: Promise<void> | undefined;

  private constructor(
    options: BackendOptions,
    dependencies: BackendDependencies,
    database: CheckedDatabase,
  ) {
    const { clock, logger, disk = nodeDisk, onFailure, onBatchWritten } = dependencies;
    this.#options = options;
    this.#path = options.path;
    this.#clock = clock;
    this.#logger = logger;
    this.#disk = disk;
    this.#dependencies = dependencies;
    this.#onFailure = onFailure;
    this.#onBatchWritten = onBatchWritten;
    this.#onDefragmented = dependencies.onDefragmented;
    this.#onExported = dependencies.onExported;
    this.#database = database;
    this.#size = this.#createSize(database);
    this.#queue = this.#createQueue(database);
    this.#views = this.#createViews(database);
    this.#watch(database);
    const local: LocalRecords = {
      get: (key) => this.#find(LOCAL_PREFIX, key),
      put: (key, value) => {
        this.#assertOpen();
        this.#queue.add(LOCAL_PREFIX, key, value);
      },
    };
    this.checkpoint = new CheckpointFile(options.path, { disk, store: this, local });
    this.space = new KeyBucketSpace(this, () => {
      this.#assertOpen();
      return this.#database;
    });
  }

  #watch(database: CheckedDatabase): void {
    database.onDamage = (damage) => {
      // What a snapshot is replacing does not matter.
      if (database === this.#database && this.#replacing === undefined) this.reportDamage(damage);
    };
  }

  #createSize(database: Database): SizeEstimate {
    return new SizeEstimate(database, this.#clock);
  }

  #createViews(database: Database): Views {
    return new Views({ database, queue: this.#queue });
  }

  #createQueue(database: Database): WriteQueue {
    const { batchIntervalMs, batchLimit, maxUnflushedBytes } = this.#options;
    return new WriteQueue(
      {
        batchIntervalMs: batchIntervalMs ?? DEFAULT_BATCH_INTERVAL_MS,
        batchLimit: batchLimit ?? DEFAULT_BATCH_LIMIT,
        maxUnflushedBytes: maxUnflushedBytes ?? DEFAULT_MAX_UNFLUSHED_BYTES,
      },
      {
        database,
        clock: this.#clock,
        onFailure: (cause) => this.#fail(cause),
        onBatchWritten: this.#onBatchWritten,
        onFlushed: () => this.#size.refreshIfStale(this.#queue.unflushedBytes),
      },
    );
  }

  /**
   * Opens or creates the store. Throws BackendLockedError if another process has it open, BackendFormatError if it
   * needs a later version, BackendCorruptError if more than the end of LevelDB's log is damaged.
   */
  static async open(options: BackendOptions, dependencies: BackendDependencies): Promise<Backend> {
    const disk = dependencies.disk ?? nodeDisk;
    await makeFolder(options.path, disk);
    const database = await openStore(options, dependencies);
    try {
      const backend = new Backend(options, dependencies, database);
      await backend.#size.refresh(0);
      return backend;
    } catch (error) {
      await database.close();
      throw error;
    }
  }

  /** The index of the last applied entry; 0 in a new store. */
  get consistentIndex(): number {
    return this.#queue.index;
  }

  /** Term of that entry. */
  get consistentTerm(): number {
    return this.#queue.term;
  }

  /** Why the store accepts no more writes; undefined while it works. */
  get failure(): BackendFailedError | undefined {
    return this.#failure;
  }

  /**
   * Sets a key; in the key bucket, one that does not exist. The store keeps the buffers, so they must not be modified afterwards. {@link getSync} sees
   * the new value at once. All puts and deletes of an entry, from {@link beginEntry} to {@link closeEntry},
   * become durable together with its index. Writes outside of entries that are made in one step also become
   * durable together; {@link closeGroup} ends such a group.
   */
  put(bucket: BucketName, key: Buffer, value: Buffer): void {
    this.#assertOpen();
    this.#isUntouched = false;
    const sizeBytes = key.length + value.length;
    this.#queue.add(BUCKET_PREFIXES[bucket], key, value);
    // Keys of the key bucket are revisions, which are never written twice.
    if (bucket === 'key') this.#queue.countLive(1, sizeBytes);
    this.#size.add(sizeBytes);
  }

  /** Like {@link put} for each record of a run in the key bucket, but in constant time. */
  putRun(run: RecordRun): void {
    this.#assertOpen();
    this.#isUntouched = false;
    this.#queue.addRun(BUCKET_PREFIXES.key, run);
    this.#queue.countLive(run.length, run.sizeBytes);
    this.#size.add(run.sizeBytes);
  }

  /**
   * Removes a key. It need not exist, except in the key bucket. `valueSizeBytes` is the size of its value; if
   * unknown, the average size is assumed.
   */
  delete(bucket: BucketName, key: Buffer, valueSizeBytes?: number): void {
    this.#assertOpen();
    this.#isUntouched = false;
    this.#queue.add(BUCKET_PREFIXES[bucket], key, undefined);
    if (bucket !== 'key') return;
    const known = valueSizeBytes === undefined ? undefined : key.length + valueSizeBytes;
    this.#queue.countLive(-1, -(known ?? this.#queue.meanLiveBytes));
  }

  /**
   * Starts the writes of one Raft entry. Nothing of them is written to disk until {@link closeEntry},
   * even if the process ends. Writes outside of entries must wait for {@link whenNotFull}.
   */
  beginEntry(): void {
    this.#assertOpen();
    this.#queue.beginEntry();
  }

  /** Ends the writes of one Raft entry. They become durable together with its index and term. */
  closeEntry(index: number, term: number): void {
    this.#assertOpen();
    this.#isUntouched = false;
    this.#queue.closeEntry(index, term);
  }

  /**
   * Ends a group of writes outside of entries. Without this call, the group ends when the next flush starts.
   */
  closeGroup(): void {
    this.#assertOpen();
    this.#queue.closeGroup();
  }

  /**
   * An entry could not be applied completely. Its writes are discarded, and the store refuses all reads and
   * writes. The next start applies the entry again.
   */
  abandonEntry(cause: unknown): void {
    if (this.#failure !== undefined) return;
    this.#isAbandoned = true;
    this.#failure = new BackendFailedError('backend: an entry was not applied completely', {
      cause,
    });
    this.#queue.stop(this.#failure);
  }

  /** Number of bytes that are not in LevelDB yet. */
  get unflushedBytes(): number {
    return this.#queue.unflushedBytes;
  }

  /** Whether writes outside of entries must wait for {@link whenNotFull}, and then check again. */
  get isBusy(): boolean {
    return this.#queue.isBusy;
  }

  /** Whether the owner must stop applying entries until {@link whenNotFull} resolves. */
  get isFull(): boolean {
    return this.#queue.isFull;
  }

  /**
   * Resolves when there is room and no entry is being applied, or when the store has failed (then a put
   * throws).
   */
  whenNotFull(): Promise<void> {
    return this.#queue.whenNotFull();
  }

  /** The value of a key, including writes that are not flushed; undefined if there is none. */
  getSync(bucket: BucketName, key: Buffer): Buffer | undefined {
    this.#assertOpen();
    if (bucket === 'meta' && this.#queue.index > 0) {
      if (key.equals(CONSISTENT_INDEX_KEY)) return encodeNumber(this.#queue.index);
      if (key.equals(TERM_KEY)) return encodeNumber(this.#queue.term);
    }
    return this.#find(BUCKET_PREFIXES[bucket], key);
  }

  #find(prefix: number, key: Buffer): Buffer | undefined {
    const unflushed = this.#queue.find(prefix, key);
    if (unflushed !== undefined) return unflushed.value;
    return this.#database.getSync(this.#prefixed.of(prefix, key));
  }

  /**
   * A consistent view that includes at least everything written before the call, and only complete groups of
   * writes. Its index and term are known. The caller must close it.
   */
  async view(): Promise<BackendView> {
    // If the store is being replaced, wait and return a view of the new one.
    await this.#replacing;
    return this.#views.create();
  }

  /**
   * Like {@link view}, but for reading all data: the records are written to tables first and read from
   * there. This takes as long as LevelDB needs to write a table of some megabytes. If the disk is nearly
   * full, nothing is written, and the records are read through LevelDB.
   */
  async freeze(): Promise<FrozenState> {
    await this.#replacing;
    this.#isUntouched = false;
    return this.#views.freeze();
  }

  /**
   * Yields batches of `[key, value]` in ascending order, each with at most 1,000 pairs and about 1 MiB. The
   * data comes from a view that is created when the iteration starts, and includes everything written
   * before. The iteration may be ended early.
   */
  async *scan(bucket: BucketName, range: ScanRange = {}): AsyncGenerator<[Buffer, Buffer][]> {
    // If the store is being replaced, wait and read the new one.
    await this.#replacing;
    const view = await this.#views.create(new Map([[bucket, range]]));
    try {
      yield* view.scan(bucket, range);
    } finally {
      await view.close();
    }
  }

  /**
   * Calls `visit` with each record of a bucket, or each from a key on, in ascending order, in turns of a few milliseconds. Nobody may
   * write to the bucket meanwhile. On a store that was opened and not yet written to, this is several times
   * as fast as {@link scan}, and does not fill the memory. It is used at startup.
   */
  async visitAll(bucket: BucketName, visit: RecordVisitor, from?: Buffer): Promise<void> {
    await this.#replacing;
    const range = from === undefined ? {} : { gte: from };
    if (this.#isUntouched) {
      await this.#database.visitAll(prefixedRange(bucket, range), visit);
      return;
    }
    for await (const batch of this.scan(bucket, range)) {
      for (const [key, value] of batch) visit(key, value, 0, value.length);
    }
  }

  /**
   * Deletes the keys that are in a range at the time of the call. Works in slices and waits while the buffer
   * is full. Resolves to the number of deleted keys.
   */
  async deleteRange(bucket: BucketName, range: ScanRange = {}): Promise<number> {
    let count = 0;
    for await (const batch of this.scan(bucket, range)) {
      await this.whenNotFull();
      for (const [key, value] of batch) this.delete(bucket, key, value.length);
      this.closeGroup();
      count += batch.length;
    }
    return count;
  }

  /**
   * Resolves when everything written before the call is in LevelDB, so that it survives a crash of the
   * process. Also resolves if a snapshot has replaced the content.
   */
  async flush(): Promise<void> {
    await this.#replacing;
    try {
      await promised((done) => this.#queue.whenFlushed(done));
    } catch (error) {
      if (!(error instanceof BackendReplacedError)) throw error;
      await this.#replacing;
    }
  }

  /**
   * Like {@link flush}, but durable: the data also survives a crash of the machine. Called before the
   * write-ahead log is truncated.
   */
  async sync(): Promise<void> {
    await this.flush();
    try {
      await this.#database.sync();
    } catch (error) {
      throw this.#fail(error);
    }
  }

  /**
   * Writes everything to table files, where other threads can read it with `visitFolder`. Resolves to their
   * folder, which is valid until the store is replaced or closed.
   */
  async writeTables(): Promise<string> {
    await this.#replacing;
    const mark = await new Promise<Buffer>((resolve, reject) => {
      this.#queue.mark((error, value) => (error === null ? resolve(value) : reject(error)));
    });
    return await this.#database.writeTables(mark);
  }

  /** Size on disk in pages of 4 KiB; estimated between updates (etcd's dbSize). */
  sizeBytes(): number {
    if (this.#closing === undefined && this.#replacing === undefined)
      this.#size.refreshIfStale(this.#queue.unflushedBytes);
    return this.#size.sizeBytes;
  }

  /** Size of the key bucket's records that are not deleted. */
  get liveBytes(): number {
    return this.#queue.liveBytes;
  }

  /** Size of the live records, at most {@link sizeBytes} (etcd's dbSizeInUse). */
  sizeInUseBytes(): number {
    return Math.min(this.#size.sizeBytes, this.#queue.liveBytes);
  }

  /** Verifies the table files, one in each step; see {@link reportDamage}. */
  async *checkTables(range?: StoreRange): AsyncGenerator<CheckProgress> {
    await this.#replacing;
    this.#assertOpen();
    yield* this.#database.checkTables(range);
  }

  /** Counts the records of the key bucket; see {@link reportDamage}. Only the first call that passes reads them. */
  async checkComplete(): Promise<void> {
    await this.#replacing;
    const database = this.#database;
    if (!database.isCountExact || database === this.#counted) return;
    const missing = await this.#views.countMissing();
    if (missing > 0) {
      const damage = new RecordsMissingError(missing);
      database.onDamage(damage);
      throw damage;
    }
    this.#counted = database;
  }

  /** Gives records of earlier formats their checksums; yields the size of each step. */
  addChecksums(): AsyncGenerator<number> {
    const database = this.#database;
    const assertCurrent = (): void => {
      this.#assertOpen();
      if (database !== this.#database) throw new BackendReplacedError('backend: replaced');
    };
    assertCurrent();
    const scan = (range: ScanRange) => this.scan('key', range);
    return addChecksums({ database, queue: this.#queue, scan, assertCurrent });
  }

  /**
   * The content cannot be believed: the backend fails, and leaves a note with which it does not open again.
   * It calls this itself for the damage that it finds.
   */
  reportDamage(found: Error): void {
    if (this.#failure !== undefined || this.#closing !== undefined) return;
    const damage =
      found instanceof BackendCorruptError ? found : new BackendCorruptError(found.message);
    // On a full disk there is no note, and the damage is found again.
    this.#noting = this.#note(damage).catch(() => {});
    this.#fail(damage, 'the store is damaged');
  }

  /** A record's table tells more than the record: the file, and the keys. */
  async #note(damage: BackendCorruptError): Promise<void> {
    const database = this.#database;
    await noteDamage(this.#disk, this.#path, damage);
    if (!(damage instanceof RecordDamagedError)) return;
    try {
      for await (const _ of database.checkTables({ gte: damage.key, lt: damage.key }));
    } catch (error) {
      if (error instanceof BackendCorruptError) await noteDamage(this.#disk, this.#path, error);
    }
  }

  /** When the write began that the disk has not finished, if there is one. */
  get writingSinceMs(): number | undefined {
    return this.#queue.writingSinceMs;
  }

  /**
   * Rewrites the tables without deleted data (etcd's Defragment). Reads and writes continue. Rejects with
   * BackendReplacedError if the store is replaced meanwhile.
   */
  async defragment(): Promise<void> {
    const startMs = this.#clock.nowMs();
    this.#defragmentsUnderWay++;
    try {
      await this.#defragment();
    } finally {
      this.#defragmentsUnderWay--;
    }
    this.#onDefragmented?.((this.#clock.nowMs() - startMs) / 1000);
  }

  /**
   * Prepares a new store for records in ascending order. It is of no use until {@link closeEntry} has ended them.
   *
   * The store's own records sort behind all others. A table that contains one overlaps all later tables, which LevelDB
   * then merges instead of moving them. So the format gets its own table, and the statistics come last. Measured with 600 MB:
   * each byte is written twice instead of 3.5 times, in half the CPU time.
   */
  async beginFilling(): Promise<void> {
    // It is only slower without, and a disk that reports no free space may still take writes, for example from root.
    if (await this.#database.hasRoomToRewrite()) await this.#defragment();
    this.#queue.deferStatistics();
  }

  /** Call it when a full export starts, and call the returned function when it ends. */
  timeExport(): () => void {
    const startMs = this.#clock.nowMs();
    return () => this.#onExported?.((this.#clock.nowMs() - startMs) / 1000);
  }

  /** Number of defragmentations in progress. */
  get defragmentsUnderWay(): number {
    return this.#defragmentsUnderWay;
  }

  async #defragment(): Promise<void> {
    await this.flush();
    const database = this.#database;
    if (this.#views.openCount > 0 && !(await database.hasRoomToRewrite())) {
      throw new BackendError(
        'backend: not enough free disk space to defragment while a snapshot or backup is being read',
      );
    }
    try {
      // A merge would hide the damage of records that have no checksum of their own yet.
      for await (const _ of this.checkTables());
      await database.rewrite();
    } catch (error) {
      if (this.#replacing !== undefined || database !== this.#database)
        throw new BackendReplacedError('backend: the store was replaced by a snapshot');
      if (this.#closing !== undefined || !(error instanceof TornLogError)) throw error;
      throw this.#fail(error.cause);
    }
    await this.#size.refresh(this.#queue.unflushedBytes);
  }

  /**
   * Replaces all content with the store in `folder`, which must be closed, durable and on the same file
   * system. Data that is not flushed is discarded, and open views and scans end with BackendReplacedError.
   * Until the promise resolves, puts, deletes and `getSync` throw that error too, while scans and flushes
   * wait. After a crash at any {@link ReplaceStep}, `moveIntoPlace` can complete the replacement. If this
   * rejects, the backend has failed.
   */
  replace(folder: string, step: (name: ReplaceStep) => void = () => {}): Promise<void> {
    this.#assertOpen();
    this.#replacing = this.#replaceBy(folder, step)
      .catch((error: unknown) => {
        throw this.#fail(error);
      })
      .finally(() => {
        this.#replacing = undefined;
      });
    return this.#replacing;
  }

  async #replaceBy(folder: string, step: (name: ReplaceStep) => void): Promise<void> {
    const reason = new BackendReplacedError('backend: the store is being replaced by a snapshot');
    await this.#queue.discard(reason);
    await this.#views.endAll(reason);
    await this.#database.close();
    await moveIntoPlace(this.#disk, this.#path, folder, step);
    const database = await openStore(this.#options, this.#dependencies);
    this.#database = database;
    this.#size = this.#createSize(database);
    this.#queue = this.#createQueue(database);
    this.#views = this.#createViews(database);
    this.#watch(database);
    this.#isUntouched = true;
    await this.#size.refresh(0);
    await removeReplaced(this.#disk, this.#path);
  }

  /** Number of open views. Each one keeps deleted data on disk. */
  get openViewCount(): number {
    return this.#views.openCount;
  }

  /** Flushes and closes the store. Idempotent. If the store has failed, rejects with that error. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#replacing?.catch(() => {});
    if (this.#failure === undefined) await this.flush().catch(() => {});
    const reason = new BackendClosedError('backend: the store is closed');
    this.#queue.stop(reason);
    await this.#views.endAll(reason);
    await this.#noting;
    await this.#database.close();
    if (this.#failure !== undefined && !this.#isAbandoned) throw this.#failure;
  }

  /** After a failed batch the state on disk is unknown, so no further write is attempted. */
  #fail(cause: unknown, event = 'backend write failed'): BackendFailedError {
    if (this.#failure !== undefined) return this.#failure;
    const reason = errorText(cause);
    const failure = new BackendFailedError(`backend: the store failed: ${reason}`, { cause });
    this.#failure = failure;
    this.#logger.error(event, { path: this.#path, error: reason });
    this.#queue.stop(failure);
    this.#onFailure?.(failure);
    return failure;
  }

  #assertOpen(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closing !== undefined) throw new BackendClosedError('backend: the store is closed');
    if (this.#replacing !== undefined) {
      throw new BackendReplacedError('backend: the store is being replaced by a snapshot');
    }
  }
}
