import assert from 'node:assert/strict';
import { EtcdError, GrpcCode } from '../../../src/base/errors.js';
import {
  KV,
  Lease,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
} from '../../../src/proto/generated/etcdserverpb.js';
import { supports } from '../../../src/server/index.js';
import { Dice } from '../../support/dice.js';
import { GrpcError } from '../../support/grpc.js';
import type { Operation } from '../../support/workload/operations.js';
import type { Revisions } from '../../support/workload/revisions.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import type { Scheduler } from '../scheduler.js';
import { WAY_MS } from '../stream.js';
import { callStream, callUnary, TIMEOUT } from './calls.js';
import { Census } from './census.js';
import { headerOf, type KvCall, KvJudge } from './judge.js';
import { MISSING_LEASE } from './keys.js';
import { logIn, logReads } from './own-entries.js';
import { KvRequests } from './requests.js';
import { invalidity } from './validation.js';

/** Requests come in bursts, so that they meet each other's turns. */
const MOST_AT_ONCE = 5;
const LONGEST_PAUSES_MS = [100, 200, 400];
/** Long runs are mostly waits. After so many calls the pauses are twice as long, and they grow with the square. */
const CALLS_PER_SLOWDOWN = 70;
const LONGEST_STREAM_PAUSE_MS = 100;
/** A caller who gives up does so as soon as its request has arrived. */
const SHORT_TIMEOUT_MS = 1.1 * WAY_MS;
/** In so many runs the tenant has a quota; also in all that have users, for whom a refusal takes another way. */
const QUOTA_PERCENT = 20;
const SLOW_READ_MS = 500;
const RETRY_MS = 100;
const LEASES = 2;
/** A lease outlasts every request that names it, and ends by itself if a revocation is lost. */
const LEASE_TTL_SECONDS = 40;
const LEASE_USE_MS = 10_000;

const WEIGHTS = {
  unary: 410,
  stream: 55,
  compaction: 20,
  usage: 12,
  metrics: 6,
  entries: 8,
  slow: 10,
  keeping: 2,
} as const;

/** After these a request may have happened or not. */
const OPEN_OUTCOMES: ReadonlySet<number> = new Set([
  GrpcCode.deadlineExceeded,
  GrpcCode.resourceExhausted,
  GrpcCode.unavailable,
]);

/** After these it has not. */
const TURNED_AWAY = (['NoSpace', 'RequestTooManyRequests'] as const).map(
  (name) => new EtcdError(name).message,
);

export interface KvCluster {
  readonly machines: readonly SimMachine[];
  /** All who watch everything have seen this revision, so it may be compacted. */
  readonly seenRevision: number;
  /** False once a loss of writes was accepted. */
  readonly hasOneHistory: boolean;
}

/** Uses the whole KV service on keys of its own, at any member. {@link KvJudge} checks the answers at the end. */
export class KvClient {
  failure: unknown;
  readonly #cluster: KvCluster;
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #known = { revision: 1, leases: [] as bigint[] };
  readonly #requests: KvRequests;
  readonly #calls = new Set<KvCall>();
  readonly #census = new Census();
  /** When each lease was asked for. */
  readonly #leases = new Map<bigint, number>();
  readonly #endedLeases = new Set<bigint>();
  readonly #underWay = new Set<Promise<void>>();
  readonly #running: Promise<void>;
  readonly #loading = new Set<SimMachine>();
  #grants = 0;
  #hasRule = false;
  #wake: (() => void) | undefined;
  #isStopped = false;

  constructor(cluster: KvCluster, seed: number, scheduler: Scheduler) {
    this.#cluster = cluster;
    this.#dice = new Dice(seed ^ 0x4b56);
    this.#scheduler = scheduler;
    this.#requests = new KvRequests(this.#dice, this.#known);
    this.#running = this.#run();
  }

  /** Resolves when nothing is under way any more, and its leases are revoked. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#wake?.();
    await this.#running;
    await Promise.all(this.#underWay);
    // A quota has a watcher, and nothing may be left of the clients.
    if (this.#hasRule) await this.#insist(this.#requests.noRule());
    for (const id of this.#leases.keys()) this.#revoke(id);
    await Promise.all(this.#underWay);
  }

  /** Call it after every happening. A member that has just begun to load a snapshot gets some requests. */
  look(): void {
    for (const machine of this.#cluster.machines) {
      if (machine.server?.store.isReadable !== false) this.#loading.delete(machine);
      else if (!this.#loading.has(machine) && machine.service && !this.#isStopped) {
        this.#loading.add(machine);
        for (let left = MOST_AT_ONCE; left > 0; left--) void this.#begin(() => this.#ask(machine));
        void this.#begin(() => this.#stream(machine, this.#requests.everything(), 0));
      }
    }
  }

  /** Asks for all keys. If they come from disk, the answer waits so long for the client. */
  readSlowlyAt(machine: SimMachine, closedWindowMs: number): void {
    const op = this.#requests.everything();
    const options = { timeoutMs: closedWindowMs + TIMEOUT.timeoutMs, closedWindowMs };
    void this.#begin(() =>
      this.#record(machine, op, false, callUnary(this.#clientOf(machine), op, options)),
    );
  }

  /** Puts several keys. */
  async fillAt(machine: SimMachine): Promise<void> {
    await this.#begin(() => this.#send(machine, this.#requests.fill()));
  }

  compactAt(machine: SimMachine): void {
    void this.#begin(() => this.#compact(machine));
  }

  readLastingKeyAt(machine: SimMachine): void {
    void this.#begin(() => this.#send(machine, this.#requests.lastingKey('read')));
  }

  /** `whole` must be complete. `others` are the requests of the other clients. */
  checkAll(whole: Revisions, others: readonly Operation[]): void {
    new KvJudge(whole, [...this.#calls], others).check(this.#endedLeases);
    this.#census.checkAll(whole);
  }

  async #run(): Promise<void> {
    const dice = this.#dice;
    const longestPauseMs = dice.oneOf(LONGEST_PAUSES_MS);
    const wantsQuota = dice.chance(QUOTA_PERCENT);
    await this.#insist(this.#requests.lastingKey('create'));
    // After a loss of writes no model knows the answers.
    while (!this.#isStopped && this.#cluster.hasOneHistory) {
      const slowdown = 1 + (this.#calls.size / CALLS_PER_SLOWDOWN) ** 2;
      await this.#pause(dice.below(longestPauseMs) * slowdown);
      this.#renewLeases();
      const hasUsers = this.#cluster.machines.some(({ server }) => server?.auth.isEnabled);
      if (!this.#hasRule && (wantsQuota || hasUsers)) {
        this.#hasRule = true;
        await this.#insist(this.#requests.rule());
      }
      for (let left = dice.between(1, MOST_AT_ONCE); left > 0; left--) {
        void this.#begin((machine) => this.#ask(machine));
        await this.#scheduler.sleep(dice.below(3));
      }
    }
  }

  /** {@link stop} ends it. */
  #pause(durationMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#scheduler.after(durationMs, resolve);
    });
  }

  /** Does something at a machine that serves, beside all else that is under way. */
  #begin(work: (machine: SimMachine) => Promise<void>): Promise<void> | undefined {
    const machine = this.#dice.pick(this.#cluster.machines.filter(({ service }) => service));
    if (machine === undefined) return undefined;
    const working = work(machine)
      .catch((error: unknown) => {
        if (!isOpen(error)) this.failure ??= error;
      })
      .finally(() => this.#underWay.delete(working));
    this.#underWay.add(working);
    return working;
  }

  /** Repeats a request until it has an answer. */
  async #insist(op: RequestOp): Promise<void> {
    for (let isDone = false; !isDone; await this.#scheduler.sleep(isDone ? 0 : RETRY_MS)) {
      await this.#begin(async (machine) => {
        await this.#send(machine, op);
        isDone = true;
      });
    }
  }

  #send(machine: SimMachine, op: RequestOp): Promise<void> {
    return this.#record(machine, op, false, callUnary(this.#clientOf(machine), op));
  }

  #clientOf(machine: SimMachine): SimClient {
    return new SimClient(machine, this.#scheduler);
  }

  async #ask(machine: SimMachine): Promise<void> {
    const dice = this.#dice;
    const client = this.#clientOf(machine);
    const kind = dice.weighted(WEIGHTS);
    if (kind === 'compaction') return this.#compact(machine);
    if (kind === 'metrics') return machine.server && this.#census.scrape(machine.server);
    if (kind === 'usage') {
      const timeoutMs = dice.chance(30) ? SHORT_TIMEOUT_MS : TIMEOUT.timeoutMs;
      return this.#census.askForUsage(client, timeoutMs, this.#scheduler);
    }
    if (kind === 'slow') return this.readSlowlyAt(machine, SLOW_READ_MS);
    if (kind === 'entries') {
      const secret = `secret${dice.below(2 ** 30)}`;
      if (machine.server?.auth.isEnabled) await logIn(machine, secret, this.#scheduler);
      return logReads(machine, this.#scheduler);
    }
    if (kind === 'keeping') {
      for (const op of this.#requests.keepingTooMuch()) await this.#send(machine, op);
      return;
    }
    if (kind === 'unary') {
      const op = this.#requests.next();
      const invalid = invalidity(op);
      if (invalid !== undefined)
        return refused(callUnary(client, op), new EtcdError(invalid).message);
      return this.#send(machine, op);
    }
    const pauseMs = dice.chance(50) ? dice.below(LONGEST_STREAM_PAUSE_MS) : 0;
    return this.#stream(machine, this.#requests.streamed(), pauseMs);
  }

  #stream(machine: SimMachine, op: RequestOp, pauseMs: number): Promise<void> {
    const range = op.requestRange as RangeRequest;
    const answer = callStream(this.#clientOf(machine), range, pauseMs, this.#scheduler);
    if (!isStreamable(range)) return refused(answer, 'RangeStream does not support');
    return this.#record(machine, op, true, answer);
  }

  async #record(
    machine: SimMachine,
    op: RequestOp,
    isStreamed: boolean,
    answer: Promise<ResponseOp>,
  ): Promise<void> {
    const { store, cluster } = machine.server ?? {};
    const isOlderCluster = (): boolean =>
      supports(cluster?.version, 'rangesOfTransactions') !== true;
    const call: KvCall = {
      op,
      isStreamed,
      life: machine.life,
      calledAtMs: this.#scheduler.nowMs,
      returnedAtMs: Number.POSITIVE_INFINITY,
      compactedBefore: store?.compactedRevision ?? 0,
      compactedAfter: 0,
      isOlderCluster: isOlderCluster(),
    };
    this.#calls.add(call);
    try {
      call.response = await answer;
      const header = Object.assign(headerOf(call.response) ?? { revision: 0 }, {
        clusterId: 0n,
        memberId: 0n,
        raftTerm: 0,
      });
      this.#known.revision = Math.max(this.#known.revision, header.revision);
    } catch (error) {
      if (error instanceof GrpcError && TURNED_AWAY.includes(error.details))
        this.#calls.delete(call);
      if (isOpen(error) || !(error instanceof GrpcError)) throw error;
      call.refusal = error.details;
    }
    call.returnedAtMs = this.#scheduler.nowMs;
    call.isOlderCluster ||= isOlderCluster();
    call.compactedAfter = store?.compactedRevision ?? 0;
  }

  /** Close behind the newest revision, which reads in steps and lists from disk still need. */
  async #compact(machine: SimMachine): Promise<void> {
    const store = machine.server?.store;
    const revision = this.#cluster.seenRevision - this.#dice.below(3);
    if (this.#dice.chance(10)) {
      const future = this.#clientOf(machine).call(
        KV.methods.compact,
        { revision: 2 ** 40 },
        TIMEOUT,
      );
      return refused(future, new EtcdError('FutureRev').message);
    }
    if (store === undefined || revision < 1 || !this.#cluster.hasOneHistory) return;
    const request = { revision, physical: this.#dice.chance(30) };
    await this.#clientOf(machine)
      .call(KV.methods.compact, request, TIMEOUT)
      .catch((error: unknown) => {
        // On a disk that cannot be read, only the removal of the records fails.
        const isPutOff = request.physical && String(error).includes('failed and will be retried');
        if (!isPutOff && !String(error).includes('has been compacted')) throw error;
      });
    assert.ok(store.compactedRevision >= revision, `revision ${revision} is not compacted`);
  }

  #renewLeases(): void {
    const { leases } = this.#known;
    const { nowMs } = this.#scheduler;
    for (const [id, askedAtMs] of this.#leases) {
      if (nowMs < askedAtMs + LEASE_USE_MS) continue;
      this.#known.leases = this.#known.leases.filter((other) => other !== id);
      // Requests that name it have returned or timed out by then.
      if (nowMs > askedAtMs + LEASE_USE_MS + TIMEOUT.timeoutMs) this.#revoke(id);
    }
    if (leases.length >= LEASES || this.#leases.size >= 2 * LEASES) return;
    void this.#begin(async (machine) => {
      const id = MISSING_LEASE + BigInt(++this.#grants);
      this.#leases.set(id, nowMs);
      const request = { id, ttl: LEASE_TTL_SECONDS };
      await this.#clientOf(machine).call(Lease.methods.leaseGrant, request, TIMEOUT);
      this.#known.leases.push(id);
    });
  }

  #revoke(id: bigint): void {
    this.#endedLeases.add(id);
    void this.#begin(async (machine) => {
      await this.#clientOf(machine)
        .call(Lease.methods.leaseRevoke, { id }, TIMEOUT)
        .catch((error: GrpcError) => {
          if (error.code !== GrpcCode.notFound) throw error;
        });
      this.#leases.delete(id);
    });
  }
}

function isOpen(error: unknown): boolean {
  if (!(error instanceof GrpcError)) return false;
  // The disk may fail while the answer to an applied write is read.
  const isOfDisk = error.code === GrpcCode.unknown && /^E(IO|MFILE)\b/.test(error.details);
  return isOfDisk || OPEN_OUTCOMES.has(error.code);
}

function isStreamable(range: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = range;
  if (minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0) return false;
  return range.sortOrder === 0 || (range.sortOrder === 1 && range.sortTarget === 0);
}

async function refused(answer: Promise<unknown>, reason: string): Promise<void> {
  const error = await answer.then(
    () => new Error(`a request was not refused with "${reason}"`),
    (failure: unknown) => failure,
  );
  if (!(error instanceof GrpcError && error.details.startsWith(reason))) throw error;
}
