/**
 * Members of this project and of a real etcd in one cluster, whose users and roles are changed at the
 * etcd: all members must come to the same records. `KVORUM_ETCD_ORACLE` names another etcd than PATH's.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { GrpcCode } from '../../src/base/errors.js';
import {
  Auth,
  Cluster as ClusterService,
  KV,
  Lease,
  Maintenance,
  type SnapshotResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import type { ClusterMember } from '../cluster/support/cluster-member.js';
import { requireNewRelease } from '../storage/bolt/etcd-release.js';
import { readContent } from '../storage/bolt/support.js';
import { peerHash } from '../suites/interop/peer-hash.js';
import type { Cleanup } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { Dice } from '../support/dice.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type GrpcCallOptions, GrpcError } from '../support/grpc.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import {
  etcdVersion,
  missingProgramNotice,
  oracleServer,
  type Program,
  serverUnderTest,
} from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const CHANGES = 300;
const LETTERS = [...'abcdefghijkl'].map((letter) => Buffer.from(letter));
const SEED = Number(process.env.KVORUM_TEST_SEED ?? '1');

/** Two members of etcd, and one of this project that joined them. */
async function startMixed(cleanup: Cleanup) {
  const etcd = oracleServer();
  if (etcd === undefined) return undefined;
  const cluster = await Cluster.start(cleanup, { size: 2, program: etcd });
  const own = await cluster.add('own', { isLearner: true, program: serverUnderTest() });
  await cluster.promote(own);
  const [first] = cluster.members;
  assert.ok(first !== undefined);
  // Before 3.5 each member hashed a password by itself, and came to another record.
  const hashesOnce = !etcdVersion(etcd).startsWith('3.4.');
  return { cluster, first, own, hashesOnce };
}

/** What a member has in its buckets of users and roles, as `bucket key value`. */
async function recordsOf({ client }: Pick<ClusterMember, 'client'>): Promise<string[]> {
  const messages = await client.collect(Maintenance.methods.snapshot, {});
  const file = Buffer.concat(messages.map(({ blob }: SnapshotResponse) => blob)).subarray(0, -32);
  const content = await readContent(file);
  return ['auth', 'authRoles', 'authUsers'].flatMap((bucket) =>
    (content.get(bucket) ?? []).map(
      ([key, value]) => `${bucket} ${key.toString()} ${value.toString('hex')}`,
    ),
  );
}

/** A random change, that may be refused. No passwords: members before 3.5 each salt them themselves. */
async function changeSomething(
  { client }: Pick<ClusterMember, 'client'>,
  dice: Dice,
  keys: readonly Buffer[],
): Promise<void> {
  const name = dice.pick(['root', 'a', 'b', '\u{ff5e}', '\u{1f511}']) ?? '';
  const role = dice.pick(['root', 'a', 'b', '\u{1f511}']) ?? '';
  const key = dice.pick(keys);
  const rangeEnd = Buffer.from([0x7a, dice.below(30)]);
  const changes = {
    addUser: () => client.call(Auth.methods.userAdd, { name, options: { noPassword: true } }),
    deleteUser: () => client.call(Auth.methods.userDelete, { name }),
    grantRole: () => client.call(Auth.methods.userGrantRole, { user: name, role }),
    revokeRole: () => client.call(Auth.methods.userRevokeRole, { name, role }),
    addRole: () => client.call(Auth.methods.roleAdd, { name: role }),
    deleteRole: () => client.call(Auth.methods.roleDelete, { role }),
    grant: () => {
      const perm = { permType: dice.pick([0, 1, 2] as const) ?? 0, key, rangeEnd };
      return client.call(Auth.methods.roleGrantPermission, { name: role, perm });
    },
    revoke: () => client.call(Auth.methods.roleRevokePermission, { role, key, rangeEnd }),
  };
  const weights = { addUser: 5, deleteUser: 1, grantRole: 5, revokeRole: 1 };
  const change = dice.weighted({ ...weights, addRole: 5, deleteRole: 0.3, grant: 40, revoke: 5 });
  await changes[change]().catch((error: unknown) => {
    if (!(error instanceof GrpcError) || error.code === GrpcCode.unavailable) throw error;
  });
}

async function assertSameRecords(etcd: ClusterMember, own: ClusterMember): Promise<void> {
  // What is acknowledged there may be on its way here.
  await own.client.get('anything');
  assert.deepEqual(await recordsOf(own), await recordsOf(etcd));
}

test('users and roles that are changed at an etcd are the same here, and after a crash', async (context) => {
  const mixed = await startMixed(context);
  if (mixed === undefined) return context.skip(missingProgramNotice('etcd'));
  const { first, own, hashesOnce } = mixed;
  const dice = new Dice(SEED);
  // The order of many permissions with one key depends on the Go that the etcd was built with.
  const keys = hashesOnce ? LETTERS.slice(0, 3) : LETTERS;
  for (let change = 0; change < CHANGES; change++) await changeSomething(first, dice, keys);
  await assertSameRecords(first, own);
  await own.kill();
  await own.start();
  await assertSameRecords(first, own);
  await first.client.call(Auth.methods.userAdd, { name: 'late', password: 'secret' });
  if (hashesOnce) await assertSameRecords(first, own);
  else await own.client.get('anything');
});

test('a permission that is lowered here is lowered at an etcd too', async (context) => {
  const mixed = await startMixed(context);
  if (mixed === undefined) return context.skip(missingProgramNotice('etcd'));
  const { first, own } = mixed;
  const key = Buffer.from('a');
  const rangeEnd = Buffer.from('b');
  await own.client.call(Auth.methods.roleAdd, { name: 'app' });
  for (const perm of [{ key }, { key, rangeEnd, permType: 2 }, { key, rangeEnd }] as const) {
    await own.client.call(Auth.methods.roleGrantPermission, { name: 'app', perm });
  }
  const { perm } = await first.client.call(Auth.methods.roleGet, { role: 'app' });
  assert.deepEqual(
    perm.map(({ permType }) => permType),
    [0, 0],
  );
  await assertSameRecords(first, own);
});

/** Enables authentication with the users root and `plain`, who may use some keys. */
async function enable({ client }: Pick<ClusterMember, 'client'>, dice: Dice): Promise<void> {
  for (const name of ['root', 'plain']) {
    await client.call(Auth.methods.userAdd, { name, password: name });
    await client.call(Auth.methods.roleAdd, { name });
    await client.call(Auth.methods.userGrantRole, { user: name, role: name });
  }
  for (let grants = 0; grants < 12; grants++) {
    const first = dice.below(LETTERS.length);
    const rangeEnd = dice.chance(70) ? LETTERS[first + dice.between(1, 3)] : undefined;
    const permType = dice.pick([0, 1, 2, 2] as const) ?? 0;
    const perm = { permType, key: LETTERS[first], rangeEnd };
    await client.call(Auth.methods.roleGrantPermission, { name: 'plain', perm });
  }
  await client.call(Auth.methods.authEnable, {});
}

async function login(
  { client }: Pick<ClusterMember, 'client'>,
  name: string,
): Promise<GrpcCallOptions> {
  const { token } = await client.call(Auth.methods.authenticate, { name, password: name });
  return { metadata: { token } };
}

/** A random write of somebody who may or may not do it. */
async function writeSomething(
  { client }: Pick<ClusterMember, 'client'>,
  dice: Dice,
  options: GrpcCallOptions,
): Promise<boolean> {
  const anyKey = () => dice.pick(LETTERS);
  const anyRange = () => ({ key: anyKey(), rangeEnd: dice.chance(30) ? anyKey() : undefined });
  const put = { key: anyKey(), value: Buffer.from('v'), prevKv: dice.chance(30) };
  const deletion = { ...anyRange(), prevKv: dice.chance(30) };
  const kind = dice.below(3);
  try {
    if (kind === 0) await client.call(KV.methods.put, put, options);
    else if (kind === 1) await client.call(KV.methods.deleteRange, deletion, options);
    else {
      const compare = [{ ...anyRange(), target: 0, version: 0 }] as const;
      const success = [{ requestPut: put }, { requestRange: anyRange() }];
      const failure = [{ requestDeleteRange: deletion }];
      await client.call(KV.methods.txn, { compare, success, failure }, options);
    }
    return true;
  } catch (error) {
    if (!(error instanceof GrpcError) || error.code === GrpcCode.unavailable) throw error;
    return false;
  }
}

/** What somebody who shows no token is told. */
async function assertRefusesNobody({ client }: Pick<ClusterMember, 'client'>): Promise<void> {
  await assert.rejects(client.get('b'), /user name is empty/);
  await assert.rejects(client.put('b', 'v'), /user name is empty/);
}

test('users made at an etcd hold here, and the other way round, also after a crash', async (context) => {
  const mixed = await startMixed(context);
  if (mixed === undefined) return context.skip(missingProgramNotice('etcd'));
  const { cluster, first, own, hashesOnce } = mixed;
  if (!hashesOnce) return context.skip('members before 3.5 know other passwords');
  const dice = new Dice(SEED);
  await enable(first, dice);
  await assertRefusesNobody(own);

  const members = [first, own];
  // A token is known to all members, whichever has given it.
  const sessions = await Promise.all(
    members.flatMap((member) => ['root', 'plain'].map((name) => login(member, name))),
  );
  const done = [0, 0, 0, 0];
  for (let write = 0; write < CHANGES; write++) {
    const session = dice.below(sessions.length);
    const member = members[dice.below(members.length)] ?? first;
    const succeeded = await writeSomething(member, dice, sessions[session] ?? {});
    if (succeeded) done[session] = (done[session] ?? 0) + 1;
  }
  assert.ok(
    done.every((count) => count > 0),
    String(done),
  );
  const root = await login(own, 'root');
  await assertSameKeys(first, own, root);

  // And what is changed here holds there.
  await own.client.call(Auth.methods.userAdd, { name: 'late', password: 'late' }, root);
  await own.client.call(Auth.methods.roleAdd, { name: 'late' }, root);
  const perm = { permType: 2, key: Buffer.from('late') } as const;
  await own.client.call(Auth.methods.roleGrantPermission, { name: 'late', perm }, root);
  await own.client.call(Auth.methods.userGrantRole, { user: 'late', role: 'late' }, root);
  const late = await login(first, 'late');
  await first.client.put('late', '1', late);
  assert.equal((await own.client.get('late', late))?.value.toString(), '1');
  await assert.rejects(own.client.get('b', late), /permission denied/);

  await own.kill();
  await own.start();
  await assertRefusesNobody(own);
  assert.equal((await own.client.get('late', await login(own, 'late')))?.value.toString(), '1');
  await lead(cluster, first, own);
  // Once it leads, it ends leases in the name of root.
  const again = await login(first, 'root');
  await first.client.call(Lease.methods.leaseGrant, { ttl: 4, id: 7n }, again);
  await first.client.call(KV.methods.put, { key: Buffer.from('b'), lease: 7n }, again);
  await waitUntil('the end of a lease', async () => {
    return (await first.client.get('b', await login(first, 'root'))) === undefined;
  });

  await first.client.call(Auth.methods.authDisable, {}, await login(first, 'root'));
  await own.client.get('b');
  await assertSameKeys(first, own, {});
});

test('a token of an etcd serves here, and ours there', async (context) => {
  const mixed = await startMixed(context);
  if (mixed === undefined) return context.skip(missingProgramNotice('etcd'));
  const { first, own } = mixed;
  await enable(first, new Dice(SEED));
  for (const giver of [first, own]) {
    for (const taker of [first, own]) {
      const root = await login(giver, 'root');
      // Who has just been asked may not have heard of it yet: etcd refuses, and is asked again.
      await waitUntil(`${taker.name} to take a token of ${giver.name}`, () =>
        taker.client.put('b', '1', root).then(
          () => true,
          () => false,
        ),
      );
    }
  }
});

/** Makes a member the leader that does not tell how it is. */
async function lead(cluster: Cluster, etcd: ClusterMember, next: ClusterMember): Promise<void> {
  await waitUntil(`${next.name} to lead`, async () => {
    const { leader } = await etcd.client.call(
      Maintenance.methods.status,
      {},
      await login(etcd, 'root'),
    );
    if (leader === next.id) return true;
    const leading = cluster.members.find(({ id }) => id === leader);
    const move = { targetId: next.id };
    await leading?.client.call(Maintenance.methods.moveLeader, move, await login(leading, 'root'));
    return false;
  });
}

async function assertSameKeys(
  etcd: ClusterMember,
  own: ClusterMember,
  options: GrpcCallOptions,
): Promise<void> {
  const revision = (await etcd.client.range('', options)).header?.revision ?? 0;
  assert.equal(await peerHash(own, revision), await peerHash(etcd, revision));
}

test('a leader’s snapshot brings users, who can log in at once', async (context) => {
  const program = oracleServer();
  if (program === undefined) return context.skip(missingProgramNotice('etcd'));
  if (etcdVersion(program).startsWith('3.4.')) {
    return context.skip('etcd 3.4 sends snapshots only to members that lack 5000 entries');
  }
  const flags = ['--snapshot-count=50', '--snapshot-catchup-entries=20'];
  const etcd = await startMember(context, { program, name: 'etcd', flags });
  const client = new EtcdClient(etcd.clientAddress);
  context.after(() => client.close());
  await enable({ client }, new Dice(SEED));
  const root = await login({ client }, 'root');
  for (let writes = 0; writes < 200; writes++) {
    await client.call(KV.methods.put, { key: Buffer.from('b') }, root);
  }
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  await client.call(ClusterService.methods.memberAdd, { peerUrls: [peerUrl] }, root);
  const own = await startMember(context, {
    name: 'own',
    clientPort,
    peerPort,
    flags: [
      `--initial-cluster=etcd=${etcd.peerUrl},own=${peerUrl}`,
      '--initial-cluster-state=existing',
    ],
  });
  const other = new EtcdClient(own.clientAddress);
  context.after(() => other.close());
  await assertRefusesNobody({ client: other });
  // It has never heard of this token.
  await assert.rejects(other.get('b', root), /invalid auth token/);
  assert.ok((await other.get('b', await login({ client: other }, 'root'))) !== undefined);
});

/** Starts a member on a snapshot of another one, which `restore` makes a data directory of. */
async function movedTo(
  context: TestContext,
  from: EtcdClient,
  program: Program,
  restore: (file: string, dataDirectory: string) => Promise<void>,
): Promise<EtcdClient> {
  const directory = temporaryDirectory(context);
  const [file, dataDirectory] = [join(directory, 'saved.db'), join(directory, 'data')];
  const options = await login({ client: from }, 'root');
  const messages = await from.collect(Maintenance.methods.snapshot, {}, options);
  writeFileSync(file, Buffer.concat(messages.map(({ blob }) => blob)));
  await restore(file, dataDirectory);
  const member = await startMember(context, { program, dataDirectory });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  return client;
}

test('users move with a snapshot to an etcd, and back', async (context) => {
  const release = requireNewRelease(context);
  if (release === undefined) return;
  const own = await startMember(context);
  const client = new EtcdClient(own.clientAddress);
  context.after(() => client.close());
  await enable({ client }, new Dice(SEED));
  const there = await movedTo(context, client, release.etcd, release.restore);
  const etcdutl = join(repositoryRoot, 'bin', 'etcdutl');
  const back = await movedTo(context, there, serverUnderTest(), async (file, dataDirectory) => {
    const restored = await runCommand(etcdutl, [
      'snapshot',
      'restore',
      file,
      '--data-dir',
      dataDirectory,
    ]);
    assert.equal(restored.exitCode, 0, restored.stderr);
  });
  const revisionOf = async (one: EtcdClient) =>
    (await one.call(Auth.methods.authStatus, {})).authRevision;
  for (const one of [there, back]) {
    await assertRefusesNobody({ client: one });
    assert.equal(await revisionOf(one), await revisionOf(client));
    await one.put('b', '1', await login({ client: one }, 'root'));
    await assert.rejects(one.range('', await login({ client: one }, 'plain')), /permission denied/);
  }
});
