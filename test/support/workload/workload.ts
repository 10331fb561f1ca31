import { setTimeout as delay } from 'node:timers/promises';
import { GrpcCode } from '../../../src/base/errors.js';
import { KV, Lease } from '../../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../dice.js';
import type { EtcdClient } from '../etcd-client.js';
import { type GrpcCallOptions, GrpcError } from '../grpc.js';
import { waitUntil } from '../wait.js';
import { KEYS, KeyRequests, type Kind, type Mix } from './mix.js';
import { hasWritten, type KnownLease, type Operation, type Request } from './operations.js';
import { send } from './requests.js';

/** A member that did not answer is mostly left alone for a while, or all clients would wait for it. */
const AVOIDED_MS = 1500;
const AVOIDED_PERCENT = 85;
const PAUSE_AFTER_ERROR_MS = 30;
const REST_MS = 100;
const LONG_TTL_SECONDS = 3600;

/**
 * After these the outcome of a request is open: cancelled, unknown (a connection broke), deadline
 * exceeded, too many requests, internal (a stream broke), unavailable. Anything else is a fault.
 */
export const isOpenOutcome = ({ code }: GrpcError): boolean => [1, 2, 4, 8, 13, 14].includes(code);

/** Whom clients ask. */
export interface Target<Client = Pick<EtcdClient, 'call'>> {
  readonly client: Client;
  /** Names one run of the member's process. */
  readonly life: string;
  readonly login?: GrpcCallOptions;
  /** Replaces {@link isOpenOutcome} for writes. */
  mayFailWith?(error: GrpcError): boolean;
}

export interface WorkloadOptions {
  readonly workers: number;
  /** Each worker waits up to so long between two requests; by default 8 ms. */
  readonly longestPauseMs?: number;
  /** By default {@link KEYS}. */
  readonly mix?: Mix;
  /** Of each request; by default a second. */
  readonly timeoutMs?: number;
  /** The members' own; by default a second. The shortest TTL and a new leader's extension of leases depend on it. */
  readonly electionTimeoutMs?: number;
  /** A write that fails for lack of space must have done nothing. etcd may apply one. */
  readonly isNoSpaceRefusal?: boolean;
  /** While this is true, workers send nothing. */
  mustRest?(): boolean;
  /** Compactions stay at or below this revision, so that a watcher can go on after a break. */
  compactUpTo?(): number;
}

const REAL_CLOCK = {
  nowMs: () => performance.now(),
  sleep: (ms: number): Promise<unknown> => delay(ms),
};

/**
 * Clients that read and write at once through whichever member they come upon, each one request after the other. They
 * record whatever they send before they send it, for the `Checker`.
 */
export class Workload {
  readonly options: WorkloadOptions;
  /** Since the last {@link settle}. */
  readonly operations: Operation[] = [];
  readonly leases = new Map<bigint, KnownLease>();
  readonly compactions = { requested: new Set<number>(), acknowledged: 0 };
  acknowledgedWrites = 0;
  readonly #cluster: { readonly voters: readonly Target[] };
  readonly #dice: Dice;
  readonly #clock: typeof REAL_CLOCK;
  readonly #requests: KeyRequests;
  readonly #avoidedUntilMs = new Map<Target, number>();
  #workers: Promise<void>[] = [];
  #isStopping = true;
  #failure: unknown;

  constructor(
    cluster: { readonly voters: readonly Target[] },
    dice: Dice,
    options: WorkloadOptions,
    clock = REAL_CLOCK,
  ) {
    this.#cluster = cluster;
    this.#dice = dice;
    this.options = options;
    this.#clock = clock;
    this.#requests = new KeyRequests(dice, () => this.#someLease());
  }

  /** Also after {@link stop}. */
  start(): this {
    this.check();
    if (!this.#isStopping) return this;
    this.#isStopping = false;
    this.#workers = Array.from({ length: this.options.workers }, (_, at) => this.#work(`c${at}`));
    return this;
  }

  /** Resolves when no request is under way any more. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#workers);
  }

  /** Throws what a client found wrong, if anything. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Waits until so many more writes have been acknowledged. */
  async progress(writes: number): Promise<void> {
    const wanted = this.acknowledgedWrites + writes;
    await waitUntil(`${writes} more writes`, () => {
      this.check();
      return this.acknowledgedWrites >= wanted;
    });
  }

  /** Forgets what has been checked and cannot happen any more. If it shows up later, nobody has asked for it. */
  settle(): void {
    this.operations.length = 0;
    this.#requests.settle();
    for (const { id, state } of this.leases.values())
      if (state !== 'granted') this.leases.delete(id);
  }

  /** The longest time since `startMs` in which no write was acknowledged. */
  longestPauseMs(startMs: number): number {
    const writes = this.operations.filter(hasWritten).map(({ returnedAtMs }) => returnedAtMs);
    const times = [startMs, ...writes.filter((atMs) => atMs > startMs).sort((a, b) => a - b)];
    return times.reduce((most, atMs, at) => Math.max(most, atMs - (times[at - 1] ?? atMs)), 0);
  }

  /** The counts of operations and errors since the last {@link settle}, for diagnostics. */
  get summary(): string {
    const failed = Map.groupBy(
      this.operations.flatMap(({ error }) => error?.message ?? []),
      (text) => text.replace(/^(DEADLINE_EXCEEDED|[^:]*: .{60}).*$/s, '$1'),
    );
    const errors = [...failed].map(([text, { length }]) => `; ${length} × ${text}`).join('');
    const writes = this.operations.filter(hasWritten).length;
    return `${writes} writes of ${this.operations.length} operations${errors}`;
  }

  /** Sends one request through a member and records it. Resolves to whether it was answered. */
  async send(
    client: string,
    member: Target,
    request: Request,
    timeoutMs?: number,
  ): Promise<boolean> {
    const operation: Operation = {
      client,
      life: member.life,
      request,
      calledAtMs: this.#clock.nowMs(),
      returnedAtMs: Infinity,
      answer: undefined,
    };
    this.operations.push(operation);
    try {
      operation.answer = await send(member.client, request, this.#callOptions(member, timeoutMs));
      operation.returnedAtMs = this.#clock.nowMs();
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      const { writes } = request;
      operation.error = error;
      operation.isRefused =
        (error.code === GrpcCode.notFound && writes.some(({ lease }) => lease)) ||
        (error.code === GrpcCode.resourceExhausted && this.options.isNoSpaceRefusal === true);
      const mayFail = (writes[0] && member.mayFailWith?.(error)) ?? isOpenOutcome(error);
      if (!operation.isRefused && !mayFail) throw error;
      if (mayFail) this.#avoidedUntilMs.set(member, this.#clock.nowMs() + AVOIDED_MS);
    }
    this.#requests.learn(operation);
    if (hasWritten(operation)) this.acknowledgedWrites++;
    return operation.answer !== undefined;
  }

  /** Puts a value of some kilobytes under a register. */
  putLarge(client: string, member: Target): Promise<boolean> {
    return this.send(client, member, this.#requests.putLarge());
  }

  /** Puts a value under some keys at once. */
  putMany(client: string, member: Target): Promise<boolean> {
    return this.send(client, member, this.#requests.putMany(2));
  }

  putNew(client: string, member: Target, timeoutMs: number): Promise<boolean> {
    return this.send(client, member, this.#requests.make('putNew', client), timeoutMs);
  }

  async #work(client: string): Promise<void> {
    const { longestPauseMs = 8, mustRest } = this.options;
    try {
      while (!this.#isStopping) {
        const member = this.#pickMember();
        const hasAnswer = member !== undefined && (await this.#step(client, member));
        if (!hasAnswer) await this.#clock.sleep(PAUSE_AFTER_ERROR_MS);
        await this.#clock.sleep(this.#dice.below(longestPauseMs));
        while (!this.#isStopping && mustRest?.()) await this.#clock.sleep(REST_MS);
      }
    } catch (error) {
      this.#failure ??= error;
      this.#isStopping = true;
    }
  }

  #pickMember(): Target | undefined {
    const { voters: members } = this.#cluster;
    const nowMs = this.#clock.nowMs();
    const answering = members.filter((each) => (this.#avoidedUntilMs.get(each) ?? 0) < nowMs);
    const isAnyone = answering.length === 0 || !this.#dice.chance(AVOIDED_PERCENT);
    return this.#dice.pick(isAnyone ? members : answering);
  }

  #step(client: string, member: Target): Promise<boolean> {
    const kind = this.#dice.weighted((this.options.mix ?? KEYS) as Record<Kind, number>);
    switch (kind) {
      case 'grant':
        return isAnswered(this.#grant(member));
      case 'renew':
        return isAnswered(this.#renew(member));
      case 'revoke':
        // It may have run out meanwhile.
        return isAnswered(this.#revoke(member), GrpcCode.notFound);
      case 'compact':
        // Another worker's may have passed it.
        return isAnswered(this.#compact(member), GrpcCode.outOfRange);
      default:
        return this.send(client, member, this.#requests.make(kind, client));
    }
  }

  async #grant(member: Target): Promise<void> {
    const id = this.#dice.bytes(8).readBigInt64BE() & 0x7fff_ffff_ffff_ffffn;
    // A member grants no lease for less than 1.5 election timeouts.
    const leastTtl = Math.ceil((1.5 * (this.options.electionTimeoutMs ?? 1000)) / 1000);
    const ttl = this.#dice.chance(60) ? LONG_TTL_SECONDS : this.#dice.between(leastTtl, 4);
    const startedAtMs = this.#clock.nowMs();
    const lease: KnownLease = { id, ttlSeconds: ttl, startedAtMs, state: 'requested' };
    this.leases.set(id, lease);
    try {
      await member.client.call(Lease.methods.leaseGrant, { id, ttl }, this.#callOptions(member));
      lease.state = 'granted';
    } catch (error) {
      const isFull = error instanceof GrpcError && error.code === GrpcCode.resourceExhausted;
      if (isFull && this.options.isNoSpaceRefusal) lease.state = 'gone';
      throw error;
    }
  }

  async #renew(member: Target): Promise<void> {
    const [lease, sentAtMs] = [this.#someLease(), this.#clock.nowMs()];
    if (lease === undefined) return;
    const options = this.#callOptions(member);
    const { ttl } = await member.client.call(
      Lease.methods.leaseKeepAlive,
      { id: lease.id },
      options,
    );
    if (ttl > 0) lease.startedAtMs = Math.max(lease.startedAtMs, sentAtMs);
  }

  async #revoke(member: Target): Promise<void> {
    const lease = this.#someLease();
    if (lease === undefined) return;
    lease.isRevokeRequested = true;
    await member.client.call(
      Lease.methods.leaseRevoke,
      { id: lease.id },
      this.#callOptions(member),
    );
    lease.state = 'gone';
  }

  async #compact(member: Target): Promise<void> {
    const { compactions } = this;
    const revision = (this.options.compactUpTo?.() ?? 0) - this.#dice.below(200);
    if (revision <= Math.max(1, compactions.acknowledged)) return;
    compactions.requested.add(revision);
    const request = { revision, physical: this.#dice.chance(30) };
    await member.client.call(KV.methods.compact, request, this.#callOptions(member));
    compactions.acknowledged = Math.max(compactions.acknowledged, revision);
  }

  #someLease(): KnownLease | undefined {
    const granted = this.leases.values().filter(({ state }) => state === 'granted');
    return this.#dice.pick([...granted.filter(({ isRevokeRequested }) => !isRevokeRequested)]);
  }

  #callOptions({ login }: Target, timeoutMs = this.options.timeoutMs ?? 1000): GrpcCallOptions {
    return { ...login, timeoutMs };
  }
}

/** Throws any error but an open outcome and the code of an expected refusal. */
export async function isAnswered(call: Promise<unknown>, refusal?: number): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (error instanceof GrpcError && (error.code === refusal || isOpenOutcome(error)))
      return false;
    throw error;
  }
}
