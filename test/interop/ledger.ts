import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import type { ClusterMember } from '../cluster/support/cluster-member.js';
import type { Dice } from '../support/dice.js';
import { GrpcError } from '../support/grpc.js';

const PREFIX = 'ledger/';
const REQUEST_TIMEOUT_MS = 1500;
const PAUSE_MS = 4;
const PAUSE_AFTER_ERROR_MS = 50;
/** After these the outcome is open; anything else is a fault. */
const OPEN_OUTCOMES: ReadonlySet<number> = new Set([1, 2, 4, 8, 13, 14]);
const READ_BACK_PERCENT = 50;

export const isOpenOutcome = (error: unknown): boolean =>
  error instanceof GrpcError && OPEN_OUTCOMES.has(error.code);

/** What the writers need of a member. */
export type Writable = Pick<ClusterMember, 'name' | 'client' | 'isServing'>;

/** A write that was acknowledged: exactly this must be found, and seen by watchers. */
export interface Acknowledged {
  readonly key: string;
  readonly value: string | undefined;
  readonly revision: number;
}

/**
 * Writers that never stop. Each writes keys of its own, one request after the other, so that what is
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
  private readonly writers: Promise<void>[];
  /** While set, no further requests are made. */
  isPaused = false;
  private isStopping = false;
  /** The last request of each writer. */
  private readonly requests: Promise<void>[] = [];
  private failure: unknown;

  /** Starts at once. */
  constructor(cluster: Ledger['cluster'], dice: Dice, writers: number) {
    this.cluster = cluster;
    this.dice = dice;
    this.writers = Array.from({ length: writers }, (_, writer) => this.write(writer));
  }

  /** Throws what came wrong, if anything. */
  check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /** Sets `isPaused`, and waits for the requests that are under way. */
  async pause(): Promise<void> {
    this.isPaused = true;
    await Promise.all(this.requests);
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.writers);
    this.check();
  }

  /** Compares what a member holds with what was acknowledged; nobody may write meanwhile. */
  async verify(member: Writable): Promise<void> {
    const { kvs } = await member.client.range(PREFIX);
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

  private async write(writer: number): Promise<void> {
    try {
      for (let count = 0; !this.isStopping; count++) {
        if (!this.isPaused) this.requests[writer] = this.writeOnce(`${PREFIX}${writer}/`, count);
        await this.requests[writer];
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
      const revision = await send(member, key, value);
      if (value === undefined) this.putCounts.delete(key);
      this.expected.set(key, new Set([value]));
      // A deletion of nothing is no event.
      if (value === undefined && before.has(undefined)) return;
      this.acknowledged.push({ key, value, revision });
    } catch (error) {
      if (!isOpenOutcome(error)) throw error;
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
      const options = { timeoutMs: REQUEST_TIMEOUT_MS };
      const { kvs } = await member.client.call(
        KV.methods.range,
        { key: Buffer.from(key) },
        options,
      );
      assert.equal(kvs[0]?.value.toString(), value, `${key} on ${member.name} is stale`);
    } catch (error) {
      if (!isOpenOutcome(error)) throw error;
    }
  }

  private pickMember(): Writable | undefined {
    return this.dice.pick(this.cluster.voters.filter(({ isServing }) => isServing));
  }
}

/** Returns the revision of the write. */
async function send({ client }: Writable, key: string, value: string | undefined): Promise<number> {
  const options = { timeoutMs: REQUEST_TIMEOUT_MS };
  if (value !== undefined) return await client.put(key, value, options);
  const request = { key: Buffer.from(key) };
  const { header } = await client.call(KV.methods.deleteRange, request, options);
  return header?.revision ?? 0;
}
