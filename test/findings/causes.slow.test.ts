/** Real members in virtual time: each finding comes with its cause, and goes with it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { PREFIX_RULES } from '../../src/base/quota-rule.js';
import { loadConfig } from '../../src/config/index.js';
import type { FindingName } from '../../src/findings/catalog.js';
import { CATALOG, Findings } from '../../src/findings/index.js';
import {
  AlarmRequest_AlarmAction as Action,
  AlarmType,
  Cluster,
  KV,
  Maintenance,
} from '../../src/proto/generated/etcdserverpb.js';
import type { ServerOptions } from '../../src/server/index.js';
import type { GuardedServer } from '../../src/start/index.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { damageStore } from '../sim/store-changes.js';
import { SimCluster, type SimClusterOptions } from '../start/sim-cluster.js';

const ONE = { names: ['a'] };
const PAIR = { names: ['a', 'b'], hasWitness: true };
const USUAL = {
  strictReconfigCheck: true,
  electionTicks: 10,
  preVote: true,
  initialCorruptCheck: false,
  stateCheckIntervalMs: 0,
  corruptCheckTimeMs: 0,
  compactHashCheckTimeMs: 0,
};

const serverOf = (machine: SimMachine): GuardedServer => machine.server ?? assert.fail();

async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.serving({ ...options, server: { ...USUAL, ...options.server } });
  const started = new Map<GuardedServer, Findings>();
  const logged: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void logged.push(message) };
  const reportOf = ({ server, backup }: SimMachine) => {
    if (server === undefined) return undefined;
    if (!started.has(server)) {
      started.set(server, new Findings({ server, backup, logger }));
      started.get(server)?.start();
    }
    return started.get(server)?.report();
  };
  /** Waits until a member has just these findings, and returns its verdict and their details. */
  const finds = async (names: FindingName[], machine = cluster.a): Promise<string> => {
    const found = () => reportOf(machine)?.findings.map(({ name }) => name);
    for (let step = 0; step < 400 && `${found()}` !== `${names}`; step++) await cluster.run(250);
    assert.deepEqual(found(), names);
    const { verdict, findings } = reportOf(machine) ?? assert.fail();
    return [verdict, ...findings.map(({ detail }) => detail)].join(' | ');
  };
  const restart = async (machine: SimMachine, changes: Partial<ServerOptions> = {}) => {
    machine.kill();
    machine.configure(changes);
    machine.start();
    await cluster.until(() => machine.service !== undefined);
  };
  const call: SimClient['call'] = (method, request) =>
    cluster.settle(new SimClient(cluster.a, cluster.scheduler).call(method, request));
  const put = (key: string, value: string) =>
    call(KV.methods.put, { key: Buffer.from(key), value: Buffer.from(value) });
  for (const machine of cluster.machines) await finds([], machine);
  const leader = cluster.machines.find(({ server }) => server?.isLeader) ?? assert.fail();
  const follower = cluster.machines.find((machine) => machine !== leader) ?? leader;
  const notices = () => reportOf(cluster.a)?.notices.map(({ name }) => name);
  /** Leaves over a thousand old versions, and gives the revision. */
  const overwrite = async (prefix = ''): Promise<number> => {
    const success = Array.from({ length: 128 }, (_, at) => ({
      requestPut: { key: Buffer.from(`${prefix}${at}`) },
    }));
    for (let round = 0; round < 10; round++) await call(KV.methods.txn, { success });
    return serverOf(cluster.a).store.revision;
  };
  return { notices, overwrite, cluster, finds, restart, call, put, logged, leader, follower };
}

test('members go one by one, and come back', async () => {
  const { cluster, finds } = await start();
  cluster.c.kill();
  await cluster.run(5000);
  assert.equal(
    await finds(['members_down']),
    '2 of 3 members; one more loss stops writes | c at http://c:2380',
  );
  cluster.b.kill();
  assert.match(await finds(['no_quorum']), /^1 of 3 members; no quorum/);
  cluster.a.kill();
  cluster.a.start();
  await finds(['no_quorum', 'starting']);
  cluster.startAll();
  assert.equal(await finds([]), '3 of 3 members; writes survive one loss');
});

test('members that have created a new cluster at the old addresses do not count', async () => {
  const { cluster, finds } = await start({ server: { autoReplace: false } });
  const { a, b, c } = cluster;
  cluster.isSplit = true;
  a.kill();
  cluster.wipe(b, c);
  await cluster.until(() => b.service !== undefined && c.service !== undefined);
  a.start();
  assert.match(
    await finds(['other_history', 'no_quorum', 'starting']),
    /^1 of 3 members; no quorum[^|]*\| [bc] at http:\S+; [bc] at http:\S+ \|/,
  );
  const { position } = new Findings({ server: serverOf(a), logger: silentLogger }).report();
  const ignored = position.members.filter(({ hasOtherHistory }) => hasOtherHistory);
  assert.deepEqual(ignored.map(({ name }) => name).sort(), ['b', 'c']);
});

test('without a login, a member shows its peer URLs only at the client port, while it starts', async () => {
  const { cluster } = await start(ONE);
  const server = serverOf(cluster.a);
  const findings = new Findings({ server, logger: silentLogger });
  const shown = () =>
    [true, false].map((isClientPort) => findings.publicReport(isClientPort).position.peerUrls);
  assert.deepEqual(shown(), [['http://a:2380'], []]);
  await server.ready;
  assert.deepEqual(shown(), [[], []]);
});

test('a follower that reaches only its leader has a quorum', async () => {
  const { cluster, finds, leader, follower } = await start({ names: [...'abcde'] });
  assert.equal(await finds([]), '5 of 5 members; writes survive 2 losses');
  for (const { name } of cluster.machines.filter((each) => each !== leader)) {
    cluster.network.cut(follower.name, name);
    cluster.network.cut(name, follower.name);
  }
  await cluster.run(11_000);
  assert.match(await finds(['members_down', 'link_broken'], follower), /^2 of 5/);
});

test('a learner that is absent does not count for the quorum, and its URL loses its password', async () => {
  const { finds, call } = await start(ONE);
  const { member } = await call(Cluster.methods.memberAdd, {
    peerUrls: ['http://me:secret@d:2380'],
    isLearner: true,
  });
  assert.match(
    await finds(['members_down']),
    /^1 of 1 member; one loss stops writes \| the learner \w+ at http:\/\/d:2380, which has never/,
  );
  await call(Cluster.methods.memberRemove, { id: member?.id ?? 0n });
  await finds([]);
});

test('members are connected, but elect nobody', async () => {
  const { cluster, finds } = await start();
  cluster.network.loses = () => true;
  assert.match(await finds(['no_leader']), /^3 of 3 members; no leader/);
  cluster.network.healAll();
  await finds([]);
});

test('a disk hangs, and its member stays behind, but takes writes', async () => {
  // The simulation also draws bounds that a single entry exceeds.
  const server = { maxUnappliedBytes: 2 ** 23 };
  const { cluster, finds, leader, follower } = await start({ server });
  follower.disk.hang();
  await cluster.put('k', leader);
  assert.match(
    await finds(['disk_hangs'], follower),
    /^3 of 3 members; one loss stops writes \| the WAL has waited/,
  );
  await cluster.put('k', follower);
  assert.match(await finds(['member_behind'], leader), RegExp(`${follower.name} lacks \\d+ entr`));
  follower.disk.heal();
  await finds([], follower);
  await finds([], leader);
});

for (const names of [['a'], ['a', 'b', 'c']]) {
  test(`writes wait while every disk of ${names.length} hangs`, async () => {
    const { cluster, finds, leader } = await start({ names });
    for (const { disk } of cluster.machines) disk.hang();
    const client = new SimClient(leader, cluster.scheduler);
    const put = client.call(KV.methods.put, { key: Buffer.from('k') });
    await cluster.run(3000);
    assert.match(await finds(['disk_hangs'], leader), /; the disk hangs, so writes wait here \|/);
    assert.equal(await Promise.race([put, 'waits']), 'waits');
    for (const { disk } of cluster.machines) disk.heal();
    await cluster.settle(put);
    await finds([], leader);
  });
}

test('a disk is slow', async () => {
  const { cluster, finds, put } = await start(ONE);
  cluster.a.disk.slownessMs = 400;
  for (let count = 0; count < 20; count++) await put('k', 'v');
  assert.match(await finds(['disk_slow']), /writes to the WAL took over 128 ms/);
  cluster.a.disk.heal();
  await finds([]);
});

test('a disk fills up, which is logged once', async () => {
  const { cluster, finds, logged } = await start(ONE);
  cluster.a.disk.freeBytes = 200e6;
  assert.match(await finds(['disk_low']), /has 200 MB free, and should have 256 MB/);
  await cluster.run(20_000);
  assert.equal(logged.length, 1);
  cluster.a.disk.freeBytes = 55e6;
  await finds(['disk_full']);
  cluster.a.disk.freeBytes = 10e6;
  await finds(['store_full', 'disk_full']);
  cluster.a.disk.freeBytes = 1e9;
  await finds([]);
});

test('a disk that reports no free space, but takes writes, is not full', async (context) => {
  const { cluster, put, logged } = await start(ONE);
  context.mock.method(serverOf(cluster.a).disk, 'freeBytes', async () => 0);
  await put('k', 'v');
  await cluster.run(20_000);
  assert.deepEqual(logged, []);
});

test('the store nears its quota, and reaches it', async () => {
  const { finds, put, call } = await start({ ...ONE, server: { quotaBackendBytes: 100_000 } });
  await put('k', 'x'.repeat(85_000));
  await finds(['quota_low']);
  await assert.rejects(put('l', 'x'.repeat(20_000)), /space exceeded/);
  assert.match(await finds(['store_full', 'quota_low']), /an alarm stops writes \| raised for a/);
  const { header } = await call(KV.methods.deleteRange, { key: Buffer.from('k') });
  await call(KV.methods.compact, { revision: header?.revision ?? 0 });
  await finds([]);
});

test('the index nears its quota of memory', async () => {
  const { cluster, finds, restart } = await start(ONE);
  await restart(cluster.a, { quotaMemoryBytes: 1 });
  await finds(['memory_quota_low']);
  await restart(cluster.a, { quotaMemoryBytes: -1, quotaBackendBytes: -1 });
  await finds([]);
});

test('a tenant nears its quota', async () => {
  const { finds, put } = await start(ONE);
  await put(`${PREFIX_RULES}/bücher/`, '{"bytes":10000}');
  await put('/bücher/1', 'x'.repeat(9000));
  assert.match(await finds(['tenant_quota_low']), /the prefix "\/bücher\/" has 9.0\d kB of 10 kB/);
  await put('/bücher/1', '');
  await finds([]);
});

test('the alarm CORRUPT is raised', async () => {
  const { finds, call } = await start(ONE);
  await call(Maintenance.methods.alarm, { action: Action.ACTIVATE, alarm: AlarmType.CORRUPT });
  await finds(['data_corrupt']);
  await call(Maintenance.methods.alarm, { action: Action.DEACTIVATE, alarm: AlarmType.CORRUPT });
  await finds([]);
});

test('a repair is told for an hour', async () => {
  const { cluster, finds } = await start({ ...ONE, server: { tickMs: 1000, snapshotCount: 1000 } });
  damageStore(cluster.a, 'file', cluster.dice);
  await finds(['store_repaired']);
  for (let minute = 0; minute < 59; minute++) await cluster.run(60_000);
  await finds(['store_repaired']);
  await finds([]);
});

test('the scrub cannot read the store', async (t) => {
  const { cluster, finds } = await start(ONE);
  t.mock.method(serverOf(cluster.a).backend, 'checkTables', () => assert.fail('EMFILE'));
  assert.match(await finds(['scrub_failing']), /EMFILE/);
  t.mock.restoreAll();
  await finds([]);
});

test('comparisons leave a member out', async () => {
  const { finds, leader, follower } = await start({ server: { stateCheckIntervalMs: 3000 } });
  follower.kill();
  await finds(['members_down', 'comparison_failing'], leader);
  follower.start();
  await finds([], leader);
});

test('the backup is away, and falls behind', async () => {
  const { cluster, finds, put } = await start({ ...ONE, backup: 'saves' });
  const bucket = cluster.bucket ?? assert.fail();
  await cluster.run(10_000);
  bucket.isAway = true;
  await finds(['backup_failing']);
  await put('k', 'v');
  await finds(['backup_failing', 'backup_behind']);
  bucket.heal();
  await finds([]);
});

test('a pair loses its witness, and then a member', async () => {
  const { cluster, finds } = await start(PAIR);
  const witness = cluster.witness ?? assert.fail();
  witness.isAway = true;
  assert.match(await finds(['witness_unusable']), /^2 of 2 members; one loss stops writes/);
  witness.heal();
  await finds([]);
  cluster.b.kill();
  assert.match(await finds(['witness_alone', 'members_down']), /^1 of 2 members; one more loss/);
  cluster.a.kill();
  cluster.b.start();
  await finds(['no_quorum', 'witness_behind', 'starting'], cluster.b);
  cluster.a.start();
  await finds([], cluster.b);
  assert.equal(await finds([]), '2 of 2 members; with the witness, writes survive one loss');
});

test('one of a pair does not name the witness', async () => {
  const { cluster, finds, restart } = await start(PAIR);
  cluster.b.hasWitness = false;
  await restart(cluster.b);
  await finds(['witness_unused']);
  cluster.b.hasWitness = true;
  await restart(cluster.b);
  await finds([]);
});

test('dangerous flags are set', async () => {
  const { cluster, finds, restart, call } = await start(ONE);
  await restart(cluster.a, { unsafeNoFsync: true, strictReconfigCheck: false });
  assert.match(await finds(['dangerous_flag']), /--unsafe-no-fsync.*--strict-reconfig-check=false/);
  await restart(cluster.a, { ...USUAL, unsafeNoFsync: false, forceNewCluster: true });
  await finds([]);
  await call(Cluster.methods.memberAdd, { peerUrls: ['http://d:2380'], isLearner: true });
  assert.match(await finds(['members_down', 'dangerous_flag']), /--force-new-cluster/);
  await restart(cluster.a, { forceNewCluster: false });
  await finds(['members_down']);
});

test('the flags of a member would create another cluster after the loss of its data', async () => {
  const { cluster, restart } = await start();
  const { initialMembers, initialClusterToken } = serverOf(cluster.a).options;
  const usual = { initialMembers, initialClusterToken, initialClusterState: 'new' } as const;
  const alone = { initialMembers: initialMembers.slice(0, 1) };
  const noticeWith = async (changes: Partial<ServerOptions>) => {
    const unset = { backupUrl: '', firstMembers: undefined, originalMembers: undefined };
    await restart(cluster.a, { ...usual, ...unset, ...changes });
    const findings = new Findings({ server: serverOf(cluster.a), logger: silentLogger });
    return findings.report().notices[0]?.detail;
  };
  assert.equal(await noticeWith({}), undefined);
  assert.equal(await noticeWith(alone), '--initial-cluster names only a');
  assert.match(`${await noticeWith({ initialClusterToken: 'other' })}`, /the cluster id \w+, not/);
  assert.equal(await noticeWith({ ...alone, initialClusterState: 'existing' }), undefined);
  assert.equal(await noticeWith({ ...alone, backupUrl: 'file:///backup' }), undefined);
  // With discovery, a restart has no list.
  assert.equal(await noticeWith({ initialMembers: [] }), undefined);
  const changed = { initialMembers: initialMembers.slice(0, 2) };
  assert.equal(await noticeWith({ ...changed, firstMembers: initialMembers }), undefined);
  assert.equal(await noticeWith({ ...changed, originalMembers: initialMembers }), undefined);
});

test('a member advertises another peer URL than its cluster lists', async () => {
  const { cluster, finds, restart, call, logged } = await start();
  const peerUrls = ['http://a:2390'];
  await restart(cluster.a, { advertisePeerUrls: peerUrls });
  await finds(['peer_url_unknown']);
  await cluster.run(5000);
  assert.match(logged.join(), /advertises http:\/\/a:2390 but is listed at http:\/\/a:2380/);
  await call(Cluster.methods.memberUpdate, { id: serverOf(cluster.a).memberId, peerUrls });
  await finds([]);
});

test('neither a start without the flag nor another name of the address is a new peer URL', async (t) => {
  const { cluster, finds, restart } = await start(ONE);
  for (const url of ['http://localhost:2380', 'http://alias:2380']) {
    await restart(cluster.a, { advertisePeerUrls: [url] });
    t.mock.method(serverOf(cluster.a).queries, 'addressOf', async (host: string) => host[0]);
    await finds([]);
    await cluster.run(10_000);
    await finds([]);
  }
});

test('members run other versions, and are asked once for each connection', async (t) => {
  const { cluster, finds, restart } = await start();
  await cluster.run(6000);
  const reconnect = async (): Promise<void> => {
    cluster.b.kill();
    await finds(['members_down']);
    await restart(cluster.b);
  };
  const told: [Record<string, unknown>, RegExp][] = [
    [{ version: '9.0.0' }, /b runs kvorum 9\.0\.0/],
    [{}, /b runs etcd 3\./],
  ];
  for (const [facts, text] of told) {
    const { mock } = t.mock.method(
      serverOf(cluster.a).queries,
      'fact',
      async (_: unknown, name: string) => facts[name],
    );
    await reconnect();
    await cluster.run(20_000);
    assert.match(await finds(['mixed_versions']), text);
    assert.equal(mock.calls.filter((call) => call.arguments[1] === 'version').length, 1);
    mock.restore();
  }
  await reconnect();
  await cluster.run(6000);
  await finds([]);
});

test('a history that nobody compacts is a notice, but not after a compaction by a client', async () => {
  const { cluster, notices, overwrite, call, put } = await start(ONE);
  await put('a', 'b');
  await put('a', 'c');
  assert.deepEqual(notices(), []);
  const revision = await overwrite();
  assert.deepEqual(notices(), ['no_compaction']);
  await call(KV.methods.compact, { revision });
  await overwrite();
  await cluster.run(10_000);
  assert.deepEqual(notices(), []);
});

test('the flag that the notice names ends it at once', async () => {
  const { cluster, notices, overwrite, restart } = await start(ONE);
  await overwrite();
  const [flag = ''] = /--\S+=\w+/.exec(CATALOG.no_compaction.advice) ?? [];
  const request = await loadConfig([flag], {});
  assert.ok(request.action === 'start');
  await restart(cluster.a, { autoCompaction: request.config.autoCompaction });
  assert.deepEqual(notices(), []);
});

test("kube-apiserver's store gets no notice before its first compaction", async () => {
  const { notices, overwrite } = await start(ONE);
  await overwrite('/registry/leases/');
  assert.deepEqual(notices(), []);
});
