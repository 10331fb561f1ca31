import { CrashClients } from '../../durability/support/crash-clients.js';
import type { Dice } from '../../support/dice.js';
import type { GrpcCallOptions } from '../../support/grpc.js';
import type { PoweredMachine } from './machine.js';

/** With a slow disk. A sync takes up to five flushes, and a leader hands over when it has taken an election timeout. */
export const SLOW_ELECTION_TIMEOUT_MS = 2500;

/** Those who write to a cluster, and remember what it has acknowledged. */
export interface Clients {
  /** The number of acknowledged writes. */
  readonly acknowledged: number;
  /** Makes a call root's, while the clients write. */
  readonly login: GrpcCallOptions;
  /** Resolves after so many writes, by default some hundred. They go on until `stop` or the next call. */
  write(machine: PoweredMachine, count?: number): Promise<void>;
  stop(): Promise<void>;
  /** Throws unless each member has exactly what the clients know. */
  verify(machines: readonly PoweredMachine[]): Promise<void>;
}

/** The clients of `test/durability`: puts, deletes, transactions, leases and compactions, and a watch on all keys. */
export class MixedClients implements Clients {
  readonly login = {};
  readonly #clients: CrashClients;
  readonly #dice: Dice;

  constructor(dice: Dice, hasSlowDisk: boolean) {
    this.#dice = dice;
    this.#clients = new CrashClients(dice, hasSlowDisk ? SLOW_ELECTION_TIMEOUT_MS : undefined);
  }

  get acknowledged(): number {
    return this.#clients.workload.acknowledgedWrites;
  }

  async write(machine: PoweredMachine, count = this.#dice.between(120, 500)): Promise<void> {
    await this.#clients.write(machine.clientAddress);
    // A slow disk takes its time, so only a standstill is a failure.
    const goal = this.acknowledged + count;
    while (this.acknowledged < goal) await this.#clients.workload.progress(1);
  }

  stop(): Promise<void> {
    return this.#clients.stop();
  }

  verify(machines: readonly PoweredMachine[]): Promise<void> {
    return this.#clients.verify(...machines.map(({ clientAddress }) => clientAddress));
  }
}
