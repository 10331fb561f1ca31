/** A member of three whose store is damaged repairs itself. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Backend } from '../../src/storage/backend/index.js';
import {
  BALANCE,
  backendOf,
  DAMAGES,
  dropOldLog,
  FLAGS,
  fillBank,
  metricOf,
  tablesWithBalance,
} from '../durability/support/damage.js';
import { breathe, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';
import type { ClusterMember } from './support/cluster-member.js';

const repairsOf = (member: ClusterMember) =>
  metricOf(member.clientAddress, 'kvorum_store_repairs_total');

async function startBank(context: TestContext, flags: string[] = []): Promise<Cluster> {
  const cluster = await Cluster.start(context, { size: 3, flags: [...FLAGS, ...flags] });
  await fillBank((await cluster.waitForLeader()).client);
  for (const { dataDirectory } of cluster.members) {
    await waitUntil('a table', () => tablesWithBalance(dataDirectory).length > 0);
  }
  await Promise.all(cluster.members.map(untilMerged));
  return cluster;
}

/** A merge that is under way would replace the table that a test is about to damage. */
async function untilMerged({ dataDirectory }: ClusterMember): Promise<void> {
  const directory = backendOf(dataDirectory);
  const tables = (): string =>
    readdirSync(directory)
      .filter((name) => name.endsWith('.ldb'))
      .map((name) => `${name} ${statSync(join(directory, name), { throwIfNoEntry: false })?.size}`)
      .join();
  await waitUntil('the end of merges', async () => {
    const before = tables();
    await new Promise((resolve) => setTimeout(resolve, 1500));
    return tables() === before;
  });
}

/** Until then, the member must not answer anything else. */
async function waitForBalance({ client }: ClusterMember): Promise<void> {
  await waitUntil('the balance', async () => {
    const response = await client.range('account', { timeoutMs: 2000 }).catch(() => undefined);
    if (response !== undefined) assert.equal(response.kvs[0]?.value.toString(), BALANCE);
    return response !== undefined;
  });
}

async function assertAllSame(cluster: Cluster): Promise<void> {
  const { client } = await cluster.waitForLeader();
  const revision = await client.put('last', '');
  const hashes = await Promise.all(
    cluster.members.map((member) => cluster.hashAt(member, revision)),
  );
  assert.equal(new Set(hashes).size, 1);
}

/** Gives a stopped member another balance, with a right checksum. */
async function forgeBalance({ dataDirectory }: ClusterMember, digit: string): Promise<void> {
  const backend = await Backend.open(
    { path: backendOf(dataDirectory) },
    { clock: systemClock, logger: silentLogger },
  );
  for await (const batch of backend.scan('key')) {
    for (const [key, value] of batch.filter(([, record]) => record.includes(BALANCE))) {
      backend.delete('key', key, value.length);
      value.write(digit, value.indexOf(BALANCE) + 8);
      backend.put('key', key, value);
    }
  }
  await backend.close();
}

test('a leader and a follower meet damage under writes, and serve again without a command', async (context) => {
  const cluster = await startBank(context);
  const acknowledged: string[] = [];
  let isWriting = true;
  context.after(() => {
    isWriting = false;
  });
  const writing = cluster.members.map(async ({ client, name }) => {
    for (let count = 0; isWriting; count++) {
      const key = `written/${name}/${count}`;
      await breathe();
      const wait = () => new Promise((resolve) => setTimeout(resolve, 50));
      await client.put(key, '', { timeoutMs: 2000 }).then(() => acknowledged.push(key), wait);
    }
  });
  const leader = await cluster.waitForLeader();
  for (const victim of [leader, cluster.others(leader)[0] as ClusterMember]) {
    const { pid } = victim;
    DAMAGES['a changed byte'](victim.dataDirectory);
    const startMs = performance.now();
    if (victim !== leader) {
      // This member has to decide from the damaged value.
      const compare = [
        { key: Buffer.from('account'), target: 3 as const, value: Buffer.from(BALANCE) },
      ];
      const success = [{ requestPut: { key: Buffer.from('written/paid') } }];
      await leader.client.call(KV.methods.txn, { compare, success }).catch(() => {});
    }
    await waitForBalance(victim);
    context.diagnostic(
      `${victim.name} serves again after ${Math.round(performance.now() - startMs)} ms`,
    );
    assert.equal(await repairsOf(victim), 1);
    assert.equal(victim.pid, pid);
    assert.match(victim.output, /repaired the store.*"source":"http/);
  }
  isWriting = false;
  await Promise.all(writing);
  await assertAllSame(cluster);
  const stored = new Set(
    (await leader.client.range('written/')).kvs.map(({ key }) => key.toString()),
  );
  assert.deepEqual(
    acknowledged.filter((key) => !stored.has(key)),
    [],
  );
});

test('each kind of damage at rest is repaired by the next start', {
  skip: UNLESS_FULL,
}, async (context) => {
  const cluster = await startBank(context);
  const victim = await cluster.follower();
  for (const [name, damage] of Object.entries(DAMAGES)) {
    await victim.stop();
    damage(victim.dataDirectory);
    await (await cluster.waitForLeader(cluster.others(victim))).client.put('missed', name);
    await victim.start();
    await waitForBalance(victim);
    assert.equal(await repairsOf(victim), 1, name);
    assert.equal((await victim.client.get('missed'))?.value.toString(), name);
  }
  const names = readdirSync(join(victim.dataDirectory, 'member'));
  assert.deepEqual(names.filter((name) => name.startsWith('backend')).sort(), [
    'backend',
    'backend.damaged',
  ]);
  await assertAllSame(cluster);
});

test('while the others are away a damaged member says so, can be stopped, and waits', {
  skip: UNLESS_FULL,
}, async (context) => {
  const cluster = await startBank(context);
  const victim = await cluster.follower();
  await victim.stop();
  await dropOldLog(victim.dataDirectory);
  await victim.start();
  for (const other of cluster.others(victim)) await other.kill();
  DAMAGES['a changed byte'](victim.dataDirectory);
  await assert.rejects(
    victim.client.call(KV.methods.range, { key: Buffer.from('account'), serializable: true }),
  );
  await waitUntil(
    'the metric',
    async () => (await metricOf(victim.clientAddress, 'kvorum_store_damaged')) === 1,
  );
  const told = async (path: string) =>
    (await fetch(`http://${victim.clientAddress}${path}`)).text();
  assert.match(await told('/findings'), /"store_damaged"/);
  assert.match(await told('/metrics'), /^kvorum_finding\{name="store_damaged",\S+ 1$/m);
  const ready = await fetch(`http://${victim.clientAddress}/readyz`);
  assert.deepEqual([ready.status, /is damaged/.test(await ready.text())], [503, true]);
  assert.equal((await fetch(`http://${victim.clientAddress}/livez`)).status, 200);
  await victim.stop();
  // One other member has no quorum without this one, and still has a state to give.
  await Promise.all([victim.start(), cluster.others(victim)[0]?.start()]);
  await waitForBalance(victim);
  assert.deepEqual((await told('/findings')).match(/store_\w+/g), ['store_repaired']);
});

test('a member that differs from the majority is repaired; without a majority the alarm is raised', {
  skip: UNLESS_FULL,
}, async (context) => {
  const cluster = await startBank(context, ['--state-check-interval=200ms']);
  const alarms = async () =>
    (await (await cluster.waitForLeader()).client.call(Maintenance.methods.alarm, {})).alarms;
  // A small store is compared often.
  const { client } = await cluster.waitForLeader();
  await client.call(KV.methods.compact, {
    revision: await client.delete('filler').then(() => client.put('a', '')),
    physical: true,
  });
  const victim = await cluster.follower();
  await victim.stop();
  await forgeBalance(victim, '9');
  await victim.start();
  await waitUntil('a repair', async () => (await repairsOf(victim)) === 1);
  await waitForBalance(victim);
  assert.deepEqual(await alarms(), []);
  await assertAllSame(cluster);

  const forged = cluster.members.slice(1);
  for (const member of cluster.members) await member.stop();
  for (const [at, member] of forged.entries()) await forgeBalance(member, `${7 + at}`);
  await Promise.all(cluster.members.map((member) => member.start()));
  await waitUntil('the alarm', async () => (await alarms()).length > 0);
});

test('a member with a damaged log refuses to start, and tells the command that replaces it', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const victim = await cluster.follower();
  await victim.client.put('account', BALANCE);
  await victim.client.put('other', '');
  await victim.stop();
  const directory = join(victim.dataDirectory, 'member', 'wal');
  const path = join(directory, readdirSync(directory).find((name) => name.endsWith('.wal')) ?? '');
  const bytes = readFileSync(path);
  bytes.write('9', bytes.indexOf(BALANCE) + 8);
  writeFileSync(path, bytes);
  const command = `mv .* && ETCDCTL_ENDPOINTS=URL etcdctl member replace ${victim.name} --peer-urls=${victim.peerUrl}`;
  await assert.rejects(victim.start(), new RegExp(command));
});

test('the last member of a cluster does not wait for those that were removed', async (context) => {
  const cluster = await Cluster.start(context, { size: 2, flags: FLAGS });
  const last = await cluster.waitForLeader();
  await cluster.remove(await cluster.follower());
  await fillBank(last.client);
  await waitUntil('a table', () => tablesWithBalance(last.dataDirectory).length > 0);
  await last.stop();
  await dropOldLog(last.dataDirectory);
  DAMAGES['a changed byte'](last.dataDirectory);
  await assert.rejects(last.start(), /a cluster of one is restored with/);
});
