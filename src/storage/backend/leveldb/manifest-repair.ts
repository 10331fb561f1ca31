/**
 * Repairs the manifest of a closed database where LevelDB itself would refuse it although no data is missing:
 *
 * - The disk was full in the middle of an edit. LevelDB then takes no more writes, but a merge that is under
 *   way may still append its edit behind the incomplete one. At the next start, LevelDB ignores an incomplete
 *   edit only at the end of the manifest.
 * - The power failed during the first start. LevelDB does not sync its very first manifest, so `CURRENT` may
 *   name one without content.
 */
import { join } from 'node:path';
import type { Logger } from '../../../base/logger.js';
import type { Disk } from '../../disk.js';
import { BackendCorruptError } from '../errors.js';
import { cutFile, listLogs } from './logs.js';
import type { Manifest, ManifestReader } from './manifest.js';
import { tableName } from './table-cursor.js';

/** The only manifest that LevelDB does not sync. Each time it is opened, it creates one with a higher number. */
const FIRST_MANIFEST = 'MANIFEST-000001';
/**
 * What exists before LevelDB accepts data: the count of starts, the first two manifests, a log, and the directory that
 * holds logs.
 */
const FILES_WITHOUT_DATA =
  /^(STARTS|CURRENT|LOCK|LOG|LOG\.old|MANIFEST-00000[12]|\d+\.(dbtmp|log)|held-logs(\.part)?)$/;

/**
 * Truncates the manifest before the first damaged edit, or removes it if the database never had data. Does
 * nothing if there is no damage. Throws {@link BackendCorruptError}, and changes no file, if data could be
 * lost. Call it before anything else that relies on the manifest.
 */
export async function repairManifest(manifest: ManifestReader, logger: Logger): Promise<void> {
  const { disk, path } = manifest;
  const files = await manifest.read();
  if (files === undefined) return refuseUnlistedTables(disk, path);
  const { file, validBytes } = manifest.position;
  const sizeBytes = await disk.fileSizeBytes(file);
  if (validBytes === sizeBytes && validBytes > 0) return;
  const fields = { path: file, offset: validBytes, sizeBytes };
  if (validBytes > 0 && (await hasAllFiles(disk, path, files))) {
    logger.warn('backend: truncating the damaged manifest of LevelDB', fields);
    await cutFile(disk, file, validBytes);
  } else if (file === join(path, FIRST_MANIFEST) && (await neverHadData(disk, path))) {
    logger.warn('backend: creating LevelDB again, its first start was interrupted', fields);
    await removeFiles(disk, path);
  } else {
    throw new BackendCorruptError(`backend: ${file} is damaged at offset ${validBytes}`);
  }
}

/** Without `CURRENT`, LevelDB would create a new database and delete all tables. */
async function refuseUnlistedTables(disk: Disk, path: string): Promise<void> {
  if (!(await disk.exists(path))) return;
  const table = (await disk.readDirectory(path)).find((name) => name.endsWith('.ldb'));
  if (table === undefined) return;
  throw new BackendCorruptError(`backend: ${path} contains ${table}, but CURRENT is missing`);
}

/**
 * Whether the files from before a damaged edit still exist. LevelDB removes a merged table or a log once an
 * edit has replaced it, and removes nothing after an edit has failed. So if all are there, later edits contain
 * no other data. The log matters most: without it, a later edit may list a table with its records.
 */
async function hasAllFiles(disk: Disk, path: string, files: Manifest): Promise<boolean> {
  const names = new Set(await disk.readDirectory(path));
  const logs = await listLogs(disk, path);
  return (
    logs.some((log) => log.number === files.logNumber) &&
    files.levels.flat().every((table) => names.has(tableName(table)))
  );
}

/**
 * Whether the first start of this database was interrupted before it had data. `CURRENT` must name the first
 * manifest: the next one replaces it during the first start, and this is durable before LevelDB lists a table
 * and before the store syncs any data, because both sync the directory.
 */
async function neverHadData(disk: Disk, path: string): Promise<boolean> {
  for (const name of await disk.readDirectory(path)) {
    if (!FILES_WITHOUT_DATA.test(name)) return false;
    if (name.endsWith('.log') && (await disk.fileSizeBytes(join(path, name))) > 0) return false;
  }
  return true;
}

/** Removes `CURRENT` first: without it, LevelDB creates a new database, whatever else is left. */
async function removeFiles(disk: Disk, path: string): Promise<void> {
  await disk.remove(join(path, 'CURRENT'));
  await disk.syncDirectory(path);
  for (const name of await disk.readDirectory(path)) {
    if (/^MANIFEST-|\.log$/.test(name)) await disk.remove(join(path, name));
  }
}
