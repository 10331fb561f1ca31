/**
 * The store on LevelDB. It has a single writer. Reads see complete groups of writes at once. A crash loses the
 * writes of the last seconds, which are replayed from the write-ahead log.
 */

import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { ownCopy } from '../../base/free-buffer.js';
import type { Logger } from '../../base/logger.js';
import type { Disk } from '../disk.js';
import { nodeDisk, promised } from '../disk.js';
import { makeDurableDirectory } from '../make-directory.js';
import type { BucketName } from './buckets.js';
import { BUCKET_PREFIXES, CONSISTENT_INDEX_KEY, LOCAL_PREFIX, TERM_KEY } from './buckets.js';
import type { CheckedDatabase } from './checked-database.js';
import { CheckpointFile, type LocalRecords } from './checkpoint-file.js';
import { noteWithItsTable } from './damage-note.js';
import {
  BackendClosedError,
  BackendCorruptError,
  BackendFailedError,
  BackendReplacedError,
} from './errors.js';
import type { FrozenState } from './frozen-state.js';
import type { StoreRange } from './key-value-store.js';
import type { CheckProgress, RecordVisitor } from './leveldb/index.js';
import { encodeNumber } from './numbers.js';
import { OldStoreError } from './old-store/layout.js';
import { migrate } from './old-store/migrate.js';
import {
  type BackendOptions,
  DEFAULT_LIST_LIMIT_BYTES,
  OpenStore,
  openDatabase,
} from './open-store.js';
import { moveIntoPlace, type ReplaceStep, removeReplaced } from './replace.js';
import type { ScanRange } from './scan.js';
import { type BackendView, PrefixedKeys, prefixedRange } from './scan.js';
import { KeyBucketSpace } from './space.js';
import type { SplitDatabase } from './split-database.js';
import type { RecordRun } from './write-buffer.js';

export type { BackendOptions };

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

/** How far the write-ahead log is durable. */
export interface FollowedLog {
  readonly index: number;
  /** Rejects if it never will. */
  reaches(index: number): Promise<void>;
}

/** See index.ts for an example. */
export class Backend {
  /** A file for the owner's index of the key bucket, which comes and goes with the store's content. */
  readonly checkpoint: CheckpointFile;
  /** The disk space of the key bucket. */
  readonly space: KeyBucketSpace;
  readonly #options: BackendOptions;
  readonly path: string;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #disk: Disk;
  readonly #dependencies: BackendDependencies;
  #defragmentsUnderWay = 0;
  #store: OpenStore;
  #log: FollowedLog | undefined;
  #replacing: Promise<void> | undefined;
  readonly #prefixed = new PrefixedKeys();
  #failure: BackendFailedError | undefined;
  /** The owner has abandoned the store, so it already knows about the failure. */
  #isAbandoned = false;
  #closing: Promise<void> | undefined;
  #noting: Promise<void> | undefined;

  private constructor(
    options: BackendOptions,
    dependencies: BackendDependencies,
    database: CheckedDatabase,
  ) {
    const { clock, logger, disk = nodeDisk } = dependencies;
    this.#options = options;
    this.path = options.path;
    this.#clock = clock;
    this.#logger = logger;
    this.#disk = disk;
    this.#dependencies = dependencies;
    this.#store = this.#storeOn(database);
    const local: LocalRecords = {
      get: (key) => this.#find(LOCAL_PREFIX, key),
      put: (key, value) => {
        this.#assertOpen();
        this.#store.queue.add(LOCAL_PREFIX, key, value);
      },
    };
    this.checkpoint = new CheckpointFile(options.path, { disk, store: this, local });
    this.space = new KeyBucketSpace(DEFAULT_LIST_LIMIT_BYTES.value, this, () => {
      this.#assertOpen();
      return this.#store.database.inner;
    });
  }

  #storeOn(database: CheckedDatabase): OpenStore {
    // Damage does not matter in content that a snapshot is replacing.
    const matters = (): boolean =>
      database === this.#store.database && this.#replacing === undefined;
    database.onDamage = (damage) => {
      if (matters()) this.reportDamage(damage);
    };
    database.onFailure = (cause) => {
      if (matters()) this.#fail(cause);
    };
    return new OpenStore(this.#options, {
      database,
      clock: this.#clock,
      logger: this.#logger,
      onFailure: (cause) => this.#fail(cause),
      onBatchWritten: this.#dependencies.onBatchWritten,
      untilLogged: (index) =>
        this.#log === undefined || index <= this.#log.index
          ? undefined
          : this.#log.reaches(index).catch((error: unknown) => this.abandonEntry(error)),
    });
  }

  /**
   * From now on, the records of an entry are written only when this log has the entry. Commits, checkpoints, purges and
   * frozen states come after those writes, so no file of the store is ever ahead of the log.
   */
  follow(log: FollowedLog): void {
    this.#log = log;
  }

  /**
   * Opens or creates the store, and migrates one of an earlier format. Throws BackendLockedError if another process has
   * it open, BackendFormatError if it needs a later version, BackendSpaceError if the migration does not fit,
   * BackendCorruptError if more than the end of LevelDB's log is damaged.
   */
  static async open(options: BackendOptions, dependencies: BackendDependencies): Promise<Backend> {
    const { disk = nodeDisk, logger, clock } = dependencies;
    return await Backend.openAsItIs(options, dependencies).catch(async (error: unknown) => {
      if (!(error instanceof OldStoreError)) throw error;
      const tools = { disk, logger, clock };
      const open = (path: string): Promise<Backend> => Backend.openAsItIs({ path }, tools);
      await migrate(options.path, { ...tools, open });
      return await Backend.openAsItIs(options, dependencies);
    });
  }

  /** Throws OldStoreError where {@link open} migrates. */
  static async openAsItIs(
    options: BackendOptions,
    dependencies: BackendDependencies,
  ): Promise<Backend> {
    const { disk = nodeDisk, logger, clock } = dependencies;
    await makeDurableDirectory(options.path, disk);
    const database = await openDatabase(options, { disk, logger, clock });
    try {
      const backend = new Backend(options, dependencies, database);
      await backend.#store.size.refresh(0);
      return backend;
    } catch (error) {
      await database.close();
      throw error;
    }
  }

  /** What the list of deleted records takes in memory beyond its limit. */
  get excessListBytes(): number {
    return Math.max(0, this.#store.database.inner.deleted.sizeBytes - this.space.listLimitBytes);
  }

  /** The index of the last applied entry; 0 in a new store. */
  get consistentIndex(): number {
    return this.#store.queue.index;
  }

  /** Term of that entry. */
  get consistentTerm(): number {
    return this.#store.queue.term;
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
    this.#store.isUntouched = false;
    const sizeBytes = key.length + value.length;
    this.#store.queue.add(BUCKET_PREFIXES[bucket], key, value);
    // Keys of the key bucket are revisions, which are never written twice.
    if (bucket === 'key') this.#store.queue.countLive(1, sizeBytes);
    this.#store.size.add(sizeBytes);
  }

  /** Like {@link put} for each record of a run in the key bucket, but in constant time. */
  putRun(run: RecordRun): void {
    this.#assertOpen();
    this.#store.isUntouched = false;
    this.#store.queue.addRun(BUCKET_PREFIXES.key, run);
    this.#store.queue.countLive(run.length, run.sizeBytes);
    this.#store.size.add(run.sizeBytes);
  }

  /**
   * Removes a key. It need not exist, except in the key bucket. `valueSizeBytes` is the size of its value; if
   * unknown, the average size is assumed.
   */
  delete(bucket: BucketName, key: Buffer, valueSizeBytes?: number): void {
    this.#assertOpen();
    this.#store.isUntouched = false;
    this.#store.queue.add(BUCKET_PREFIXES[bucket], key, undefined);
    if (bucket !== 'key') return;
    const known = valueSizeBytes === undefined ? undefined : key.length + valueSizeBytes;
    this.#store.queue.countLive(-1, -(known ?? this.#store.queue.meanLiveBytes));
  }

  /**
   * Starts the writes of one Raft entry. Nothing of them is written to disk until {@link closeEntry},
   * even if the process ends. Writes outside of entries must wait for {@link whenNotFull}.
   */
  beginEntry(): void {
    this.#assertOpen();
    this.#store.queue.beginEntry();
  }

  /** Ends the writes of one Raft entry. They become durable together with its index and term. */
  closeEntry(index: number, term: number): void {
    this.#assertOpen();
    this.#store.isUntouched = false;
    this.#store.queue.closeEntry(index, term);
  }

  /**
   * Ends a group of writes outside of entries. Without this call, the group ends when the next flush starts.
   */
  closeGroup(): void {
    this.#assertOpen();
    this.#store.queue.closeGroup();
  }

  /**
   * An entry could not be applied completely, or logged. Its writes are discarded, and the store refuses all reads and
   * writes. The next start applies the entry again.
   */
  abandonEntry(cause: unknown): void {
    if (this.#failure !== undefined) return;
    this.#isAbandoned = true;
    this.#failure = new BackendFailedError('backend: an entry was not applied completely', {
      cause,
    });
    this.#store.queue.stop(this.#failure);
  }

  /** The last entry whose records are in LevelDB. */
  get flushedIndex(): number {
    return this.#store.queue.flushed.index;
  }

  /** Number of bytes that are not in LevelDB yet. */
  get unflushedBytes(): number {
    return this.#store.queue.unflushedBytes;
  }

  /** Their share of the limit. */
  get unflushedShare(): number {
    return this.#store.queue.unflushedShare;
  }

  /** Whether writes outside of entries must wait for {@link whenNotFull}, and then check again. */
  get isBusy(): boolean {
    return this.#store.queue.isBusy;
  }

  /** True from {@link beginEntry} to {@link closeEntry}, which may take several turns. */
  get isEntryOpen(): boolean {
    return this.#store.queue.isEntryOpen;
  }

  /** Whether the owner must stop applying entries until {@link whenNotFull} resolves. */
  get isFull(): boolean {
    return this.#store.queue.isFull;
  }

  /**
   * Resolves when the write buffer is not full and no entry is being applied, or when the store has failed (then a put
   * throws).
   */
  whenNotFull(): Promise<void> {
    return this.#store.queue.whenNotFull();
  }

  /** The value of a key, including writes that are not flushed; undefined if there is none. */
  getSync(bucket: BucketName, key: Buffer): Buffer | undefined {
    this.#assertOpen();
    if (bucket === 'meta' && this.#store.queue.index > 0) {
      if (key.equals(CONSISTENT_INDEX_KEY)) return encodeNumber(this.#store.queue.index);
      if (key.equals(TERM_KEY)) return encodeNumber(this.#store.queue.term);
    }
    return this.#find(BUCKET_PREFIXES[bucket], key);
  }

  /** Like {@link getSync} for some dozen records, but the disk is read outside the main thread. Gives copies. */
  async getMany(bucket: 'key', keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    this.#assertOpen();
    const { queue, database } = this.#store;
    const prefix = BUCKET_PREFIXES[bucket];
    const unflushed = keys.map((key) => queue.find(prefix, key));
    const flushed = keys.filter((_, at) => unflushed[at] === undefined);
    const found = await database
      .getMany(flushed.map((key) => Buffer.from(this.#prefixed.of(prefix, key))))
      .finally(() => this.#assertOpen());
    let next = 0;
    return unflushed.map((write) =>
      write === undefined ? found[next++] : write.value && ownCopy(write.value),
    );
  }

  #find(prefix: number, key: Buffer): Buffer | undefined {
    const unflushed = this.#store.queue.find(prefix, key);
    if (unflushed !== undefined) return unflushed.value;
    return this.#store.database.getSync(this.#prefixed.of(prefix, key));
  }

  /**
   * A consistent view that includes at least everything written before the call, and only complete groups of
   * writes. Its index and term are known. The caller must close it.
   */
  async view(): Promise<BackendView> {
    // If the store is being replaced, wait and return a view of the new one.
    await this.#replacing;
    return this.#store.views.create();
  }

  /**
   * Like {@link view}, but for reading all data: the records are written to tables first and read from
   * there. This takes as long as LevelDB needs to write a table of some megabytes. If the disk is nearly
   * full, nothing is written, and the records are read through LevelDB.
   */
  async freeze(): Promise<FrozenState> {
    await this.#replacing;
    this.#store.isUntouched = false;
    this.#store.reopenIfDue();
    return this.#store.views.freeze();
  }

  /**
   * Yields batches of `[key, value]` in ascending order, each with at most 1,000 pairs and about 1 MiB. The
   * data comes from a view that is created when the iteration starts, and includes everything written
   * before. The iteration may be ended early.
   */
  async *scan(bucket: BucketName, range: ScanRange = {}): AsyncGenerator<[Buffer, Buffer][]> {
    // If the store is being replaced, wait and read the new one.
    await this.#replacing;
    yield* this.#store.views.scan(bucket, range);
  }

  /**
   * Calls `visit` with each record of a bucket, or each from a key on, in ascending order, in turns of a few milliseconds. Nobody may
   * write to the bucket meanwhile. On a store that was opened and not yet written to, this is several times
   * as fast as {@link scan}, and does not fill the memory. It is used at startup.
   */
  async visitAll(bucket: BucketName, visit: RecordVisitor, from?: Buffer): Promise<void> {
    await this.#replacing;
    const range = from === undefined ? {} : { gte: from };
    if (this.#store.isUntouched) {
      await this.#store.database.visitAll(prefixedRange(bucket, range), visit);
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
  flush(): Promise<void> {
    return this.#flushAnd((database) => database.commit());
  }

  /** Like {@link flush}, but without a commit. */
  whenWritten(): Promise<void> {
    return this.#flushAnd(async () => {});
  }

  /**
   * Like {@link flush}, but durable: the data also survives a crash of the machine. Called before the
   * write-ahead log is truncated.
   */
  sync(): Promise<void> {
    return this.#flushAnd((database) => database.sync());
  }

  async #flushAnd(finish: (database: SplitDatabase) => Promise<void>): Promise<void> {
    await this.#replacing;
    const store = this.#store;
    try {
      await promised((done) => store.queue.whenFlushed(done));
      await finish(store.database.inner);
    } catch (error) {
      if (store === this.#store && this.#replacing === undefined) throw this.#failure ?? error;
      await this.#replacing;
    }
  }

  /** Like {@link flush}, and writes the key bucket to table files. */
  async writeTables(): Promise<void> {
    await this.#replacing;
    await promised((done) => this.#store.queue.whenFlushed(done));
    await this.#store.database.writeTables();
  }

  /** Size on disk in pages of 4 KiB; estimated between updates (etcd's dbSize). */
  sizeBytes(): number {
    if (this.#closing === undefined && this.#replacing === undefined)
      this.#store.refreshSizeIfStale();
    return this.#store.size.sizeBytes;
  }

  /** The size as last measured. Unlike {@link sizeBytes}, this never touches the disk. */
  get knownSizeBytes(): number {
    return this.#store.size.sizeBytes;
  }

  /** Size of the key bucket's records that are not deleted. */
  get liveBytes(): number {
    return this.#store.queue.liveBytes;
  }

  /** About what rewriting all tables would free. */
  get deadBytes(): number {
    return this.knownSizeBytes - this.liveBytes;
  }

  /** Size of the live records, at most {@link sizeBytes} (etcd's dbSizeInUse). */
  sizeInUseBytes(): number {
    return Math.min(this.#store.size.sizeBytes, this.#store.queue.liveBytes);
  }

  /** Verifies the table files, one in each step; see {@link reportDamage}. */
  async *checkTables(range?: StoreRange): AsyncGenerator<CheckProgress> {
    await this.#replacing;
    this.#assertOpen();
    yield* this.#store.database.checkTables(range);
  }

  /** Counts the records of the key bucket; see {@link reportDamage}. Only the first call that passes reads them. */
  async checkComplete(): Promise<void> {
    await this.#replacing;
    await this.#store.checkComplete();
  }

  /**
   * Reports that the content cannot be trusted. The backend fails, and writes a note that keeps it from opening
   * again. It calls this itself for the damage that it finds.
   */
  reportDamage(found: Error): void {
    if (this.#failure !== undefined || this.#closing !== undefined) return;
    const damage =
      found instanceof BackendCorruptError ? found : new BackendCorruptError(found.message);
    // On a full disk there is no note, and the damage is found again.
    this.#noting = noteWithItsTable(this.#disk, this.path, damage, this.#store.database).catch(
      () => {},
    );
    this.#fail(damage, 'the store is damaged');
  }

  /** When the write in progress began; undefined if there is none. */
  get writingSinceMs(): number | undefined {
    return this.#store.queue.writingSinceMs;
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
    this.#dependencies.onDefragmented?.((this.#clock.nowMs() - startMs) / 1000);
  }

  /** Call it when a full export starts, and call the returned function when it ends. */
  timeExport(): () => void {
    const startMs = this.#clock.nowMs();
    return () => this.#dependencies.onExported?.((this.#clock.nowMs() - startMs) / 1000);
  }

  /** Number of defragmentations in progress. */
  get defragmentsUnderWay(): number {
    return this.#defragmentsUnderWay;
  }

  async #defragment(): Promise<void> {
    await this.flush();
    this.#store.reopenIfDue();
    const database = this.#store.database;
    try {
      // LevelDB verifies nothing in a merge, and would drop the records of a damaged block.
      for await (const _ of this.checkTables());
      await this.space.defragment(this.#clock);
    } catch (error) {
      if (this.#replacing !== undefined || database !== this.#store.database)
        throw new BackendReplacedError('backend: the store was replaced by a snapshot');
      throw this.#failure ?? error;
    }
    await this.#store.size.refresh(this.#store.queue.unflushedBytes);
  }

  /**
   * Replaces all content with the store in `directory`, which must be closed, durable and on the same file
   * system. Data that is not flushed is discarded, and open views and scans end with BackendReplacedError.
   * Until the promise resolves, puts, deletes and `getSync` throw that error too, while scans and flushes
   * wait. After a crash at any {@link ReplaceStep}, `moveIntoPlace` can complete the replacement. If this
   * rejects, the backend has failed.
   */
  replace(directory: string, step: (name: ReplaceStep) => void = () => {}): Promise<void> {
    this.#assertOpen();
    this.#replacing = this.#replaceBy(directory, step)
      .catch((error: unknown) => {
        throw this.#fail(error);
      })
      .finally(() => {
        this.#replacing = undefined;
      });
    return this.#replacing;
  }

  async #replaceBy(directory: string, step: (name: ReplaceStep) => void): Promise<void> {
    const reason = new BackendReplacedError('backend: the store is being replaced by a snapshot');
    await this.#store.queue.discard(reason);
    await this.#store.views.endAll(reason);
    await this.#store.database.close();
    await moveIntoPlace(this.#disk, this.path, directory, step);
    const dependencies = { disk: this.#disk, logger: this.#logger, clock: this.#clock };
    this.#store = this.#storeOn(await openDatabase(this.#options, dependencies));
    await this.#store.size.refresh(0);
    await removeReplaced(this.#disk, this.path);
  }

  /** Number of open views. Each one keeps deleted data on disk. */
  get openViewCount(): number {
    return this.#store.views.openCount;
  }

  /** Whether a view may keep the table that begins with this revision on disk. */
  isKept(firstKey: Buffer): boolean {
    return this.#store.views.keep(firstKey);
  }

  /** Flushes and closes the store. Idempotent. If the store has failed, rejects with that error. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** For one that was only read, or has been synced; see `DiskFile`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }

  async #close(): Promise<void> {
    await this.#replacing?.catch(() => {});
    if (this.#failure === undefined) await this.flush().catch(() => {});
    const reason = new BackendClosedError('backend: the store is closed');
    this.#store.queue.stop(reason);
    await this.#store.views.endAll(reason);
    await this.#noting;
    await this.#store.database.close();
    if (this.#failure !== undefined && !this.#isAbandoned) throw this.#failure;
  }

  /** After a failed batch the state on disk is unknown, so no further write is attempted. */
  #fail(cause: unknown, event = 'backend write failed'): BackendFailedError {
    if (this.#failure !== undefined) return this.#failure;
    const reason = errorText(cause);
    const failure = new BackendFailedError(`backend: the store failed: ${reason}`, { cause });
    this.#failure = failure;
    this.#logger.error(event, { path: this.path, error: reason });
    this.#store.queue.stop(failure);
    this.#dependencies.onFailure?.(failure);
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
