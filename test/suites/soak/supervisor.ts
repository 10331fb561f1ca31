import { AssertionError } from 'node:assert';
import { setTimeout as delay } from 'node:timers/promises';
import { Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../../support/dice.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { waitUntil } from '../../support/wait.js';
import type { SmallMachine } from './machine.js';
import type { Model } from './model.js';
import { verify } from './verify.js';

const TARGETS = ['writes', 'deletion', 'expiry', 'compaction', 'defrag', 'start'] as const;
export type Target = (typeof TARGETS)[number];

/** The time from a start to the kill that is aimed at nothing. */
const RUN_MS = [5000, 60_000] as const;
const AIM_POLL_MS = 5;
/** An idle member writes less. */
const QUIET = { ms: 500, bytes: 10_000 };
const KILLED_STARTS_PERCENT = 30;
/** Each flush fills a small memtable, so this multiplies the tables. It also makes commits more frequent. */
const AGEING_FLAGS = ['--backend-batch-interval=5ms'];

/** What a start has cost until the member served. */
export interface StartCost {
  readonly cpuMs: number;
  readonly memoryBytes: number;
}

/** One request, and how to learn its fate if the member is killed before it answers. */
interface Step {
  send(client: EtcdClient): Promise<void>;
  /** Whether it has taken effect. If so, this updates the model as `send` does. */
  settle?(client: EtcdClient): Promise<boolean>;
}

/** Kills the member, starts it again, and checks it against the model after each start. */
export class Supervisor {
  readonly kills = new Map<Target, number>(TARGETS.map((target) => [target, 0]));
  /** What the load is doing. A kill is counted for it. */
  activity: Target = 'writes';
  /** Requests that took effect, but too late for their answer. That depends on the machine, so it is no failure. */
  lateRequests = 0;
  readonly #machine: SmallMachine;
  readonly #model: Model;
  readonly #dice: Dice;
  readonly #timers = new Set<NodeJS.Timeout>();
  #client: EtcdClient;
  #bin = '';
  #isKilling = false;
  #lastStartMs = 1000;
  #starts = 0;

  constructor(machine: SmallMachine, model: Model, dice: Dice) {
    this.#machine = machine;
    this.#model = model;
    this.#dice = dice;
    this.#client = new EtcdClient(machine.clientAddress);
  }

  /** Starts other programs, after a clean stop. */
  async switchTo(bin: string): Promise<void> {
    this.#disarm();
    await this.#machine.stop();
    this.#bin = bin;
    await this.#recover();
  }

  setKilling(isKilling: boolean): void {
    this.#isKilling = isKilling;
    this.#disarm();
    this.#killWithin(RUN_MS[1]);
  }

  /** In `percent` of all cases, kills the member at some moment of the next `windowMs`. */
  aim(percent: number, windowMs: number): void {
    if (this.#dice.chance(percent)) this.#killWithin(windowMs);
  }

  /**
   * Runs work whose writes go on after its answer, and waits for their end. In `percent` of all cases, it kills the member
   * in the second half of them, when most is uncommitted. Bytes find that moment on a machine of any speed.
   * Returns the bytes written, unless the member was killed.
   */
  async aimAtWrites(
    percent: number,
    expectedBytes: number,
    work: () => Promise<void>,
  ): Promise<number | undefined> {
    const machine = this.#machine;
    const [starts, firstBytes] = [this.#starts, machine.readWrittenBytes()];
    const dueBytes = firstBytes + (expectedBytes * this.#dice.between(50, 100)) / 100;
    const isAimed = this.#isKilling && this.#dice.chance(percent);
    const timer = setInterval(() => {
      if (isAimed && machine.readWrittenBytes() >= dueBytes) this.#kill();
    }, AIM_POLL_MS);
    this.#timers.add(timer);
    await work();
    let lastBytes = -1;
    await waitUntil('the member to end its writes', async () => {
      lastBytes = machine.readWrittenBytes();
      await delay(QUIET.ms);
      return machine.readWrittenBytes() - lastBytes < QUIET.bytes;
    });
    clearInterval(timer);
    this.#timers.delete(timer);
    return this.#starts === starts && !machine.isEnded ? lastBytes - firstBytes : undefined;
  }

  /**
   * Like `waitUntil`. A kill undoes work and renews leases, so the patience begins anew after it. No second kill
   * follows, or a wait in vain would never end.
   */
  async waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
    const starts = this.#starts;
    await waitUntil(what, async () => (await condition()) || this.#starts > starts);
    if (this.#starts === starts) return;
    const wasKilling = this.#isKilling;
    this.setKilling(false);
    await waitUntil(what, condition);
    this.setKilling(wasKilling);
  }

  /** Resolves when the step has taken effect, in this run of the member or a later one. */
  async perform(step: Step): Promise<void> {
    if (this.#machine.isEnded) await this.#recover();
    for (;;) {
      try {
        return await this.#send(step);
      } catch (error) {
        if (error instanceof AssertionError) throw error;
        // If the member has ended by itself, the machine's report says more, and follows at once.
        if (!this.#machine.isEnded) await delay(1000).then(() => Promise.reject(error));
      }
      if (await this.#recover(step)) return;
    }
  }

  /** Kills the member, and measures its next start. */
  async measureStart(): Promise<StartCost> {
    this.#disarm();
    await this.#machine.kill();
    this.#machine.takePeaks();
    const before = this.#machine.cpuMs;
    await this.#start(true);
    const cpuMs = this.#machine.cpuMs - before;
    const { memoryBytes } = this.#machine.takePeaks();
    await verify(this.#client, this.#model, false);
    return { cpuMs, memoryBytes };
  }

  close(): void {
    this.#disarm();
    this.#client.close();
  }

  async #send(step: Step): Promise<void> {
    try {
      await step.send(this.#client);
    } catch (error) {
      const isLate = error instanceof GrpcError && error.details.includes('request timed out');
      const { settle } = step;
      if (!isLate || settle === undefined) throw error;
      this.lateRequests++;
      const client = this.#client;
      await waitUntil('the member to apply its log', async () => {
        const { raftIndex, raftAppliedIndex } = await client.call(Maintenance.methods.status, {});
        return raftAppliedIndex >= raftIndex;
      });
      if (!(await settle(client))) throw error;
    }
  }

  /** Returns whether the interrupted step has taken effect. */
  async #recover(interrupted?: Step): Promise<boolean> {
    const { activity } = this;
    this.activity = 'start';
    do {
      this.#disarm();
      await this.#machine.kill();
      // The window reaches into the work that a start leaves to the background.
      this.aim(KILLED_STARTS_PERCENT, 1.2 * this.#lastStartMs);
      await this.#start(this.#dice.chance(50));
      if (this.#timers.size > 0) await delay(0.2 * this.#lastStartMs);
      this.#disarm();
    } while (this.#machine.isEnded);
    const hasTakenEffect = (await interrupted?.settle?.(this.#client)) ?? false;
    await verify(this.#client, this.#model, false);
    this.activity = activity;
    this.#killAfter(this.#dice.exponential(RUN_MS));
    return hasTakenEffect;
  }

  async #start(isAgeing: boolean): Promise<void> {
    const startMs = performance.now();
    this.#starts++;
    await this.#machine.start({ bin: this.#bin, flags: isAgeing ? AGEING_FLAGS : [] });
    if (!this.#machine.isEnded) this.#lastStartMs = performance.now() - startMs;
    this.#client.close();
    this.#client = new EtcdClient(this.#machine.clientAddress);
  }

  #killWithin(windowMs: number): void {
    this.#killAfter(this.#dice.below(Math.ceil(windowMs) + 1));
  }

  #killAfter(delayMs: number): void {
    if (this.#isKilling) this.#timers.add(setTimeout(() => this.#kill(), delayMs));
  }

  #kill(): void {
    this.#disarm();
    if (this.#machine.isEnded) return;
    this.kills.set(this.activity, (this.kills.get(this.activity) ?? 0) + 1);
    void this.#machine.kill();
  }

  #disarm(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
  }
}
