/**
 * `--initial-root-password-file`. Authentication is on in the store with which the founders begin, so
 * the cluster never has a state without it. `../root-password/initial.ts` then sets the password.
 */
import { closingRecords, parsePasswordFile } from '../../auth/index.js';
import { timeName } from '../../backup/index.js';
import { errorText } from '../../base/errors.js';
import { layoutOf } from '../../base/layout.js';
import { type Disk, readWholeFile } from '../../storage/disk.js';
import { writeSmallFile } from '../../storage/write-blocks.js';
import type { Start } from './context.js';
import { BootstrapError } from './directory/errors.js';
import { foundingOf } from './directory/founding.js';
import { NewMember } from './directory/new-member.js';
import { changeStore, refoundStore } from './directory/refound.js';
import { closedOrigin, EMPTY_ORIGIN } from './facts.js';

/** Far more than a password takes in any encoding. */
export const MAX_PASSWORD_FILE_BYTES = 4096;

/** @throws BootstrapError */
export async function readInitialPassword(path: string, disk: Disk): Promise<string> {
  try {
    return parsePasswordFile(await readWholeFile(disk, path, MAX_PASSWORD_FILE_BYTES));
  } catch (error) {
    // Somebody may have given the password itself instead of a path.
    const problem = errorText(error).replace(` '${path}'`, '');
    throw new BootstrapError(`--initial-root-password-file: ${problem}`);
  }
}

/**
 * Switches authentication on in what a founder has prepared, and returns the origin of that.
 * @throws BootstrapError if root needs a password, and the file has none
 */
export async function closePrepared(origin: string, start: Start): Promise<string> {
  const { options, layout, disk, clock, logger } = start;
  const dataDir = layout.initialRestore;
  const tools = { disk, clock, logger };
  if (origin === EMPTY_ORIGIN) {
    const empty = { cluster: foundingOf(options), revision: 0, revisionBump: 0 };
    await NewMember.build({ dataDir, walDir: '' }, disk, (member) =>
      refoundStore(member, empty, tools),
    );
    // Like any empty cluster, it continues nothing that its backup has (`backup/lineage.ts`).
    await writeSmallFile(disk, layoutOf(dataDir).descentFile, timeName(clock.unixMs()));
  }
  await changeStore(layoutOf(dataDir).backendPath, tools, async (backend) => {
    const records = closingRecords(backend);
    if (records.length === 0)
      logger.info('the restored data has authentication on, and keeps its users and passwords');
    // A file that cannot be used must not found a cluster.
    else await readInitialPassword(options.initialRootPasswordFile ?? '', disk);
    for (const { bucket, key, value } of records) if (value) backend.put(bucket, key, value);
    backend.closeGroup();
  });
  return closedOrigin(origin);
}
