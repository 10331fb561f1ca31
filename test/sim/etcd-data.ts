import { silentLogger } from '../../src/base/logger.js';
import { DatabaseSnapshot } from '../../src/server/snapshots/database-snapshot.js';
import { Backend } from '../../src/storage/backend/index.js';
import type { Dice } from '../support/dice.js';
import { ProcessDisk } from './disk.js';
import { SimFile } from './files.js';
import { Life } from './life.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

/**
 * Makes of what a stopped member has on disk what an etcd would have there: the same log and snapshot files, and its
 * store as the file `snap/db`. The next start takes that over. Now and then the newest snapshot file is damaged, which
 * matters to nobody but an etcd before 3.5.
 */
export async function turnIntoEtcd(
  machine: SimMachine,
  scheduler: Scheduler,
  dice: Dice,
): Promise<void> {
  const { disk, backendPath } = machine;
  const snapDirectory = disk.find('/data/member/snap');
  const memberDirectory = disk.find('/data/member');
  if (snapDirectory?.kind !== 'directory' || memberDirectory?.kind !== 'directory') return;
  if (disk.databaseOf(backendPath) === undefined) return;
  const life = new Life(machine.clock, scheduler);
  const file = new SimFile();
  try {
    const backend = await Backend.open(
      { path: backendPath },
      { clock: life, logger: silentLogger, disk: new ProcessDisk(disk, life) },
    );
    const snapshot = await DatabaseSnapshot.open(backend);
    for await (const block of snapshot.blocks()) file.writeThrough(block, file.sizeBytes);
    await snapshot.close();
    await backend.close();
  } finally {
    life.end();
  }
  if (dice.chance(50)) damageNewest(snapDirectory.names, (name) => snapDirectory.get(name));
  snapDirectory.change((entries) => entries.set('db', file));
  snapDirectory.sync();
  memberDirectory.change((entries) => {
    for (const name of memberDirectory.names) if (name.startsWith('backend')) entries.delete(name);
  });
  memberDirectory.sync();
}

function damageNewest(names: readonly string[], find: (name: string) => unknown): void {
  const name = names.filter((each) => each.endsWith('.snap')).at(-1);
  const file = name === undefined ? undefined : find(name);
  if (file instanceof SimFile) file.writeThrough(Buffer.from('damaged'), 8);
}
