/**
 * This directory has all that kvorum knows of the data formats before today's.
 *
 * | format | written by | layout |
 * |---|---|---|
 * | 0 | early 0.1.0 | One LevelDB. Records are bare, and their count is an estimate or missing |
 * | 1 | 0.1.0 | The same, with the number of the format |
 * | 2 | late 0.1.0, 0.2.0 | One LevelDB. Each record has a checksum |
 *
 * Such a store is copied into a new one (`migrate.ts`). Up to 0.6.0, a store was migrated in place and while it was
 * in use. That can have left work behind in a store of format 2 or 3 (`leftovers.ts`).
 */
import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../../base/layout.js';
import type { Disk } from '../../disk.js';
import { LEAVES_FREE_BYTES } from '../../space-budget.js';
import { localKey } from '../buckets.js';
import { BackendError } from '../errors.js';
import { SCRATCH } from '../level-start.js';
import { LINKED } from '../leveldb/linked-logs.js';

/** From this format on, the metadata has a database of its own. */
export const FIRST_SPLIT_FORMAT = 3;
/**
 * Exists in a store that was migrated in place from format 0 or 1, whose count is therefore not exact. Its value
 * is the key from which on revisions are still bare; it is empty when none is.
 */
export const BARE_FROM_KEY = localKey('bare-from');
/** The directory of the copy, within the store's. */
export const COPY = join(SCRATCH, 'copy');
/** The checksum, and what LevelDB adds to a record. */
export const RECORD_OVERHEAD_BYTES = 24;
/** What a start writes before it looks at the free space. */
const START_BYTES = 256 << 10;
/** The tag of protobuf's first field. It differs in every bit from the marker of a checksum. */
const BARE_MARKER = 0x0a;

/** Whether a value of the key bucket was written before there were checksums. A restore writes an empty one. */
export const isBare = (source: Uint8Array, start = 0, end = source.length): boolean =>
  start === end || source[start] === BARE_MARKER;

/** The store must be migrated before it can be opened. */
export class OldStoreError extends BackendError {
  override readonly name = 'OldStoreError';

  constructor(path: string) {
    super(`backend: ${path} has an earlier data format`);
  }
}

/** The disk is too full to migrate the store. */
export class BackendSpaceError extends BackendError {
  override readonly name = 'BackendSpaceError';

  constructor(path: string, writtenBytes: number, cause?: unknown) {
    const neededBytes = writtenBytes + LEAVES_FREE_BYTES.rescue + START_BYTES;
    super(
      `backend: not enough free disk space to migrate ${path}: that needs ${neededBytes} bytes (${Math.ceil(neededBytes / 2 ** 20)} MiB). Nothing is lost: free that much, or enlarge the volume`,
      { cause },
    );
  }
}

/**
 * Call it before LevelDB opens the directory. Early 0.1.0 has left versions of one key in two tables of a level. If
 * LevelDB merges only the first of them, the older version is back.
 * @throws OldStoreError
 */
export async function assertNotOneDatabase(disk: Disk, path: string): Promise<void> {
  // Linked logs must be taken over first, or the next start would write them into the copy.
  if (await disk.exists(join(path, LINKED))) return;
  if (await disk.exists(join(path, COPY))) throw new OldStoreError(path);
  if (await disk.exists(join(path, METADATA_DIRECTORY))) return;
  // A new store gets its metadata before its first record.
  for (const name of await disk.readDirectory(path)) {
    if (/\.(ldb|log)$/.test(name) && (await disk.fileSizeBytes(join(path, name))) > 0)
      throw new OldStoreError(path);
  }
}
