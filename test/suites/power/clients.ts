import assert from 'node:assert/strict';
import { Observer } from '../../durability/support/observer.js';
import type { LeaseRecord, Outcome, WriteOperation } from '../../durability/support/operations.js';
import { Settlement } from '../../durability/support/settlement.js';
import { Verifier, type VerifierDependencies } from '../../durability/support/verify.js';
import { Workload } from '../../durability/support/workload.js';
import type { Dice } from '../../support/dice.js';
import { EtcdClient } from '../../support/etcd-client.js';
import type { GrpcCallOptions } from '../../support/grpc.js';
import { waitUntil } from '../../support/wait.js';
import type { PoweredMachine } from './machine.js';

/** Between two power failures. */
const MAX_WORKLOADS = 10;
/** With a slow disk. A sync takes up to five flushes, and a leader hands over when it has taken an election timeout. */
export const SLOW_ELECTION_TIMEOUT_MS = 2500;
/** A member grants no lease for less than 1.5 election timeouts, and the scenarios with a slow disk have long ones. */
const SLOW_LEASE_SECONDS = 4;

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

/** The failure that the control must cause. No other one shows that a loss would be noticed. */
export class LostWritesError extends Error {}

/** The clients of `test/durability`: puts, deletes, transactions, leases and compactions, and a watch on all keys. */
export class MixedClients implements Clients {
  readonly login = {};
  readonly #observer = new Observer();
  readonly #settlement = new ListingSettlement(this.#observer.history);
  readonly #parts: VerifierDependencies;
  readonly #verifier: Verifier;
  readonly #dice: Dice;
  #watcher: EtcdClient | undefined;
  #workload: Workload | undefined;
  #workloads = 0;

  constructor(dice: Dice, hasSlowDisk: boolean) {
    if (hasSlowDisk) this.#settlement.leastLeaseSeconds = SLOW_LEASE_SECONDS;
    const compactions = { requested: new Set<number>(), acknowledged: 0 };
    this.#dice = dice;
    this.#parts = { observer: this.#observer, settlement: this.#settlement, compactions, dice };
    this.#verifier = new Verifier(
      hasSlowDisk ? { ...this.#parts, electionTimeoutMs: SLOW_ELECTION_TIMEOUT_MS } : this.#parts,
    );
  }

  get acknowledged(): number {
    return this.#settlement.withOutcome('acknowledged').length;
  }

  async write(
    { clientAddress }: PoweredMachine,
    count = this.#dice.between(120, 500),
  ): Promise<void> {
    const { history } = this.#observer;
    const goal = history.last + count;
    await this.stop();
    this.#watcher = new EtcdClient(clientAddress);
    this.#observer.resume(this.#watcher);
    for (let workloads = 0; history.last < goal; workloads++) {
      assert.ok(workloads < MAX_WORKLOADS, 'the writes keep failing');
      await this.#workload?.stop();
      const unknown = this.#settlement.withOutcome('unknown').length;
      this.#workload = new Workload(`w${++this.#workloads}`, clientAddress, this.#parts);
      // A workload ends at its first write without an answer, and a change of the leader can cause one.
      const hasEnded = (): boolean => this.#settlement.withOutcome('unknown').length > unknown;
      while (history.last < goal && !hasEnded()) {
        const { last } = history;
        await waitUntil('the next revision', () => history.last > last || hasEnded());
      }
    }
  }

  async stop(): Promise<void> {
    await this.#workload?.stop();
    this.#observer.stop();
    this.#watcher?.close();
    this.#observer.check();
  }

  async verify(machines: readonly PoweredMachine[]): Promise<void> {
    const clients = machines.map(({ clientAddress }) => new EtcdClient(clientAddress));
    try {
      for (const client of clients) {
        await this.#assertNoneLost(client);
        this.#observer.resume(client);
        await this.#verifier.verify(client);
      }
      const revision = this.#observer.history.last;
      // A linearizable read makes a member catch up with leases that have run out meanwhile.
      await Promise.all(clients.map((client) => client.get('any')));
      const hashes = await Promise.all(clients.map((each) => this.#verifier.hash(each, revision)));
      for (const hash of hashes) assert.deepEqual(hash, hashes[0], 'the members differ');
    } finally {
      this.#observer.stop();
      for (const client of clients) client.close();
    }
  }

  async #assertNoneLost(client: EtcdClient): Promise<void> {
    const revision = (await client.range('any')).header?.revision ?? 0;
    const lost = this.#settlement
      .withOutcome('acknowledged')
      .filter((write) => write.revision > revision);
    if (lost.length === 0) return;
    throw new LostWritesError(`lost ${lost.length} of ${this.acknowledged} acknowledged writes`);
  }
}

class ListingSettlement extends Settlement {
  leastLeaseSeconds = 0;
  readonly #writes: WriteOperation[] = [];

  withOutcome(outcome: Outcome): WriteOperation[] {
    return this.#writes.filter((write) => write.outcome === outcome);
  }

  /** The workload sends the lease after this. */
  override addLease(lease: LeaseRecord): void {
    super.addLease(
      Object.assign(lease, { ttlSeconds: Math.max(lease.ttlSeconds, this.leastLeaseSeconds) }),
    );
  }

  override add(write: WriteOperation): void {
    super.add(write);
    this.#writes.push(write);
  }
}
