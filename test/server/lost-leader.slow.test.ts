/** What clients of the other members see when the leader is lost, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, KV, Lease } from '../../src/proto/generated/etcdserverpb.js';
import { Election } from '../../src/proto/generated/v3electionpb.js';
import { Lock, LockRequest } from '../../src/proto/generated/v3lockpb.js';
import { type Message, MessageType, RawNode } from '../../src/raft/index.js';
import { Admission } from '../../src/server/admission.js';
import { LeaseForwarding } from '../../src/server/leases/lease-forwarding.js';
import { Proposals } from '../../src/server/replication/proposals.js';
import type { GuardedServer } from '../../src/start/guarded-server.js';
import { LEAVES_FREE_BYTES } from '../../src/storage/space-budget.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { instead } from '../sim/planted/plant.js';
import { trap } from '../sim/planted/trap.js';
import type { SimOptions } from '../sim/server-options.js';
import { SimCluster } from '../start/sim-cluster.js';

const PATIENT = { timeoutMs: 20_000 };
const HOLDER = Buffer.from('lock/holder');
const serverOf = (machine: SimMachine) => machine.server ?? assert.fail(machine.name);

const { receive } = Admission.prototype;
const { submit } = Proposals.prototype;
const IGNORES_STAMPS = instead(Admission.prototype, 'receive', {
  value(this: Admission, message: Message) {
    receive.call(this, { ...message, term: 0 });
  },
});

async function start(server: Partial<SimOptions> = {}, seed = 1) {
  const usual = { electionTicks: 10, preVote: true, snapshotCount: 100_000 };
  const cluster = await SimCluster.serving({ seed, server: { ...usual, ...server } });
  await cluster.run(1000);
  const { machines, scheduler, network } = cluster;
  const [leader, follower, third] = machines.toSorted(
    (a, b) => Number(b.server?.isLeader) - Number(a.server?.isLeader),
  ) as [SimMachine, SimMachine, SimMachine];
  const at = (machine: SimMachine) => new SimClient(machine, scheduler);
  const writes: Promise<number>[] = [];
  /** Each write has a key of its own. Resolves to the time that it took, or Infinity if it failed. */
  const write = (machine: SimMachine, options = PATIENT): Promise<number> => {
    const startMs = scheduler.nowMs;
    const key = Buffer.from(`write ${writes.length}`);
    const tookMs = at(machine)
      .call(KV.methods.put, { key }, options)
      .then(
        () => scheduler.nowMs - startMs,
        () => Infinity,
      );
    writes.push(tookMs);
    return tookMs;
  };
  return {
    cluster,
    leader,
    follower,
    third,
    at,
    write,
    async writeFor(durationMs: number, ...targets: SimMachine[]): Promise<void> {
      for (let passedMs = 0; passedMs < durationMs; passedMs += 20) {
        for (const machine of targets) void write(machine);
        await cluster.run(20);
      }
    },
    cutOff({ name }: SimMachine): void {
      for (const other of machines) {
        network.cut(name, other.name);
        network.cut(other.name, name);
      }
    },
    /** The longest wait, and how often each write was applied. */
    async outcome() {
      const longestMs = Math.max(...(await cluster.settle(Promise.all(writes))));
      network.healAll();
      await cluster.run(3000);
      const range = { key: Buffer.from('write'), rangeEnd: Buffer.from('x') };
      const { kvs } = await cluster.settle(at(third).call(KV.methods.range, range));
      const versions = new Set(kvs.map(({ version }) => version));
      if (kvs.length < writes.length) versions.add(0);
      return { longestMs, applied: [...versions].sort() };
    },
  };
}

for (const seed of [1, 2, 3]) {
  for (const [how, withinMs] of [
    ['is killed', 1000],
    ['loses power', 2500],
  ] as const) {
    test(`each write is answered, and applied once, if the leader ${how} (${seed})`, async () => {
      const { leader, follower, third, writeFor, cutOff, outcome } = await start({}, seed);
      await writeFor(200, follower, third);
      if (how === 'loses power') cutOff(leader);
      leader.losePower();
      await writeFor(3000, follower, third);
      const { longestMs, applied } = await outcome();
      assert.deepEqual(applied, [1]);
      assert.ok(longestMs < withinMs, `${longestMs} ms`);
    });
  }
}

test('a leader that stops stays until its successor can serve reads without it', async () => {
  const { cluster, leader, follower, third, at, writeFor } = await start();
  // Like the receiver of a snapshot, it answers heartbeats, and helps to commit nothing.
  const { memberId } = serverOf(third);
  cluster.network.loses = ({ type, to }) => type === MessageType.append && to === memberId;
  await writeFor(100, leader);
  for (const { disk } of [leader, follower]) disk.flushMs = 40;
  cluster.network.latencyMs = 30;
  await cluster.run(100);
  await cluster.settle(serverOf(leader).leadership.transferOnStop());
  leader.kill();
  const range = at(follower).call(KV.methods.range, { key: Buffer.from('write 0') });
  assert.equal((await cluster.settle(range)).count, 1);
});

test('a leader that was cut off repeats its own writes, and takes no late ones', async () => {
  const { cluster, leader, follower, writeFor, outcome } = await start();
  const { memberId } = serverOf(leader);
  cluster.network.loses = ({ from }) => from === memberId;
  await writeFor(3000, leader, follower);
  cluster.network.healAll();
  const { longestMs, applied } = await outcome();
  assert.deepEqual([applied, longestMs < Infinity], [[1], true]);
});

test('a leader that stood still forwards none of the writes that have waited for it', async () => {
  const { leader, follower, third, writeFor, outcome } = await start();
  leader.pause();
  await writeFor(3000, follower, third);
  leader.resume();
  assert.deepEqual((await outcome()).applied, [1]);
});

trap(
  'writes during transfers of the leadership are applied once',
  { 'the stamp is ignored': IGNORES_STAMPS },
  async () => {
    const { cluster, leader, follower, third, writeFor, outcome } = await start();
    cluster.network.latencyMs = 30;
    for (const [from, to] of [
      [leader, follower],
      [follower, third],
      [third, leader],
    ] as const) {
      void serverOf(from).leadership.moveTo(serverOf(to).memberId);
      await writeFor(600, leader, follower, third);
    }
    const { longestMs, applied } = await outcome();
    assert.deepEqual([applied, longestMs < 1000], [[1], true]);
  },
);

trap(
  'writes that wait for free space at the leader are applied once under the next',
  {
    'it carries them into the next term': IGNORES_STAMPS,
  },
  async () => {
    const { cluster, leader, follower, writeFor, outcome } = await start();
    const { term } = serverOf(leader);
    // The leader cannot hand over while the writes arrive.
    cluster.network.loses = ({ type }) => type === MessageType.timeoutNow;
    leader.disk.freeBytes = LEAVES_FREE_BYTES.deletion + 2 ** 20;
    await cluster.run(2100);
    void writeFor(1, leader, follower);
    await cluster.run(50);
    assert.equal(serverOf(follower).raft.proposals.waitingCount, 1);
    cluster.network.healAll();
    serverOf(leader).raft.driver.transferLeader(serverOf(follower).memberId);
    const { longestMs, applied } = await outcome();
    assert.deepEqual([applied, longestMs < Infinity], [[1], true]);
    assert.ok(serverOf(follower).term > term);
  },
);

const HOLDS_NOTHING = instead(Admission.prototype, 'reviewWaiting', { value() {} });

trap(
  'writes and a change of members that arrive during a transfer are applied when it has failed',
  { 'they are dropped': HOLDS_NOTHING },
  async () => {
    const { cluster, leader, follower, third, at, writeFor, outcome } = await start({
      strictReconfigCheck: false,
    });
    const { term } = serverOf(leader);
    cluster.network.loses = ({ type }) => type === MessageType.timeoutNow;
    serverOf(leader).raft.driver.transferLeader(serverOf(third).memberId);
    // A follower never repeats a member update, so it is applied only if the leader holds it.
    const update = { id: serverOf(third).memberId, peerUrls: ['http://c:2380', 'http://c:2390'] };
    const updated = at(follower).call(Cluster.methods.memberUpdate, update, PATIENT);
    await writeFor(500, leader, follower, third);
    await cluster.settle(updated);
    const { longestMs, applied } = await outcome();
    assert.deepEqual([applied, longestMs < 1300, serverOf(leader).term], [[1], true, term]);
  },
);

trap(
  'writes without a stamp that arrive during a transfer reach the next leader',
  { 'they are dropped': HOLDS_NOTHING },
  async () => {
    const { cluster, leader, follower, third, writeFor, outcome } = await start({
      stampsProposals: false,
    });
    const { memberId, raft } = serverOf(leader);
    cluster.network.loses = ({ type }) => type === MessageType.timeoutNow;
    raft.driver.transferLeader(serverOf(third).memberId);
    await writeFor(300, follower, third);
    cluster.network.healAll();
    for (const id of [memberId, serverOf(third).memberId]) raft.driver.transferLeader(id);
    const { longestMs, applied } = await outcome();
    assert.deepEqual([applied, longestMs < 600, serverOf(third).isLeader], [[1], true, true]);
  },
);

test('a write that waits for free space at its member is dropped when its client gives up', async () => {
  const cluster = await SimCluster.serving({ names: ['a'] });
  const client = new SimClient(cluster.a, cluster.scheduler);
  const key = Buffer.from('abandoned');
  cluster.a.disk.freeBytes = LEAVES_FREE_BYTES.deletion + 2 ** 20;
  await cluster.run(2100);
  await assert.rejects(
    cluster.settle(client.call(KV.methods.put, { key }, { timeoutMs: 10 })),
    /deadline/,
  );
  cluster.a.disk.heal();
  await cluster.run(5000);
  assert.equal((await cluster.settle(client.call(KV.methods.range, { key }))).count, 0);
});

trap(
  'a write times out if its leader has not said that it honours stamps',
  {
    'it is repeated anyway': instead(RawNode.prototype, 'proposalTerm', {
      get(this: RawNode) {
        return this.term;
      },
    }),
  },
  async () => {
    const { leader, follower, write, cutOff, outcome } = await start({ stampsProposals: false });
    cutOff(leader);
    void write(follower);
    assert.deepEqual(await outcome(), { longestMs: Infinity, applied: [0] });
  },
);

trap(
  'a write whose client has given up is not repeated',
  {
    'its call is forgotten': instead(Proposals.prototype, 'submit', {
      value(this: Proposals, ...[kind, body, requester, callback]: Parameters<typeof submit>) {
        submit.call(this, kind, body, requester, callback);
      },
    }),
  },
  async () => {
    const { cluster, leader, follower, write, cutOff, outcome } = await start();
    cutOff(leader);
    void write(follower, { timeoutMs: 500 });
    await cluster.run(3000);
    assert.deepEqual(await outcome(), { longestMs: Infinity, applied: [0] });
  },
);

// Its client may have taken the lock again at another member, and would lose it without noticing.
for (const method of ['Unlock', 'Resign'] as const) {
  test(`${method} is not repeated after its client has given up`, async () => {
    const { cluster, leader, follower, third, at, cutOff } = await start();
    const key = Buffer.from('lock/7');
    const { header } = await cluster.settle(at(follower).call(KV.methods.put, { key }));
    cutOff(leader);
    const hasty = { timeoutMs: 500 };
    const release: Promise<unknown> =
      method === 'Unlock'
        ? at(follower).call(Lock.methods.unlock, { key }, hasty)
        : at(follower).call(
            Election.methods.resign,
            { leader: { key, rev: header?.revision ?? 0 } },
            hasty,
          );
    await assert.rejects(cluster.settle(release), /deadline/);
    await cluster.run(4000);
    assert.equal((await cluster.settle(at(third).call(KV.methods.range, { key }))).count, 1);
  });
}

test('Lock is not repeated after its client has given up', async () => {
  const { cluster, leader, follower, third, at, cutOff } = await start();
  await cluster.settle(at(follower).call(Lease.methods.leaseGrant, { id: 7n, ttl: 60 }));
  const { revision } = serverOf(follower).store;
  cutOff(leader);
  const call = at(follower).open(Lock.methods.lock.path, { take() {}, ended() {} });
  call?.send(LockRequest.encode({ name: Buffer.from('lock'), lease: 7n }));
  await cluster.run(500);
  assert.equal(serverOf(follower).raft.proposals.waitingCount, 1);
  call?.cancel();
  await cluster.run(4000);
  assert.deepEqual(
    [serverOf(third).leaderId !== 0n, serverOf(third).store.revision],
    [true, revision],
  );
});

/** Lease 7 can queue for a lock that another client holds. */
async function withHeldLock(server: Partial<SimOptions> = {}) {
  const parts = await start(server);
  const { cluster, third, at } = parts;
  await cluster.settle(at(third).call(Lease.methods.leaseGrant, { id: 7n, ttl: 60 }));
  await cluster.settle(at(third).call(KV.methods.put, { key: HOLDER }));
  const lock = (
    machine: SimMachine,
    take = (): void => {},
    ended = (_reason: string): void => {},
  ) => {
    const call = at(machine).open(Lock.methods.lock.path, { take, ended }) ?? assert.fail();
    call.send(LockRequest.encode({ name: Buffer.from('lock'), lease: 7n }));
    return call;
  };
  return {
    ...parts,
    lock,
    async winAtThird(): Promise<void> {
      let hasWon = false;
      lock(third, () => {
        hasWon = true;
      });
      await cluster.settle(at(third).call(Lock.methods.unlock, { key: HOLDER }));
      await cluster.until(() => hasWon);
    },
    async keys(): Promise<string[]> {
      const range = { key: Buffer.from('lock/'), rangeEnd: Buffer.from('lock0') };
      const { kvs } = await cluster.settle(at(third).call(KV.methods.range, range));
      return kvs.map(({ key }) => String(key));
    },
  };
}

test('a former leader does not delete the key of a Lock that its client has since won elsewhere', async () => {
  const { cluster, leader, cutOff, lock, winAtThird, keys } = await withHeldLock();
  const abandoned = lock(leader);
  await cluster.run(100);
  cutOff(leader);
  abandoned.cancel();
  await cluster.run(2800);
  await winAtThird();
  cluster.network.healAll();
  await cluster.run(3000);
  assert.deepEqual(await keys(), ['lock/7']);
});

for (const count of [1, 2]) {
  test(`a member that stops answers ${count} waiting Locks of a lease only when their key is deleted`, async () => {
    const { cluster, follower, lock } = await withHeldLock();
    const endings: unknown[] = [];
    for (let call = 0; call < count; call++) {
      lock(follower, undefined, (reason) =>
        endings.push([reason, serverOf(follower).store.keyState('lock/7')]),
      );
    }
    await cluster.run(100);
    cluster.network.delayMs = () => 20;
    follower.service?.candidates.stop();
    await cluster.until(() => endings.length === count);
    assert.deepEqual(endings, Array(count).fill(['etcdserver: server stopped', undefined]));
  });
}

test('a member that stops just after it has lost its leader answers a waiting Lock once it knows that', async () => {
  const { cluster, leader, third, follower, lock } = await withHeldLock();
  const endings: unknown[] = [];
  lock(follower, undefined, (reason) => endings.push(reason));
  await cluster.run(100);
  leader.kill();
  third.kill();
  follower.service?.candidates.stop();
  await cluster.run(3000);
  assert.deepEqual(endings, ['etcdserver: server stopped']);
  assert.equal(follower.service?.candidates.hasPendingCalls, false);
});

test('a member that stops just after its leader has died has the key deleted by the next one', async () => {
  const { cluster, leader, follower, cutOff, lock, keys } = await withHeldLock();
  const endings: unknown[] = [];
  lock(follower, undefined, (reason) =>
    endings.push([reason, serverOf(follower).store.keyState('lock/7')]),
  );
  await cluster.run(100);
  cutOff(leader);
  follower.service?.candidates.stop();
  await cluster.run(3000);
  assert.deepEqual(endings, [['etcdserver: server stopped', undefined]]);
  assert.deepEqual(await keys(), ['lock/holder']);
});

for (const how of ['gives up', 'is answered'] as const) {
  test(`a member that stops does not repeat the deletion for a client that ${how}, and wins elsewhere`, async () => {
    const { cluster, leader, cutOff, lock, winAtThird, keys } = await withHeldLock();
    const call = lock(leader);
    await cluster.run(100);
    cutOff(leader);
    leader.service?.candidates.stop();
    await cluster.run(100);
    if (how === 'gives up') call.cancel();
    await cluster.run(4000);
    await winAtThird();
    cluster.network.healAll();
    await cluster.run(3000);
    assert.deepEqual(await keys(), ['lock/7']);
  });
}

test('a member that stops and stalls does not delete a key that has won meanwhile, although its call is open', async () => {
  const { cluster, leader, follower, third, lock, winAtThird, keys } = await withHeldLock();
  const endings: string[] = [];
  lock(follower, undefined, (reason) => endings.push(reason));
  await cluster.run(100);
  cluster.network.loses = ({ from }) => from === serverOf(follower).memberId;
  follower.service?.candidates.stop();
  await cluster.run(20);
  follower.pause();
  cluster.network.healAll();
  await cluster.settle(serverOf(leader).leadership.moveTo(serverOf(third).memberId));
  await winAtThird();
  follower.resume();
  await cluster.run(2000);
  assert.deepEqual([await keys(), endings], [['lock/7'], ['etcdserver: server stopped']]);
});

// An etcd would let a call win whose key has been deleted while it waited.
test('a member that stops does not repeat the deletion while another member runs etcd', async () => {
  const { cluster, leader, follower, third, cutOff, lock, keys } = await withHeldLock();
  lock(follower);
  await cluster.run(100);
  cutOff(leader);
  const { timelineGuard } = serverOf(follower) as GuardedServer;
  timelineGuard.introduced(serverOf(third).memberId, undefined, []);
  follower.service?.candidates.stop();
  await cluster.run(3000);
  assert.deepEqual(await keys(), ['lock/7', 'lock/holder']);
});

test('a member that leaves service answers a waiting Lock before it hangs up, and deletes its key', async () => {
  const { cluster, follower, third, lock, keys, writeFor } = await withHeldLock({
    maxUnappliedBytes: 16 * 1024,
  });
  const { raft } = serverOf(follower);
  const endings: unknown[] = [];
  lock(follower, undefined, (reason) => endings.push([reason, raft.service.phase]));
  await cluster.run(100);
  follower.disk.hang();
  await writeFor(15_000, third);
  assert.deepEqual(endings, [['etcdserver: server stopped', 'leaving']]);
  assert.deepEqual(await keys(), ['lock/holder']);
});

test('the last of two Locks with one lease deletes their key, even if its own request was lost', async () => {
  const { cluster, leader, follower, cutOff, lock, keys } = await withHeldLock();
  const first = lock(follower);
  await cluster.run(100);
  assert.deepEqual(await keys(), ['lock/7', 'lock/holder']);
  cutOff(leader);
  const second = lock(follower);
  await cluster.run(50);
  first.cancel();
  await cluster.run(300);
  second.cancel();
  await cluster.run(5000);
  assert.deepEqual(await keys(), ['lock/holder']);
});

trap(
  'a write that arrives within a snapshot is not repeated',
  { 'it is': instead(Proposals.prototype, 'snapshotInstalled', { value() {} }) },
  async () => {
    const parts = await start({ snapshotCount: 10, snapshotCatchupEntries: 1 });
    const { cluster, leader, follower, third, write, writeFor, cutOff, outcome } = parts;
    const { memberId, raft } = serverOf(follower);
    cluster.network.loses = ({ type, to }) => type === MessageType.append && to === memberId;
    const { lastIndex } = raft.driver;
    const hidden = write(follower);
    await cluster.run(20);
    cutOff(follower);
    await writeFor(600, third);
    await cluster.settle(serverOf(leader).leadership.moveTo(serverOf(third).memberId));
    assert.equal(raft.driver.lastIndex, lastIndex);
    cluster.network.healAll();
    await writeFor(2000, third);
    assert.deepEqual((await outcome()).applied, [1]);
    assert.equal(await hidden, Infinity);
  },
);

trap(
  'renewals and reads do not wait for the connection to a leader without power',
  { 'renewals wait': instead(LeaseForwarding.prototype, 'leaderChanged', { value() {} }) },
  async () => {
    const { cluster, leader, follower, third, at, cutOff } = await start();
    const { scheduler } = cluster;
    await cluster.settle(at(follower).call(Lease.methods.leaseGrant, { id: 7n, ttl: 60 }));
    cutOff(leader);
    leader.losePower();
    const { term } = serverOf(follower);
    await cluster.run(900);
    // More than are sent at a time.
    const calls = [follower, third].flatMap((machine) => [
      ...Array.from({ length: 40 }, () => serverOf(machine).leases.requests.renew(7n)),
      at(machine)
        .call(Lease.methods.leaseTimeToLive, { id: 7n })
        .then(({ grantedTtl }) => grantedTtl),
      at(machine)
        .call(KV.methods.range, { key: Buffer.from('kept') })
        .then(({ count }) => 60 * count),
    ]);
    await cluster.until(() => serverOf(follower).term > term && serverOf(follower).leaderId !== 0n);
    const electedMs = scheduler.nowMs;
    assert.deepEqual(new Set(await cluster.settle(Promise.all(calls))), new Set([60]));
    assert.ok(scheduler.nowMs - electedMs < 300, `${scheduler.nowMs - electedMs} ms`);
  },
);
