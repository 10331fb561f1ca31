import { BackupError, readCatalog } from '../../../src/backup/index.js';
import { followBackup } from '../../../src/recovery/backup/standby/follow.js';
import { DATA_DIR, type SimMachine, type Tools } from '../member.js';
import type { Simulation } from '../simulation.js';
import { HIDDEN_STORAGE, type SimBucket } from './bucket.js';

const RESTART_MS = 1000;

/** Machines at another site, on which a service manager keeps `backup follow` running. */
export class Standbys {
  /** One for each initial member. */
  readonly machines: readonly SimMachine[];
  readonly #bucket: SimBucket;

  constructor(simulation: Simulation, bucket: SimBucket) {
    this.#bucket = bucket;
    this.machines = simulation.initialMachines.map(() => simulation.spareMachine('standby'));
    for (const machine of this.machines) void this.#keepFollowing(machine, simulation);
  }

  async #keepFollowing(machine: SimMachine, { scheduler }: Simulation): Promise<void> {
    for (;;) {
      await scheduler.sleep(RESTART_MS);
      await machine
        .runCommand('backup follow', (tools) => this.#follow(tools))
        .catch((error: unknown) => {
          machine.failure = error;
        });
    }
  }

  #follow(tools: Tools): Promise<boolean> {
    const storage = this.#bucket.storageFor(tools.clock);
    const chooseCluster = async (): Promise<string> => {
      const [timeline] = await readCatalog(storage, tools.clock);
      if (timeline === undefined) throw new BackupError('there is no backup');
      return timeline.cluster;
    };
    const { signal } = new AbortController();
    return followBackup(
      { dataDir: DATA_DIR, cluster: '', chooseCluster, signal },
      { ...tools, storage, hiddenStorage: HIDDEN_STORAGE },
    );
  }
}
