/** `--new-addresses` in virtual time; test/cluster has it with sockets, copies and certificates. */

import assert from 'node:assert/strict';
import test from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { formatId } from '../../src/membership/index.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import type { ServerOptions } from '../../src/server/index.js';
import { backupConfirmationOf } from '../../src/start/new-addresses.js';
import { SimClient } from '../sim/client.js';
import { SimMachine } from '../sim/member.js';
import { damageStore } from '../sim/store-changes.js';
import { sized } from '../support/size.js';
import { SimCluster } from './sim-cluster.js';

const NEW = 'a=a.new b=b.new c=c.new';
const PAIR = 'a=a.new b=b.new';
const at = (host = ''): string[] => [`http://${host}:2380`];
const serverOf = ({ server }: SimMachine) => server ?? assert.fail('it is not open');

/** Kills the machines, and gives them the flags for a list of `name=host`. */
function readdress(machines: readonly SimMachine[], list = NEW): void {
  const hosts = new Map(list.split(' ').map((pair) => pair.split('=') as [string, string]));
  const newAddresses = [...hosts].map(([name, host]) => ({ name, peerUrls: at(host) }));
  for (const machine of machines) {
    machine.kill();
    const advertisePeerUrls = at(hosts.get(machine.name));
    machine.address = {
      advertisePeerUrls,
      newAddresses,
      newAddressesBackup: backupConfirmationOf(newAddresses),
    };
  }
}

/** Starts the machines; each must then serve the old key, and have stored this list. */
async function expectAt(
  cluster: SimCluster,
  list = NEW,
  machines = cluster.machines,
): Promise<void> {
  for (const machine of machines) machine.start();
  await cluster.until(() => machines.every(({ service }) => service));
  await cluster.run(3000);
  for (const machine of machines) {
    assert.ok((await cluster.keysAt(machine)).includes('kept'));
    const members = serverOf(machine).cluster.storedMembers();
    const pairs = members.map(
      ({ name, peerUrls }) => `${name}=${new URL(peerUrls.join()).hostname}`,
    );
    assert.equal(pairs.sort().join(' '), list);
  }
}

async function expectWait(
  cluster: SimCluster,
  reason: RegExp,
  machines = cluster.machines,
): Promise<void> {
  for (const machine of machines) machine.start();
  await cluster.run(20_000);
  assert.match(cluster.log.join('\n'), reason);
  assert.ok(machines.every(({ server, isAlive }) => isAlive && server === undefined));
}

for (const [title, ...lists] of [
  [
    'three members move, move again, and return',
    NEW,
    'a=a.far b=b.far c=c.far',
    'a=a b=b c=c',
    NEW,
  ],
  ["members take each other's addresses", 'a=b b=c c=a'],
  ['two members swap, and the third stays', 'a=b b=a c=c'],
  ['a single member moves', 'a=a.new'],
]) {
  test(`${title}`, async () => {
    const cluster = await SimCluster.serving({ names: lists[0]?.match(/\w(?==)/g) ?? [] });
    const ids = () => [serverOf(cluster.a).clusterId, ...cluster.members.map(({ id }) => id)];
    const before = ids();
    for (const list of lists) {
      readdress(cluster.machines, list);
      await expectAt(cluster, list);
    }
    assert.deepEqual(ids(), before);
  });
}

test('the power fails during a move, and no old address is ever dialled', async () => {
  for (
    let writesBefore = 0, isStruck = true;
    isStruck;
    writesBefore += sized({ quick: 3, full: 1 })
  ) {
    const cluster = await SimCluster.serving();
    readdress(cluster.machines);
    await cluster.run(100);
    const { network } = cluster;
    const reach = network.reach.bind(network);
    const hosts = new Set<string>();
    network.reach = (from, to) => hosts.add(to) && reach(from, to);
    isStruck = false;
    const run = (): void => {
      isStruck = !cluster.machines.every(({ service }) => service);
      for (const machine of cluster.machines) machine.losePower();
      cluster.scheduler.after(1, () => cluster.startAll());
    };
    cluster.a.disk.duringWrite({ writesBefore, isOfNames: false, run });
    await expectAt(cluster);
    assert.deepEqual([...hosts].sort(), ['a.new', 'b.new', 'c.new']);
  }
});

test('a member that has missed a removal and the move comes later, and takes a snapshot', async () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  const list = names.map((name) => `${name}=${name}.new`).join(' ');
  const cluster = await SimCluster.serving({
    names,
    server: { snapshotCount: 10, snapshotCatchupEntries: 1, maxWals: 1 },
  });
  const { a, b, c } = cluster;
  c.kill();
  await cluster.run(8000);
  const { memberId } = serverOf(b);
  await cluster.settle(serverOf(a).membershipChanges.remove(memberId));
  readdress(cluster.machines, list);
  const staying = cluster.machines.filter((each) => each !== b);
  const left = list.replace('b=b.new ', '');
  await expectAt(
    cluster,
    left,
    staying.filter((each) => each !== c),
  );
  for (let key = 0; key < 40; key++) await cluster.put(`${key}`);
  const lines: string[] = [];
  cluster.onLine = (_, message) => lines.push(message);
  readdress([c], left);
  await expectAt(cluster, left, staying);
  assert.ok(lines.includes('log starts to restore snapshot'));
});

test('the flag that stays does not undo a later "member update"', async () => {
  const cluster = await SimCluster.serving();
  const { a, c } = cluster;
  readdress(cluster.machines);
  await expectAt(cluster);
  await cluster.settle(serverOf(a).membershipChanges.update(serverOf(c).memberId, at('c.later')));
  await cluster.run(1000);
  for (const machine of cluster.machines) machine.kill();
  c.address = { ...c.address, advertisePeerUrls: at('c.later') };
  await expectAt(cluster, 'a=a.new b=b.new c=c.later');
});

test('after a move, a lost disk is replaced and all lost disks are restored', async () => {
  const cluster = await SimCluster.serving({ backup: 'restores' });
  readdress(cluster.machines);
  await expectAt(cluster);
  for (const lost of [[cluster.c], cluster.machines]) {
    await cluster.run(10_000);
    cluster.wipe(...lost);
    await cluster.untilWhole();
    await expectAt(cluster);
  }
});

test('a learner moves with the others, and stays one', async () => {
  const server = { autoReplace: false, learnerReads: true, strictReconfigCheck: false };
  const cluster = await SimCluster.serving({ server });
  const { a, c } = cluster;
  await cluster.settle(serverOf(a).membershipChanges.remove(serverOf(c).memberId));
  c.renew({ initialClusterState: 'existing' });
  await cluster.settle(serverOf(a).membershipChanges.add(at('c'), true));
  await expectAt(cluster, 'a=a b=b c=c');
  readdress(cluster.machines);
  await expectAt(cluster);
  assert.ok(serverOf(c).isLearner);
});

test('a store that has not survived the journey is repaired from the only other member', async () => {
  const cluster = await SimCluster.serving({ names: ['a', 'b'], server: { snapshotCount: 10 } });
  for (let key = 0; key < 40; key++) await cluster.put(`${key}`);
  readdress(cluster.machines, PAIR);
  damageStore(cluster.b, 'directory', cluster.dice);
  await expectAt(cluster, PAIR);
  assert.ok(cluster.plans.includes('b: repair-from-peer'));
});

test('a pair needs both members to move, and then has its witness again', async () => {
  const cluster = await SimCluster.serving({ names: ['a', 'b'], hasWitness: true });
  const { a, b, machines } = cluster;
  const isReady = () => machines.every(({ server }) => server?.witness?.status.state === 'ready');
  await cluster.until(isReady);
  readdress(machines, PAIR);
  await expectWait(cluster, /it waits for b at/, [a]);
  await expectAt(cluster, PAIR);
  await cluster.until(isReady);
  a.losePower();
  b.losePower();
  await expectAt(cluster, PAIR, [b]);
});

test('a last survivor at a new address is forced as its log says', async () => {
  const cluster = await SimCluster.serving();
  const { a } = cluster;
  readdress(cluster.machines);
  await expectWait(cluster, /lost for good/, [a]);
  a.kill();
  a.configure({ forceNewClusterOnce: /cluster-once=(\S+)/.exec(cluster.log.join(' '))?.[1] });
  await expectAt(cluster, 'a=a.new', [a]);
});

for (const [title, ofA, ofOthers, reason] of [
  ['lists that differ', 'a=a.new b=b.new c=c.typo', NEW, /same list, but see a at .*c\.typo/],
  ['a misspelt name', 'a=a.new b=b.new cc=c.new', '', /--new-addresses lacks c \(/],
  ['an old address that is silent', 'a=a.new b=b.new c=c', '', /only if its member agrees/],
] as const) {
  test(`${title}: nothing changes`, async () => {
    const cluster = await SimCluster.serving();
    const { a, b, c } = cluster;
    await cluster.run(1000);
    readdress([a], ofA);
    readdress([b, c], ofOthers || ofA);
    await expectWait(cluster, reason, [a, b]);
    for (const machine of cluster.machines) {
      machine.kill();
      machine.address = {};
    }
    await expectAt(cluster, 'a=a b=b c=c');
  });
}

test('a member that is away may be listed by its id, and a wrong address for it is corrected', async () => {
  const cluster = await SimCluster.serving();
  const { a, b, c } = cluster;
  const { memberId } = serverOf(c);
  readdress([a, b], `a=a.new b=b.new ${formatId(memberId)}=c.typo`);
  readdress([c]);
  await expectAt(cluster, 'a=a.new b=b.new c=c.typo', [a, b]);
  await expectWait(cluster, /member update \w+ --peer-urls=http:\/\/c.new:2380/, [c]);
  await cluster.settle(serverOf(a).membershipChanges.update(memberId, at('c.new')));
  await expectAt(cluster);
});

test('without the flag, the log names it', async () => {
  const cluster = await SimCluster.serving();
  for (const machine of cluster.machines) {
    machine.kill();
    machine.address = { advertisePeerUrls: at(`${machine.name}.new`) };
  }
  cluster.startAll();
  await cluster.run(5000);
  assert.match(
    cluster.log.join('\n'),
    /has it at http:\/\/b:2380.* --new-addresses=a=URL,b=http:\/\/b.new:2380,c=URL/,
  );
  readdress(cluster.machines);
  await expectAt(cluster);
});

test('a member that restarts without --initial-advertise-peer-urls gets no such advice', async () => {
  const cluster = await SimCluster.serving();
  cluster.a.kill();
  cluster.a.configure({ advertisePeerUrls: at('localhost') });
  await expectAt(cluster, 'a=a b=b c=c');
  assert.doesNotMatch(cluster.log.join('\n'), /new-addresses/);
});

/** Twins of one seed: a and b are copied and move, while the original goes on. Then c is copied. */
async function withLateCopy(
  goOn: (original: SimCluster) => Promise<void>,
  server: Partial<ServerOptions> = { snapshotCount: 10_000 },
): Promise<SimCluster> {
  const original = await SimCluster.serving({ server });
  const copy = await SimCluster.serving({ server });
  for (const machine of original.machines) machine.kill();
  await goOn(original);
  original.c.kill();
  readdress(copy.machines);
  await expectAt(copy, NEW, [copy.a, copy.b]);
  for (let key = 0; key < 30; key++) await copy.put(`copy${key}`);
  copy.c.disk = original.c.disk;
  return copy;
}

const writing = (count: number) => async (original: SimCluster) => {
  await expectAt(original, 'a=a b=b c=c');
  for (let key = 0; key < count; key++) await original.put('original', original.c);
};

async function movingOn(original: SimCluster): Promise<void> {
  await writing(60)(original);
  for (const site of ['x', 'y', 'z']) {
    readdress(original.machines, NEW.replaceAll('new', site));
    await expectAt(original, NEW.replaceAll('new', site));
  }
}

const SHORT_LOG = { snapshotCount: 5, snapshotCatchupEntries: 1 };

for (const [title, goOn, server] of [
  ['has only restarted', writing(0), undefined],
  ['has written less', writing(10), undefined],
  ['has written less, in short logs', writing(10), SHORT_LOG],
  ['has written more, in short logs', writing(60), SHORT_LOG],
  ['has higher terms', movingOn, undefined],
  ['has higher terms, in short logs', movingOn, SHORT_LOG],
] as const) {
  test(`a late copy stays out, also of an election, if its original ${title}`, async () => {
    const copy = await withLateCopy(goOn, server);
    const { a, b, c } = copy;
    for (const down of [[c], [b, c]]) {
      for (const machine of down) machine.kill();
      c.start();
      await copy.run(10_000);
      assert.equal(c.server, undefined);
      assert.match(`${c.failure} ${copy.log}`, /gone on in another cluster/);
    }
    await expectAt(copy, NEW, [a, b]);
    assert.equal((await copy.keysAt(a)).length, 31);
  });
}

test('a latecomer with an uncommitted tail joins without it, and without an election', async () => {
  const cluster = await SimCluster.serving();
  const late = cluster.machines.find(({ server }) => server?.isLeader) ?? assert.fail();
  const others = cluster.machines.filter((each) => each !== late);
  readdress(others);
  const client = new SimClient(late, cluster.scheduler);
  for (let count = 0; count < 30; count++)
    client.call(KV.methods.put, { key: Buffer.from('tail') }).catch(() => {});
  await cluster.run(300);
  readdress([late]);
  await expectAt(cluster, NEW, others);
  const lines: string[] = [];
  cluster.onLine = (_, message) => lines.push(message);
  await expectAt(cluster);
  assert.deepEqual(await cluster.keysAt(late), ['kept']);
  assert.doesNotMatch(lines.join(), /became leader/);
});

test('a member that has missed a move takes part in the move back', async () => {
  const cluster = await SimCluster.serving({ server: { snapshotCount: 10_000 } });
  const { a, b, c } = cluster;
  readdress(cluster.machines);
  await expectAt(cluster, NEW, [a, b]);
  readdress(cluster.machines, 'a=a b=b c=c');
  await expectAt(cluster, 'a=a b=b c=c', [a, c]);
  const { memberId, options } = serverOf(c);
  assert.deepEqual(serverOf(a).cluster.member(memberId)?.clientUrls, options.advertiseClientUrls);
});

async function expectRefusal(cluster: SimCluster, machine: SimMachine, reason: RegExp) {
  machine.start();
  await cluster.run(5000);
  assert.match(String(machine.failure), reason);
}

test('a list with the old --initial-advertise-peer-urls is refused', async () => {
  const cluster = await SimCluster.serving();
  const { a } = cluster;
  for (const list of [NEW, 'a=b b=a c=c']) {
    readdress([a], list);
    a.address = { ...a.address, advertisePeerUrls: at('a') };
    await expectRefusal(cluster, a, /lacks a=http:..a:2380.*--initial-advertise-peer-urls/);
  }
});

async function update(cluster: SimCluster, name: string, host: string): Promise<void> {
  const asked = serverOf(name === 'a' ? cluster.b : cluster.a);
  const { id } = asked.cluster.members().find((each) => each.name === name) ?? assert.fail();
  await cluster.settle(asked.membershipChanges.update(id, at(host)));
  await cluster.run(1000);
}

test('a list that was carried out does not act on a member with unchanged flags', async () => {
  const cluster = await SimCluster.serving();
  readdress(cluster.machines);
  await expectAt(cluster);
  await update(cluster, 'c', 'c.alias');
  cluster.plans.length = 0;
  cluster.c.kill();
  cluster.c.start();
  await cluster.run(5000);
  assert.deepEqual(cluster.plans, ['c: restart']);
});

test('members are updated while they are down, and the same list brings all back', async () => {
  const cluster = await SimCluster.serving();
  readdress(cluster.machines);
  await expectAt(cluster);
  for (const host of ['c.next', 'c.far', 'b.far', 'a.far']) {
    const machine = cluster.machine(host.charAt(0));
    machine.kill();
    await cluster.run(8000);
    await update(cluster, machine.name, host);
    machine.address = { ...machine.address, advertisePeerUrls: at(host) };
    machine.start();
    await cluster.untilWhole();
  }
  for (const machine of cluster.machines) machine.kill();
  await expectAt(cluster, 'a=a.far b=b.far c=c.far');
  readdress(cluster.machines);
  await expectAt(cluster);
});

test('an order to force that has no effect does not let a copy pose as its original', async () => {
  const [cluster, twin] = [await SimCluster.serving(), await SimCluster.serving()];
  for (const machine of twin.machines) machine.kill();
  twin.a.start();
  await twin.run(1000);
  twin.a.kill();
  const server = {
    ...twin.a.options,
    advertisePeerUrls: at('a.new'),
    forceNewClusterOnce: twin.occasion,
  };
  const { dice, scheduler, network } = cluster;
  const world = { dice, scheduler, network, loadMs: 0, loggerOf: () => silentLogger };
  const copy = new SimMachine({ name: 'a', clockRate: 1, server }, world);
  copy.address = server;
  copy.disk = twin.a.disk;
  await expectRefusal(cluster, copy, /this directory is a copy/);
});

test('a member that has not arrived has no old client URL, and its id counts as used', async () => {
  const cluster = await SimCluster.serving({ server: { autoReplace: false } });
  const { a, b, c } = cluster;
  const id = formatId(serverOf(c).memberId);
  readdress(cluster.machines);
  for (const each of [a, b]) each.configure({ advertiseClientUrls: [`http://${each.name}.new:1`] });
  await expectAt(cluster, NEW, [a, b]);
  assert.deepEqual(
    serverOf(a).cluster.clientUrls(),
    ['http://a.new:1', 'http://b.new:1', `http://${id}.invalid:2379`].sort(),
  );
  c.renew({ initialClusterState: 'existing' });
  await expectRefusal(cluster, c, /already been bootstrapped/);
});

for (const [title, list, host, state, reason] of [
  ['lacks the others', 'c=c.new', 'c.new', 'new', /by name: it lacks a, b/],
  ['has only ids', '1=a.new 2=b.new 3=c.new', 'c.new', 'new', /by name: it lacks a, b/],
  ['has an initial member elsewhere', NEW, 'c', 'new', /lacks c=http:..c:2380/],
  ['has a later member elsewhere', NEW, 'c', 'existing', /lacks c=http:..c:2380/],
] as const) {
  test(`an empty member keeps off the old addresses if the list ${title}`, async () => {
    const cluster = await SimCluster.serving();
    const { c } = cluster;
    readdress([c], list);
    c.address = { ...c.address, advertisePeerUrls: at(host) };
    c.renew({ initialClusterState: state });
    await expectRefusal(cluster, c, reason);
  });
}

test('a member that is listed by its id replaces itself', async () => {
  const cluster = await SimCluster.serving();
  const { c } = cluster;
  readdress(cluster.machines, NEW.replace('c=', `${formatId(serverOf(c).memberId)}=`));
  c.address = { ...c.address, advertisePeerUrls: at('c.new') };
  await expectAt(cluster);
  cluster.wipe(c);
  await cluster.untilWhole();
  c.kill();
  await expectAt(cluster);
});
