/** Reads and writes a key again and again and notes the longest waits: see {@link Prober}. */
import { parentPort, workerData } from 'node:worker_threads';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../../test/support/etcd-client.js';
import type { Probed, Waits } from './prober.js';
import { queuedMs } from './run-queue.js';

const { address, pid } = workerData as Probed;
const reader = new EtcdClient(address);
const writer = new EtcdClient(address);
const server = `${pid}/task/${pid}`;
const read = { key: Buffer.from('probe'), serializable: true };
/**
 * Between two probes, which else take most of a processor from the server: the longest wait is found all the same, less
 * this at most.
 */
const PAUSE_MS = 10;
const longest: { -readonly [Name in keyof Waits]: number } = { readMs: 0, writeMs: 0 };

/** Each resolves when its probe that is under way has been answered and noted. */
const underWay: Partial<Record<keyof Waits, Promise<void>>> = {};

parentPort?.on('message', async () => {
  // The write that has waited for a request is answered after it.
  await Promise.all(Object.values(underWay));
  parentPort?.postMessage({ ...longest });
  longest.readMs = 0;
  longest.writeMs = 0;
});

/** A clock that stands still while the server or this thread only waits for a processor. */
function servedMs(): number {
  return performance.now() - queuedMs(server) - queuedMs('thread-self');
}

async function probe(name: keyof Waits, action: () => Promise<unknown>): Promise<never> {
  for (;;) {
    const startMs = servedMs();
    underWay[name] = action().then(() => {
      longest[name] = Math.max(longest[name], servedMs() - startMs);
    });
    await underWay[name];
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

await Promise.all([
  probe('readMs', () => reader.call(KV.methods.range, read)),
  probe('writeMs', () => writer.put('probe', '1')),
]);
