/** Keeps damage known across starts, whatever LevelDB makes of the files meanwhile. */
import { join } from 'node:path';
import { DAMAGE_NOTE } from '../../base/layout.js';
import { type Disk, readWholeFile } from '../disk.js';
import { writeBlocks } from '../write-blocks.js';
import type { CheckedDatabase } from './checked-database.js';
import { BackendCorruptError, RecordDamagedError } from './errors.js';

const MAX_NOTE_BYTES = 4096;

async function noteDamage(disk: Disk, directory: string, damage: Error): Promise<void> {
  const file = await disk.open(join(directory, DAMAGE_NOTE), 'create');
  const text = Buffer.from(damage.message).subarray(0, MAX_NOTE_BYTES);
  await writeBlocks(file, [text]).finally(() => file.close());
  await disk.syncDirectory(directory);
}

/** The table that holds the record gives a better message, with the file and the keys. */
export async function noteWithItsTable(
  disk: Disk,
  directory: string,
  damage: BackendCorruptError,
  database: Pick<CheckedDatabase, 'checkTables'>,
): Promise<void> {
  await noteDamage(disk, directory, damage);
  if (!(damage instanceof RecordDamagedError)) return;
  try {
    for await (const _ of database.checkTables({ gte: damage.key, lt: damage.key }));
  } catch (error) {
    if (error instanceof BackendCorruptError) await noteDamage(disk, directory, error);
  }
}

/** @throws BackendCorruptError if damage was noted */
export async function assertNoDamageNoted(disk: Disk, directory: string): Promise<void> {
  const note = join(directory, DAMAGE_NOTE);
  if (!(await disk.exists(note))) return;
  const text = Buffer.from(await readWholeFile(disk, note, MAX_NOTE_BYTES)).toString();
  throw new BackendCorruptError(`${text.trim() || 'backend: damaged'} (noted in ${note})`);
}
