/** Recoveries that meet each other, in virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { parseLineageName } from '../../src/backup/lineage.js';
import { parseMarkName } from '../../src/backup/writer-marks.js';
import { ClusterQueries } from '../../src/peer/index.js';
import type { StateRequest } from '../../src/peer/state-transfer.js';
import { StateDonor } from '../../src/server/snapshots/state-donor.js';
import type { SimMachine } from '../sim/member.js';
import { Operator } from '../sim/operator.js';
import { Restore } from '../sim/recovery/commands.js';
import { damageStore } from '../sim/store-changes.js';
import { SimCluster, type SimClusterOptions } from './sim-cluster.js';
import { SAVE_MS } from './steps.js';

/** The log is truncated often, but keeps its first file; or loses that soon. */
const COMPLETE_LOG = { snapshotCount: 10, snapshotCatchupEntries: 1, walSegmentBytes: 1 << 20 };
const PARTIAL_LOG = { ...COMPLETE_LOG, walSegmentBytes: 1024, maxWals: 1 };
/** So long, a member takes to delete old files of its log. */
const PURGE_MS = 31_000;

/** Returns all keys. */
async function write(cluster: SimCluster, prefix: string, count = 60): Promise<string[]> {
  for (let i = 0; i < count; i++) await cluster.put(`${prefix}${i}`);
  return await cluster.keysAt(cluster.a);
}

function damageAtRest({ dice }: SimCluster, machine: SimMachine): void {
  machine.kill();
  damageStore(machine, 'file', dice);
}

async function untilServing(cluster: SimCluster, machine: SimMachine): Promise<void> {
  machine.start();
  await cluster.until(() => machine.service !== undefined);
}

/** Starts `a` while it has no quorum, and reads its log line. */
async function occasionOfA(cluster: SimCluster): Promise<string> {
  const { a, machines } = cluster;
  for (const machine of machines) machine.kill();
  a.start();
  await cluster.until(() => a.server !== undefined);
  a.kill();
  return cluster.occasion;
}

const countOf = ({ plans }: SimCluster, plan: RegExp): number =>
  plans.filter((line) => plan.test(line)).length;

test('a member that was forced and repairs itself forces nothing, and tells of the danger', async () => {
  const cluster = await SimCluster.serving({ server: { scrubIntervalMs: 1000 } });
  const { a, b, c } = cluster;
  a.kill();
  a.configure({ forceNewCluster: true });
  cluster.wipe(b, c);
  a.start();
  await cluster.untilWhole();
  assert.match(`${await cluster.settle(a.askReady())}`, /force_new_cluster warning: .* remove it/);
  const keys = await write(cluster, 'k', 5);
  await cluster.run(1000);
  for (const other of [b, c]) other.kill();
  // The dice may choose a database without records.
  while (!a.isDamaged) damageStore(a, 'bit', cluster.dice);
  await cluster.until(() => a.server?.repairCount === 1);
  cluster.startAll();
  await cluster.untilWhole();
  assert.equal(countOf(cluster, /force/), 1);
  assert.deepEqual(await cluster.keysAt(b), keys);
});

test('a forced start with a rebuilt store sees that the quorum lives', async () => {
  const cluster = await SimCluster.serving({ server: { snapshotCount: 1000 } });
  const { a } = cluster;
  damageAtRest(cluster, a);
  a.configure({ forceNewCluster: true });
  a.start();
  await cluster.until(() => !a.isAlive);
  assert.match(String(a.failure), /the cluster has a quorum: remove --force-new-cluster/);
});

test('an order for one occasion stays on all members, which restart alone and lose disks', async () => {
  const cluster = await SimCluster.serving();
  const { a, b, c, machines } = cluster;
  const forceNewClusterOnce = await occasionOfA(cluster);
  for (const machine of machines) machine.configure({ forceNewClusterOnce });
  for (const lost of [[b, c], [a]]) {
    for (const machine of lost) machine.loseDisk();
    cluster.startAll();
    await cluster.untilWhole();
    // A member that is killed at once can forget that the last promotion was committed.
    await cluster.run(1000);
    for (const machine of machines) machine.kill();
    for (const machine of machines) {
      machine.start();
      await cluster.run(15_000);
      assert.equal(machine.service, undefined);
      machine.kill();
    }
  }
  cluster.startAll();
  await cluster.untilWhole();
  assert.equal(countOf(cluster, /force/), 1);
  assert.deepEqual(await cluster.keysAt(c), ['kept']);
});

test('an order has no effect with another checksum, nor when the quorum is back', async () => {
  const cluster = await SimCluster.serving({ server: { snapshotCount: 1000 } });
  const { a, b } = cluster;
  const occasion = await occasionOfA(cluster);
  a.configure({ forceNewClusterOnce: occasion.replace(/\w+$/, 'abc') });
  assert.equal(await occasionOfA(cluster), occasion);
  a.configure({ forceNewClusterOnce: occasion });
  b.start();
  await cluster.until(() => b.server !== undefined);
  await untilServing(cluster, a);
  assert.equal(countOf(cluster, /force/), 0);
  assert.match(cluster.log.join('\n'), /has a quorum: --force-new-cluster-once has no effect/);
});

/** Cuts the power at the first write of a start, then at the second, and so on, until it serves. */
async function startWithPowerFailures(cluster: SimCluster, machine: SimMachine): Promise<void> {
  let writesBefore = 0;
  for (; machine.service === undefined; writesBefore++) {
    machine.disk.duringWrite({ writesBefore, isOfNames: false, run: () => machine.losePower() });
    machine.start();
    await cluster.until(() => !machine.isAlive || machine.service !== undefined);
    machine.disk.heal();
    // The blow may be under way.
    await cluster.run(100);
    assert.equal(machine.failure, undefined);
  }
  assert.ok(writesBefore > 2);
}

test('an order is completed after power failures', async () => {
  const cluster = await SimCluster.serving();
  cluster.a.configure({ forceNewClusterOnce: await occasionOfA(cluster) });
  await startWithPowerFailures(cluster, cluster.a);
  assert.deepEqual(await cluster.keysAt(cluster.a), ['kept']);
});

/** `a` bootstraps the cluster alone, and keeps those flags. */
async function grown(options: SimClusterOptions): Promise<SimCluster> {
  const cluster = new SimCluster({ ...options, server: { strictReconfigCheck: false } });
  const { a, machines } = cluster;
  const { initialMembers } = a.options;
  for (const [index, machine] of machines.entries()) {
    machine.configure({ initialMembers: initialMembers.slice(0, index + 1) });
    if (machine !== a) {
      machine.configure({ initialClusterState: 'existing' });
      await cluster.settle(
        a.server?.membershipChanges.add([machine.peerUrl], false) ?? assert.fail(),
      );
    }
    await untilServing(cluster, machine);
  }
  await cluster.put('kept');
  await cluster.run(SAVE_MS);
  return cluster;
}

async function assertBootstrapWaits(cluster: SimCluster, reason: RegExp): Promise<void> {
  for (const machine of cluster.machines) machine.kill();
  cluster.a.loseDisk();
  cluster.a.start();
  await cluster.run(30_000);
  assert.deepEqual([cluster.a.isAlive, cluster.a.server], [true, undefined]);
  assert.match(cluster.log.join('\n'), reason);
}

for (const backup of ['saves', 'restores'] as const) {
  test(`an initial member without data that ${backup} a backup waits for those it names, and joins them`, async () => {
    const cluster = await grown({ backup });
    await assertBootstrapWaits(cluster, /^a: .* waits for .*\(in the backup: /m);
    cluster.startAll();
    await cluster.untilWhole();
    assert.deepEqual(await cluster.keysAt(cluster.a), ['kept']);
    assert.equal(countOf(cluster, /restore/), 0);
  });
}

test('an initial member restores once those that the backup names say that they have no data', async () => {
  const cluster = await grown({ backup: 'restores' });
  await assertBootstrapWaits(
    cluster,
    /stop this member .* on this one alone run: test .* mv .* && etcdutl backup restore s3:\S+ --cluster=\w+ /,
  );
  for (const machine of [cluster.b, cluster.c]) machine.loseDisk();
  cluster.forgetHistory();
  cluster.startAll();
  await untilServing(cluster, cluster.a);
  assert.deepEqual(await cluster.keysAt(cluster.a), ['kept']);
});

test('an initial member without data waits for the member that its witness lists', async () => {
  await assertBootstrapWaits(
    await grown({ names: ['a', 'b'], hasWitness: true }),
    /whom the witness lists/,
  );
});

test('two initial members without data do not outvote a third whose cluster is in the backup', async () => {
  const cluster = await SimCluster.serving({ backup: 'saves', server: { autoReplace: false } });
  await cluster.run(SAVE_MS);
  cluster.a.kill();
  cluster.wipe(cluster.b, cluster.c);
  await cluster.run(30_000);
  assert.deepEqual([cluster.b.server, cluster.c.server], [undefined, undefined]);
});

test('a member that has run alone repairs itself from the other one, which is behind', async () => {
  const cluster = await SimCluster.serving({
    names: ['a', 'b'],
    hasWitness: true,
    server: { ...PARTIAL_LOG, maxWals: 8 },
  });
  const { a, b } = cluster;
  await write(cluster, 'both', 200);
  await cluster.run(PURGE_MS);
  b.kill();
  await cluster.until(() => a.server?.witness?.status.state === 'alone');
  const keys = await write(cluster, 'alone', 25);
  damageAtRest(cluster, a);
  a.start();
  await cluster.until(() => cluster.plans.includes('a: wait'));
  b.start();
  await cluster.untilWhole();
  for (const machine of [a, b]) assert.deepEqual(await cluster.keysAt(machine), keys);
});

const SINGLES: Record<string, SimClusterOptions> = {
  log: { server: COMPLETE_LOG },
  backup: { server: PARTIAL_LOG, backup: 'saves' },
};

for (const [source, options] of Object.entries(SINGLES)) {
  test(`a single member repairs itself from its ${source} with every write, under power failures`, async () => {
    const cluster = await SimCluster.serving({ ...options, names: ['a'] });
    await write(cluster, 'old');
    await cluster.run(PURGE_MS);
    await cluster.put('saved');
    await cluster.run(SAVE_MS);
    const keys = await write(cluster, 'unsaved', 15);
    damageAtRest(cluster, cluster.a);
    await startWithPowerFailures(cluster, cluster.a);
    assert.ok(cluster.plans.includes(`a: repair-from-${source}`));
    assert.deepEqual(await cluster.keysAt(cluster.a), keys);
    // The dice choose the LevelDB that is damaged.
    const setAside = ['', '/metadata'].map((part) => `/data/member/backend.damaged${part}`);
    assert.ok(setAside.some((path) => cluster.a.disk.databaseOf(path)?.hasLostFile));
  });
}

test('a restored member takes neither its log nor the old timeline for all of its data', async () => {
  const cluster = await SimCluster.serving({
    names: ['a'],
    backup: 'restores',
    server: COMPLETE_LOG,
  });
  const { a, bucket = assert.fail() } = cluster;
  await write(cluster, 'old');
  await cluster.run(SAVE_MS);
  cluster.wipe(a);
  await cluster.until(() => a.server !== undefined);
  bucket.isAway = true;
  await untilServing(cluster, a);
  await write(cluster, 'new', 80);
  damageAtRest(cluster, a);
  await cluster.run(1000);
  bucket.isAway = false;
  a.start();
  await cluster.until(() => !a.isAlive);
  assert.match(
    String(a.failure),
    /no state that the WAL of this member continues.*snapshot salvage/,
  );
});

test('a member that a forced cluster has left behind is no source of a repair', async () => {
  const cluster = await SimCluster.serving({ server: COMPLETE_LOG });
  const { a, b, c } = cluster;
  await cluster.run(1000);
  a.configure({ forceNewClusterOnce: await occasionOfA(cluster) });
  cluster.wipe(b);
  await untilServing(cluster, a);
  await cluster.until(() => b.server?.isVoter === true);
  await write(cluster, 'k', 15);
  b.kill();
  damageAtRest(cluster, a);
  c.start();
  await cluster.until(() => c.server !== undefined);
  a.start();
  await cluster.until(() => a.server !== undefined);
  assert.deepEqual(cluster.plans.slice(-3), [
    'a: repair-from-peer',
    'a: repair-from-log',
    'a: restart',
  ]);
});

test('a member without its log replaces itself, but only beside a quorum', async () => {
  const cluster = await SimCluster.serving();
  const { b, c } = cluster;
  await cluster.run(1000);
  const oldId = c.server?.memberId;
  for (const machine of [b, c]) machine.kill();
  c.disk.lose('/data/member/wal');
  c.mayRepair = true;
  c.start();
  await cluster.until(() => !c.isAlive);
  assert.match(String(c.failure), /its WAL is missing/);
  await untilServing(cluster, b);
  c.start();
  await cluster.untilWhole();
  assert.notEqual(c.server?.memberId, oldId);
  assert.deepEqual(await cluster.keysAt(c), ['kept']);
  assert.deepEqual(c.disk.directory('/data').names.toSorted(), ['member', 'member.damaged-log']);
});

test('the restores that an initial member prints keep the id of its cluster, and so its backup', async () => {
  const cluster = await SimCluster.serving({ names: ['a', 'b'], server: { autoReplace: false } });
  const { a } = cluster;
  await cluster.run(1000);
  a.kill();
  a.disk.lose('/data/member/wal');
  a.start();
  await cluster.until(() => !a.isAlive);
  const both = '--initial-cluster=a=http://a:2380,b=http://b:2380';
  assert.deepEqual(String(a.failure).match(/--initial-cluster=\S+/g), [both, both]);
  assert.match(String(a.failure), /the file with the highest revision/);
  assert.match(String(a.failure), /no member may ever start with its old data/);
});

test('an initial member that has run alone and lost its data does not bootstrap its pair again', async () => {
  const cluster = await grown({ names: ['a', 'b'], hasWitness: true });
  cluster.b.kill();
  await cluster.until(() => cluster.a.server?.witness?.status.state === 'alone');
  await assertBootstrapWaits(cluster, /the partner of \w+, whom the witness lists/);
});

test('the backup does not mix the writes of a forced member with those of the majority that it took for lost', async () => {
  const cluster = await SimCluster.serving({ backup: 'saves', server: COMPLETE_LOG });
  const { a, b, c, network, bucket = assert.fail() } = cluster;
  // A new full backup would hide what the segments hold.
  Object.assign(bucket.options, { baseIntervalMs: 86_400_000 });
  await cluster.run(SAVE_MS);
  // Without an election, the others save nothing that `a` lacks.
  await cluster.lead(b);
  await cluster.put('shared');
  await cluster.run(SAVE_MS);
  for (const { name } of [b, c]) {
    network.cut('a', name);
    network.cut(name, 'a');
  }
  cluster.isSplit = true;
  a.kill();
  a.configure({ forceNewCluster: true });
  await untilServing(cluster, a);
  await write(cluster, 'forced', 3);
  await cluster.run(SAVE_MS);
  for (let i = 0; i < 12; i++) await cluster.put(`majority${i}`, b);
  await cluster.run(6 * SAVE_MS);
  const keys = await cluster.keysAt(b);
  const readiness = `${await cluster.settle(a.askReady())}`;
  for (const machine of cluster.machines) machine.kill();
  a.loseDisk();
  a.configure({ forceNewCluster: false, initialMembers: a.options.initialMembers.slice(0, 1) });
  await cluster.settle(new Restore(bucket).run(a));
  await untilServing(cluster, a);
  assert.deepEqual(await cluster.keysAt(a), keys);
  assert.match(readiness, /backup warning: .*another running cluster saves/);
});

for (const seed of [1, 2, 3]) {
  test(`a member that joins a forced one at once does not continue the old timeline; seed ${seed}`, async () => {
    const server = { snapshotCount: 10_000, autoReplace: false };
    const cluster = await SimCluster.serving({ backup: 'saves', server, seed });
    const { a, b, c, bucket = assert.fail() } = cluster;
    await cluster.run(SAVE_MS);
    for (const machine of [a, b, c]) machine.kill();
    cluster.isSplit = true;
    a.configure({ forceNewCluster: true });
    await untilServing(cluster, a);
    const operator = new Operator(() => [a], cluster.scheduler);
    await cluster.settle(operator.add(b).then(() => operator.promote(b)));
    await cluster.put('forced');
    await cluster.run(2 * SAVE_MS);
    const marks = bucket.names.flatMap((name) => parseMarkName(name) ?? []);
    const timelines = new Set(marks.map(({ timeline }) => timeline));
    assert.deepEqual([marks.length, timelines.size], [2, 2]);
    assert.deepEqual([a.backup?.conflict, b.backup?.conflict], [undefined, undefined]);
  });
}

test('initial members begin one timeline of the backup', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const cluster = await SimCluster.serving({ backup: 'saves', seed });
    await cluster.run(SAVE_MS);
    assert.equal(cluster.bucket?.names.filter(parseLineageName).length, 1, `seed ${seed}`);
  }
});

test('a donor keeps its state while a piece crosses a slow link', async (context) => {
  const cluster = await SimCluster.serving({ server: PARTIAL_LOG });
  await write(cluster, 'k');
  await cluster.run(PURGE_MS);
  const offers = context.mock.method(StateDonor.prototype, 'offer');
  const { exchange } = ClusterQueries.prototype;
  context.mock.method(
    ClusterQueries.prototype,
    'exchange',
    async function (this: ClusterQueries, ...[url, request]: Parameters<typeof exchange>) {
      const answer = await exchange.call(this, url, request);
      if (String(request.body).endsWith('offset=0')) await cluster.scheduler.sleep(45_000);
      return answer;
    },
  );
  damageAtRest(cluster, cluster.a);
  await untilServing(cluster, cluster.a);
  assert.equal(offers.mock.callCount(), 1);
});

test('a repair tries all members before it waits long for the offer of one', async (context) => {
  const cluster = await SimCluster.serving({ server: PARTIAL_LOG });
  const { a, scheduler } = cluster;
  const keys = await write(cluster, 'k');
  await cluster.run(PURGE_MS);
  const { offer } = StateDonor.prototype;
  const asked: StateDonor[] = [];
  context.mock.method(
    StateDonor.prototype,
    'offer',
    async function (this: StateDonor, request: StateRequest) {
      asked.push(this);
      await scheduler.sleep(40_000);
      return await offer.call(this, request);
    },
  );
  damageAtRest(cluster, a);
  await untilServing(cluster, a);
  assert.deepEqual(
    asked.map((donor) => asked.indexOf(donor)),
    [0, 1, 0],
  );
  assert.deepEqual(await cluster.keysAt(a), keys);
});
