/** What a store's life must not lead to: a full quota of dead data, a full disk, no memory, endless snapshots. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Cluster, KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { COUNTED, censusOf } from '../support/census.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, type MemberOptions, preloading, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { sized, UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';

const MB = 1e6;
const VALUE = randomBytes(25_000);
const PUTS_PER_MB = MB / VALUE.length;
const PATIENT = { timeoutMs: 60_000 };

const inContainerOf = (megabytes: number) =>
  preloading(`process.constrainedMemory = () => ${megabytes} << 20`);

async function start(context: TestContext, options: MemberOptions) {
  const member = await startMember(context, options);
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  return { member, client };
}

function putAll(client: EtcdClient, keys: string[], value = VALUE) {
  const success = keys.map((key) => ({ requestPut: { key: Buffer.from(key), value } }));
  return client.call(KV.methods.txn, { success }, PATIENT);
}

/** A megabyte under `prefix(0)`, one under `prefix(1)`, and so on. */
async function write(client: EtcdClient, megabytes: number, prefix: (mb: number) => string) {
  for (let mb = 0; mb < megabytes; mb++) {
    await putAll(
      client,
      Array.from({ length: PUTS_PER_MB }, (_, n) => `${prefix(mb)}/${mb}/${n}`),
    );
  }
}

async function deleteAndCompact(client: EtcdClient, directory: string) {
  const range = { key: Buffer.from(`${directory}/`), rangeEnd: Buffer.from(`${directory}0`) };
  await client.call(KV.methods.deleteRange, range, PATIENT);
  const { header } = await client.range('nothing');
  await client.call(
    KV.methods.compact,
    { revision: header?.revision ?? 0, physical: true },
    PATIENT,
  );
}

const status = (client: EtcdClient) => client.call(Maintenance.methods.status, {}, PATIENT);

function storeBytesOnDisk({ dataDirectory }: Member): number {
  const directory = join(dataDirectory, 'member', 'backend');
  const sizeOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.size;
  return readdirSync(directory).reduce((sum, name) => sum + (sizeOf(name) ?? 0), 0);
}

test('what is deleted and compacted does not count against the quota', async (context) => {
  const quotaMb = sized({ quick: 20, full: 100 });
  const { client } = await start(context, { flags: [`--quota-backend-bytes=${quotaMb * MB}`] });
  for (let round = 0; round < 3; round++) {
    await write(client, (55 * quotaMb) / 100, () => `events/${round}`);
    await deleteAndCompact(client, 'events');
  }
  assert.deepEqual((await status(client)).errors, []);
});

test('the space of dead data comes back without a command, and the rest stays', {
  skip: UNLESS_FULL,
}, async (context) => {
  const { member, client } = await start(context, {});
  await write(client, 240, (mb) => (mb % 16 === 0 ? 'kept' : 'gone'));
  await deleteAndCompact(client, 'gone');
  const { dbSizeInUse } = await status(client);
  assert.ok(dbSizeInUse < 20 * MB, `${dbSizeInUse} bytes in use`);
  await waitUntil('the space', () => storeBytesOnDisk(member) <= 1.5 * dbSizeInUse + 64 * MB);
  await member.kill();
  await member.start();
  const again = new EtcdClient(member.clientAddress);
  context.after(() => again.close());
  const { kvs } = await again.range('', PATIENT);
  assert.equal(kvs.length, 15 * PUTS_PER_MB);
  assert.ok(kvs.every(({ value }) => value.equals(VALUE)));
});

test('keys that would outgrow the memory are refused, and deleting them helps', async (context) => {
  const NODE_OPTIONS = `${inContainerOf(256).NODE_OPTIONS} ${COUNTED.NODE_OPTIONS}`;
  const { member, client: first } = await start(context, { environment: { NODE_OPTIONS } });
  // The heap has a limit of 96 MiB.
  const assertFits = async () => {
    const { bufferBytes } = await censusOf(member);
    context.diagnostic(`${bufferBytes >> 20} MiB in buffers`);
    assert.ok(bufferBytes < (256 - 96) << 20);
  };
  const longKeys = (from: number) =>
    Array.from({ length: 128 }, (_, n) => `keys/${from + n}`.padEnd(2000, 'x'));
  let count = 0;
  const fill = async () => {
    for (; count < 200_000; count += 128) {
      await putAll(first, longKeys(count), Buffer.alloc(0));
    }
  };
  await assert.rejects(fill, /space exceeded: the key index .*--quota-memory-bytes/);
  assert.match((await status(first)).errors.join(), /NOSPACE/);
  const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
  assert.match(metrics, /^kvorum_index_memory_quota_ratio 1/m);

  await assertFits();
  await member.kill();
  await member.start();
  await assertFits();
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const all = { key: Buffer.from('keys/'), rangeEnd: Buffer.from('keys0'), countOnly: true };
  assert.equal((await client.call(KV.methods.range, all)).count, count);
  await deleteAndCompact(client, 'keys');
  await waitUntil('capacity', () => client.put('k', 'v').then(Boolean, () => false));
});

/** A way to a peer port on which snapshots wait until they are let through. */
async function gateForSnapshots(context: TestContext, port: number) {
  let open = () => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  const gate = { open, snapshots: 0, url: '' };
  const server = createServer((near) => {
    near.on('error', () => {});
    const far = connect(port, '127.0.0.1').on('error', () => near.destroy());
    near.on('close', () => far.destroy());
    far.pipe(near);
    near.on('data', async (chunk) => {
      if (chunk.toString('latin1', 0, 19) === 'POST /raft/snapshot') {
        gate.snapshots++;
        near.pause();
        await opened;
        near.resume();
      }
      far.write(chunk);
    });
  });
  context.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  gate.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return gate;
}

test('a learner needs one snapshot, though more is written meanwhile than fits into memory', {
  skip: UNLESS_FULL,
}, async (context) => {
  const flags = ['--election-timeout=5000', '--heartbeat-interval=500'];
  const { member: leader, client } = await start(context, {
    flags: [...flags, '--snapshot-count=16', '--snapshot-catchup-entries=8'],
    environment: inContainerOf(128),
  });
  // Large in the log, small in the store.
  const unused = { requestPut: { key: Buffer.from('unused'), value: randomBytes(MB) } };
  const request = { success: [{ requestPut: { key: Buffer.from('k') } }], failure: [unused] };
  const writeToLog = async (megabytes: number) => {
    for (let mb = 0; mb < megabytes; mb++) await client.call(KV.methods.txn, request, PATIENT);
  };
  await writeToLog(100);
  const [peerPort = 0] = await freePorts(1);
  const gate = await gateForSnapshots(context, peerPort);
  await client.call(Cluster.methods.memberAdd, { peerUrls: [gate.url], isLearner: true });
  const joining = start(context, {
    name: 'learner',
    peerPort,
    readyTimeoutMs: 90_000,
    flags: [
      ...flags,
      '--initial-cluster-state=existing',
      `--initial-advertise-peer-urls=${gate.url}`,
      `--initial-cluster=${leader.name}=${leader.peerUrl},learner=${gate.url}`,
    ],
  });
  await waitUntil('a snapshot', () => gate.snapshots > 0);
  await writeToLog(100);
  gate.open();
  const learner = (await joining).client;
  const { header } = await status(client);
  await waitUntil(
    'the learner',
    async () => (await status(learner)).header?.revision === header?.revision,
  );
  assert.equal(gate.snapshots, 1);
});
