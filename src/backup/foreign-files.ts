/** Distinguishes a location without any saved data from one whose files are not understood. */
import { skipDamage } from './errors.js';
import { parseFileName } from './file-names.js';
import type { BackupStorage } from './storage/storage.js';

/** Each text file costs a read. Beyond this number, they count as unknown data. */
const MAX_NOTES = 100;
/** Enough to distinguish text from an archive or a database. */
const HEAD_BYTES = 512;

/** Files of a timeline that hold no data: its lineage, writers, hashes, and what was never completed. */
const OF_TIMELINE = /^[0-9a-f]+\/[0-9TZ.]+\/\d{16}\/(?:line-|by-|who-|hash-|.*\.part$)/;
/** The records of a witness, which may share the location. */
const OF_WITNESS = /(?:^|\/)(?:witness|probe-[0-9a-f]+)(?:\.\d{15}[^/]*)?$/;
/** Hidden files, and the objects that stand for directories in S3. */
const OF_VOLUME = /(?:^|\/)(?:\.|$)/;
/** Text that may hold data: an export or other JSON, or an encrypted file in armor. */
const DATA_AS_TEXT = /^\s*(?:[{[]|-----BEGIN)/;

export interface ForeignFiles {
  /** Empty files and plain text, such as a README. */
  readonly notes: readonly string[];
  /** The first other file; undefined if there is none. */
  readonly unknown: string | undefined;
}

/**
 * Looks at all files of a storage that are not part of a backup.
 * @throws the storage's error: a file that cannot be read may be anything
 */
export async function findForeignFiles(storage: BackupStorage): Promise<ForeignFiles> {
  const notes: string[] = [];
  for await (const name of storage.listAll?.('') ?? []) {
    if (parseFileName(name.replace(/\.enc$/, '')) !== undefined) continue;
    if ([OF_TIMELINE, OF_WITNESS, OF_VOLUME].some((own) => own.test(name))) continue;
    const head = (await readHead(storage, name).catch(skipDamage)) ?? '';
    const isNote = !/[^\P{Cc}\t\r\n]/u.test(head) && !DATA_AS_TEXT.test(head);
    if (!isNote || notes.length === MAX_NOTES) return { notes, unknown: name };
    notes.push(name);
  }
  return { notes, unknown: undefined };
}

async function readHead(storage: BackupStorage, name: string): Promise<string> {
  for await (const block of storage.read(name)) return block.toString('utf8', 0, HEAD_BYTES);
  return '';
}
