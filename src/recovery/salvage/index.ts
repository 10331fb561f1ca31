import { createHash } from 'node:crypto';
import { dirname, join } from 'node:path';
import { DATABASE } from '../../base/layout.js';
import { RestoreError } from '../../server/errors.js';
import { DatabaseSnapshot } from '../../server/snapshots/database-snapshot.js';
import { initialClusterOf } from '../../server/state/initial-cluster.js';
import type { Backend } from '../../storage/backend/index.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import type { ReplayDependencies } from '../backup/replay.js';
import { bootstrapStore, changeStore } from '../directory/bootstrap-store.js';
import { checkRestoreTargets, NewMember } from '../directory/new-member.js';
import type { RestoreOptions } from '../restore/restore-snapshot.js';
import { salvageCommand } from '../restore/snapshot-file.js';
import { Salvage, type Salvaged, type SalvageOptions } from './salvage.js';

/**
 * Writes what is readable in a member's directory as a snapshot file. The file appears when it is complete.
 * @throws RestoreError, or the disk's error
 */
export async function salvageSnapshot(
  snapshotPath: string,
  options: SalvageOptions,
  dependencies: ReplayDependencies,
): Promise<Omit<Salvaged, 'backendPath'>> {
  const { disk } = dependencies;
  // It may be the last good copy.
  if (await disk.exists(snapshotPath))
    throw new RestoreError(`${snapshotPath} exists: name another file`);
  const work = `${snapshotPath}.salvaging`;
  await disk.removeTree(work);
  const salvage = await Salvage.open(options, dependencies);
  await disk.makeDirectory(work);
  try {
    const salvaged = await salvage.run(work);
    const part = join(work, DATABASE);
    await changeStore(salvaged.backendPath, dependencies, async (backend) => {
      const file = await disk.open(part, 'create');
      await writeBlocks(file, snapshotOf(backend)).finally(() => file.close());
    });
    await disk.rename(part, snapshotPath);
    await disk.syncDirectory(dirname(snapshotPath));
    return salvaged;
  } finally {
    await disk.removeTree(work);
  }
}

async function* snapshotOf(backend: Backend): AsyncGenerator<Buffer> {
  await using database = await DatabaseSnapshot.open(backend);
  const digest = createHash('sha256');
  for await (const block of database.blocks()) {
    digest.update(block);
    yield block;
  }
  yield digest.digest();
}

/**
 * Restores a member's directory like a snapshot file.
 * @throws RestoreError if it has no state that the cluster has had
 */
export async function restoreMemberDirectory(
  memberDirectory: string,
  options: RestoreOptions,
  dependencies: ReplayDependencies,
): Promise<void> {
  const { disk, logger } = dependencies;
  const cluster = initialClusterOf(options);
  await checkRestoreTargets(options.dataDir, options.walDir, disk);
  const salvage = await Salvage.open(
    {
      dataDir: memberDirectory,
      walDir: '',
      skipsGaps: false,
      skipGapsAdvice: `run: ${salvageCommand(memberDirectory)} --skip-gaps`,
    },
    dependencies,
  );
  await NewMember.build(options, disk, async (member) => {
    const work = join(member.directory, 'salvaging');
    const salvaged = await salvage.run(work).catch((error: unknown) => {
      if (!(error instanceof RestoreError)) throw error;
    });
    if (!salvaged?.isExact) {
      throw new RestoreError(
        `${memberDirectory} has lost data. To save what is readable, run: ${salvageCommand(memberDirectory)}`,
      );
    }
    const { backendPath, revision, notes } = salvaged;
    for (const note of notes) logger.warn(note);
    await disk.rename(backendPath, member.layout.backendPath);
    await disk.removeTree(work);
    await bootstrapStore(member, { ...options, cluster, revision }, dependencies);
  });
}
