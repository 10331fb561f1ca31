/**
 * What others wait for while a member works on a heavy request, counted in calls of the source's methods.
 * bench/others-wait measures the same in milliseconds.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it, mock, type TestContext } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { startServer } from '../../src/embed/index.js';
import { FREE_URL, settingsOf } from '../../src/library/settings.js';
import { GuardedServer } from '../../src/start/index.js';
import { CleanupList } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { FaultPoints } from '../support/fault-points.js';
import { sized } from '../support/size.js';
import { turns } from '../support/wait.js';
import { fillStore, watchOneKey } from './support/fill.js';
import { HEAVY_REQUESTS } from './support/heavy-requests.js';

const KEYS = sized({ quick: 20_000, full: 100_000 });
const WATCHES = sized({ quick: 20_000, full: 50_000, long: 200_000 });
/**
 * Reads and heartbeats wait for one turn of the event loop. A slice of work makes about 300,000 calls, and
 * a turn may hold the end of one and the next. This limit is the same for every size.
 */
const MOST_CALLS_IN_A_TURN = 650_000;
/** A write cannot pass an entry that is being applied. To delete a key takes about 45 calls. */
const MOST_CALLS_BEFORE_A_WRITE = 55 * KEYS + MOST_CALLS_IN_A_TURN;

const cleanup = new CleanupList();
let client: EtcdClient;
let server: GuardedServer;
let points: FaultPoints;

before(async () => {
  points = await FaultPoints.in(['mvcc', 'server/kv', 'server/apply', 'api']);
  const flags = {
    'data-dir': temporaryDirectory(cleanup),
    'listen-client-urls': FREE_URL,
    'listen-peer-urls': FREE_URL,
    // How long a request may take follows the election timeout.
    'heartbeat-interval': 2000,
    'election-timeout': 20_000,
  };
  const { config, settle } = await settingsOf(flags, {});
  const open = mock.method(GuardedServer, 'open');
  const running = await startServer(config, { logger: silentLogger, settle });
  cleanup.after(() => running.stop());
  server = await (open.mock.calls[0]?.result ?? assert.fail());
  client = new EtcdClient(new URL(running.clientUrls[0] ?? '').host);
  cleanup.after(() => client.close());
});

after(() => cleanup.run());

async function assertOthersGoOn(t: TestContext, work: Promise<unknown>): Promise<void> {
  let isDone = false;
  void Promise.allSettled([work]).then(() => (isDone = true));
  const isApplying = (): boolean => server.appliedIndex < server.committedIndex;
  const calls = { all: 0, inATurn: 0, beforeAWrite: 0 };
  while (!isDone) {
    const [first, wasApplying] = [points.calls, isApplying()];
    await turns();
    const count = points.calls - first;
    calls.all += count;
    calls.inATurn = Math.max(calls.inATurn, count);
    if (wasApplying || isApplying()) calls.beforeAWrite += count;
  }
  await work;
  t.diagnostic(`calls: ${JSON.stringify(calls)}`);
  assert.ok(calls.all > 10_000, 'the work is not counted');
  assert.ok(calls.inATurn <= MOST_CALLS_IN_A_TURN, `${calls.inATurn} calls in a turn`);
  assert.ok(calls.beforeAWrite <= MOST_CALLS_BEFORE_A_WRITE, `${calls.beforeAWrite} calls`);
}

describe(`with ${KEYS} keys, others wait only for a part of`, () => {
  for (const { name, path, bytes } of HEAVY_REQUESTS) {
    it(name, async (t) => {
      await fillStore(client, KEYS);
      await assertOthersGoOn(t, client.grpc.unary(path, bytes, { timeoutMs: 120_000 }));
    });
  }

  it(`one put that ${WATCHES} watches of one stream see`, async (t) => {
    const putToAll = await watchOneKey(t, client, WATCHES);
    await assertOthersGoOn(t, putToAll());
  });
});
