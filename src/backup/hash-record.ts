/** Hashes of the live store, saved so that a rehearsal of a restore can be compared with them. */

import { dirname } from 'node:path';
import { DamageError } from './errors.js';
import { type BackupFile, sortable } from './file-names.js';
import type { StoreHash } from './source.js';
import type { BackupStorage } from './storage/storage.js';

const NAME = /^[0-9a-f]+\/([0-9TZ.]+)\/(\d{16})\/hash-(\d{16})\.json$/;
/** A record has a tenth of this. */
const MAX_RECORD_BYTES = 1024;

/** The store had this hash after some entry between the full backup of its directory and `index`. */
export interface HashRecord extends StoreHash {
  readonly index: number;
}

type HashFile = Pick<BackupFile, 'name' | 'timeline' | 'directory' | 'index'>;

/** Undefined if it is another file. */
export function parseHashName(name: string): HashFile | undefined {
  const [, timeline, directory, index] = NAME.exec(name) ?? [];
  if (timeline === undefined) return undefined;
  return { name, timeline, directory: Number(directory), index: Number(index) };
}

export async function writeHash(
  storage: BackupStorage,
  full: BackupFile,
  { index, hash, hashRevision, compactRevision }: HashRecord,
): Promise<void> {
  const bytes = Buffer.from(`${JSON.stringify({ hash, hashRevision, compactRevision })}\n`);
  await storage.write(`${dirname(full.name)}/hash-${sortable(index)}.json`, [bytes], bytes.length);
}

/**
 * The newest hash between a full backup and an entry; undefined if none was recorded.
 * @throws DamageError
 */
export async function readNewestHash(
  storage: BackupStorage,
  full: BackupFile,
  lastIndex: number,
): Promise<HashRecord | undefined> {
  const directory = dirname(full.name);
  let newest: HashFile | undefined;
  for await (const name of storage.list(directory)) {
    // Hashes come before the segments.
    if (name > `${directory}/i`) break;
    const file = parseHashName(name);
    if (file !== undefined && file.index <= lastIndex) newest = file;
  }
  if (newest === undefined) return undefined;
  let text = '';
  for await (const block of storage.read(newest.name)) {
    text += block.toString();
    if (text.length > MAX_RECORD_BYTES) break;
  }
  const hash = parseHash(text);
  if (hash === undefined) throw new DamageError(`${newest.name} is damaged`);
  return { ...hash, index: newest.index };
}

function parseHash(text: string): StoreHash | undefined {
  try {
    const { hash, hashRevision, compactRevision }: StoreHash = JSON.parse(text);
    const isValid = [hash, hashRevision, compactRevision].every(Number.isInteger);
    return isValid ? { hash, hashRevision, compactRevision } : undefined;
  } catch {
    return undefined;
  }
}
