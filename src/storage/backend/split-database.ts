import { type Clock, nextTurn } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { Semaphore } from '../../base/semaphore.js';
import { BUCKET_PREFIXES } from './buckets.js';
import { CommitRecords, NO_REVISION } from './commit-records.js';
import type { Database, Merge, Table } from './database.js';
import { type DeletedKeys, type KeyChange, KeyCollector } from './deleted-keys.js';
import { BackendClosedError, BackendCorruptError } from './errors.js';
import type { FrozenFiles } from './frozen-state.js';
import type { KeyValueStore, StoreBatch, StoreRange, StoreView } from './key-value-store.js';
import type { CheckProgress, RecordVisitor } from './leveldb/index.js';
import type { PurgeTraces } from './purges.js';
import { RevisionBatch } from './revision-batch.js';
import { prefixedRange, type SnapshotPosition } from './scan.js';
import { joinFrozen, withChanges, withoutDeleted } from './split-views.js';

const KEY_PREFIX = BUCKET_PREFIXES.key;
const KEY_BUCKET = prefixedRange('key');

/**
 * A commit follows when any of these is reached. They limit what a start after a kill must apply again,
 * and the memory for uncommitted records. Each commit writes LevelDB's log to the device, which
 * otherwise is deleted before the system writes it.
 */
export interface CommitLimits {
  readonly intervalMs: number;
  readonly records: number;
  readonly sizeBytes: number;
}

export interface SplitDependencies {
  readonly clock: Clock;
  readonly limits: CommitLimits;
}

/** So many deletions fit into one memtable. Writes wait for about a tenth of a second. */
const PURGE_RECORDS = knob('split-database.PURGE_RECORDS', 50_000, [2, 20]);
const PURGE_RECORDS_PER_MS = 500;
const RECORDS_PER_TURN = knob('split-database.RECORDS_PER_TURN', 1000, [1, 5]);

/** What a batch changes. */
interface Changes {
  /** By latin1 key; no value for a deletion. */
  readonly metadata: Map<string, Buffer | undefined>;
  readonly revisions: RevisionBatch;
  records: number;
  sizeBytes: number;
}

/**
 * One store in two databases, so that LevelDB never merges the tables of revisions by itself.
 *
 * - The **revisions** are the key bucket. They get only puts with ascending keys, so no two tables overlap.
 * - The **metadata** is everything else. It also names the last revision, and lists the deleted ones.
 *
 * Each database can lose its newest writes independently, and the metadata decides what the store contains:
 *
 * 1. Revisions are written at once. Changes of the metadata wait in memory.
 * 2. A **commit** syncs the revisions, and then writes those changes in one batch.
 * 3. A start counts all revisions after the last one as deleted. The WAL has their entries.
 * 4. A deleted record stays in its table, hidden from all readers. A **purge** removes it from the table when
 *    its deletion is durable, and from the list when that removal is.
 */
export class SplitDatabase implements KeyValueStore {
  readonly revisions: Database;
  readonly metadata: Database;
  /** Called when a write or sync has failed. The content on disk is unknown then, and all later writes fail. */
  onFailure: (cause: unknown) => void = () => {};
  readonly #records: CommitRecords;
  readonly #purges: PurgeTraces;
  readonly #clock: Clock;
  readonly #limits: CommitLimits;
  /** Held by whatever writes to one of the databases. */
  readonly #writer = new Semaphore(1);
  readonly #uncommitted = new Map<string, Buffer | undefined>();
  #uncommittedRecords = 0;
  #uncommittedBytes = 0;
  #lastKey: Buffer;
  #deleted: DeletedKeys;
  #hasUnsyncedRevisions = false;
  /** The number of rewrites that have ended. */
  #merges = 0;
  #cancelCommit: (() => void) | undefined;
  #failure: { readonly cause: unknown } | undefined;

  private constructor(
    revisions: Database,
    metadata: Database,
    records: CommitRecords,
    { clock, limits, purges }: SplitDependencies & { readonly purges: PurgeTraces },
  ) {
    this.#purges = purges;
    this.#limits = limits;
    this.revisions = revisions;
    this.metadata = metadata;
    this.#records = records;
    this.#clock = clock;
    this.#lastKey = records.stored.lastKey;
    this.#deleted = records.stored.deleted;
  }

  /**
   * All records of both databases must be in tables. It writes nothing.
   * @throws BackendCorruptError
   */
  static async open(
    revisions: Database,
    metadata: Database,
    dependencies: SplitDependencies & { readonly purges: PurgeTraces },
  ): Promise<SplitDatabase> {
    const records = new CommitRecords();
    await records.load(metadata);
    const { lastKey } = records.stored;
    let hasLast = lastKey.equals(NO_REVISION);
    const deleted = new KeyCollector(records.stored.deleted);
    await revisions.visitAll({ gte: lastKey, lt: KEY_BUCKET.lt }, (key) => {
      if (lastKey.compare(key, 0, key.length, 1) === 0) hasLast = true;
      else deleted.add(key);
    });
    if (!hasLast) throw new BackendCorruptError('backend: the newest revisions are missing');
    const database = new SplitDatabase(revisions, metadata, records, dependencies);
    database.#deleted = deleted.finish();
    return database;
  }

  /** The greatest key of the revisions, with its prefix. */
  get lastKey(): Buffer {
    return this.#lastKey;
  }

  get deleted(): DeletedKeys {
    return this.#deleted;
  }

  getSync(key: Buffer): Buffer | undefined {
    if (key[0] === KEY_PREFIX)
      return this.#isDeleted(key) ? undefined : this.revisions.getSync(key);
    const name = key.toString('latin1');
    return this.#uncommitted.has(name) ? this.#uncommitted.get(name) : this.metadata.getSync(key);
  }

  /** For keys of the key bucket. */
  async getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    const found = await this.revisions.getMany(keys);
    return found.map((value, at) => (this.#isDeleted(keys[at] as Buffer) ? undefined : value));
  }

  #isDeleted(key: Buffer): boolean {
    return !this.#deleted.isEmpty && this.#deleted.has(key.subarray(1));
  }

  /** For a range within one bucket. */
  view(range: StoreRange): StoreView {
    if (range.gte[0] === KEY_PREFIX) return this.#viewOfRevisions(range);
    const [gte, lt] = [range.gte.toString('latin1'), range.lt.toString('latin1')];
    const changes = [...this.#uncommitted].filter(([name]) => name >= gte && name < lt);
    return withChanges(this.metadata.view(range), changes);
  }

  /** A view keeps the tables that are rewritten meanwhile. LevelDB removes them only when it writes its next table. */
  #viewOfRevisions(range: StoreRange): StoreView {
    const view = withoutDeleted(this.revisions.view(range), this.#deleted);
    const merges = this.#merges;
    return {
      seek: (key) => view.seek(key),
      nextv: (size) => view.nextv(size),
      close: async () => {
        await view.close();
        if (this.#merges > merges) this.#removeOldTables().catch(() => {});
      },
    };
  }

  async #removeOldTables(): Promise<void> {
    if ((await this.revisions.freeSpaceFor('table')) >= 0) await this.writeTables();
  }

  /** See {@link Database.visitAll}. For a range within one bucket. */
  visitAll(range: StoreRange, visit: RecordVisitor): Promise<void> {
    if (range.gte[0] !== KEY_PREFIX) return this.metadata.visitAll(range, visit);
    return this.revisions.visitAll(range, this.#deleted.skipping(visit));
  }

  /** One at a time. Readers see its changes when it is written, but a crash loses them until {@link commit}. */
  batch(): StoreBatch {
    const changes: Changes = {
      metadata: new Map(),
      revisions: new RevisionBatch(this.revisions, {
        lastKey: this.#lastKey,
        deleted: this.#deleted,
      }),
      records: 0,
      sizeBytes: 0,
    };
    return {
      put: (key, value) => {
        changes.records++;
        changes.sizeBytes += key.length + value.length;
        if (key[0] === KEY_PREFIX) changes.revisions.put(key, value);
        else changes.metadata.set(key.toString('latin1'), Buffer.from(value));
      },
      del: (key) => {
        changes.records++;
        changes.sizeBytes += key.length;
        if (key[0] === KEY_PREFIX) changes.revisions.del(key);
        else changes.metadata.set(key.toString('latin1'), undefined);
      },
      write: () => this.#alone(() => this.#orFail(() => this.#write(changes))),
    };
  }

  async #write(changes: Changes): Promise<void> {
    if (changes.revisions.hasPuts) this.#hasUnsyncedRevisions = true;
    this.#deleted = await changes.revisions.write(this.#deleted, this.#clock);
    this.#lastKey = changes.revisions.lastKey;
    for (const [name, value] of changes.metadata) this.#uncommitted.set(name, value);
    this.#uncommittedRecords += changes.records;
    this.#uncommittedBytes += changes.sizeBytes;
    const isDue =
      this.#uncommittedRecords >= this.#limits.records ||
      this.#uncommittedBytes >= this.#limits.sizeBytes;
    if (isDue || !this.#hasUnsyncedRevisions) await this.#commit();
    else this.#commitLater();
  }

  #commitLater(): void {
    if (this.#failure !== undefined) return;
    // `onFailure` reports an error.
    const commit = (): void => void this.commit().catch(() => {});
    this.#cancelCommit ??= this.#clock.setTimeout(commit, this.#limits.intervalMs);
  }

  /** Resolves when everything written so far survives a crash of the process. */
  commit(): Promise<void> {
    return this.#alone(() => this.#orFail(() => this.#commit()));
  }

  /** Resolves when everything written so far survives a crash of the machine. */
  sync(): Promise<void> {
    return this.#alone(() => this.#orFail(() => this.#sync()));
  }

  async #commit(): Promise<void> {
    this.#cancelCommit?.();
    this.#cancelCommit = undefined;
    if (this.#uncommittedRecords === 0) return;
    if (this.#hasUnsyncedRevisions) await this.revisions.sync();
    this.#hasUnsyncedRevisions = false;
    const batch = this.metadata.batch();
    // This comes first, so that a salvage can see from the order whether the position belongs to the last key.
    this.#records.update(batch, { lastKey: this.#lastKey, deleted: this.#deleted });
    let records = 0;
    for (const [name, value] of this.#uncommitted) {
      if (value === undefined) batch.del(Buffer.from(name, 'latin1'));
      else batch.put(Buffer.from(name, 'latin1'), value);
      if (++records % RECORDS_PER_TURN.value === 0) await nextTurn(this.#clock);
    }
    await batch.write();
    this.#uncommitted.clear();
    this.#uncommittedRecords = 0;
    this.#uncommittedBytes = 0;
  }

  async #sync(): Promise<void> {
    await this.#commit();
    await this.metadata.sync();
  }

  /** By how much a {@link rewrite} of this range shortens the list. */
  purgeableBytes({ gte, lt }: StoreRange): number {
    const end = lt.compare(this.#lastKey) < 0 ? lt : this.#lastKey;
    return this.#deleted.sizeBytesBetween(gte.subarray(1), end.subarray(1));
  }

  /** The last record is never purged, because a start must find it. Later ones may be put again. */
  *#deletedIn({ gte, lt }: StoreRange): Generator<Buffer> {
    const lastKey = this.#lastKey.subarray(1);
    for (const key of this.#deleted.from(gte.subarray(1))) {
      if (lt[0] === KEY_PREFIX && lt.compare(key, 0, key.length, 1) <= 0) return;
      if (key.compare(lastKey) >= 0) return;
      yield key;
    }
  }

  /** Returns whether that was all. */
  #purgeSome(range: StoreRange): Promise<boolean> {
    return this.#orFail(async () => {
      const first = this.#deletedIn(range).next();
      if (first.done) return true;
      await this.#commit();
      await this.#purges.syncBeforePurge(this.metadata, first.value);
      const batch = this.revisions.batch();
      let deleted = this.#deleted;
      let purged: KeyChange[] = [];
      let count = 0;
      let turnEnd = 0;
      for (const key of this.#deletedIn(range)) {
        batch.del(Buffer.concat([KEY_BUCKET.gte, key]));
        purged.push([key.toString('latin1'), false]);
        if (++count === PURGE_RECORDS.value) break;
        if (purged.length < RECORDS_PER_TURN.value) continue;
        deleted = deleted.changed(purged);
        purged = [];
        if (count < turnEnd) continue;
        // Writes wait for the purge, so it takes as much of each turn as the other work has.
        const startMs = this.#clock.nowMs();
        await nextTurn(this.#clock);
        turnEnd = count + (this.#clock.nowMs() - startMs) * PURGE_RECORDS_PER_MS;
      }
      this.#hasUnsyncedRevisions = true;
      await batch.write();
      this.#deleted = deleted.changed(purged);
      this.#uncommittedRecords++;
      this.#commitLater();
      return count < PURGE_RECORDS.value;
    });
  }

  /**
   * Purges a range of one database, and has its tables merged into new ones. The deletions get
   * a table of their own: one that also had new revisions would overlap all
   * tables in between, and LevelDB would merge those too.
   */
  async rewrite(part: Database, range: StoreRange): Promise<void> {
    const hasRecords = part === this.revisions && range.gte[0] === KEY_PREFIX;
    let merge: Merge | undefined;
    while (merge === undefined) {
      merge = await this.#alone(async () => {
        await part.writeTables();
        if (hasRecords && !(await this.#purgeSome(range))) {
          await part.writeTables();
          return undefined;
        }
        const reaches = ({ firstKey, lastKey }: Table): boolean =>
          firstKey.compare(range.lt) <= 0 && lastKey.compare(range.gte) >= 0;
        const isEmpty = !hasRecords && !(await part.tables()).some(reaches);
        if (isEmpty) return { ended: Promise.resolve() };
        // LevelDB rewrites a table of its lowest level only if another one overlaps it.
        const batch = part.batch();
        for (const end of [range.gte, range.lt])
          if (part.getSync(end) === undefined) batch.del(end);
        await this.#orFail(() => batch.write());
        return await part.beginMerge(range);
      });
    }
    await merge.ended;
    this.#merges++;
  }

  /** See {@link Database.reopen}. No batch may be in progress. */
  reopen(part: Database): Promise<void> {
    return this.#alone(() => part.reopen((cause) => this.#fail(cause)));
  }

  /** Writes the revisions to table files. */
  async writeTables(): Promise<void> {
    await this.#alone(() => this.revisions.writeTables());
  }

  /** See {@link Database.freeze}. No batch may be in progress. */
  freeze(position: SnapshotPosition): Promise<FrozenFiles | undefined> {
    return this.#alone(async () => {
      await this.#orFail(() => this.#commit());
      const revisions = await this.revisions.freeze(position, this.#deleted);
      if (revisions === undefined) return undefined;
      let metadata: FrozenFiles | undefined;
      try {
        metadata = await this.metadata.freeze(position);
        return metadata && joinFrozen(revisions, metadata);
      } finally {
        if (metadata === undefined) await revisions.close();
      }
    });
  }

  async sizeBytes(): Promise<number> {
    return (await this.revisions.sizeBytes()) + (await this.metadata.sizeBytes());
  }

  /** The metadata is small, so only the revisions count as progress. */
  async *checkTables(range?: StoreRange): AsyncGenerator<CheckProgress> {
    for await (const _ of this.metadata.checkTables(range));
    yield* this.revisions.checkTables(range);
  }

  /** What is not committed is lost. */
  async close(): Promise<void> {
    this.#failure ??= {
      cause: new BackendClosedError('backend: the store was closed or replaced'),
    };
    await this.#writer.take();
    this.#cancelCommit?.();
    this.#writer.release();
    // The lock of the revisions keeps other processes out of both.
    await this.metadata.close().finally(() => this.revisions.close());
  }

  async #alone<T>(work: () => Promise<T>): Promise<T> {
    if (!this.#writer.takeNow()) await this.#writer.take();
    using _slot = this.#writer.slot;
    if (this.#failure !== undefined) throw this.#failure.cause;
    return await work();
  }

  async #orFail<T>(write: () => Promise<T>): Promise<T> {
    try {
      return await write();
    } catch (cause) {
      this.#fail(cause);
      throw cause;
    }
  }

  #fail(cause: unknown): void {
    this.#failure = { cause };
    this.#cancelCommit?.();
    this.onFailure(cause);
  }
}
