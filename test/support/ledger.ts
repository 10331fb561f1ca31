import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from './dice.js';
import type { EtcdClient } from './etcd-client.js';
import { type GrpcCallOptions, GrpcError } from './grpc.js';
import { waitUntil } from './wait.js';

export const LEDGER_PREFIX = 'ledger/';
const REQUEST_TIMEOUT_MS = 1500;
const PAUSE_MS = 4;
const PAUSE_AFTER_ERROR_MS = 50;
/** After these the outcome is open; anything else is a fault. */
const OPEN_OUTCOMES: ReadonlySet<number> = new Set([1, 2, 4, 8, 13, 14]);
const READ_BACK_PERCENT = 50;

export const isOpenOutcome = (error: unknown): boolean =>
  error instanceof GrpcError && OPEN_OUTCOMES.has(error.code);

/** What the writers need of a member. */
export interface Writable {
  readonly name: string;
  readonly client: EtcdClient;
  readonly isServing: boolean;
  readonly login?: GrpcCallOptions;
  /** Replaces {@link isOpenOutcome} for writes. These then have no deadline of their own. */
  mayFailWith?(error: GrpcError): boolean;
}

/** A write that was acknowledged: exactly this must be found, and seen by watchers. */
interface Acknowledged {
  readonly key: string;
  readonly value: string | undefined;
  readonly revision: number;
  readonly latencyMs: number;
}

/**
 * Writers that go on through faults. Each writes keys of its own, one request after the other, so that what is
 * stored in the end follows from what was acknowledged; a key with an open outcome is left alone.
 */
export class Ledger {
  readonly acknowledged: Acknowledged[] = [];
  /** How many requests ended without an answer. */
  openOutcomes = 0;
  private readonly cluster: { readonly voters: readonly Writable[] };
  private readonly dice: Dice;
  /** What each key must hold; a set of several where the outcome of the last write is open. */
  private readonly expected = new Map<string, ReadonlySet<string | undefined>>();
  /** How many puts of each key were sent since its last acknowledged deletion. A higher version is a put applied twice. */
  private readonly putCounts = new Map<string, number>();
  /** How many turns each writer has had. */
  private readonly counts: number[];
  private writers: Promise<void>[] = [];
  private isStopping = true;
  private failure: unknown;

  /** Starts at once. */
  constructor(cluster: Ledger['cluster'], dice: Dice, writers: number) {
    this.cluster = cluster;
    this.dice = dice;
    this.counts = Array(writers).fill(0);
    this.start();
  }

  /** Goes on after {@link stop}. */
  start(): void {
    this.check();
    if (!this.isStopping) return;
    this.isStopping = false;
    this.writers = this.counts.map((_, writer) => this.write(writer));
  }

  /** Throws what came wrong, if anything. */
  check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /** Waits until so many more writes are acknowledged. */
  async progress(writes: number): Promise<void> {
    const wanted = this.acknowledged.length + writes;
    await waitUntil(`${writes} more writes`, () => {
      this.check();
      return this.acknowledged.length >= wanted;
    });
  }

  /** Waits for the requests that are under way. */
  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.writers);
    this.check();
  }

  /** Compares what a member holds with what was acknowledged; nobody may write meanwhile. */
  async verify(member: Writable): Promise<void> {
    const { kvs } = await member.client.range(LEDGER_PREFIX, member.login);
    const stored = new Map(kvs.map(({ key, value }) => [key.toString(), value.toString()]));
    for (const [key, allowed] of this.expected) {
      const value = stored.get(key);
      const wanted = [...allowed].map(String).join(' or ');
      assert.ok(allowed.has(value), `${key} on ${member.name} holds ${value}, not ${wanted}`);
      stored.delete(key);
    }
    assert.equal(stored.size, 0, `${member.name} holds keys that nobody wrote`);
    for (const { key, version } of kvs) {
      const puts = this.putCounts.get(key.toString()) ?? 0;
      assert.ok(
        version <= puts,
        `${member.name} has applied ${puts} puts of ${key} ${version} times`,
      );
    }
  }

  /** Each acknowledged write is the only change of its revision. A deletion has no value. */
  verifyEvents(changesAt: (revision: number) => unknown[][] | undefined): void {
    for (const { key, value, revision } of this.acknowledged) {
      assert.deepEqual(changesAt(revision), [[key, value]], `events of revision ${revision}`);
    }
  }

  private async write(writer: number): Promise<void> {
    try {
      while (!this.isStopping) {
        const count = this.counts[writer] ?? 0;
        this.counts[writer] = count + 1;
        await this.writeOnce(`${LEDGER_PREFIX}${writer}/`, count);
        await delay(PAUSE_MS);
      }
    } catch (error) {
      this.failure ??= error;
      this.isStopping = true;
    }
  }

  private async writeOnce(prefix: string, count: number): Promise<void> {
    const member = this.pickMember();
    if (member === undefined) return;
    const isOld = count > 20 && this.dice.chance(40);
    const key = prefix + (isOld ? this.dice.below(count) : count);
    const before = this.expected.get(key) ?? new Set([undefined]);
    if (before.size > 1) return;
    const value = isOld && this.dice.chance(40) ? undefined : `${member.name}-${count}`;
    if (value !== undefined) this.putCounts.set(key, (this.putCounts.get(key) ?? 0) + 1);
    try {
      const startMs = performance.now();
      const revision = await send(member, key, value);
      if (value === undefined) this.putCounts.delete(key);
      this.expected.set(key, new Set([value]));
      // A deletion of nothing is no event.
      if (value === undefined && before.has(undefined)) return;
      this.acknowledged.push({ key, value, revision, latencyMs: performance.now() - startMs });
    } catch (error) {
      const mayFail =
        error instanceof GrpcError && (member.mayFailWith?.(error) ?? isOpenOutcome(error));
      if (!mayFail) throw new Error(`${member.name} has refused a write`, { cause: error });
      this.expected.set(key, new Set([...before, value]));
      this.openOutcomes++;
      await delay(PAUSE_AFTER_ERROR_MS);
      return;
    }
    if (this.dice.chance(READ_BACK_PERCENT)) await this.readBack(key, value);
  }

  /** Any member must show a write as soon as one has acknowledged it. */
  private async readBack(key: string, value: string | undefined): Promise<void> {
    const member = this.pickMember();
    if (member === undefined) return;
    try {
      const found = await member.client.get(key, {
        ...member.login,
        timeoutMs: REQUEST_TIMEOUT_MS,
      });
      assert.equal(found?.value.toString(), value, `${key} on ${member.name} is stale`);
    } catch (error) {
      if (!isOpenOutcome(error)) throw error;
    }
  }

  private pickMember(): Writable | undefined {
    return this.dice.pick(this.cluster.voters.filter(({ isServing }) => isServing));
  }
}

/** Returns the revision of the write. */
async function send(
  { client, login, mayFailWith }: Writable,
  key: string,
  value: string | undefined,
): Promise<number> {
  const options = { ...login, ...(!mayFailWith && { timeoutMs: REQUEST_TIMEOUT_MS }) };
  if (value !== undefined) return await client.put(key, value, options);
  const request = { key: Buffer.from(key) };
  const { header } = await client.call(KV.methods.deleteRange, request, options);
  return header?.revision ?? 0;
}
