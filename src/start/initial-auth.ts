/**
 * `--initial-root-password-file`: enables authentication in the store from which the initial
 * members begin, so the cluster is never open. No password matches root yet;
 * `server/services/root-password/initial.ts` sets it.
 */
import { enablingRecords } from '../auth/index.js';
import { timeName } from '../backup/index.js';
import { layoutOf } from '../base/layout.js';
import { bootstrapStore, changeStore } from '../recovery/directory/bootstrap-store.js';
import { NewMember } from '../recovery/directory/new-member.js';
import { readInitialPassword } from '../server/services/root-password/initial.js';
import { initialClusterOf } from '../server/state/initial-cluster.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import type { Start } from './context.js';
import { EMPTY_ORIGIN, originWithAuth } from './facts.js';

/**
 * Enables authentication in the state that an initial member has prepared, and returns the origin
 * of the result.
 * @throws BootstrapError if root needs a password, and the file has none
 */
export async function enableInitialAuth(origin: string, start: Start): Promise<string> {
  const { options, layout, disk, clock, logger } = start;
  const dataDir = layout.initialRestore;
  const tools = { disk, clock, logger };
  if (origin === EMPTY_ORIGIN) {
    const empty = { cluster: initialClusterOf(options), revision: 0, revisionBump: 0 };
    await NewMember.build({ dataDir, walDir: '' }, disk, (member) =>
      bootstrapStore(member, empty, tools),
    );
    // An empty cluster does not continue earlier backups, so it begins a lineage of its own
    // (`backup/lineage.ts`).
    await writeSmallFile(disk, layoutOf(dataDir).lineageFile, timeName(clock.unixMs()));
  }
  await changeStore(layoutOf(dataDir).backendPath, tools, async (backend) => {
    const records = enablingRecords(backend);
    if (records.length === 0)
      logger.info('the restored data has authentication on, and keeps its users and passwords');
    // Check the file now: with an unusable one, nobody could log in to the new cluster.
    else await readInitialPassword(options.initialRootPasswordFile ?? '', disk);
    for (const { bucket, key, value } of records) if (value) backend.put(bucket, key, value);
    backend.closeGroup();
  });
  return originWithAuth(origin);
}
