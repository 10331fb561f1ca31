import { BUCKET_PREFIXES, type BucketName } from '../../src/storage/backend/buckets.js';
import {
  type Database,
  MAX_TABLE_BYTES,
  type Merge,
  type OpenDatabase,
  type Table,
} from '../../src/storage/backend/database.js';
import { DeletedKeys } from '../../src/storage/backend/deleted-keys.js';
import { BackendCorruptError } from '../../src/storage/backend/errors.js';
import type { FrozenFiles } from '../../src/storage/backend/frozen-state.js';
import { BackendLockedError } from '../../src/storage/backend/index.js';
import type {
  StoreBatch,
  StoreRange,
  StoreView,
} from '../../src/storage/backend/key-value-store.js';
import type { CheckProgress, RecordVisitor } from '../../src/storage/backend/leveldb/index.js';
import { prefixedRange, type SnapshotPosition } from '../../src/storage/backend/scan.js';
import { fileOf, type StoreFile } from '../../src/storage/backend/store-files.js';
import { freeSpaceFor, type Work } from '../../src/storage/space-budget.js';
import type { SimDisk } from './disk.js';
import { type Node, type SimDirectory, systemError } from './files.js';
import type { Life } from './life.js';
import { type Change, lowerBound, type RecordsView, StoredRecords } from './stored-records.js';

/** Stands for LevelDB's tables in a snapshot of files. */
const RECORDS_FILE = 'records.json';
/** So many revisions stand for a full table, so that a small store has many regions. */
const TABLE_RECORDS = 16;
const RECORD_OVERHEAD_BYTES = 23;

function recordsOfFile(node: Node | undefined): StoredRecords {
  const records = new StoredRecords();
  if (node?.kind !== 'file') return records;
  const bytes = Buffer.alloc(node.sizeBytes);
  node.read(bytes, 0, bytes.length, 0);
  const pairs: [string, string][] | null = JSON.parse(bytes.toString());
  if (pairs === null) throw new BackendCorruptError('backend: a received table is damaged');
  records.apply(pairs.map(([key, value]) => [key, Buffer.from(value, 'base64')]));
  records.sync();
  return records;
}

/** The records as they were at one moment. */
class SimFrozenFiles implements FrozenFiles {
  readonly consistentIndex: number;
  readonly term: number;
  readonly #view: RecordsView;
  readonly #isDamaged: boolean;
  readonly #deleted: DeletedKeys;
  onClosed = (): void => {};

  constructor(
    { consistentIndex, term }: SnapshotPosition,
    records: StoredRecords,
    deleted: DeletedKeys,
  ) {
    this.#deleted = deleted;
    this.consistentIndex = consistentIndex;
    this.term = term;
    this.#view = records.view();
    this.#isDamaged = records.isDamaged;
  }

  get files(): StoreFile[] {
    const pairs = [...this.#view.values].map(([key, value]) => [key, value.toString('base64')]);
    // Stands for the receiver's check of the tables.
    return [fileOf(RECORDS_FILE, Buffer.from(JSON.stringify(this.#isDamaged ? null : pairs)))];
  }

  async *visit(bucket: BucketName, visit: RecordVisitor): AsyncGenerator<void> {
    visitRange(this.#view, prefixedRange(bucket), this.#deleted.skipping(visit));
    yield;
  }

  async end(): Promise<void> {
    this.onClosed();
  }

  async close(): Promise<void> {
    this.onClosed();
  }
}

function visitRange(
  { keys, values }: RecordsView,
  { gte, lt }: StoreRange,
  visit: RecordVisitor,
): void {
  const end = lowerBound(keys, lt.toString('latin1'));
  for (let at = lowerBound(keys, gte.toString('latin1')); at < end; at++) {
    const key = keys[at] as string;
    const value = values.get(key) as Buffer;
    visit(Buffer.from(key, 'latin1').subarray(1), value, 0, value.length);
  }
}

/** Opens the database that a directory of a simulated disk has. */
export function openSimDatabase(disk: SimDisk, life: Life): OpenDatabase {
  return async ({ path }) => {
    const directory = disk.directory(path);
    if (directory.lockedBy?.isAlive) throw new BackendLockedError(`backend: ${path} is in use`);
    directory.records ??= recordsOfFile(disk.find(`${path}/${RECORDS_FILE}`));
    if (directory.records.hasLostFile) throw new BackendCorruptError('backend: a table is missing');
    directory.lockedBy = life;
    return new SimDatabase(directory, directory.records, disk, life);
  };
}

/** What LevelDB is to the backend, in memory: batches are whole, and durable once they are synced. */
class SimDatabase implements Database {
  readonly #directory: SimDirectory;
  readonly #records: StoredRecords;
  readonly #disk: SimDisk;
  readonly #life: Life;
  #keyVisits = 0;

  constructor(directory: SimDirectory, records: StoredRecords, disk: SimDisk, life: Life) {
    this.#directory = directory;
    this.#records = records;
    this.#disk = disk;
    this.#life = life;
  }

  getSync(key: Buffer): Buffer | undefined {
    this.#assertFiles();
    const value = this.#records.get(key.toString('latin1'));
    this.#disk.readRecordBytes += value?.length ?? 0;
    return value;
  }

  async getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    await new Promise<void>((resolve) => this.#life.later(this.#disk.slownessMs / 2, resolve));
    if (this.#disk.isUnreadable) throw systemError('EIO', 'a table of the database');
    return keys
      .map((key) => this.getSync(key))
      .map((value) => value && Buffer.alloc(value.length, value));
  }

  #assertFiles(): void {
    if (this.#records.hasLostFile)
      throw new Error('IO error: 000005.ldb: No such file or directory');
  }

  batch(): StoreBatch {
    const changes: Change[] = [];
    return {
      put: (key, value) => changes.push([key.toString('latin1'), Buffer.from(value)]),
      del: (key) => changes.push([key.toString('latin1'), undefined]),
      write: () => {
        const apply = (): void => this.#records.apply(changes);
        return this.#disk.carryOut(this.#life, apply, apply, { kind: 'store' });
      },
    };
  }

  view({ gte, lt }: StoreRange): StoreView {
    const { keys, values } = this.#records.view();
    const end = lowerBound(keys, lt.toString('latin1'));
    const disk = this.#disk;
    const positionOf = (key: Buffer): number => lowerBound(keys, key.toString('latin1'));
    let at = positionOf(gte);
    return {
      seek(key) {
        at = positionOf(key);
      },
      async nextv(size) {
        if (disk.isUnreadable) throw systemError('EIO', 'a table of the database');
        const found = keys.slice(at, Math.min(end, at + size));
        at += found.length;
        for (const key of found) disk.readRecordBytes += values.get(key)?.length ?? 0;
        return found.map((key) => [Buffer.from(key, 'latin1'), values.get(key) as Buffer]);
      },
      async close() {},
    };
  }

  async sync(): Promise<void> {
    const sync = (): void => this.#records.sync();
    await this.#disk.carryOut(this.#life, sync, sync, { isSync: true });
  }

  async sizeBytes(): Promise<number> {
    return this.#records.sizeBytes;
  }

  #keysIn({ gte, lt }: StoreRange): readonly string[] {
    const { keys } = this.#records.view();
    return keys.slice(
      lowerBound(keys, gte.toString('latin1')),
      lowerBound(keys, lt.toString('latin1')),
    );
  }

  /** What was deleted here takes no space, as if its table had been merged at once. */
  async tableBytes(range: StoreRange): Promise<number> {
    const sizeOf = (key: string) => (this.#records.get(key)?.length ?? 0) + RECORD_OVERHEAD_BYTES;
    return this.#keysIn(range).reduce((sum, key) => sum + sizeOf(key), 0);
  }

  /** Every record outside the key bucket has a table of its own. */
  async tables(): Promise<Table[]> {
    const isRevision = (key: string) => key.charCodeAt(0) === BUCKET_PREFIXES.key;
    const { keys } = this.#records.view();
    const revisions = keys.filter(isRevision);
    const groups = keys.filter((key) => !isRevision(key)).map((key) => [key]);
    for (let at = 0; at < revisions.length; at += TABLE_RECORDS) {
      groups.push(revisions.slice(at, at + TABLE_RECORDS));
    }
    return groups.map((group) => ({
      firstKey: Buffer.from(group[0] as string, 'latin1'),
      lastKey: Buffer.from(group.at(-1) as string, 'latin1'),
      sizeBytes: MAX_TABLE_BYTES,
    }));
  }

  /** Vanished records have left tables whose checksums hold. */
  async *checkTables(): AsyncGenerator<CheckProgress> {
    const records = this.#records;
    this.#assertFiles();
    if ([...records.damagedKeys].some((key) => records.get(key) !== undefined)) {
      throw new BackendCorruptError('backend: a block with a wrong checksum');
    }
    yield { checkedBytes: 1, totalBytes: 1 };
  }

  async beginMerge(): Promise<Merge> {
    const ended = new Promise<void>((resolve) => this.#life.later(this.#disk.slownessMs, resolve));
    return { ended };
  }

  /** LevelDB syncs its tables, but nothing may rely on that. */
  async writeTables(): Promise<undefined> {}

  async visitAll({ gte, lt }: StoreRange, visit: RecordVisitor): Promise<void> {
    // The first visit only looks for the last key, and some others for single records.
    const isLoading = gte[0] === BUCKET_PREFIXES.key && lt.length === 1 && this.#keyVisits++ > 0;
    if (isLoading) await this.#disk.whenLoaded(this.#life);
    visitRange(this.#records.view(), { gte, lt }, visit);
  }

  async freeSpaceFor(work: Work): Promise<number> {
    return freeSpaceFor(work, {
      freeBytes: this.#disk.freeBytesNow(),
      sizeBytes: this.#disk.sizeBytes,
    });
  }

  async needsReopening(): Promise<boolean> {
    return this.#disk.hasLongManifest();
  }

  /** Only its duration matters to the others. */
  async reopen(): Promise<void> {
    await new Promise<void>((resolve) => this.#life.later(10 * this.#disk.slownessMs, resolve));
  }

  /** Some file systems have no links, so that a state is read through the database and sent as bbolt. */
  async prepareFreeze(): Promise<boolean> {
    return !this.#disk.isUnreadable && this.#disk.canLink();
  }

  async freeze(position: SnapshotPosition, deleted = DeletedKeys.NONE): Promise<FrozenFiles> {
    return new SimFrozenFiles(position, this.#records, deleted);
  }

  async close(): Promise<void> {
    if (this.#directory.lockedBy === this.#life) this.#directory.lockedBy = undefined;
  }
}
