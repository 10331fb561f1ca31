import { checks, invariant } from '../base/invariant.js';
import { exponentialBounds, Histogram } from '../base/metrics.js';
import { Checkpointer, RECORD_COST_BYTES } from './checkpoint/checkpointer.js';
import { Compactor } from './compaction/compactor.js';
import { SpaceReclaimer } from './compaction/space-reclaimer.js';
import { withDefaults } from './defaults.js';
import {
  CompactedError,
  FutureRevisionError,
  StoreClosedError,
  StoreReloadingError,
} from './errors.js';
import { Hashes } from './hashes.js';
import { Inspector } from './inspect/inspector.js';
import { TreeCursor } from './key-index/key-cursor.js';
import { keyRange } from './key-range.js';
import { KeySpace } from './key-space.js';
import { ListViews } from './list-views.js';
import { LongReads } from './long-reads.js';
import { countLive, readIfSmall, readRange, recordOf, resolveRead } from './range-read.js';
import { SlicedReader } from './range-reader.js';
import { readRecordMeta } from './record.js';
import type { RecordList } from './record-list.js';
import { loadRecords, RecordStream } from './record-stream.js';
import { Records } from './records.js';
import { CompactionMarks, type Restored, restoreKeySpace } from './restore.js';
import { RevisionPins } from './revision-pins.js';
import type { Slice, Steps } from './slice.js';
import { Transaction } from './transaction.js';
import type {
  CompactionCounts,
  CompactionOutcome,
  HashDemand,
  KeyCursor,
  KeyState,
  KeyValueHash,
  MvccDependencies,
  MvccOptions,
  RangeOptions,
  RangeReader,
  RangeResult,
  ReloadOptions,
  StateOptions,
  StoreCounts,
  WatchSink,
  WatchStream,
  WriteTransaction,
} from './types.js';
import { WatchHub } from './watch/hub.js';

/**
 * The multi-version store: keys with all their revisions since the last compaction, on top of a record store.
 * Reads and writes are synchronous; large operations can also run in several steps.
 *
 * ```ts
 * const store = await MvccStore.open({}, { records: backend, leases: lessor, clock, logger });
 * const transaction = store.begin();
 * transaction.put('key', Buffer.from('value'), 0n);
 * transaction.commit(); // 2, the new revision
 * store.notifyWatchers();
 * store.range({ start: 'key', end: '' }).records; // [one encoded mvccpb.KeyValue]
 * ```
 */
export class MvccStore {
  private readonly dependencies: MvccDependencies;
  private readonly space: KeySpace;
  private readonly pins = new RevisionPins(() => this.compactor.pinReleased());
  private readonly hashes: Hashes;
  private readonly compactor: Compactor;
  private readonly checkpointer: Checkpointer | undefined;
  private readonly reclaimer: SpaceReclaimer | undefined;
  private readonly hub: WatchHub;
  private readonly sliceWork: number;
  private readonly longReads: LongReads;
  private readonly streams = { open: 0 };
  private readonly listViews: ListViews;
  /** Answers questions of users about the store's content. */
  readonly inspector: Inspector;
  /** Durations of hash computations. */
  readonly hashSeconds = new Histogram(exponentialBounds(0.01, 2, 15));
  /** Counters of operations, for metrics. */
  readonly counts: StoreCounts = { ranges: 0, puts: 0, deletes: 0, transactions: 0, putBytes: 0 };
  /** Set by the owner. Without it, every compaction computes its hash. */
  hashDemand: HashDemand | undefined;
  private transaction: Transaction | undefined;
  /** The last transaction, until watchers have been notified. */
  private unnotified: Transaction | undefined;
  private keptDeletions: { readonly revision: number; readonly bytes: number } | undefined;
  private isClosed = false;
  private isTorn = false;
  /** Resolves when the new content is loaded; undefined while nothing is being loaded. */
  private reloading: Promise<void> | undefined;

  private constructor(given: MvccOptions, dependencies: MvccDependencies) {
    const options = withDefaults(given);
    const { records: recordStore, leases, clock, logger } = dependencies;
    this.dependencies = dependencies;
    this.space = new KeySpace(new Records(options.cacheSizeBytes, recordStore, clock), leases);
    const { space, pins } = this;
    this.sliceWork = options.sliceWork;
    const onUrgentEnd = (): void => this.checkpointer?.resume();
    const longReads = new LongReads(this.sliceWork, { space, pins, clock, onUrgentEnd });
    this.longReads = longReads;
    this.listViews = new ListViews({ space, store: recordStore, clock });
    this.inspector = new Inspector({ space, store: this, clock });
    this.hashes = new Hashes({
      space,
      store: recordStore,
      pins,
      clock,
      whenReadable: () => this.whenReadable(),
    });
    const marks = new CompactionMarks(recordStore);
    this.compactor = new Compactor(
      {
        batchLimit: options.compactionBatchLimit,
        sleepIntervalMs: options.compactionSleepIntervalMs,
      },
      {
        space,
        store: recordStore,
        pins,
        clock,
        hashes: this.hashes,
        marks,
        hashDemand: {
          areHashesWanted: async () => (await this.hashDemand?.areHashesWanted()) ?? true,
        },
        observer: {
          trimmed: async (revision) => this.checkpointer?.cover(revision),
          removing: (revision) => this.checkpointer?.noteRemoval(revision),
          finished: () => this.reclaimer?.check(),
        },
        logger: logger.child('mvcc/compaction'),
      },
    );
    const { checkpoint: file, space: store } = recordStore;
    this.reclaimer =
      store && new SpaceReclaimer(options.toleratedDeadBytes, { space, store, clock, logger });
    this.checkpointer =
      file &&
      store &&
      new Checkpointer(
        { dueBytes: options.checkpointDueBytes },
        { space, file, store, marks, pins, compactor: this.compactor, longReads, clock, logger },
      );
    this.hub = new WatchHub(
      {
        sliceWork: this.sliceWork,
        maxBatchRevisions: options.watchBatchRevisions,
        maxRevisionBytes: options.watchRevisionBytes,
        progressNotifyIntervalMs: options.watchProgressNotifyIntervalMs,
      },
      { space, store: recordStore, clock, logger: logger.child('mvcc/watch') },
    );
  }

  /**
   * Opens the store with the data in the record store, and resumes an interrupted compaction. Throws {@link
   * CorruptStoreError}.
   */
  static async open(options: MvccOptions, dependencies: MvccDependencies): Promise<MvccStore> {
    const store = new MvccStore(options, dependencies);
    await store.load();
    return store;
  }

  private async load(): Promise<void> {
    this.keptDeletions = undefined;
    this.startUpkeep(await restoreKeySpace(this.space, this.dependencies));
  }

  private startUpkeep({ checkpointRevision, readBytes }: Restored): void {
    const { revision, compactedRevision } = this.space;
    if (compactedRevision > 0) {
      this.dependencies.logger.info('restored last compact revision', {
        'restored-compact-revision': compactedRevision,
      });
    }
    const fields = { 'current-rev': revision, currentRevision: revision, checkpointRevision };
    this.dependencies.logger.info('kvstore restored', fields);
    this.compactor.restored();
    this.checkpointer?.start(checkpointRevision, readBytes);
    this.reclaimer?.check();
  }

  /** Resolves when nothing works on the record store any more. */
  private async stopUpkeep(): Promise<void> {
    await Promise.all([this.compactor.stop(), this.checkpointer?.stop()]);
    await this.reclaimer?.stop();
  }

  /** The newest revision; 1 in an empty store. */
  get revision(): number {
    return this.space.revision;
  }

  /** Reads below this revision are refused; -1: never compacted. */
  get compactedRevision(): number {
    return this.space.compactedRevision;
  }

  /** Number of keys that exist now. */
  get keyCount(): number {
    return this.space.tree.live;
  }

  /** Number of versions that a later one has replaced or deleted, and that a compaction would remove. */
  get oldVersionCount(): number {
    return this.space.tree.rows.totals.olderVersions;
  }

  /** Of all keys in the index. */
  get meanKeyBytes(): number {
    const { keyBytes, rows } = this.space.tree.rows.totals;
    return keyBytes / Math.max(1, rows);
  }

  /** Whether a compaction or a rewrite is under way. */
  get isFreeing(): boolean {
    return this.compactor.isRunning || this.reclaimer?.isRunning === true;
  }

  /** Begins to free what the budget for disk space asks for. Returns false if that cannot begin now. */
  freeSpace(): boolean {
    if (!this.isReadable || this.isClosed || this.reclaimer?.isRunning !== false) return false;
    this.reclaimer.check();
    return true;
  }

  /** Number of keys in `[start, end)` that exist now; O(log n). */
  countKeys(start: string, end: string): number {
    return countLive(this.space, keyRange(start, end));
  }

  /** Size of the records kept in memory. */
  get cacheSizeBytes(): number {
    return this.space.records.sizeBytes;
  }

  /** An estimate of the index's memory, and of the part that lies on V8's heap. */
  get indexMemory(): { readonly memoryBytes: number; readonly heapBytes: number } {
    return this.space.tree.rows;
  }

  /**
   * The index's memory for deletions at the compacted revision itself. As in etcd they stay for
   * watchers, until the next compaction. Counted once for each compaction, and only if asked.
   */
  get keptDeletionBytes(): number {
    const { compactedRevision: revision } = this;
    if (this.keptDeletions?.revision !== revision) {
      this.keptDeletions = { revision, bytes: this.space.tree.rows.bytesDeletedAt(revision) };
    }
    return this.keptDeletions.bytes;
  }

  /** What the store's upkeep has done since the start. */
  get upkeepCounts(): { checkpoints: number; failedCheckpoints: number; reclaimedBytes: number } {
    const { written = 0, failed = 0 } = this.checkpointer?.counts ?? {};
    const reclaimedBytes = this.reclaimer?.reclaimedBytes ?? 0;
    return { checkpoints: written, failedCheckpoints: failed, reclaimedBytes };
  }

  /** What compactions have done since the start. */
  get compactionCounts(): Readonly<CompactionCounts> {
    return this.compactor.counts;
  }

  /** Number of events sent to watchers since the start. */
  get sentEventCount(): number {
    return this.hub.sentEventCount;
  }

  /** Number of all watchers, of those that lag behind, and of streams. */
  get watcherCounts(): { total: number; unsynced: number; streams: number } {
    return this.hub.counts;
  }

  /** Begins the transaction of a log entry. It must be committed before the next one begins. */
  begin(): WriteTransaction {
    if (this.isClosed) throw new StoreClosedError();
    this.assertLoaded();
    invariant(this.transaction === undefined, 'one transaction is open at a time');
    this.transaction = new Transaction(this.space, this.committed);
    this.space.isChanging = true;
    return this.transaction;
  }

  /** Created once instead of for each transaction. */
  private readonly committed = (transaction: Transaction): void => {
    invariant(this.transaction === transaction, 'a transaction is committed once');
    this.transaction = undefined;
    this.space.isChanging = false;
    this.checkpointer?.resume();
    this.count(transaction);
    if (transaction.changes === 0) return;
    const { revision } = transaction;
    invariant(
      revision === this.space.revision + 1,
      'revisions rise by one',
      revision,
      this.space.revision,
    );
    if (checks.areCostlyOn) transaction.checkAgainstIndex();
    this.space.revision = revision;
    this.unnotified = transaction;
    this.reclaimer?.written();
    this.checkpointer?.written(transaction.putBytes + transaction.changes * RECORD_COST_BYTES);
  };

  /**
   * Notifies watchers of the changes of the last transaction. Call it before the next transaction begins. If
   * it returns a promise, too many events are waiting, and the next transaction must wait for it.
   */
  notifyWatchers(): Promise<void> | undefined {
    const { unnotified } = this;
    if (unnotified === undefined) return undefined;
    this.unnotified = undefined;
    return this.hub.notify(unnotified);
  }

  private count({ puts, deletes, putBytes }: Transaction): void {
    const { counts } = this;
    counts.puts += puts;
    counts.deletes += deletes;
    counts.putBytes += putBytes;
    // Like etcd, count only transactions with several operations.
    if (puts + deletes > 1) counts.transactions++;
  }

  /** Reads a range at once. Throws {@link CompactedError} and {@link FutureRevisionError}. */
  range(options: RangeOptions): RangeResult {
    this.assertLoaded();
    this.counts.ranges++;
    return readRange(this.space, options, this.space.revision);
  }

  /**
   * Like {@link range}; undefined if the read has to run in steps ({@link inTurns}), because it is large or must
   * wait for the store to be loaded.
   */
  rangeIfSmall(options: RangeOptions): RangeResult | undefined {
    if (this.reloading !== undefined) return undefined;
    this.assertLoaded();
    const read = readIfSmall(this.space, options, this.space.revision);
    if (read !== undefined) this.counts.ranges++;
    return read;
  }

  /** What reads have cost since the content was loaded, and how many lists are being sent from disk. */
  get readCounts(): { examinedKeys: number; openStreams: number } {
    return { examinedKeys: this.space.tree.examinedKeys, openStreams: this.streams.open };
  }

  /**
   * Runs long work on the store in steps. The first step runs at once, so small work returns its result
   * without a promise; the others run one per turn. All states from revision `oldest` on stay readable
   * meanwhile, whatever is written or compacted. Rejects with {@link StoreClosedError} if the content is
   * closed or replaced. Urgent work gets every turn until it is done, before all other work.
   */
  inTurns<T>(work: (slice: Slice) => Steps<T>, oldest: number, isUrgent = false): T | Promise<T> {
    this.assertLoaded();
    return this.longReads.run(work, oldest, isUrgent);
  }

  /**
   * Visits the keys in `[start, end)` (see {@link RangeOptions}) that exist in a state. The state must be
   * readable: it was checked in this step, or {@link inTurns} keeps it.
   */
  openCursor(start: string, end: string, state: StateOptions, slice: Slice): KeyCursor {
    return new TreeCursor(this.space, keyRange(start, end), state, slice);
  }

  /** Within {@link inTurns}: brings the records of a list that are only on disk into memory. */
  loadRecords(list: RecordList, slice: Slice): Steps<void> {
    return loadRecords(this.space, list, slice);
  }

  /** Within {@link inTurns}: leaves them there until their turn instead. No list is older than `oldest`. */
  streamRecords(lists: readonly RecordList[], oldest: number): RecordStream {
    const { space, pins, listViews: views, streams } = this;
    return new RecordStream(lists, oldest, { space, pins, views, streams });
  }

  /** The properties of a key at the newest revision; undefined if it does not exist. */
  keyState(key: string): KeyState | undefined {
    this.assertLoaded();
    this.counts.ranges++;
    const { space } = this;
    const entry = space.tree.get(key);
    if (!space.isChanging || entry === undefined || entry.modRevision <= space.revision) {
      return entry?.isLive === true ? entry : undefined;
    }
    const record = recordOf(space, entry, space.revision);
    return record === undefined ? undefined : readRecordMeta(record);
  }

  /**
   * The size of a key's record at a revision, from the index; 0 if the key did not exist then. Undefined if the
   * revision is compacted.
   */
  sizeAt(key: string, revision: number): number | undefined {
    if (revision < this.space.compactedRevision) return undefined;
    return this.space.tree.get(key)?.sizeAt(revision) ?? 0;
  }

  /**
   * The length of a key's newest value, from the index; undefined if the key does not exist. Keys that an
   * unfinished transaction has deleted do not exist any more.
   */
  valueLength(key: string): number | undefined {
    const entry = this.space.tree.get(key);
    return entry?.isLive === true ? entry.valueLength : undefined;
  }

  /** The record of a key in a readable state, see {@link openCursor}. */
  recordOf(key: string, { revision, changes }: StateOptions): Buffer | undefined {
    this.assertLoaded();
    this.counts.ranges++;
    const entry = this.space.tree.get(key);
    return entry === undefined ? undefined : recordOf(this.space, entry, revision, changes);
  }

  /**
   * Opens a reader for RangeStream. It reads at the current revision, or the requested one, and fails with
   * {@link CompactedError} when that revision is compacted. Throws the same errors as {@link range}.
   */
  openRangeReader(options: RangeOptions): RangeReader {
    this.assertLoaded();
    const read = resolveRead(this.space, options, this.space.revision);
    return new SlicedReader(this.space, read, this.longReads);
  }

  /**
   * Compacts at a revision: older reads are refused from now on. The promise resolves when the older
   * revisions are removed from disk, and never rejects. Throws {@link CompactedError} and {@link
   * FutureRevisionError}.
   */
  compact(revision: number): Promise<CompactionOutcome> {
    this.assertLoaded();
    return this.compactor.schedule(revision);
  }

  /**
   * Checks whether {@link compact} can be called. Throws {@link CompactedError} and {@link
   * FutureRevisionError}.
   */
  checkCompaction(revision: number): void {
    this.compactor.check(revision);
  }

  /** Resolves when no compaction is running. */
  whenCompactionsDone(): Promise<void> {
    return this.compactor.whenIdle();
  }

  /**
   * The hash for HashKV at a revision; 0 means the current one. Rejects with {@link CompactedError} and
   * {@link FutureRevisionError}.
   */
  async hashByRevision(revision: number): Promise<KeyValueHash> {
    if (this.reloading !== undefined) await this.whenReadable();
    const { clock } = this.dependencies;
    const startMs = clock.nowMs();
    const hash = await this.hashes.at(revision);
    this.hashSeconds.observe((clock.nowMs() - startMs) / 1000);
    return hash;
  }

  /** The hashes of up to ten latest compactions, ordered by revision. */
  get compactionHashes(): readonly KeyValueHash[] {
    return this.hashes.ofCompactions;
  }

  /** Opens the watchers of one client stream. */
  openWatchStream(sink: WatchSink): WatchStream {
    return this.hub.openStream(sink);
  }

  /** A client has read `key` only to learn the revision. Notifies its watcher of the prefix `key/`, if it has one. */
  reportProgressToReader(key: Buffer, connection: object | undefined): void {
    if (this.unnotified === undefined) this.hub.reportProgressToReader(key, connection);
  }

  /**
   * Resolves when the content is loaded; at once unless it is being replaced. Until then, synchronous reads,
   * transactions and compactions throw {@link StoreReloadingError}, hashes wait, and new watchers get their
   * events later. Rejects with {@link StoreClosedError}.
   */
  async whenReadable(): Promise<void> {
    await this.reloading;
    if (this.isClosed) throw new StoreClosedError();
  }

  /** Whether there is a complete state to read; false while it is being replaced. */
  get isReadable(): boolean {
    return this.reloading === undefined;
  }

  private assertLoaded(): void {
    if (this.reloading !== undefined) throw new StoreReloadingError();
    if (this.isTorn) throw new StoreClosedError();
  }

  /**
   * Call it if a transaction cannot be completed, so that nobody sees a part of it. From now on, reads fail
   * with {@link StoreClosedError} and watchers get no more events.
   */
  abandon(): void {
    this.isTorn = true;
    void this.checkpointer?.stop();
    this.isClosed = true;
    this.space.forget();
    this.hub.close();
  }

  /**
   * Loads everything again after a snapshot has replaced the content of the record store. Readers always see
   * a complete state: the old one is closed by this call, and the new one appears in one step. Watchers
   * remain: they continue where they were, or are told that the revisions they need are compacted (as in
   * etcd's restore). Throws {@link CorruptStoreError} and the errors of `replaceRecords`; the store is closed
   * then.
   */
  async reload(options: ReloadOptions = {}): Promise<void> {
    this.assertLoaded();
    const loading = this.reloadState(options);
    this.reloading = loading.then(
      () => {},
      () => {
        this.isClosed = true;
      },
    );
    await loading;
  }

  private async reloadState(options: ReloadOptions): Promise<void> {
    const { space, hub, dependencies } = this;
    const leases = options.leases ?? dependencies.leases;
    hub.suspend();
    const stopped = this.stopUpkeep();
    space.forget();
    await stopped;
    this.hashes.forgetAll();
    await options.replaceRecords?.();
    const next = new KeySpace(space.records, leases);
    const restored = await restoreKeySpace(next, { ...dependencies, leases });
    hub.suspend();
    space.takeOver(next);
    this.startUpkeep(restored);
    // Reads that waited for the new state may continue during the next call.
    this.reloading = undefined;
    options.switched?.();
    hub.restart();
  }

  /** Stops timers and long work; resolves when the record store is no longer used. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.space.epoch++;
    this.hub.close();
    this.longReads.close();
    this.listViews.close();
    this.space.records.budget.close();
    await this.stopUpkeep();
  }
}
