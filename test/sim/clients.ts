import assert from 'node:assert/strict';
import { Dice } from '../support/dice.js';
import { checkHistory } from '../support/workload/history-check.js';
import { CONTENTION } from '../support/workload/mix.js';
import { FIRST_REVISION, type Revisions } from '../support/workload/revisions.js';
import { Workload } from '../support/workload/workload.js';
import { ApiWatcher } from './api-watcher.js';
import { Backups } from './backup.js';
import { SimClient } from './client.js';
import { isOfKvClient } from './kv/keys.js';
import { KvClient } from './kv/kv-client.js';
import { LeaseClient } from './lease-client.js';
import { LeaseHolders } from './lease-holders.js';
import { isOfLeaseHolders } from './lease-model.js';
import type { SimMachine } from './member.js';
import { PageReader } from './page-reader.js';
import { PartWatcher } from './part-watcher.js';
import { readingThePast } from './past-reads.js';
import { isOfQuotaKeeper, QuotaKeeper } from './quota-keeper.js';
import type { Reader, Scenario } from './scenario.js';
import type { Scheduler } from './scheduler.js';
import { isOfUndoer, Undoer } from './undoer.js';
import { type PutAs, Users } from './users.js';
import { SimWatcher } from './watcher.js';

/** Between two transactions that read the past. */
const LONGEST_PAUSE_MS = 300;
/** So many revisions ago at most. */
const LONGEST_PAST = 10;

/** A machine as clients know it. */
class Target {
  readonly client: SimClient;
  readonly #machine: SimMachine;

  constructor(machine: SimMachine, scheduler: Scheduler) {
    this.#machine = machine;
    this.client = new SimClient(machine, scheduler);
  }

  get life(): string {
    return this.#machine.life;
  }
}

/** All who use a cluster, and what they have seen of it. */
export class Clients {
  readonly load: Workload;
  readonly leases: readonly LeaseClient[];
  readonly backups: Backups;
  readonly #watcher: SimWatcher;
  readonly #secondWatcher: SimWatcher | undefined;
  readonly #partWatcher: PartWatcher;
  readonly #pageReader: PageReader | undefined;
  readonly #undoer: Undoer | undefined;
  readonly kvClient: KvClient | undefined;
  readonly #leaseHolders: LeaseHolders | undefined;
  readonly #apiWatcher: ApiWatcher | undefined;
  readonly #quotaKeeper: QuotaKeeper | undefined;
  readonly #users: Users | undefined;
  readonly #readers: readonly { readonly failure: unknown; stop(): void }[];
  readonly #machines: () => readonly SimMachine[];
  readonly #targets: () => readonly Target[];
  /** Resolves when nobody does that any more. */
  readonly #pastIsRead: Promise<void> | undefined;
  #writers = 0;
  #isStopped = false;
  #hasOneHistory = true;
  #failure: unknown;

  /** `machines` are those of the cluster at any time. */
  constructor(
    machines: () => readonly SimMachine[],
    { writers, longestPauseMs, deleteWeight, readers, leases, longestTtlSeconds }: Scenario,
    dice: Dice,
    scheduler: Scheduler,
    seed: number,
  ) {
    this.#machines = machines;
    const known = new Map<SimMachine, Target>();
    const targets = (): Target[] =>
      machines().map((machine) => {
        const target = known.get(machine) ?? new Target(machine, scheduler);
        known.set(machine, target);
        return target;
      });
    this.#targets = targets;
    const clients = (): SimClient[] => targets().map(({ client }) => client);
    const cluster = {
      get voters() {
        return targets();
      },
    };
    const clock = { nowMs: () => scheduler.nowMs, sleep: (ms: number) => scheduler.sleep(ms) };
    const mix = { ...CONTENTION, deleteMany: deleteWeight };
    this.load = new Workload(
      cluster,
      dice,
      { workers: writers, longestPauseMs, mix },
      clock,
    ).start();
    this.backups = new Backups(scheduler);
    this.#watcher = new SimWatcher(clients, dice, scheduler);
    /** One who is there only in some runs. */
    const perhaps = <T>(name: Reader, create: () => T): T | undefined =>
      readers.includes(name) ? create() : undefined;
    this.leases = Array.from(
      { length: readers.includes('leases') ? leases : 0 },
      (_, number) => new LeaseClient({ number, longestTtlSeconds }, clients, dice, scheduler),
    );
    this.#leaseHolders = perhaps(
      'lease holders',
      () => new LeaseHolders(machines, new Dice(seed ^ 0x1ea5e), scheduler),
    );
    this.#secondWatcher = perhaps('second watcher', () => new SimWatcher(clients, dice, scheduler));
    const isRoaming = readers.includes('watches of parts');
    this.#partWatcher = new PartWatcher(isRoaming, clients, this.revisions, dice, scheduler);
    this.#pageReader = perhaps('lists', () => new PageReader(clients, dice, scheduler));
    this.#users = perhaps('users', () => new Users(machines, this.#putAs, dice, scheduler));
    this.#undoer = perhaps('undo', () => new Undoer(clients, dice, scheduler));
    this.kvClient = perhaps('whole KV API', () => new KvClient(this, seed, scheduler));
    this.#apiWatcher = perhaps(
      'whole Watch API',
      () => new ApiWatcher(machines, this, new Dice(seed ^ 0x3a7c), scheduler),
    );
    this.#quotaKeeper = perhaps(
      'quotas',
      () => new QuotaKeeper(machines, new Dice(seed ^ 0x9074), scheduler),
    );
    if (readers.includes('reads of the past'))
      this.#pastIsRead = this.#readThePast(dice, scheduler);
    const all = [this.#watcher, this.#secondWatcher, this.#partWatcher, this.#pageReader];
    this.#readers = all.filter((reader) => reader !== undefined);
  }

  readonly #putAs: PutAs = ({ life }, client) =>
    this.#record(this.load.putMany('user', { life, client }));

  /** Keeps what is wrong with an answer for {@link check}. */
  async #record(putting: Promise<unknown>): Promise<void> {
    await putting.catch((error: unknown) => {
      this.#failure ??= error;
    });
  }

  /** Somebody writes, and reads in the same transactions what was there some revisions ago. */
  async #readThePast(dice: Dice, scheduler: Scheduler): Promise<void> {
    while (!this.#isStopped) {
      await scheduler.sleep(dice.below(LONGEST_PAUSE_MS));
      const target = dice.pick(this.#targets());
      const revision = this.seenRevision - dice.below(LONGEST_PAST);
      if (target === undefined || revision <= FIRST_REVISION) continue;
      const client = readingThePast(target.client, revision);
      await this.#record(this.load.putMany('historian', { life: target.life, client }));
    }
  }

  /** Somebody puts values of some kilobytes, one after the other, each at some machine. */
  async writeMuch(at: () => SimMachine, count: number): Promise<void> {
    const name = `large ${this.#writers++}`;
    for (let put = 0; put < count; put++) {
      const { life } = at();
      const target = this.#targets().find((each) => each.life === life);
      if (target === undefined) continue;
      await this.#record(this.load.putLarge(name, target));
    }
  }

  get machines(): readonly SimMachine[] {
    return this.#machines();
  }

  /** Everything that has happened, as far as a watcher was told of it. */
  get revisions(): Revisions {
    return this.#watcher.revisions;
  }

  /** All watchers of everything have seen this revision. */
  get seenRevision(): number {
    return Math.min(
      this.revisions.last,
      this.#secondWatcher?.revisions.last ?? Number.POSITIVE_INFINITY,
    );
  }

  /** The newest revision up to this one that has deleted something, if there is one. */
  newestDelete(upTo: number): number | undefined {
    for (let revision = upTo; revision > FIRST_REVISION; revision--) {
      if (this.revisions.at(revision).some(({ stored }) => stored === undefined)) return revision;
    }
    return undefined;
  }

  get hasOneHistory(): boolean {
    return this.#hasOneHistory;
  }

  /** A loss of writes was accepted. From now on only the ledger knows what must be there. */
  forgetHistory(): void {
    this.#hasOneHistory = false;
    this.stopReading();
  }

  /** Somebody watches from this revision on. */
  watchFrom(revision: number): void {
    if (this.#hasOneHistory) this.#partWatcher.beginAt(Math.max(FIRST_REVISION + 1, revision));
  }

  /** Whether all who watch have been told of everything up to this revision. */
  haveHeardOf(revision: number): boolean {
    if (!this.#hasOneHistory) return true;
    if (this.seenRevision < revision) return false;
    const watchers = [this.#partWatcher, this.#apiWatcher];
    return watchers.map((each) => each?.hasHeardOf(revision) ?? true).every(Boolean);
  }

  /** Throws what anybody has found wrong. */
  check(): void {
    this.load.check();
    this.kvClient?.look();
    for (const client of this.leases) client.check(this.#machines());
    this.#leaseHolders?.check();
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#undoer?.failure !== undefined) throw this.#undoer.failure;
    if (this.kvClient?.failure !== undefined) throw this.kvClient.failure;
    this.#apiWatcher?.check();
    this.#quotaKeeper?.check();
    if (this.backups.failure !== undefined) throw this.backups.failure;
    for (const { failure } of this.#readers) if (failure !== undefined) throw failure;
  }

  /** Throws if all that clients have seen does not come from one timeline; `revisions` must be complete. */
  checkHistory(): void {
    if (!this.#hasOneHistory) return;
    checkHistory(this.revisions, this.load.operations, {
      isForeign: (key) =>
        isOfUndoer(key) || isOfKvClient(key) || isOfLeaseHolders(key) || isOfQuotaKeeper(key),
    });
    this.kvClient?.checkAll(this.revisions, this.load.operations);
    this.#leaseHolders?.checkAll(this.revisions);
    this.#undoer?.checkAll(this.revisions);
    assert.equal(this.seenRevision, this.revisions.last);
    this.#partWatcher.checkAll();
    this.#apiWatcher?.checkAll();
    this.#pageReader?.checkAll(this.revisions);
    this.backups.checkAll(this.revisions);
  }

  /** Resolves when no write is under way any more. */
  async stopWriting(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([
      this.load.stop(),
      this.#leaseHolders?.stop(),
      this.#users?.stop(),
      this.#undoer?.stop(),
      this.kvClient?.stop(),
      this.#quotaKeeper?.stop(),
      this.#pastIsRead,
    ]);
  }

  /** No more watches and lists. */
  stopReading(): void {
    for (const reader of this.#readers) reader.stop();
    this.#apiWatcher?.stop();
  }
}
