/** Opens LevelDB, and first puts right what a crash, a long run or an earlier version has left in its files. */
import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { Disk } from '../disk.js';
import { reserveDirectory } from '../file-locks.js';
import { roomIn } from '../free-bytes.js';
import {
  type Database,
  type DatabaseDependencies,
  type DatabaseOptions,
  hasDatabases,
} from './database.js';
import { BackendError, BackendLockedError } from './errors.js';
import { FrozenTables } from './frozen-tables.js';
import { LevelDatabase } from './level-database.js';
import { assertUnlocked, FIRST_KEY, type LevelStore, openLevel } from './level-store.js';
import {
  checkBeforeOpening,
  HeldLogs,
  type KeyState,
  listLogs,
  type Manifest,
  ManifestReader,
  repairLogs,
  repairManifest,
  tableName,
} from './leveldb/index.js';
import { OLD_LAYOUTS } from './old-layouts.js';

const { splitKeys, longManifest, wideTables, overlappingTables } = OLD_LAYOUTS;

/** What the manual asks for. It is too little if format 2 was killed with many tables in level 0. */
const USUAL_ROOM_MIB = 64;
/** The directory in which new files are prepared. */
const SCRATCH = 'rewriting';

/** See `OpenDatabase`. */
export async function openLevelDatabase(
  options: DatabaseOptions,
  dependencies: DatabaseDependencies,
): Promise<Database> {
  const { disk, logger, clock } = dependencies;
  await disk.makeDirectory(options.path);
  await assertNotInUse(options.path, disk);
  const manifest = new ManifestReader(disk, options.path);
  // All other steps rely on it.
  await repairManifest(manifest, logger);
  await checkBeforeOpening(manifest);
  await repairLogs(manifest, logger);
  await FrozenTables.removeLeft({ disk, path: options.path });
  await disk.removeTree(join(options.path, SCRATCH));
  await removeUnlisted(manifest);
  // Look before LevelDB can merge anything.
  const split = await splitKeys.find(manifest);
  const isTidy = await tidy(manifest, options, dependencies);
  let store = await openWithLogs(manifest, options, dependencies, split);
  // Its logs have become tables, which may need cuts as well.
  const isUntidy = async (): Promise<boolean> =>
    wideTables.isIn((await manifest.read()) as Manifest) ||
    (await overlappingTables.isIn(manifest));
  const looks = isTidy && options.keepsTablesApart === true;
  if (looks && (await isUntidy().catch((error: unknown) => closeAndThrow(store, error)))) {
    await store.close();
    await tidy(manifest, options, dependencies);
    if (await overlappingTables.isIn(manifest)) {
      logger.info('rewriting the overlapping tables of the store, because its disk is small', {
        path: options.path,
      });
      await whileLocked(manifest, (scratch) => overlappingTables.repair(manifest, scratch));
    }
    store = await openLevel(options, { mustExist: true, disk });
  }
  return new LevelDatabase(store, manifest, options, clock);
}

/**
 * Throws BackendLockedError if another process has the store open. That one releases each of its two locks for a moment
 * from time to time, but never both. A simulated disk has no other processes.
 */
export async function assertNotInUse(path: string, disk: Disk): Promise<void> {
  if (hasDatabases(disk)) return;
  for (const directory of [path, join(path, METADATA_DIRECTORY)]) {
    if (await disk.exists(directory)) await assertUnlocked(directory, disk);
  }
}

async function openWithLogs(
  manifest: ManifestReader,
  options: DatabaseOptions,
  { disk, logger }: DatabaseDependencies,
  split: readonly KeyState[],
): Promise<LevelStore> {
  const isNew = !(await disk.exists(join(options.path, 'CURRENT')));
  const logs = new HeldLogs(manifest);
  await logs.hold();
  const store = await openLevel(options, { mustExist: !isNew, disk }).catch(
    async (error: unknown) => {
      await logs.release();
      throw error;
    },
  );
  try {
    // LevelDB has created its files, but a power failure could still bring back an earlier `CURRENT`.
    if (isNew) await disk.syncDirectory(options.path);
    if (await logs.complete(store)) {
      // Without a `LOG`, that was only a precaution. On Windows, LevelDB writes none if the path is not ASCII.
      const level = (await disk.exists(join(options.path, 'LOG'))) ? 'warn' : 'info';
      logger[level]("backend: the last records were written again from LevelDB's logs");
      await moveToTables(store, manifest);
    }
    if (split.length > 0) {
      await splitKeys.repair(store, manifest, split);
      await moveToTables(store, manifest);
    }
  } catch (error) {
    await closeAndThrow(store, error);
  }
  return store;
}

async function closeAndThrow(store: LevelStore, error: unknown): Promise<never> {
  await store.close();
  return store.rethrow(error);
}

/** Shortens a long manifest, and cuts wide tables. Resolves to false if there was no room for all cuts. */
async function tidy(
  manifest: ManifestReader,
  options: DatabaseOptions,
  { logger }: DatabaseDependencies,
): Promise<boolean> {
  const files = await manifest.read();
  if (files === undefined) return true;
  const isLong = longManifest.isIn(manifest, files);
  const isWide = options.keepsTablesApart === true && wideTables.isIn(files);
  if (!isLong && !isWide) return true;
  return await whileLocked(manifest, async (scratch) => {
    const fields = { path: manifest.path };
    if (isLong) await longManifest.repair(manifest, (await manifest.read()) as Manifest);
    if (!isWide) return true;
    logger.info(
      'cutting wide tables of the store, so that a rewrite needs little free space',
      fields,
    );
    const neededBytes = await wideTables.repair(manifest, scratch);
    if (neededBytes === 0) return true;
    const needed = `${Math.max(USUAL_ROOM_MIB, Math.ceil(neededBytes / 2 ** 20))} MiB`;
    logger.warn(
      `not enough free disk space to cut the wide tables of the store: make ${needed} free, and restart the member`,
      fields,
    );
    return false;
  });
}

/**
 * Holds the lock of a closed database. Node.js cannot lock files, so an empty LevelDB in a scratch directory takes it,
 * through a second name of the file `LOCK`.
 */
async function whileLocked<T>(
  { disk, path }: ManifestReader,
  work: (scratch: string) => Promise<T>,
): Promise<T> {
  const release = await reserveDirectory(path);
  if (release === undefined)
    throw new BackendLockedError(`backend: ${path} is in use by this process`);
  const scratch = join(path, SCRATCH);
  try {
    await disk.makeDirectory(scratch);
    // Without links, the lock keeps out only those that do the same work.
    await disk.link(join(path, 'LOCK'), join(scratch, 'LOCK')).catch(() => {});
    const holder = await openLevel({ path: scratch, cacheSizeBytes: 0 }, { disk });
    return await work(scratch).finally(() => holder.close().then(() => disk.removeTree(scratch)));
  } finally {
    release();
  }
}

/**
 * Removes tables of interrupted merges. LevelDB does that too, but only after it has written its logs to new tables. If the
 * disk is full because of these files, it never gets that far.
 */
async function removeUnlisted(manifest: ManifestReader): Promise<void> {
  const { disk, path } = manifest;
  if ((await roomIn(disk, path, 'besideReader')) >= 0) return;
  const files = await manifest.read();
  const listed = new Set(files?.levels.flat().map(tableName));
  const names = await disk.readDirectory(path);
  // Without one of them, the manifest is damaged, and may not list what is needed.
  if (listed.size === 0 || ![...listed].every((name) => names.includes(name))) return;
  for (const name of names) {
    if (name.endsWith('.ldb') && !listed.has(name)) await disk.remove(join(path, name));
  }
}

/** Every manual compaction in LevelDB starts by writing the memtable. This one has nothing else to do. */
function writeMemtable(store: Pick<LevelStore, 'compactRange'>): Promise<void> {
  return store.compactRange(FIRST_KEY, FIRST_KEY);
}

/**
 * Makes sure that all records are in tables, from which the start reads. LevelDB does not report if it fails, for example
 * because it has too many open files. Throws {@link BackendError}.
 */
export async function moveToTables(
  store: Pick<LevelStore, 'compactRange'>,
  manifest: ManifestReader,
): Promise<void> {
  const logs = await listLogs(manifest.disk, manifest.path);
  await writeMemtable(store);
  const { logNumber = 0 } = (await manifest.read()) ?? {};
  if (logs.every(({ number }) => number < logNumber)) return;
  throw new BackendError('backend: LevelDB has not written its newest records to tables');
}
