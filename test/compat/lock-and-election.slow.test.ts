/** The Lock and Election services, as etcd 3.7.1 answers (`KVORUM_SERVER` takes another server). */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { Lease } from '../../src/proto/generated/etcdserverpb.js';
import {
  Election,
  type LeaderKey,
  LeaderResponse,
} from '../../src/proto/generated/v3electionpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { CleanupList } from '../support/cleanup.js';
import { EtcdClient } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import { type Member, startMember } from '../support/member.js';

const UNKNOWN = 2;

suite('Lock and Election', { timeout: 60_000 }, () => {
  const cleanup = new CleanupList();
  let member: Member;
  let client: EtcdClient;

  before(async () => {
    member = await startMember(cleanup);
    client = new EtcdClient(member.clientAddress);
    cleanup.after(() => client.close());
    for (let id = 1n; id <= 32n; id++) {
      await client.call(Lease.methods.leaseGrant, { ttl: 600, id });
    }
  });
  after(() => cleanup.run());

  /** Locks; resolves to the key and the revision. */
  const lock = async (name: string, lease: bigint, timeoutMs?: number) => {
    const request = { name: Buffer.from(name), lease };
    const options = timeoutMs === undefined ? {} : { timeoutMs };
    const { header, key } = await client.call(Lock.methods.lock, request, options);
    return { key: key.toString(), revision: header?.revision ?? 0 };
  };
  const unlock = (key: string) => client.call(Lock.methods.unlock, { key: Buffer.from(key) });
  const campaign = async (name: string, lease: bigint, value: string): Promise<LeaderKey> => {
    const request = { name: Buffer.from(name), lease, value: Buffer.from(value) };
    const { leader } = await client.call(Election.methods.campaign, request);
    assert.ok(leader !== undefined);
    return leader;
  };
  /** Resolves when so many keys stand in a line. */
  const waitForKeys = async (name: string, count: number): Promise<void> => {
    while ((await client.range(`${name}/`)).kvs.length !== count) await new Promise(setImmediate);
  };
  const refused = (message: string, code = UNKNOWN) => new GrpcError(code, message);

  test('a free lock takes one write, and has the key of its lease', async () => {
    const before = await client.put('x', '');
    assert.deepEqual(await lock('free', 16n), { key: 'free/10', revision: before + 1 });
    assert.deepEqual(await lock('free', 16n), { key: 'free/10', revision: before + 1 });
  });

  test('who waits gets the lock in the order in which they came', async () => {
    await lock('queue', 1n);
    const won: string[] = [];
    const waiting = [];
    for (const lease of [3n, 2n, 4n]) {
      waiting.push(lock('queue', lease).then(({ key }) => won.push(key)));
      await waitForKeys('queue', waiting.length + 1);
    }
    assert.deepEqual(won, []);
    for (const key of ['queue/1', 'queue/3', 'queue/2']) {
      await unlock(key);
      const count = won.length + 1;
      while (won.length < count) await new Promise(setImmediate);
    }
    assert.deepEqual(won, ['queue/3', 'queue/2', 'queue/4']);
  });

  test('the lock of a lease that ends goes to the next, with a later revision', async () => {
    await client.call(Lease.methods.leaseGrant, { ttl: 600, id: 100n });
    const held = await lock('expired', 100n);
    const next = lock('expired', 1n);
    await waitForKeys('expired', 2);
    await client.call(Lease.methods.leaseRevoke, { id: 100n });
    const { key, revision } = await next;
    assert.equal(key, 'expired/1');
    assert.ok(revision >= held.revision + 2);
  });

  test('who gives up waiting takes the key along', async () => {
    await lock('given-up', 1n);
    await assert.rejects(lock('given-up', 2n, 300), { code: 4 });
    await waitForKeys('given-up', 1);
    await unlock('given-up/1');
    assert.equal((await lock('given-up', 3n)).key, 'given-up/3');
  });

  test('a lease keeps its place while one of its callers waits (with etcd it loses it)', async () => {
    await lock('shared', 1n);
    const patient = lock('shared', 2n);
    await waitForKeys('shared', 2);
    await assert.rejects(lock('shared', 2n, 300), { code: 4 });
    await unlock('shared/1');
    assert.equal((await patient).key, 'shared/2');
  });

  test('who has lost the key while waiting does not get the lock', async () => {
    await lock('lost', 1n);
    const waiting = assert.rejects(lock('lost', 2n), refused('mutex: session is expired'));
    await waitForKeys('lost', 2);
    await client.delete('lost/2');
    await unlock('lost/1');
    await waiting;
  });

  test('refusals have the texts of the requests behind them', async () => {
    await assert.rejects(lock('none', 999n), refused('etcdserver: requested lease not found'));
    await assert.rejects(unlock(''), refused('etcdserver: key is not provided'));
    await unlock('none/1');
    const { leader, resign, proclaim } = Election.methods;
    const name = Buffer.from('none');
    await assert.rejects(client.call(leader, { name }), refused('election: no leader'));
    const missing = refused('"leader" field must be provided');
    await assert.rejects(client.call(resign, {}), missing);
    await assert.rejects(client.call(proclaim, {}), missing);
    const nobody = { key: Buffer.from('none/1'), rev: 3, lease: 1n };
    await assert.rejects(
      client.call(proclaim, { leader: nobody }),
      refused('election: not leader'),
    );
    await client.call(resign, { leader: nobody });
  });

  test('a lock without a lease gets one of a minute', async () => {
    const { key } = await lock('own-lease', 0n);
    const id = BigInt(`0x${key.slice('own-lease/'.length)}`);
    const { grantedTtl } = await client.call(Lease.methods.leaseTimeToLive, { id });
    assert.equal(grantedTtl, 60);
  });

  test('an election has one leader, who may change what it says and resign', async () => {
    const { proclaim, resign, leader } = Election.methods;
    const name = Buffer.from('election');
    const first = await campaign('election', 16n, 'one');
    assert.deepEqual(first, {
      name,
      key: Buffer.from('election/10'),
      rev: first.rev,
      lease: 16n,
    });
    assert.deepEqual(await campaign('election', 16n, 'two'), first);
    const second = campaign('election', 17n, 'next');
    await waitForKeys('election', 2);
    const valueNow = async (): Promise<string | undefined> =>
      (await client.call(leader, { name })).kv?.value.toString();
    assert.equal(await valueNow(), 'two');
    await client.call(proclaim, { leader: first, value: Buffer.from('three') });
    assert.equal(await valueNow(), 'three');
    await client.call(resign, { leader: first });
    assert.equal((await second).key.toString(), 'election/11');
    assert.equal(await valueNow(), 'next');
    await assert.rejects(
      client.call(proclaim, { leader: first, value: Buffer.from('late') }),
      refused('election: not leader'),
    );
  });

  test('observers see each leader and what it says, and nobody else', async () => {
    const { observe, resign, proclaim } = Election.methods;
    const seen: string[] = [];
    const request = observe.request.encode({ name: Buffer.from('observed') });
    const stream = client.grpc.serverStream(observe.path, request);
    stream.on('error', () => {});
    stream.on('data', (bytes: Buffer) => {
      const { header, kv } = LeaderResponse.decode(bytes);
      seen.push(`${kv?.key}=${kv?.value} ${(header?.revision ?? 0) - start}`);
    });
    const until = async (count: number): Promise<void> => {
      while (seen.length < count) await new Promise(setImmediate);
    };
    const start = await client.put('x', '');
    const first = await campaign('observed', 1n, 'a');
    await until(1);
    await client.call(proclaim, { leader: first, value: Buffer.from('b') });
    const second = campaign('observed', 2n, 'c');
    await waitForKeys('observed', 2);
    await client.call(resign, { leader: first });
    await second;
    await until(3);
    await client.call(resign, { leader: await second });
    await campaign('observed', 3n, '');
    await until(4);
    stream.cancel();
    assert.deepEqual(seen, ['observed/1=a 1', 'observed/1=b 2', 'observed/2=c 4', 'observed/3= 6']);
  });
});
