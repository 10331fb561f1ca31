/** Gives a database a manifest of our own. */
import { join } from 'node:path';
import { writeBlocks, writeSmallFile } from '../../write-blocks.js';
import { encodeManifest, type Manifest, ManifestReader, type TableFile } from './manifest.js';
import { tableName } from './table-cursor.js';

const digits = (number: number): string => String(number).padStart(6, '0');

/** The names and contents of the files that make a database of these tables and nothing else. */
export function manifestFiles(files: Manifest): [string, Buffer][] {
  const tables = files.levels.flat();
  const number = tables.reduce((highest, table) => Math.max(highest, table.number), 1) + 1;
  const name = `MANIFEST-${digits(number)}`;
  return [
    [name, encodeManifest({ ...files, logNumber: number + 1 }, number + 2)],
    [`${digits(number + 1)}.log`, Buffer.alloc(0)],
    ['CURRENT', Buffer.from(`${name}\n`)],
  ];
}

/** A number above those of all files of a closed database. */
async function unusedNumber(manifest: ManifestReader): Promise<number> {
  const { logNumber = 0 } = (await manifest.read()) ?? {};
  const names = await manifest.disk.readDirectory(manifest.path);
  const numberOf = (name: string): number => Number(/^(?:MANIFEST-)?(\d+)/.exec(name)?.[1] ?? 0);
  return names.reduce((highest, name) => Math.max(highest, numberOf(name)), logNumber) + 1;
}

/** Makes these the files of a closed database. A crash leaves the old manifest or the new one. */
export async function replaceManifest(manifest: ManifestReader, files: Manifest): Promise<void> {
  const { disk, path } = manifest;
  const number = await unusedNumber(manifest);
  const old = manifest.position.file;
  const name = `MANIFEST-${digits(number)}`;
  const file = await disk.open(join(path, name), 'create');
  await writeBlocks(file, [encodeManifest(files, number + 1)]).finally(() => file.close());
  // `CURRENT` must not become durable before the names of the manifest and its tables.
  await disk.syncDirectory(path);
  await writeSmallFile(disk, join(path, 'CURRENT'), `${name}\n`);
  await disk.remove(old);
}

/**
 * Moves the tables of the closed database at `source` into this one, which does not list them yet. The returned function
 * makes them its only content. The logs of `source` must be empty.
 */
export async function adoptTables(
  manifest: ManifestReader,
  source: string,
): Promise<() => Promise<void>> {
  const { disk, path } = manifest;
  const files = (await new ManifestReader(disk, source).read()) as Manifest;
  const logNumber = await unusedNumber(manifest);
  const moved = (table: TableFile): TableFile => ({ ...table, number: logNumber + table.number });
  for (const table of files.levels.flat())
    await disk.rename(join(source, tableName(table)), join(path, tableName(moved(table))));
  await using _log = await disk.open(join(path, `${digits(logNumber)}.log`), 'create');
  const levels = files.levels.map((tables) => tables.map(moved));
  return () => replaceManifest(manifest, { ...files, logNumber, levels });
}
