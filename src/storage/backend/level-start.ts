/** Opens LevelDB, and first puts right what a crash or a long run has left in its files. */
import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { Disk } from '../disk.js';
import { reserveDirectory } from '../file-locks.js';
import { freeSpaceIn } from '../free-bytes.js';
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
  LinkedLogs,
  listLogs,
  type Manifest,
  ManifestReader,
  repairLogs,
  repairManifest,
  replaceManifest,
  tableName,
} from './leveldb/index.js';

/** LevelDB holds every table of its manifest in memory while it opens, also those that are gone. */
export const LONG_MANIFEST_BYTES = 2 << 20;
/** More than the manifest needs for a table of revisions. */
const MANIFEST_BYTES_PER_TABLE = 128;
/** The directory that exists during {@link whileLocked}. */
export const SCRATCH = 'rewriting';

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
  if ((await freeSpaceIn(disk, options.path, 'besideReader')) < 0) await removeUnlisted(manifest);
  await shortenLongManifest(manifest);
  const store = await openWithLogs(manifest, options, dependencies);
  return new LevelDatabase(store, manifest, options, clock);
}

/**
 * Throws BackendLockedError if another process has the store open. That one releases each of its two locks for a moment
 * from time to time, but never both. A simulated disk has no other processes.
 */
export async function assertNotInUse(path: string, disk: Disk): Promise<void> {
  if (hasDatabases(disk)) return;
  for (const directory of [path, join(path, METADATA_DIRECTORY), join(path, SCRATCH)]) {
    if (await disk.exists(directory)) await assertUnlocked(directory, disk);
  }
}

async function openWithLogs(
  manifest: ManifestReader,
  options: DatabaseOptions,
  { disk, logger }: DatabaseDependencies,
): Promise<LevelStore> {
  const isNew = !(await disk.exists(join(options.path, 'CURRENT')));
  const logs = new LinkedLogs(manifest);
  await logs.link();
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
  } catch (error) {
    await store.close();
    store.rethrow(error);
  }
  return store;
}

/** Without hard links, the manifest grows for a whole run. */
async function shortenLongManifest(manifest: ManifestReader): Promise<void> {
  const files = await manifest.read();
  if (files === undefined) return;
  const neededBytes = files.levels.flat().length * MANIFEST_BYTES_PER_TABLE;
  if (manifest.position.validBytes <= neededBytes + LONG_MANIFEST_BYTES) return;
  await whileLocked(manifest, async () =>
    replaceManifest(manifest, (await manifest.read()) as Manifest),
  );
}

/**
 * Holds the lock of a closed database. Node.js cannot lock files, so an empty LevelDB in a scratch directory takes it,
 * through a second name of the file `LOCK`.
 */
export async function whileLocked(
  { disk, path }: ManifestReader,
  work: () => Promise<void>,
): Promise<void> {
  const scratch = join(path, SCRATCH);
  const removeScratch = (): Promise<void> => disk.removeTree(scratch);
  // After a failure, the copy of a migration may be all that marks the metadata as stale.
  const fail = async (error: unknown): Promise<never> => {
    if (!(await disk.exists(join(path, METADATA_DIRECTORY)))) await removeScratch();
    throw error;
  };
  if (hasDatabases(disk)) return await work().then(removeScratch, fail);
  const release = await reserveDirectory(path);
  if (release === undefined)
    throw new BackendLockedError(`backend: ${path} is in use by this process`);
  try {
    await disk.makeDirectory(scratch);
    // What a crash has left of that LevelDB may be damaged, and takes space. Its `LOCK` must stay: another process may have it.
    for (const name of await disk.readDirectory(scratch))
      if (/^(CURRENT|MANIFEST|LOG)/.test(name)) await disk.removeTree(join(scratch, name));
    // Without links, the lock keeps out only those that do the same work.
    await disk.link(join(path, 'LOCK'), join(scratch, 'LOCK')).catch(() => {});
    const holder = await openLevel({ path: scratch, cacheSizeBytes: 0 }, { disk });
    const done = work().finally(() => holder.close());
    await done.then(removeScratch, fail);
  } finally {
    release();
  }
}

/**
 * Removes tables of interrupted merges. LevelDB does that too, but only after it has written its logs to new tables. If the
 * disk is full because of these files, it never gets that far.
 */
export async function removeUnlisted(manifest: ManifestReader, isVerified = false): Promise<void> {
  const { disk, path } = manifest;
  const files = await manifest.read();
  const listed = new Set(files?.levels.flat().map(tableName));
  const names = await disk.readDirectory(path);
  // Without one of them, the manifest is damaged, and may not list what is needed.
  if ((listed.size === 0 && !isVerified) || ![...listed].every((name) => names.includes(name)))
    return;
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
