/**
 * How long a reader and a writer of one key wait while a member works on a heavy request.
 * test/load/others-wait.slow.test.ts counts the work of the same requests.
 *
 *   npm run build && node dist/bench/others-wait/main.js [--keys <n>] [--watches <n>] [--rounds <n>]
 *
 * It prints the longest wait of a round: the median of all rounds.
 */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { fillStore, watchOneKey } from '../../test/load/support/fill.js';
import { HEAVY_REQUESTS, PATIENT_FLAGS } from '../../test/load/support/heavy-requests.js';
import { CleanupList } from '../../test/support/cleanup.js';
import { EtcdClient } from '../../test/support/etcd-client.js';
import { startMember } from '../../test/support/member.js';
import { median } from '../measures.js';
import { Prober, type Waits } from './prober.js';

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    watches: { type: 'string', default: '50000' },
    rounds: { type: 'string', default: '3' },
  },
});
assert.ok(
  Object.values(values).every((text) => /^[1-9]\d*$/.test(text)),
  '--keys, --watches and --rounds take whole numbers',
);

const cleanup = new CleanupList();
try {
  const member = await startMember(cleanup, { flags: PATIENT_FLAGS });
  const client = new EtcdClient(member.clientAddress);
  cleanup.after(() => client.close());
  const prober = new Prober(cleanup, { address: member.clientAddress, pid: member.pid ?? 0 });

  const measure = async (name: string, act: () => Promise<unknown>): Promise<void> => {
    const rounds: Waits[] = [];
    while (rounds.length < Number(values.rounds)) {
      await fillStore(client, Number(values.keys));
      rounds.push(await prober.waitsDuring(act));
    }
    const cell = (kind: keyof Waits) => median(rounds.map((waits) => waits[kind]))?.toFixed(0);
    console.log(`| ${name} | ${cell('readMs')} | ${cell('writeMs')} |`);
  };

  console.log('| request | a read waits, ms | a write waits, ms |\n|---|---:|---:|');
  await measure('none', () => delay(200));
  for (const { name, path, bytes } of HEAVY_REQUESTS) {
    await measure(name, () => client.grpc.unary(path, bytes, { timeoutMs: 120_000 }));
  }
  const putToAll = await watchOneKey(cleanup, client, Number(values.watches));
  await measure(`one put that ${values.watches} watches see`, putToAll);
} finally {
  await cleanup.run();
}
