/** What becomes of the calls that wait for a lock or in an election when their member stops cleanly. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startServer } from 'kvorum';
import { Lease } from '../../src/proto/generated/etcdserverpb.js';
import { Election } from '../../src/proto/generated/v3electionpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

const STOPPED = '14 etcdserver: server stopped';
const HOLDERS = ['election/1', 'grpc/1', 'http/1'];

function connect(t: TestContext, address: string): EtcdClient {
  const client = new EtcdClient(address);
  t.after(() => client.close());
  return client;
}

const keysAt = async (client: EtcdClient): Promise<string[]> =>
  (await client.range('')).kvs.map(({ key }) => String(key));

const overGrpc = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'won',
    (error: unknown) =>
      error instanceof GrpcError ? `${error.code} ${error.details}` : `${error}`,
  );

async function lockOverHttp(address: string, lease: bigint): Promise<string> {
  const body = JSON.stringify({ name: btoa('http'), lease: String(lease) });
  try {
    const response = await fetch(`http://${address}/v3/lock/lock`, { method: 'POST', body });
    const { code, message } = (await response.json()) as { code?: number; message?: string };
    return response.ok ? 'won' : `${code} ${message}`;
  } catch (error) {
    return `${error}`;
  }
}

/** Lease 1 wins two locks and an election, and lease 2 waits for them. Returns the outcomes of its calls. */
async function queueAt(t: TestContext, address: string): Promise<Promise<string>[]> {
  const client = connect(t, address);
  const compete = (lease: bigint): Promise<string>[] => [
    overGrpc(client.call(Lock.methods.lock, { name: Buffer.from('grpc'), lease })),
    overGrpc(client.call(Election.methods.campaign, { name: Buffer.from('election'), lease })),
    lockOverHttp(address, lease),
  ];
  for (const id of [1n, 2n]) await client.call(Lease.methods.leaseGrant, { id, ttl: 600 });
  await Promise.all(compete(1n));
  const waiting = compete(2n);
  await waitUntil('all keys', async () => (await keysAt(client)).length === 6);
  return waiting;
}

for (const [role, transport] of [
  ['follower', 'grpc-js'],
  ['leader', 'native'],
] as const) {
  test(`a ${role} that stops answers them, and deletes their keys (${transport})`, async (t) => {
    const flags = [`--experimental-grpc-transport=${transport}`];
    const cluster = await Cluster.start(t, { size: 3, flags });
    const member = await (role === 'leader' ? cluster.waitForLeader() : cluster.follower());
    const waiting = await queueAt(t, `127.0.0.1:${member.clientPort}`);
    await member.stop();
    assert.deepEqual(await Promise.all(waiting), [STOPPED, STOPPED, STOPPED]);
    assert.deepEqual(await keysAt((await cluster.waitForLeader()).client), HOLDERS);
  });
}

test('a member without a quorum answers them, and stops', async (t) => {
  const cluster = await Cluster.start(t, { size: 2 });
  const member = await cluster.follower();
  const waiting = await queueAt(t, `127.0.0.1:${member.clientPort}`);
  for (const other of cluster.others(member)) await other.kill();
  await member.stop();
  assert.deepEqual(await Promise.all(waiting), [STOPPED, STOPPED, STOPPED]);
});

test('a single member of the library starts again without their keys', async (t) => {
  const dataDir = await temporaryDirectory(t);
  await using first = await startServer({ dataDir });
  const waiting = await queueAt(t, new URL(first.url).host);
  await first.stop();
  assert.deepEqual(await Promise.all(waiting), [STOPPED, STOPPED, STOPPED]);
  await using second = await startServer({ dataDir });
  assert.deepEqual(await keysAt(connect(t, new URL(second.url).host)), HOLDERS);
});
