import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { KV } from '../src/proto/generated/etcdserverpb.js';
import { type EtcdClient, prefixEnd } from '../test/support/etcd-client.js';
import type { Call } from './call-log.js';

const PREFIX = '/steady/';
const VALUE_BYTES = { least: 2000, most: 4000 };
/** A second more than a server's own timeout for a request. */
const DEADLINE = { timeoutMs: 8000 };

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

/**
 * Writes and reads linearizably at one member, from its construction on. Calls begin at random moments, whether or not
 * earlier ones are answered, and are never sent again.
 */
export class SteadyClient {
  /** The calls that have ended. */
  readonly writes: Call[] = [];
  readonly reads: Call[] = [];
  readonly #loads: Promise<void>[];
  #isStopped = false;

  /** `perSecond` is the number of writes, and also that of reads. */
  constructor(client: EtcdClient, perSecond = 30) {
    this.#loads = [
      this.#repeat(() => write(client), perSecond, this.writes),
      this.#repeat(() => read(client), perSecond, this.reads),
    ];
  }

  get calls(): Call[] {
    return [...this.writes, ...this.reads];
  }

  /** Waits for the calls under way. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loads);
  }

  async #repeat(call: () => Promise<unknown>, perSecond: number, ended: Call[]): Promise<void> {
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
      dueMs -= (Math.log(1 - Math.random()) * 1000) / perSecond;
      await delay(Math.max(0, dueMs - performance.now()));
    }
    await Promise.all(calls);
  }
}
