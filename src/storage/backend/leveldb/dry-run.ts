/** Lets the code of a start run on a store without changing a file, and without LevelDB or its lock. */
import { basename, join } from 'node:path';
import { silentLogger } from '../../../base/logger.js';
import { type Disk, type DiskFile, type OpenMode, readWholeFile } from '../../disk.js';
import { BUCKET_PREFIXES, DELETED_PREFIX } from '../buckets.js';
import type { Database, DatabaseDisk, DatabaseOptions, Table } from '../database.js';
import { BackendCorruptError, BackendError } from '../errors.js';
import type { StoreBatch, StoreRange } from '../key-value-store.js';
import { LINKED } from './linked-logs.js';
import { listLogs, repairLogs } from './logs.js';
import { type Manifest, ManifestReader } from './manifest.js';
import { repairManifest } from './manifest-repair.js';
import { writesOfLog } from './remains.js';
import { checkTables } from './table-check.js';
import { NewestRecords, type RecordVisitor } from './table-scan.js';
import { walkTables } from './table-walk.js';

/** Remembers which files were truncated, removed or renamed, and discards all other changes. */
export class DryRunDisk implements DatabaseDisk {
  readonly #disk: Disk;
  readonly #sizes = new Map<string, number>();
  readonly #gone = new Set<string>();

  /** Awaited between the steps of a visit. */
  readonly pause: (() => Promise<void>) | undefined;

  constructor(disk: Disk, pause?: () => Promise<void>) {
    this.#disk = disk;
    this.pause = pause;
  }

  readonly openDatabase = ({ path }: DatabaseOptions): Promise<Database> =>
    DryRunDatabase.open(this, path);

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = mode === 'create' ? undefined : await this.#disk.open(path, 'read');
    const limit = (): number => this.#sizes.get(path) ?? Number.MAX_SAFE_INTEGER;
    return {
      write: (_bytes, _sizeBytes, _position, done) => queueMicrotask(() => done(null)),
      writeThrough: (_bytes, _sizeBytes, _position, done) => queueMicrotask(() => done(null)),
      sync: (done) => queueMicrotask(() => done(null)),
      read: async (target, offset, sizeBytes, position) => {
        const allowedBytes = Math.max(0, Math.min(sizeBytes, limit() - position));
        return (await file?.read(target, offset, allowedBytes, position)) ?? 0;
      },
      truncate: async (sizeBytes) => void this.#sizes.set(path, sizeBytes),
      sizeBytes: async () => Math.min((await file?.sizeBytes()) ?? 0, limit()),
      close: async () => file?.close(),
      [Symbol.asyncDispose]: async () => file?.[Symbol.asyncDispose](),
    };
  }

  async exists(path: string): Promise<boolean> {
    return !this.#gone.has(path) && (await this.#disk.exists(path));
  }

  async fileSizeBytes(path: string): Promise<number> {
    return this.#sizes.get(path) ?? (await this.#disk.fileSizeBytes(path));
  }

  async readDirectory(path: string): Promise<string[]> {
    const names = await this.#disk.readDirectory(path);
    return names.filter((name) => !this.#gone.has(join(path, name)));
  }

  writtenUnixMs(path: string): Promise<number | undefined> {
    return this.#disk.writtenUnixMs(path);
  }

  freeBytes(path: string): Promise<number> {
    return this.#disk.freeBytes(path);
  }

  isLocked(path: string): Promise<boolean> {
    return this.#disk.isLocked(path);
  }

  async remove(path: string): Promise<void> {
    this.#gone.add(path);
  }

  removeTree(path: string): Promise<void> {
    return this.remove(path);
  }

  rename(from: string): Promise<void> {
    return this.remove(from);
  }

  async makeDirectory(): Promise<void> {}

  async link(): Promise<void> {}

  async moveDatabase(): Promise<void> {}

  async syncDirectory(): Promise<void> {}
}

/** What `ManifestReader` accepts, but LevelDB does not (`VersionSet::Recover` in its db/version_set.cc). */
async function refuseLikeLevelDb(manifest: ManifestReader, files: Manifest): Promise<void> {
  const current = join(manifest.path, 'CURRENT');
  const name = basename(manifest.position.file);
  const text = Buffer.from(await readWholeFile(manifest.disk, current, 4096)).toString('latin1');
  if (text !== `${name}\n`) throw new BackendCorruptError(`backend: ${current} is damaged`);
  // Only the manifest of a new database names no log.
  if (files.logNumber === 0 && name !== 'MANIFEST-000001')
    throw new BackendCorruptError(`backend: ${manifest.position.file} is incomplete`);
}

const unsupported = (): never => {
  throw new BackendError('backend: a dry run can only open a store and visit its records');
};

/** What LevelDB would find in its files. Writes stay in memory. */
class DryRunDatabase implements Database {
  readonly #disk: DryRunDisk;
  readonly #manifest: ManifestReader;
  /**
   * By latin1 key: the records of the logs, which replace those of the tables, and all from the bucket `meta`
   * on, which a start reads one by one. No value stands for a deletion.
   */
  readonly #records = new Map<string, Buffer | undefined>();
  readonly getMany = unsupported;
  readonly view = unsupported;
  readonly reopen = unsupported;
  readonly beginMerge = unsupported;
  readonly freeze = unsupported;

  private constructor(disk: DryRunDisk, manifest: ManifestReader) {
    this.#disk = disk;
    this.#manifest = manifest;
  }

  /** The steps of `openLevelDatabase`, without the check of the tables. @throws BackendCorruptError */
  static async open(disk: DryRunDisk, path: string): Promise<Database> {
    const manifest = new ManifestReader(disk, path);
    await repairManifest(manifest, silentLogger);
    await repairLogs(manifest, silentLogger);
    const database = new DryRunDatabase(disk, manifest);
    const files = await manifest.read();
    if (files === undefined) return database;
    await refuseLikeLevelDb(manifest, files);
    await database.#loadTables();
    const linked = join(path, LINKED);
    const logs = (await listLogs(disk, path)).filter(({ number }) => number >= files.logNumber);
    for (const log of [
      ...logs.map(({ name }) => join(path, name)),
      ...(await listLogs(disk, linked)).map(({ name }) => join(linked, name)),
    ]) {
      for await (const writes of writesOfLog(disk, log)) {
        for (const { key, value } of writes ?? [])
          database.#records.set(key.toString('latin1'), value);
      }
    }
    return database;
  }

  async #loadTables(): Promise<void> {
    for (let prefix: number = BUCKET_PREFIXES.meta; prefix <= DELETED_PREFIX; prefix++) {
      const range = { gte: Buffer.from([prefix]), lt: Buffer.from([prefix + 1]) };
      await this.#visitTables(range, (key, source, start, end) => {
        const name = String.fromCharCode(prefix) + key.toString('latin1');
        this.#records.set(name, Buffer.from(source.subarray(start, end)));
      });
    }
  }

  async #visitTables({ gte, lt }: StoreRange, visit: RecordVisitor): Promise<void> {
    const bounds = { from: gte, below: lt };
    for await (const _ of walkTables(this.#manifest, bounds, new NewestRecords(visit)))
      await this.#disk.pause?.();
  }

  getSync(key: Buffer): Buffer | undefined {
    if ((key[0] as number) < BUCKET_PREFIXES.meta) unsupported();
    return this.#records.get(key.toString('latin1'));
  }

  /** In ascending order. */
  #recordsIn(range: StoreRange): [key: Buffer, value: Buffer | undefined][] {
    const [gte, lt] = [range.gte.toString('latin1'), range.lt.toString('latin1')];
    return [...this.#records]
      .filter(([name]) => name >= gte && name < lt)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, value]) => [Buffer.from(name, 'latin1'), value]);
  }

  async visitAll(range: StoreRange, visit: RecordVisitor): Promise<void> {
    const waiting = this.#recordsIn(range)
      .map(([key, value]) => ({ key: key.subarray(1), value }))
      .reverse();
    /** Visits the waiting records up to a key; returns whether that key was among them. */
    const visitUpTo = (last?: Buffer): boolean => {
      for (let next = waiting.at(-1); next !== undefined; next = waiting.at(-1)) {
        const order = last === undefined ? -1 : next.key.compare(last);
        if (order > 0) break;
        waiting.pop();
        if (next.value !== undefined) visit(next.key, next.value, 0, next.value.length);
        if (order === 0) return true;
      }
      return false;
    };
    await this.#visitTables(range, (key, source, start, end) => {
      if (!visitUpTo(key)) visit(key, source, start, end);
    });
    visitUpTo();
  }

  batch(): StoreBatch {
    return {
      put: (key, value) => this.#records.set(key.toString('latin1'), Buffer.from(value)),
      del: (key) => this.#records.set(key.toString('latin1'), undefined),
      write: async () => {},
    };
  }

  checkTables(range?: StoreRange): ReturnType<Database['checkTables']> {
    return checkTables(this.#manifest, range);
  }

  async tables(): Promise<Table[]> {
    return [];
  }

  async sizeBytes(): Promise<number> {
    return 0;
  }

  async tableBytes(): Promise<number> {
    return 0;
  }

  async freeSpaceFor(): Promise<number> {
    return Number.POSITIVE_INFINITY;
  }

  async needsReopening(): Promise<boolean> {
    return false;
  }

  async prepareFreeze(): Promise<boolean> {
    return false;
  }

  async writeTables(): Promise<undefined> {}

  async sync(): Promise<void> {}

  async close(): Promise<void> {}
}
