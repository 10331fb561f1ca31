import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Lease } from '../../src/proto/generated/etcdserverpb.js';
import { sized } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';
import { LeaseKeeper } from './support/lease-keeper.js';
import { ClusterRun } from './support/run.js';

const HANGS_MS = sized({ quick: [5000], full: [1000, 5000], long: [1000, 5000, 30_000] });
/** From here on the hang is noticed while it lasts: it is longer than an election timeout. */
const NOTICED_MS = 5000;
const TTL_SECONDS = 5;
/** Hangs are long, and a pause of seconds is found by few requests as well. */
const LOAD = { longestPauseMs: sized({ quick: 300, full: 100 }) };

test('the log of a follower, then that of the leader, hangs: others go on, and no lease ends', async (context) => {
  const run = await ClusterRun.start(context, { size: 3 }, LOAD);
  const { cluster } = run;
  const leases = new LeaseKeeper(cluster, TTL_SECONDS);
  try {
    await leases.start();
    for (const hangMs of HANGS_MS) {
      for (const hung of [await cluster.follower(), await cluster.waitForLeader()]) {
        const startMs = performance.now();
        hung.hangDisk();
        await delay(hangMs);
        if (hangMs >= NOTICED_MS) {
          await run.progress();
          await cluster.waitForLeader(cluster.others(hung));
        }
        hung.recoverDisk();
        await run.progress();
        const pauseMs = run.load.longestPauseMs(startMs);
        run.diagnostic(`${hangMs} ms at ${hung.name}: no write for ${pauseMs.toFixed(0)} ms`);
        await leases.check();
      }
    }
  } finally {
    leases.stop();
  }
  await run.finish();
});

test('the store of the leader hangs, and its log does not: it says so, hands over, and serves on', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const hung = await cluster.waitForLeader();
  const textOf = async (path: string) =>
    (await fetch(`http://${hung.clientAddress}${path}`)).text();
  const withDisk = () => textOf('/readyz?include=disk');
  hung.hangStore();
  await hung.client.put('key', 'before');
  await waitUntil('a word of the disk', async () => (await withDisk()).includes('the store'));
  const { client } = await cluster.waitForLeader(cluster.others(hung));
  await client.put('key', 'after');
  assert.equal((await hung.client.get('key'))?.value.toString(), 'after');
  assert.equal(await textOf('/readyz'), 'ok\n');
  assert.match(await textOf('/findings'), /disk_hangs/);
  assert.match(hung.output, /transferring the leadership, because the disk hangs/);
  hung.recoverDisk();
  await waitUntil('its end', async () => (await withDisk()) === 'ok\n');
  assert.equal((await hung.client.get('key'))?.value.toString(), 'after');
});

test('the log of a single member hangs: it says so, reads, ends no lease, and goes on', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const { client, clientPort } = await cluster.waitForLeader();
  const [member] = cluster.members;
  assert.ok(member !== undefined);
  const readiness = async (): Promise<string> =>
    await (await fetch(`http://127.0.0.1:${clientPort}/readyz`)).text();
  const hungSeconds = async (): Promise<number> => {
    const metrics = await (await fetch(`http://127.0.0.1:${clientPort}/metrics`)).text();
    return Number(/^kvorum_disk_wal_hung_seconds (\S+)/m.exec(metrics)?.[1]);
  };
  await client.put('key', 'before');
  await client.call(Lease.methods.leaseGrant, { id: 7n, ttl: TTL_SECONDS });
  member.hangDisk();
  // The hang lasts about as long as a request may wait. The write is applied in either case.
  const write = client
    .put('key', 'after')
    .catch((error) => assert.match(error.message, /timed out/));
  await waitUntil('a word of the disk', async () => (await readiness()).includes('disk hangs'));
  const noticedMs = performance.now();
  const endSeconds = (await hungSeconds()) + TTL_SECONDS;
  await waitUntil('a whole TTL of hanging', async () => (await hungSeconds()) >= endSeconds);
  // The metric's unit. Both bounds hold however slow the machine is.
  const passedSeconds = (performance.now() - noticedMs) / 1000;
  assert.ok(passedSeconds >= TTL_SECONDS - 1 && (await hungSeconds()) >= passedSeconds - 1);
  assert.equal((await client.get('key'))?.value.toString(), 'before');
  assert.ok((await client.call(Lease.methods.leaseTimeToLive, { id: 7n })).ttl > 0);
  member.recoverDisk();
  await write;
  await waitUntil('the write', async () => String((await client.get('key'))?.value) === 'after');
  await waitUntil('readiness', async () => (await readiness()) === 'ok\n');
});

test('a member whose log hangs can be stopped', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const member = await cluster.waitForLeader();
  member.hangDisk();
  await assert.rejects(member.client.put('key', 'value', { timeoutMs: 500 }));
  await member.stop();
});
