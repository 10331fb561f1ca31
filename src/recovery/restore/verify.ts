import { backendDirectory } from '../../base/layout.js';
import { RestoreError } from '../../server/errors.js';
import {
  assertNoDamageNoted,
  type CheckProgress,
  checkStore,
} from '../../storage/backend/index.js';
import { nodeDisk } from '../../storage/disk.js';

/**
 * Verifies the tables of a member's store, one in each step. It changes nothing, so the member may run.
 * @throws RestoreError if there is no store, BackendCorruptError
 */
export async function* verifyStore(dataDir: string): AsyncGenerator<CheckProgress> {
  const path = backendDirectory(dataDir);
  if (!(await nodeDisk.exists(path))) {
    throw new RestoreError(`${dataDir} is not the data directory of a kvorum: ${path} is missing`);
  }
  yield* checkStore(nodeDisk, path);
  await assertNoDamageNoted(nodeDisk, path);
}
