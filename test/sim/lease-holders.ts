import assert from 'node:assert/strict';
import { GrpcCode } from '../../src/base/errors.js';
import { MAX_LEASE_TTL_SECONDS } from '../../src/lease/lessor.js';
import {
  KV,
  Lease,
  LeaseCheckpointRequest,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { RequestKind } from '../../src/proto/internal-request.js';
import type { Dice } from '../support/dice.js';
import { GrpcError } from '../support/grpc.js';
import type { Revisions } from '../support/workload/revisions.js';
import { SimClient } from './client.js';
import { CLOCK_ERROR } from './lease-client.js';
import {
  KnownLease,
  LEASED_PREFIX,
  LeaseModel,
  MARK_KEY,
  type Moment,
  SAME_LEASE,
} from './lease-model.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

const { leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases } = Lease.methods;
const KEYS = [...'abcdefghijkl'].map((name) => LEASED_PREFIX + name);
const WORKERS = 2;
const NEW_LEADER_LOOK_MS = 4;
const PAUSE_MS = [1, 400] as const;
const TIMEOUT_MS = 1500;
const RETRY_MS = 300;
const ELECTION_LOOK_MS = 100;
/** Two of the leader's checks for due checkpoints, and some more. */
const CORRECTION_MS = 1200;
/** New leases are granted while fewer than so many exist. */
const WANTED_LEASES = 3;
/** A lease of this TTL is renewed only at the end, and seldom revoked, so that its checkpoints meet a change of leader. */
const LONG_TTL_SECONDS = 8;
/** Above the ids of `LeaseClient`. Each size of a varint has its own code. */
const FIRST_IDS = [2n ** 27n, 2n ** 33n, 2n ** 62n, -(2n ** 40n)];
/** A new leader adds its election timeout to each lease. */
const LONGEST_EXTENSION_SECONDS = 1;
const LONGEST_MIN_TTL_SECONDS = 2;
const FLOOD_KEEP_ALIVES = 70;
const UNKNOWN_PERCENT = 7;
const UNKNOWN_FIELD = Buffer.from([0x78, 1]);
const TRUNCATED_ID = Buffer.from([0x08, 0x80]);

const WEIGHTS = {
  attach: 12,
  attachAndAsk: 12,
  change: 10,
  revoke: 6,
  renew: 12,
  flood: 3,
  timeToLive: 18,
  list: 8,
  grantTaken: 3,
  grantTooLong: 1,
} as const;

/** After these, a request may or may not have been applied. */
const OPEN_OUTCOMES: ReadonlySet<number> = new Set([
  GrpcCode.canceled,
  GrpcCode.unknown,
  GrpcCode.deadlineExceeded,
  GrpcCode.resourceExhausted,
  GrpcCode.unavailable,
]);

/** The answer; undefined if the call fails with this error. */
async function unless<T>(refusal: string, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof GrpcError && error.details.includes(refusal)) return undefined;
    throw error;
  }
}

/** Clients that share some leases and keys, and use the whole lease API at any member. {@link LeaseModel} judges. */
export class LeaseHolders {
  readonly #machines: () => readonly SimMachine[];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #model: LeaseModel;
  readonly #ended: Promise<void>;
  /** No grant ever has its id. */
  readonly #unknown: KnownLease;
  /** It is granted again and again, so the model, for which an id is one lease, does not know it. */
  readonly #taken: KnownLease;
  #serial = 0;
  #isStopped = false;
  #failure: unknown;

  constructor(machines: () => readonly SimMachine[], dice: Dice, scheduler: Scheduler) {
    this.#machines = machines;
    this.#dice = dice;
    this.#scheduler = scheduler;
    this.#model = new LeaseModel(machines, scheduler);
    this.#unknown = new KnownLease(this.#newId(), 0, 0);
    this.#unknown.goneAtMs = Number.NEGATIVE_INFINITY;
    this.#taken = new KnownLease(this.#newId(), 1, 0);
    this.#ended = this.#run();
  }

  /** Call it after every event. Throws what was found wrong. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#model.observe();
  }

  /** `whole` must be complete. */
  checkAll(whole: Revisions): void {
    this.#model.checkAll(whole);
  }

  /** Resolves when all leases that may have keys are gone. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }

  async #run(): Promise<void> {
    const workers = Array.from({ length: WORKERS }, () => this.#work());
    await Promise.all([...workers, this.#askDuringElections(), this.#askNewLeaders()]);
    const short = this.#living.filter(({ ttlSeconds }) => ttlSeconds < LONG_TTL_SECONDS);
    await Promise.all(short.map((lease) => this.#end(lease)));
    for (const [place, lease] of this.#living.entries()) {
      // It may have a checkpoint by now, which the renewal has to clear.
      await this.#renew([lease]);
      await this.#attempt(this.#timeToLive(lease));
      if (place === 0 && this.#dice.chance(50)) await this.#attempt(this.#understate(lease));
      await this.#end(lease);
    }
  }

  /**
   * An etcd that has lost its leadership forwards its last checkpoint, which may arrive after a renewal. The leader has
   * to correct it. Call it when faults are over.
   */
  async #understate(lease: KnownLease): Promise<void> {
    const { server } = this.#someMachine();
    const asked = this.#model.now();
    const hasTime = lease.mustExistAt(asked.atMs + CORRECTION_MS + 2000);
    if (server?.options.leaseCheckpoints !== true || !hasTime) return;
    // Until the correction, another leader would end it early.
    lease.revokedAtMs = asked.atMs;
    const body = LeaseCheckpointRequest.encode({
      checkpoints: [{ id: lease.id, remainingTtl: 1 }],
    });
    server.propose(RequestKind.leaseCheckpoint, body, server.auth.ownRequester, () => {});
    await this.#scheduler.sleep(CORRECTION_MS);
    const leader = this.#machines().find((each) => each.server?.isLeader)?.server;
    const isCorrected = leader?.lessor.get(lease.id)?.remainingTtlSeconds !== 1;
    assert.ok(
      isCorrected || !this.#model.hasOneLeaderSince(asked),
      `lease ${lease.id} keeps a checkpoint that is too low`,
    );
  }

  /** Asks members that have no leader. The workers seldom do that, since they still wait for requests that the last leader has lost. */
  async #askDuringElections(): Promise<void> {
    while (!this.#isStopped) {
      await this.#scheduler.sleep(ELECTION_LOOK_MS);
      const machines = this.#machines().filter(
        (each) => each.service && each.server?.leaderId === 0n,
      );
      const questions = machines.flatMap((machine) => [
        this.#attempt(this.#timeToLive(this.#someLease(), true, machine)),
        this.#renewMany(machine),
      ]);
      await Promise.all(questions);
    }
  }

  /** Until its first commit, a leader knows nothing about leases. That lasts only for a round trip. */
  async #askNewLeaders(): Promise<void> {
    while (!this.#isStopped) {
      await this.#scheduler.sleep(NEW_LEADER_LOOK_MS);
      const machine = this.#machines().find(
        ({ service, server }) => service && server?.isLeader && !server.lessor.isPrimary,
      );
      if (machine) await this.#attempt(this.#timeToLive(this.#someLease(), true, machine));
    }
  }

  async #end(lease: KnownLease): Promise<void> {
    const expires = lease.ttlSeconds < LONG_TTL_SECONDS && this.#dice.chance(50);
    if (expires) await this.#renewTooLate(lease);
    while (this.#living.includes(lease) && this.#failure === undefined) {
      await this.#attempt(expires ? this.#timeToLive(lease) : this.#revoke(lease));
      if (this.#living.includes(lease)) await this.#scheduler.sleep(RETRY_MS);
    }
  }

  async #work(): Promise<void> {
    while (!this.#isStopped) {
      await this.#attempt(this.#act());
      await this.#scheduler.sleep(this.#dice.exponential(PAUSE_MS));
    }
  }

  async #attempt(action: Promise<unknown>): Promise<void> {
    await action.catch((error: unknown) => {
      if (!(error instanceof GrpcError && OPEN_OUTCOMES.has(error.code))) this.#failure ??= error;
    });
  }

  #act(): Promise<unknown> {
    const missing = WANTED_LEASES - this.#living.length;
    if (this.#dice.below(WANTED_LEASES) < missing) return this.#grant();
    const lease = this.#someLease();
    const actions: Record<keyof typeof WEIGHTS, () => Promise<unknown>> = {
      attach: () => this.#attach(lease),
      attachAndAsk: () => this.#attach(lease).then(() => this.#timeToLive(lease, true)),
      change: () => this.#change(),
      revoke: () => this.#revokeWhileAsking(lease),
      renew: () => this.#renewMany(),
      flood: () => this.#flood(lease),
      timeToLive: () => this.#timeToLive(lease),
      list: () => this.#list(),
      grantTaken: () => this.#grantTaken(),
      grantTooLong: () => this.#grantTooLong(),
    };
    return actions[this.#dice.weighted(WEIGHTS)]();
  }

  /** No answer has said that these are gone. */
  get #living(): KnownLease[] {
    return this.#model.leases.filter(({ goneAtMs }) => goneAtMs === Number.POSITIVE_INFINITY);
  }

  #someLease(): KnownLease {
    if (this.#dice.chance(UNKNOWN_PERCENT)) return this.#unknown;
    const leases = this.#dice.chance(90) ? this.#living : this.#model.leases;
    return this.#dice.pick(leases) ?? this.#unknown;
  }

  #someKeys(most: number): Buffer[] {
    const places = this.#dice.distinct(this.#dice.between(1, most), KEYS.length);
    return places.map((place) => Buffer.from(KEYS[place] ?? ''));
  }

  #someMachine(): SimMachine {
    return this.#dice.oneOf(this.#machines());
  }

  #someClient(): SimClient {
    return new SimClient(this.#someMachine(), this.#scheduler);
  }

  #newId(): bigint {
    return this.#dice.oneOf(FIRST_IDS) + BigInt(this.#serial++);
  }

  readonly #call: SimClient['call'] = (method, request) =>
    this.#someClient().call(method, request, { timeoutMs: TIMEOUT_MS });

  async #grant(): Promise<void> {
    const id = this.#dice.chance(40) ? 0n : this.#newId();
    const ttl = this.#dice.oneOf([-1, 0, 1, 1, 2, 3, LONG_TTL_SECONDS, LONG_TTL_SECONDS]);
    const { atMs } = this.#model.now();
    const client = this.#someClient();
    const granted = await client.call(leaseGrant, { id, ttl }, { timeoutMs: TIMEOUT_MS });
    const isNew = this.#model.leases.every((lease) => lease.id !== granted.id);
    assert.ok(isNew && (id === 0n ? granted.id > 0n : granted.id === id), `got id ${granted.id}`);
    const isRaised = granted.ttl > ttl && granted.ttl <= LONGEST_MIN_TTL_SECONDS;
    assert.ok(granted.ttl > 0 && (granted.ttl === ttl || isRaised), `got TTL ${granted.ttl}`);
    const index = client.appliedIndex ?? Number.POSITIVE_INFINITY;
    const lease = new KnownLease(granted.id, granted.ttl, index);
    lease.promise(atMs);
    this.#model.leases.push(lease);
    await this.#attach(lease);
  }

  async #grantTaken(): Promise<void> {
    const lease = this.#taken;
    for (let times = 0; times < 2; times++) {
      const { atMs } = this.#model.now();
      const wasPromisedUntilMs = lease.promisedUntilMs;
      const request = { id: lease.id, ttl: lease.ttlSeconds };
      if (!(await unless('lease already exists', this.#call(leaseGrant, request)))) return;
      assert.ok(this.#scheduler.nowMs >= wasPromisedUntilMs, `lease ${lease.id} is granted twice`);
      lease.promise(atMs);
    }
  }

  async #grantTooLong(): Promise<void> {
    const request = { id: this.#unknown.id, ttl: MAX_LEASE_TTL_SECONDS + 1 };
    assert.equal(await unless('too large lease TTL', this.#call(leaseGrant, request)), undefined);
  }

  /** The keys may be new, or belong to another lease. */
  async #attach(lease: KnownLease): Promise<void> {
    const asked = this.#model.now();
    const text = `${lease.id} ${this.#serial++}`;
    const puts = this.#someKeys(8).map((key) => ({
      key,
      value: Buffer.from(text),
      lease: lease.id,
    }));
    const [only] = puts;
    const call: Promise<{ header?: { revision: number } | undefined }> =
      only !== undefined && puts.length === 1
        ? this.#call(KV.methods.put, only)
        : this.#call(KV.methods.txn, { success: puts.map((requestPut) => ({ requestPut })) });
    const revision = (await unless('lease not found', call))?.header?.revision;
    this.#model.put(text, revision);
    if (revision === undefined) return this.#model.missed(lease, 'a put');
    this.#model.found(lease, asked, 'a put');
    this.#model.answeredAt(revision);
  }

  /** Deletes keys, detaches them, or gives them a new value under the same lease. */
  async #change(): Promise<void> {
    const kind = this.#dice.oneOf(['delete', 'detach', 'keep']);
    const ignoreLease = kind === 'keep';
    const text = `${ignoreLease ? SAME_LEASE : 0} ${this.#serial++}`;
    const value = Buffer.from(text);
    const changes = this.#someKeys(2).map((key) =>
      kind === 'delete'
        ? { requestDeleteRange: { key } }
        : { requestPut: { key, value, ignoreLease } },
    );
    const success = [...changes, { requestPut: { key: Buffer.from(MARK_KEY), value } }];
    const answer = await unless('key not found', this.#call(KV.methods.txn, { success }));
    assert.ok(answer !== undefined || ignoreLease, `a ${kind} needs no key`);
    this.#model.put(text, answer?.header?.revision);
    this.#model.answeredAt(answer?.header?.revision ?? 0);
  }

  /** Nobody may see a lease with only some of its keys, so others ask about it while it ends. */
  async #revokeWhileAsking(lease: KnownLease): Promise<void> {
    if (lease.ttlSeconds === LONG_TTL_SECONDS && this.#dice.chance(70)) return;
    const ask = async (question: () => Promise<void>): Promise<void> => {
      await this.#scheduler.sleep(this.#dice.exponential([0.01, 10]));
      await this.#attempt(question());
    };
    await Promise.all([
      this.#attempt(this.#attach(lease)),
      this.#attempt(this.#revoke(lease)),
      ask(() => this.#timeToLive(lease, true)),
      ask(() => this.#timeToLive(lease, true)),
      ask(() => this.#renew([lease])),
      ask(() => this.#list()),
    ]);
  }

  async #revoke(lease: KnownLease): Promise<void> {
    const asked = this.#model.now();
    lease.revokedAtMs = Math.min(lease.revokedAtMs, asked.atMs);
    const answer = await unless('lease not found', this.#call(leaseRevoke, { id: lease.id }));
    if (answer !== undefined) this.#model.found(lease, asked, 'a revocation');
    this.#model.missed(lease, 'a revocation', answer?.header?.revision);
    this.#model.answeredAt(answer?.header?.revision ?? 0);
  }

  async #timeToLive(
    lease: KnownLease,
    withKeys = this.#dice.chance(60),
    machine = this.#someMachine(),
  ): Promise<void> {
    const model = this.#model;
    const asked = model.now();
    const { checkpointSeconds, promisedUntilMs } = lease;
    const request = { id: lease.id, keys: withKeys };
    const answer = await new SimClient(machine, this.#scheduler).call(leaseTimeToLive, request, {
      timeoutMs: TIMEOUT_MS,
    });
    const { id, ttl, grantedTtl, keys } = answer;
    const what = `lease ${lease.id} has ${ttl} s of ${grantedTtl} s`;
    assert.equal(id, lease.id);
    assert.ok(keys.length === 0 || (withKeys && ttl >= 0), `${what}, and keys`);
    const isCurrent = model.hasOneLeaderSince(asked);
    if (ttl === -1) {
      if (isCurrent) model.missed(lease, 'TimeToLive');
      return;
    }
    assert.equal(grantedTtl, lease.ttlSeconds, what);
    assert.ok(ttl >= 0 && ttl <= grantedTtl + LONGEST_EXTENSION_SECONDS, what);
    if (withKeys) model.hadKeys(lease, keys.map(String), asked);
    if (!isCurrent) return;
    model.found(lease, asked, 'TimeToLive');
    const promisedMs = promisedUntilMs - this.#scheduler.nowMs;
    assert.ok(ttl >= Math.floor(promisedMs / 1000), `${what}, but was promised ${promisedMs} ms`);
    // The model follows the checkpoints of a lease only while it must exist.
    if (lease.isRenewed || checkpointSeconds === 0 || !lease.mustExistAt(asked.atMs)) return;
    const mostSeconds = Math.max(checkpointSeconds, lease.checkpointSeconds);
    assert.ok(
      ttl <= mostSeconds + LONGEST_EXTENSION_SECONDS,
      `${what}, after a checkpoint of ${mostSeconds} s`,
    );
  }

  async #list(): Promise<void> {
    const client = this.#someClient();
    const appliedIndex = client.isInstallingSnapshot ? 0 : (client.appliedIndex ?? 0);
    const { header, leases } = await client.call(leaseLeases, {}, { timeoutMs: TIMEOUT_MS });
    const ids = leases.map(({ id }) => id);
    assert.ok(!ids.includes(this.#unknown.id), 'a lease is listed that nobody has granted');
    this.#model.listed(ids, header?.revision ?? 0, appliedIndex);
  }

  #renewMany(machine = this.#someMachine()): Promise<void> {
    const leases = Array.from({ length: this.#dice.between(1, 6) }, () => this.#someLease()).filter(
      ({ ttlSeconds }) => ttlSeconds < LONG_TTL_SECONDS,
    );
    const length = leases.length === 0 ? 0 : this.#dice.between(1, 8);
    return this.#renew(
      Array.from({ length }, () => this.#dice.oneOf(leases)),
      machine,
    );
  }

  /** Enough for a flood, if keep-alives count as costly. The leader slows them down only beside writes. */
  async #flood(lease: KnownLease): Promise<void> {
    if (lease.ttlSeconds === LONG_TTL_SECONDS) return;
    const leader = this.#machines().find(({ server }) => server?.isLeader);
    for (let round = 0; round < 2; round++) {
      await this.#attach(lease);
      await this.#renew(new Array(FLOOD_KEEP_ALIVES).fill(lease), leader);
    }
  }

  /** Asks every member for a lease that has just expired, and is probably not revoked yet. */
  async #renewTooLate(lease: KnownLease): Promise<void> {
    const lateMs = lease.ttlSeconds * 1000 * 2 * CLOCK_ERROR;
    await this.#scheduler.sleep(lease.promisedUntilMs + lateMs - this.#scheduler.nowMs);
    await Promise.all(this.#machines().map((machine) => this.#renew([lease], machine)));
  }

  /** Sends all keep-alives on one stream, and then closes its side. Sometimes it reads the answers late. */
  #renew(leases: readonly KnownLease[], machine = this.#someMachine()): Promise<void> {
    const asked = this.#model.now();
    const unanswered = [...leases];
    const isNameless = this.#dice.chance(15);
    const mustBeRefused = isNameless && machine.server?.auth.isEnabled === true;
    const endsMalformed = this.#dice.chance(5);
    const client = new SimClient(machine, this.#scheduler, isNameless ? null : undefined);
    return new Promise((goOn) => {
      const stream = client.open(leaseKeepAlive.path, {
        take: (message) =>
          this.#judge(() => {
            assert.ok(!mustBeRefused, 'a keep-alive without a user is answered');
            this.#renewed(unanswered.shift(), LeaseKeepAliveResponse.decode(message), asked);
          }),
        ended: (reason) => {
          goOn();
          const isComplete = unanswered.length === 0 && !endsMalformed;
          this.#judge(() => assert.ok(reason !== '' || isComplete, 'a stream hides a failure'));
        },
      });
      if (stream === undefined) return goOn();
      const isSlow = this.#dice.chance(30);
      if (isSlow) stream.stopReading();
      const more = this.#dice.chance(10) ? [UNKNOWN_FIELD] : [];
      for (const lease of leases) {
        lease.isRenewed = true;
        stream.send(Buffer.concat([LeaseKeepAliveRequest.encode({ id: lease.id }), ...more]));
      }
      if (endsMalformed) stream.send(TRUNCATED_ID);
      this.#scheduler.after(isSlow ? this.#dice.below(50) : 0, () => {
        stream.goOnReading();
        stream.halfClose();
      });
      // The others stay open until the member answers or gives up.
      const givesUp = this.#dice.chance(50);
      this.#scheduler.after(this.#dice.between(100, TIMEOUT_MS), () => {
        if (givesUp) stream.cancel();
        goOn();
      });
    });
  }

  /** Keeps what is wrong with an answer for {@link check}. */
  #judge(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#failure ??= error;
    }
  }

  #renewed(lease: KnownLease | undefined, answer: LeaseKeepAliveResponse, asked: Moment): void {
    assert.ok(lease?.id === answer.id, `the keep-alive of ${answer.id} is answered out of order`);
    if (answer.ttl === 0) {
      this.#model.missed(lease, 'a keep-alive');
      return;
    }
    assert.equal(answer.ttl, lease.ttlSeconds, `the renewed TTL of lease ${lease.id}`);
    if (this.#model.hasOneLeaderSince(asked)) this.#model.found(lease, asked, 'a keep-alive');
    lease.promise(asked.atMs);
  }
}
