import assert from 'node:assert/strict';
import { after, before, describe, it, type TestContext } from 'node:test';
import { Watch, WatchRequest } from '../../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { fillStore } from './support/fill.js';
import {
  HEAVY_READS,
  HEAVY_WRITES,
  type HeavyRequest,
  NESTED_HEAVY_WRITES,
  SIMILAR_HEAVY_WRITES,
} from './support/heavy-requests.js';
import { Prober, type Waits } from './support/prober.js';

const isLong = process.env.KVORUM_TEST_LONG === '1';
const KEYS = 100_000;
const WATCHES = isLong ? 200_000 : 50_000;
/** The store is filled again before each of them, which takes most of the time. */
const WRITES = isLong ? [...HEAVY_WRITES, ...SIMILAR_HEAVY_WRITES] : HEAVY_WRITES;
/** As long as others may wait, beside what the machine itself lets them wait. */
const LIMITS = { readMs: 100, writeMs: 250 };
/** These apply thousands of transactions as well as the delete, and a write cannot pass an entry. */
const NESTED_LIMITS = { ...LIMITS, writeMs: 500 };
/** A slow disk disturbs some of them; a turn that is too long is there every time. */
const TRIES = 8;

const cleanup = new CleanupList();
let client: EtcdClient;
let prober: Prober;

before(async () => {
  // The heavy requests themselves may take as long as a busy machine needs.
  const flags = ['--heartbeat-interval=2000', '--election-timeout=20000'];
  const member = await startMember(cleanup, { flags });
  client = new EtcdClient(member.clientAddress);
  cleanup.after(() => client.close());
  await fill();
  prober = new Prober(cleanup, { address: member.clientAddress, pid: member.pid ?? 0 });
});

after(() => cleanup.run());

const fill = (): Promise<void> => fillStore(client, KEYS);
/** The span in which the waits of an idle member are measured. */
const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 200));

const isWithin = (waits: Waits, quiet: Waits, limits: Waits): boolean =>
  waits.readMs <= limits.readMs + quiet.readMs && waits.writeMs <= limits.writeMs + quiet.writeMs;

const textOf = ({ readMs, writeMs }: Waits): string =>
  `${readMs.toFixed(0)} ms to read and ${writeMs.toFixed(0)} ms to write`;

/** Fails if others have to wait too long, whenever it is tried. Otherwise tells the waits. */
async function assertBriefly(
  t: TestContext,
  act: () => Promise<unknown>,
  prepare = pause,
  limits = LIMITS,
): Promise<void> {
  const tries: string[] = [];
  for (let attempt = 0; attempt < TRIES; attempt++) {
    await prepare();
    const quiet = await prober.waitsDuring(pause);
    const waits = await prober.waitsDuring(act);
    tries.push(`${textOf(waits)} (${textOf(quiet)} when nothing happens)`);
    if (isWithin(waits, quiet, limits)) return t.diagnostic(`others waited ${tries.join(', ')}`);
  }
  assert.fail(`others waited ${tries.join(', ')}`);
}

describe(`with ${KEYS} keys others wait at most 100 ms to read and 250 ms to write for`, () => {
  const call = ({ path, bytes }: HeavyRequest) =>
    client.grpc.unary(path, bytes, { timeoutMs: 120_000 });
  for (const request of HEAVY_READS) {
    it(request.name, (t) => assertBriefly(t, () => call(request)));
  }
  for (const request of WRITES) {
    it(request.name, (t) => assertBriefly(t, () => call(request), fill));
  }
  for (const request of NESTED_HEAVY_WRITES) {
    it(`${request.name} (500 ms to write)`, (t) =>
      assertBriefly(t, () => call(request), fill, NESTED_LIMITS));
  }

  it(`one put that ${WATCHES} watches of one stream see`, async (t) => {
    const stream = client.grpc.bidirectional(Watch.methods.watch.path);
    const create = WatchRequest.encode({ createRequest: { key: Buffer.from('seen') } });
    for (let made = 0; made < WATCHES; made += 1000) {
      for (let count = 0; count < 1000; count++) stream.send(create);
      // The server hears a client only while that reads its answers.
      assert.ok(await stream.until(() => stream.received.length >= made, 60_000));
    }
    assert.ok(await stream.until(() => stream.received.length === WATCHES, 60_000));
    await assertBriefly(t, async () => {
      const before = stream.received.length;
      await client.put('seen', '1');
      assert.ok(await stream.until(() => stream.received.length >= before + WATCHES, 60_000));
    });
    stream.cancel();
  });
});
