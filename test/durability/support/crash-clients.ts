import type { Dice } from '../../support/dice.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { Checker } from '../../support/workload/checker.js';
import { STORAGE } from '../../support/workload/mix.js';
import { Watcher } from '../../support/workload/watcher.js';
import { type Target, Workload } from '../../support/workload/workload.js';

const CONNECTIONS = 3;
const LOAD = { workers: 18, longestPauseMs: 3, timeoutMs: 15_000, isNoSpaceRefusal: true };

/** The heaviest workload and a watcher, at one member at a time, for members that crash all at once. */
export class CrashClients {
  readonly workload: Workload;
  readonly checker: Checker;
  voters: Target<EtcdClient>[] = [];
  readonly #dice: Dice;
  #watcher: Watcher | undefined;
  #runs = 0;

  constructor(dice: Dice, electionTimeoutMs = 1000) {
    const compactUpTo = (): number => this.#watcher?.last ?? 0;
    this.#dice = dice;
    this.workload = new Workload(this, dice, {
      ...LOAD,
      mix: STORAGE,
      electionTimeoutMs,
      compactUpTo,
    });
    this.checker = new Checker(this.workload, dice);
  }

  /** Goes on until {@link stop}. */
  async write(address: string): Promise<void> {
    await this.#connect(address);
    this.workload.start();
  }

  async stop(): Promise<void> {
    await this.workload.stop();
    await this.#watcher?.stop();
    for (const { client } of this.voters.splice(0)) client.close();
  }

  /** All members must have restarted since the last write. They must answer at once. */
  async verify(...addresses: readonly string[]): Promise<void> {
    for (const address of addresses) {
      const watcher = await this.#connect(address);
      const members = this.voters.slice(0, 1);
      await members[0]?.client.get('any');
      await this.checker.verify(members, [watcher]);
    }
    this.checker.settle();
    await this.stop();
  }

  /** With new connections, which no earlier failure delays. */
  async #connect(address: string): Promise<Watcher> {
    await this.stop();
    const life = `${address}#${++this.#runs}`;
    this.voters = Array.from({ length: CONNECTIONS }, () => ({
      life,
      client: new EtcdClient(address),
    }));
    this.#watcher = new Watcher(this, this.checker.revisions, this.#dice);
    return this.#watcher;
  }
}
