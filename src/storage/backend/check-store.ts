import { join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import { silentLogger } from '../../base/logger.js';
import type { Disk } from '../disk.js';
import { Backend } from './backend.js';
import { formatOf } from './format.js';
import { DryRunDisk } from './leveldb/dry-run.js';
import { type CheckProgress, checkDirectory, visitTables } from './leveldb/index.js';
import { FIRST_SPLIT_FORMAT, OldStoreError } from './old-store/layout.js';
import { readOldStore } from './old-store/read.js';
import type { SnapshotPosition } from './scan.js';

/**
 * Verifies the tables of a store of any format, one of the revisions in each step. The store may be in use.
 * @throws BackendCorruptError, BackendFormatError
 */
export async function* checkStore(disk: Disk, path: string): AsyncGenerator<CheckProgress> {
  yield* checkDirectory(disk, path);
  const format = await formatOf(path, {
    visitAll: ({ gte, lt }, visit) => visitTables(disk, path, { from: gte, below: lt }, visit),
  });
  if (format < FIRST_SPLIT_FORMAT) return;
  for await (const _ of checkDirectory(disk, join(path, METADATA_DIRECTORY)));
}

/**
 * Opens a store as a start does and counts its records, but changes no file. Resolves to its last entry. The result
 * means nothing if the store was written to meanwhile.
 * @throws BackendCorruptError, BackendFormatError
 */
export async function checkOpening(
  path: string,
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
): Promise<SnapshotPosition> {
  const dependencies = { disk: new DryRunDisk(disk), clock, logger: silentLogger };
  try {
    await using backend = await Backend.openAsItIs({ path }, dependencies);
    await backend.visitAll('key', () => {});
    return { consistentIndex: backend.consistentIndex, term: backend.consistentTerm };
  } catch (error) {
    if (!(error instanceof OldStoreError)) throw error;
    return await readOldStore(path, { ...dependencies, disk }, { take() {} });
  }
}
