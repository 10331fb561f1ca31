/** `etcdutl`, as the operator uses it: again after a failure, with the options that its error names. */

import { type Moment, readCatalog } from '../../../src/backup/index.js';
import { withOriginalUrls } from '../../../src/base/new-addresses.js';
import { restoreBackup } from '../../../src/recovery/backup/restore-backup.js';
import { type Promoted, promoteStandby } from '../../../src/recovery/backup/standby/promote.js';
import { restoreSnapshot } from '../../../src/recovery/restore/index.js';
import { salvageSnapshot } from '../../../src/recovery/salvage/index.js';
import { RestoreError } from '../../../src/server/errors.js';
import type { ServerOptions } from '../../../src/server/index.js';
import type { SimFile } from '../files.js';
import { DATA_DIR, type SimMachine } from '../member.js';
import { HIDDEN_STORAGE, OUTAGE_TEXT, type SimBucket } from './bucket.js';

export type BootstrapFlags = Pick<ServerOptions, 'name' | 'initialMembers' | 'initialClusterToken'>;

const SNAPSHOT = 'salvaged.db';
const TARGETS = { dataDir: DATA_DIR, walDir: '' };

function advisedBump(text: string): number | undefined {
  const bump = /--bump-revision=(\d+)/.exec(text)?.[1];
  return bump === undefined ? undefined : Number(bump);
}

/** Restores the members of one cluster. The first one prints the options for the others. */
export class Restore {
  readonly #bucket: SimBucket;
  readonly #dataDir: string;
  #moment: Moment = {};
  #revisionBump: number | undefined;

  constructor(bucket: SimBucket, dataDir = DATA_DIR) {
    this.#bucket = bucket;
    this.#dataDir = dataDir;
  }

  /** One attempt. `flags` take the place of the machine's own. */
  async run(machine: SimMachine, flags: Partial<BootstrapFlags> = {}): Promise<void> {
    try {
      const { unixMs, revision, revisionBump } = await this.#restore(machine, flags);
      this.#moment = { unixMs, expectedRevision: revision };
      this.#revisionBump = revisionBump;
    } catch (error) {
      const text = String(error);
      this.#revisionBump ??= advisedBump(text);
      const time = /(?:--at=|the writes after |the writes between \S+ and )(\S+Z)/.exec(text)?.[1];
      if (time !== undefined) this.#moment = { unixMs: Date.parse(time), ...this.#moment };
      emptyIfComplete(machine, error);
      throw error;
    }
  }

  #restore(machine: SimMachine, flags: Partial<BootstrapFlags>): ReturnType<typeof restoreBackup> {
    return machine.runCommand('backup restore', async (tools) => {
      const storage = this.#bucket.storageFor(tools.clock);
      const timelines = await readCatalog(storage, tools.clock);
      const files = timelines.flatMap(({ fullBackups, segments }) => [...fullBackups, ...segments]);
      const newestRevision = Math.max(0, ...files.map(({ revision }) => revision));
      const choice = { moment: this.#moment, revisionBump: this.#revisionBump };
      const options = {
        ...withOriginalUrls(machine.options),
        ...flags,
        ...TARGETS,
        dataDir: this.#dataDir,
        ...choice,
        timelines,
        newestRevision,
      };
      return restoreBackup(storage, options, tools);
    });
  }
}

/** A snapshot file, and what `snapshot salvage` has said of it. */
export type SalvagedFile = Awaited<ReturnType<typeof salvageSnapshot>> & { readonly file: SimFile };

/** One attempt; undefined if nothing can be read. */
export async function salvage(machine: SimMachine): Promise<SalvagedFile | undefined> {
  const { disk } = machine;
  disk.lose(`/${SNAPSHOT}`);
  try {
    const salvaged = await machine.runCommand('snapshot salvage', (tools) =>
      salvageSnapshot(`/${SNAPSHOT}`, { ...TARGETS, skipsGaps: false }, tools),
    );
    return { ...salvaged, file: disk.file(`/${SNAPSHOT}`) };
  } catch (error) {
    if (error instanceof RestoreError) return undefined;
    throw error;
  }
}

/** One attempt. */
export async function restoreFile(machine: SimMachine, file: SimFile): Promise<void> {
  machine.disk.root.change((entries) => entries.set(SNAPSHOT, file));
  const source = { snapshotPath: `/${SNAPSHOT}`, skipHashCheck: false, revisionBump: 1e9 };
  try {
    await machine.runCommand('snapshot restore', (tools) =>
      restoreSnapshot({ ...withOriginalUrls(machine.options), ...source }, tools),
    );
  } catch (error) {
    emptyIfComplete(machine, error);
    throw error;
  }
}

/** The attempt before was killed before it could print its result. */
function emptyIfComplete(machine: SimMachine, error: unknown): void {
  if (/not empty/.test(String(error))) machine.loseDisk();
}

/** Promotes the standbys of one cluster, likewise. */
export class Promotion {
  readonly #bucket: SimBucket;
  #first: Promoted | undefined;
  #revisionBump: number | undefined;
  #isForced = false;

  constructor(bucket: SimBucket) {
    this.#bucket = bucket;
  }

  /** One attempt; false if this standby cannot become a member of that cluster. */
  async run(standby: SimMachine, flags: BootstrapFlags): Promise<boolean> {
    try {
      this.#first = await this.#promote(standby, flags);
      this.#revisionBump = this.#first.revisionBump;
      return true;
    } catch (error) {
      const text = String(error);
      if (/has no store|not at --position|promoted already/.test(text)) return false;
      this.#revisionBump ??= advisedBump(text);
      // He waits for a backup that is away, and for a cluster that still writes.
      this.#isForced ||=
        /--force/.test(text) && !text.includes(OUTAGE_TEXT) && !/still writes/.test(text);
      throw error;
    }
  }

  #promote(standby: SimMachine, flags: BootstrapFlags): Promise<Promoted> {
    const isForced = this.#isForced;
    const choice = { isForced, position: this.#first, revisionBump: this.#revisionBump };
    const options = { ...flags, ...TARGETS, ...choice, timeoutMs: 0, handOver: async () => {} };
    return standby.runCommand('backup promote', (tools) => {
      // With --force, an outage would cost saved writes, as documented.
      const storage = this.#bucket.storageFor(tools.clock, () => isForced);
      return promoteStandby(options, { ...tools, storage, hiddenStorage: HIDDEN_STORAGE });
    });
  }
}
