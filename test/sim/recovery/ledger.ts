import assert from 'node:assert/strict';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import type { Simulation } from '../simulation.js';
import { SNAPSHOT_KEY } from './first-files.js';

export const LEDGER_KEYS = /ledger\/(?:\d+|snapshot);/g;
const RANGE = { key: Buffer.from('ledger/'), rangeEnd: Buffer.from('ledger0'), keysOnly: true };
/** For each machine. */
const LONGEST_PAUSE_MS = 600;

/** An acknowledged write. Its entry has no later term, index and revision than these. */
export interface Receipt {
  readonly key: string;
  readonly sentMs: number;
  readonly term: number;
  readonly index: number;
  readonly revision: number;
}

/**
 * Writes keys that nobody deletes, at every machine, and asks each for `/readyz`. A member that
 * acknowledges a write or says that it is ready must have all keys that were acknowledged before.
 * So two clusters cannot both serve unnoticed. Unlike the other clients, it goes on after a restore.
 */
export class Ledger {
  /** Without those whose loss was accepted. */
  owed: readonly Receipt[] = [];
  /** The members may have bootstrapped an empty cluster, which the operator is going to discard. */
  isSuspended = false;
  failure: unknown;
  readonly #simulation: Simulation;
  readonly #running: Promise<unknown>;
  #count = 0;
  #isStopped = false;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    if (simulation.has('snapshot file'))
      this.owed = [{ key: SNAPSHOT_KEY, sentMs: -1, term: 0, index: 0, revision: 0 }];
    const visits = simulation.machines.map((machine) => this.#visit(machine));
    this.#running = Promise.all(visits).catch((error: unknown) => {
      this.failure = error;
    });
  }

  /** The loss of all other writes is accepted. Those that are kept are in every later log. */
  keepOnly(isKept: (receipt: Receipt) => boolean): void {
    this.owed = this.owed.filter(isKept).map((receipt) => ({ ...receipt, term: 0, index: 0 }));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Throws if the member's own store lacks one of the writes; false if it does not answer. */
  async checkAt(machine: SimMachine, claim: string, owed = this.owed): Promise<boolean> {
    const { life } = machine;
    const client = new SimClient(machine, this.#simulation.scheduler);
    const request = { ...RANGE, serializable: true };
    const answer = await client.call(KV.methods.range, request).catch(() => undefined);
    if (answer === undefined) return false;
    const held = new Set(answer.kvs.map(({ key }) => key.toString()));
    const lost = owed.map(({ key }) => key).filter((key) => !held.has(key));
    const lack = `${lost.length} of ${owed.length} acknowledged writes, first ${lost[0]}`;
    assert.ok(lost.length === 0, `${life} ${claim}, but lacks ${lack}`);
    return true;
  }

  async #visit(machine: SimMachine): Promise<void> {
    const { scheduler, dice, scenario } = this.#simulation;
    for (;;) {
      await scheduler.sleep(dice.between(1, LONGEST_PAUSE_MS * scenario.members));
      if (this.#isStopped) return;
      await (dice.chance(60) ? this.#write(machine) : this.#probe(machine));
    }
  }

  async #write(machine: SimMachine): Promise<void> {
    const { scheduler, clients } = this.#simulation;
    const { server, service, life } = machine;
    if (server === undefined || service === undefined) return;
    const key = `ledger/${this.#count++};`;
    const [before, sentMs] = [this.owed, scheduler.nowMs];
    const writes = [{ key, value: 'kept' }];
    const request = { compares: [], writes, reads: [], isSerializable: false };
    const target = { life, client: new SimClient(machine, scheduler) };
    if (!(await clients.load.send('ledger', target, request)) || this.isSuspended) return;
    const { term, appliedIndex: index, store } = server;
    this.owed = [...this.owed, { key, sentMs, term, index, revision: store.revision }];
    await this.checkAt(machine, 'has acknowledged a write', before);
  }

  async #probe(machine: SimMachine): Promise<void> {
    const before = this.owed;
    if ((await machine.askReady()) === undefined || this.isSuspended) return;
    await this.checkAt(machine, 'says that it is ready', before);
  }
}
