import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { KV, Lease } from '../src/proto/generated/etcdserverpb.js';
import { Dice } from '../test/support/dice.js';
import { type EtcdClient, prefixEnd } from '../test/support/etcd-client.js';
import type { Call } from './call-log.js';

const PREFIX = '/steady/';
const VALUE_BYTES = { least: 2000, most: 4000 };
/** A second more than a server's own timeout for a request. */
const DEADLINE = { timeoutMs: 8000 };

const RENEWAL_INTERVAL_MS = 2000;

/** Each write has a key of its own, so the key's version counts how often the write was applied. */
export function write(client: EtcdClient): Promise<unknown> {
  const key = Buffer.from(PREFIX + randomUUID());
  const value = randomBytes(randomInt(VALUE_BYTES.least, VALUE_BYTES.most));
  return client.call(KV.methods.put, { key, value }, DEADLINE);
}

export function read(client: EtcdClient): Promise<unknown> {
  return client.get(PREFIX, DEADLINE);
}

export async function countAppliedTwice(client: EtcdClient): Promise<number> {
  const request = { key: Buffer.from(PREFIX), rangeEnd: prefixEnd(PREFIX), keysOnly: true };
  const { kvs } = await client.call(KV.methods.range, request);
  return kvs.filter(({ version }) => version > 1).length;
}

export interface SteadyOptions {
  /** Draws the moments of the calls, so that they can be the same for two servers. */
  readonly dice?: Dice;
  /** It is renewed at a fixed interval, each time in a call of its own. */
  readonly lease?: bigint;
}

/**
 * Writes and reads linearizably at one member, from its construction on. Calls begin at random moments, whether or not
 * earlier ones are answered, and are never sent again.
 */
export class SteadyClient {
  /** The calls that have ended. */
  readonly writes: Call[] = [];
  readonly reads: Call[] = [];
  readonly renewals: Call[] = [];
  readonly #loads: Promise<void>[];
  #isStopped = false;

  /** `perSecond` is the number of writes, and also that of reads. */
  constructor(client: EtcdClient, perSecond = 30, options: SteadyOptions = {}) {
    const { dice = new Dice(randomInt(2 ** 32)), lease } = options;
    // Each load has its own dice, or else the order of their timers would change the moments.
    const randomPauses = (): (() => number) => {
      const own = new Dice(dice.below(2 ** 32));
      return () => (-Math.log(1 - own.below(2 ** 32) / 2 ** 32) * 1000) / perSecond;
    };
    this.#loads = [
      this.#repeat(() => write(client), randomPauses(), this.writes),
      this.#repeat(() => read(client), randomPauses(), this.reads),
    ];
    if (lease === undefined) return;
    const renew = () => client.call(Lease.methods.leaseKeepAlive, { id: lease }, DEADLINE);
    this.#loads.push(this.#repeat(renew, () => RENEWAL_INTERVAL_MS, this.renewals));
  }

  get calls(): Call[] {
    return [...this.writes, ...this.reads, ...this.renewals];
  }

  /** Waits for the calls under way. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loads);
  }

  async #repeat(call: () => Promise<unknown>, pauseMs: () => number, ended: Call[]): Promise<void> {
    const calls: Promise<unknown>[] = [];
    for (let dueMs = performance.now(); !this.#isStopped;) {
      const startMs = performance.now();
      const end = (error?: string) => ended.push({ startMs, endMs: performance.now(), error });
      calls.push(
        call().then(
          () => end(),
          (error: Error) => end(error.message),
        ),
      );
      dueMs += pauseMs();
      await delay(Math.max(0, dueMs - performance.now()));
    }
    await Promise.all(calls);
  }
}
