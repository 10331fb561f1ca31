import { existsSync } from 'node:fs';
import { copyLiveDirectory } from '../../durability/support/data-directory.js';
import { ObservedDisk } from '../../storage/support/observed-disk.js';
import { Follower, type FollowerOptions } from './follower.js';

/** What there is of a member at one moment of its run. */
export interface Moment {
  /** What it was about to do. */
  readonly operation: string;
  /** What its directory is if the process ends now … */
  readonly killed: string;
  /** … and if the machine loses power. */
  readonly withoutPower: string;
  /** The last entry that it told a leader to have. */
  readonly confirmed: Follower['confirmed'];
}

/** A member's run, with copies of its directory from before each operation. */
export class Moments {
  readonly all: Moment[] = [];
  readonly #dataDir: string;
  readonly #disk: ObservedDisk;
  #follower: Follower | undefined;

  constructor(dataDir: string, which: 'all' | 'none' = 'all') {
    this.#dataDir = dataDir;
    this.#disk = new ObservedDisk((operation) => {
      if (which === 'all') this.add(operation.replaceAll(`${dataDir}/`, ''));
    });
  }

  async open(options: FollowerOptions): Promise<Follower> {
    this.#follower = await Follower.open(this.#dataDir, { ...options, disk: this.#disk });
    return this.#follower;
  }

  /** Takes the copies of now. */
  add(operation: string): void {
    // Before it is made there is nothing to begin with.
    if (!existsSync(this.#dataDir)) return;
    const copy = `${this.#dataDir}-${this.all.length}`;
    const [killed, withoutPower] = [`${copy}-killed`, `${copy}-without-power`];
    copyLiveDirectory(this.#dataDir, killed);
    copyLiveDirectory(this.#dataDir, withoutPower);
    this.#disk.losePower(this.#dataDir, withoutPower);
    const confirmed = this.#follower?.confirmed ?? { index: 0, term: 0 };
    this.all.push({ operation, killed, withoutPower, confirmed });
  }
}
