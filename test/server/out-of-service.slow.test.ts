/** What clients see while another program fills disks, in virtual time. `cluster/full-disk` has real sockets. */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { Findings } from '../../src/findings/index.js';
import {
  KV,
  Maintenance,
  Cluster as Members,
  Watch,
  WatchRequest,
  WatchResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { AlarmType } from '../../src/server/index.js';
import { freeSpaceFor } from '../../src/storage/space-budget.js';
import { SimClient } from '../sim/client.js';
import type { SimMachine } from '../sim/member.js';
import { SimCluster, type SimClusterOptions } from '../start/sim-cluster.js';
import { isFull } from '../support/size.js';

const MIB = 2 ** 20;
const AMPLE_BYTES = 1e12;
/** A report of 0 is checked with a write, which a simulated disk would take. */
const LAST_BYTES = 1;
/** Two do not fit into one append. */
const LARGE_PUT = { key: Buffer.from('large'), value: Buffer.alloc(600_000) };
const DEAD_BYTES = 100 * MIB;
const KEY = Buffer.from('key');
const NO_SPACE = /database space exceeded/;

const serves = ({ server, service }: SimMachine): boolean =>
  service !== undefined && server?.isOutOfService === false;
const isOut = ({ server }: SimMachine): boolean => server?.raft.service.phase === 'out';

function reportOf({ server = assert.fail() }: SimMachine) {
  const { verdict, findings } = new Findings({ server, logger: silentLogger }).report();
  return { verdict, findings: new Map(findings.map(({ name, detail }) => [name, detail])) };
}

/** Clients that know all members. As with gRPC's balancer, each call goes to the next that serves, and none is repeated. */
async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.serving({
    ...options,
    server: { tickMs: 100, electionTicks: 10, strictReconfigCheck: true, ...options.server },
  });
  const { machines, scheduler } = cluster;
  if (options.hasWitness)
    await cluster.until(() =>
      machines.every(({ server }) => server?.witness?.status.state === 'ready'),
    );
  const [leader, follower, third] = machines.toSorted(
    (a, b) => Number(b.server?.isLeader) - Number(a.server?.isLeader),
  ) as [SimMachine, SimMachine, SimMachine];
  const clientOf = (machine: SimMachine) => new SimClient(machine, scheduler);
  const load = { failures: [] as string[], longestMs: 0, revision: 0, isOn: true };
  let turn = 0;
  const next = (): SimMachine | undefined => {
    const ready = machines.filter(serves);
    return ready[turn++ % ready.length];
  };
  const call = (): void => {
    scheduler.after(100, call);
    if (!load.isOn) return;
    const machine = next();
    if (machine === undefined) return;
    const startMs = scheduler.nowMs;
    const client = clientOf(machine);
    Promise.all([
      client.call(KV.methods.put, { key: KEY }),
      client.call(KV.methods.range, { key: KEY }),
    ]).then(
      ([{ header }]) => {
        load.revision = Math.max(load.revision, header?.revision ?? 0);
        load.longestMs = Math.max(load.longestMs, scheduler.nowMs - startMs);
      },
      (error) => load.failures.push(`${machine.name}: ${error}`),
    );
  };
  call();
  const watches = machines.map((first) => {
    const watch = { revision: first.server?.store.revision ?? 0, ends: 0 };
    const open = (machine: SimMachine | undefined): void => {
      const stream =
        machine &&
        clientOf(machine).open(Watch.methods.watch.path, {
          take(message) {
            watch.revision =
              WatchResponse.decode(message).events.at(-1)?.kv?.modRevision ?? watch.revision;
          },
          ended() {
            watch.ends++;
            open(next());
          },
        });
      if (stream === undefined) scheduler.after(100, () => open(next()));
      stream?.send(
        WatchRequest.encode({ createRequest: { key: KEY, startRevision: watch.revision + 1 } }),
      );
    };
    open(first);
    return watch;
  });
  return {
    cluster,
    leader,
    follower,
    third,
    load,
    watches,
    clientOf,
    hasAlarm: () => machines.some(({ server }) => server?.alarms.areRaised),
    /** A log file takes 4 MiB a second, to the last byte. */
    async fillSlowly(...filled: SimMachine[]): Promise<void> {
      for (let freeBytes = 32 * MIB; freeBytes >= 0; freeBytes -= MIB) {
        for (const { disk } of filled) disk.freeBytes = freeBytes + LAST_BYTES;
        await cluster.run(250);
      }
    },
    /**
     * Until `isOver`, this member frees the space for one large put a second, and a client sends one every 400 ms.
     * If it `awaitsAnswers`, it has one under way at most.
     */
    async crawl(
      machine: SimMachine,
      { awaitsAnswers = false, deadBytes = DEAD_BYTES, isOver = (): boolean => false } = {},
    ) {
      const { disk, server = assert.fail() } = machine;
      const freeing = mock.getter(server.store, 'isFreeing', () => true);
      mock.getter(server.backend, 'deadBytes', () => deadBytes);
      const puts = { sent: 0, answered: 0, longestMs: 0 };
      for (let ms = 0; ms < 16_000 && !isOver(); ms += 50) {
        const empty = { freeBytes: 0, sizeBytes: Infinity };
        const reserveBytes = -freeSpaceFor('catchUp', empty, server.backend.knownSizeBytes);
        const freedBytes = ms % 1000 === 950 ? 3 * LARGE_PUT.value.length : 0;
        disk.freeBytes = reserveBytes + freedBytes;
        if (ms % 400 === 0 && !(awaitsAnswers && puts.sent > puts.answered)) {
          puts.sent++;
          const startMs = scheduler.nowMs;
          clientOf(leader)
            .call(KV.methods.put, LARGE_PUT)
            .then(
              () => {
                puts.answered++;
                puts.longestMs = Math.max(puts.longestMs, scheduler.nowMs - startMs);
              },
              (error) => load.failures.push(`${leader.name}: ${error}`),
            );
        }
        await cluster.run(50);
      }
      freeing.mock.restore();
      return puts;
    },
    /** A client begins a snapshot and stops reading. The result gets the reason of its end. */
    async holdSnapshot(machine: SimMachine): Promise<{ reason: string }> {
      await cluster.settle(clientOf(machine).call(KV.methods.put, LARGE_PUT));
      const end = { reason: '' };
      const stream = clientOf(machine).open(Maintenance.methods.snapshot.path, {
        take() {},
        ended(reason) {
          end.reason = reason;
        },
      });
      stream?.stopReading();
      stream?.send(Buffer.alloc(0));
      return end;
    },
    async assertNoWatchIsSilent(): Promise<void> {
      const { revision } = load;
      await cluster.run(500);
      assert.ok(watches.every((watch) => watch.revision >= revision));
    },
  };
}

for (const role of ['leader', 'follower'] as const) {
  test(`the disk of a ${role} fills slowly: no call fails, and the member returns by itself`, async () => {
    const subject = await start();
    const { cluster, third, load, watches } = subject;
    const full = subject[role];
    await subject.fillSlowly(full);
    await cluster.run(8000);
    assert.ok(isOut(full));
    await subject.assertNoWatchIsSilent();
    assert.equal(watches.filter(({ ends }) => ends > 0).length, 1);
    assert.equal(subject.hasAlarm(), false);
    assert.equal(await cluster.settle(full.askReady()), undefined);
    assert.ok(reportOf(full).findings.has('out_of_service'));
    for (const machine of cluster.machines) {
      const outlook =
        machine === full ? 'this one is out of service' : 'one more loss stops writes';
      assert.equal(reportOf(machine).verdict, `2 of 3 members; ${outlook}`);
    }
    assert.match(
      reportOf(third).findings.get('members_down') ?? '',
      /out of service: its disk is full/,
    );

    full.disk.freeBytes = AMPLE_BYTES;
    const { revision } = load;
    await cluster.until(() => serves(full));
    assert.ok((full.server?.store.revision ?? 0) >= revision);
    await cluster.run(2000);
    assert.match(reportOf(third).verdict, /^3 of 3/);
    assert.deepEqual(load.failures, []);
    assert.ok(load.longestMs < 1000, `a call took ${load.longestMs} ms`);
  });

  test(`the disk of a ${role} fills at once: only calls under way fail`, async () => {
    const subject = await start();
    const { cluster, load } = subject;
    const full = subject[role];
    full.disk.freeBytes = LAST_BYTES;
    await cluster.until(() => isOut(full));
    await cluster.run(5000);
    assert.ok(load.failures.splice(0).every((failure) => failure.startsWith(full.name)));
    await cluster.run(8000);
    await subject.assertNoWatchIsSilent();
    assert.deepEqual(load.failures, []);
  });

  test(`the disk of a ${role} with a witness fills: the other goes on alone, once`, async () => {
    const subject = await start({ names: ['a', 'b'], hasWitness: true });
    const { cluster, load } = subject;
    const [full, other] = [subject[role], subject[role === 'leader' ? 'follower' : 'leader']];
    await subject.fillSlowly(full);
    await cluster.run(8000);
    assert.ok(isOut(full));
    assert.equal(other.server?.witness?.status.state, 'alone');
    assert.equal(cluster.log.filter((line) => line.includes('going on alone')).length, 1);
    await subject.assertNoWatchIsSilent();
    full.disk.freeBytes = AMPLE_BYTES;
    await cluster.until(() => serves(full) && other.server?.witness?.status.state === 'ready');
    assert.deepEqual(load.failures, []);
  });
}

test('without its witness, a pair with one full disk raises the alarm, and both stay in service', async () => {
  const { cluster, follower, load, hasAlarm } = await start({ names: ['a', 'b'] });
  follower.disk.freeBytes = 17 * MIB;
  await cluster.until(hasAlarm);
  await cluster.run(10_000);
  assert.ok(cluster.machines.every(serves));
  assert.ok(load.failures.length > 0 && load.failures.every((text) => NO_SPACE.test(text)));
});

test('a member that restarts with a full disk is out of service, and returns', async () => {
  const { cluster, follower, fillSlowly } = await start();
  await fillSlowly(follower);
  follower.kill();
  follower.start();
  await cluster.until(() => isOut(follower));
  const { findings } = reportOf(follower);
  assert.deepEqual([findings.has('out_of_service'), findings.has('starting')], [true, false]);
  follower.disk.freeBytes = AMPLE_BYTES;
  await cluster.until(() => serves(follower));
  await cluster.put('after', follower);
});

test('a member whose write fails on a full disk waits for free space, and starts again by itself', async () => {
  const { cluster, follower, load } = await start();
  follower.disk.freeBytes = LAST_BYTES;
  follower.disk.nextError = 'ENOSPC';
  await cluster.until(() => follower.server === undefined);
  await cluster.run(8000);
  assert.deepEqual([follower.isAlive, follower.server], [true, undefined]);
  follower.disk.freeBytes = AMPLE_BYTES;
  const { revision } = load;
  await cluster.until(() => serves(follower));
  assert.ok((follower.server?.store.revision ?? 0) >= revision);
});

test('a member that had free space for a moment does not return before it has caught up', async () => {
  for (const freeMs of [60, 80, 110, 130, 160]) {
    const { cluster, follower, load, fillSlowly } = await start();
    await fillSlowly(follower);
    await cluster.until(() => isOut(follower));
    follower.disk.freeBytes = AMPLE_BYTES;
    await cluster.run(freeMs);
    follower.disk.freeBytes = LAST_BYTES;
    await cluster.run(10_000);
    assert.ok(isOut(follower));
    const { revision } = load;
    follower.disk.slownessMs = 500;
    follower.disk.freeBytes = AMPLE_BYTES;
    await cluster.until(() => serves(follower));
    assert.ok((follower.server?.store.revision ?? 0) >= revision, `free space for ${freeMs} ms`);
  }
});

for (const [title, names, freeBytes, code] of [
  ['is alone', ['a'], LAST_BYTES, 'ENOSPC'],
  ['has free space, but no inodes', ['a', 'b', 'c'], AMPLE_BYTES, 'ENOSPC'],
  ['has a broken disk', ['a', 'b', 'c'], LAST_BYTES, 'EIO'],
] as const) {
  test(`a member whose write fails ends if it ${title}`, async () => {
    const { cluster, leader } = await start({ names });
    leader.disk.nextError = code;
    leader.disk.freeBytes = freeBytes;
    await cluster.until(() => !leader.isAlive);
    assert.match(`${leader.failure}`, new RegExp(code));
  });
}

test('a member that needs a snapshot gets it soon after it has free space, however long it has had none', async () => {
  const { cluster, follower, load } = await start({
    server: { snapshotCount: 10, snapshotCatchupEntries: 1 },
  });
  follower.kill();
  await cluster.run(5000);
  load.isOn = false;
  follower.disk.freeBytes = MIB;
  follower.start();
  await cluster.run(70_000);
  assert.ok(isOut(follower));
  follower.disk.freeBytes = AMPLE_BYTES;
  await cluster.run(3000);
  assert.ok(serves(follower));
});

test('a full member that keeps up stays in service, and refuses no put', async () => {
  const { cluster, follower, load, watches } = await start();
  follower.disk.freeBytes = 21 * MIB;
  await cluster.run(12_000);
  assert.ok(follower.server?.raft.space.isFull);
  assert.deepEqual([load.failures, watches.filter(({ ends }) => ends > 0)], [[], []]);
  assert.ok(load.longestMs < 500, `a call took ${load.longestMs} ms`);
});

test('a slow disk and a short lack of space send no client away', async () => {
  const { cluster, follower, third, watches } = await start();
  third.disk.slownessMs = 300;
  for (let round = 0; round < 5; round++) {
    follower.disk.freeBytes = LAST_BYTES;
    await cluster.run(1200);
    follower.disk.freeBytes = AMPLE_BYTES;
    await cluster.run(3000);
  }
  assert.ok(watches.every(({ ends }) => ends === 0));
});

test('when all disks fill, all stay in service, and only the alarm refuses puts', async () => {
  const { cluster, load, watches, clientOf, hasAlarm } = await start();
  for (const { disk } of cluster.machines) disk.freeBytes = 17 * MIB;
  await cluster.until(() => load.failures.length > 0);
  assert.ok(hasAlarm());
  await cluster.run(10_000);
  assert.ok(load.failures.every((text) => NO_SPACE.test(text)));
  for (const machine of cluster.machines) {
    await assert.rejects(cluster.put('again', machine), NO_SPACE);
    await cluster.settle(clientOf(machine).call(KV.methods.deleteRange, { key: KEY }));
    assert.deepEqual(await cluster.keysAt(machine), ['kept']);
  }
  assert.ok(watches.every(({ ends }) => ends === 0));
});

test('a member that is out of service returns for reads and deletions if it is needed, and can catch up', async () => {
  const { cluster, follower, third, load, clientOf, hasAlarm } = await start();
  follower.disk.freeBytes = 17 * MIB;
  await cluster.until(() => isOut(follower));
  await cluster.run(2000);
  load.isOn = false;
  third.kill();
  await cluster.until(() => serves(follower) && hasAlarm());
  await cluster.settle(clientOf(follower).call(KV.methods.deleteRange, { key: KEY }));
  assert.deepEqual(await cluster.keysAt(follower), ['kept']);
});

for (const crawls of [false, true]) {
  const title = crawls ? 'takes entries too slowly' : 'takes no entry';
  test(`a snapshot that keeps the space of a member that ${title} ends before the member would leave`, async () => {
    const { cluster, follower, load, watches, crawl, holdSnapshot } = await start();
    const end = await holdSnapshot(follower);
    const hasEnded = (): boolean => end.reason !== '';
    follower.disk.freeBytes = 17 * MIB;
    await (crawls ? crawl(follower, { isOver: hasEnded }) : cluster.until(hasEnded));
    assert.match(end.reason, /keeps disk space/);
    await cluster.run(800);
    follower.disk.freeBytes = AMPLE_BYTES;
    await cluster.run(8000);
    assert.deepEqual([load.failures, watches.filter(({ ends }) => ends > 0)], [[], []]);
  });
}

test('a snapshot goes on beside a member that waits for free space now and then, but keeps up', async () => {
  const { cluster, follower, load, watches, holdSnapshot } = await start();
  const end = await holdSnapshot(follower);
  for (let round = 0; round < 10; round++) {
    follower.disk.freeBytes = 17 * MIB;
    await cluster.run(1000);
    follower.disk.freeBytes = 21 * MIB;
    await cluster.run(200);
  }
  assert.equal(end.reason, '');
  assert.deepEqual([load.failures, watches.filter(({ ends }) => ends > 0)], [[], []]);
});

test('puts wait for a member that frees space, and it stays in service', async () => {
  const { follower, load, watches, crawl } = await start();
  const { answered } = await crawl(follower, { awaitsAnswers: true });
  assert.ok(answered >= 10, `${answered} large puts`);
  assert.deepEqual([load.failures, watches.filter(({ ends }) => ends > 0)], [[], []]);
});

test('a leader with free space does not hand over because puts wait for a follower', async () => {
  const { cluster, leader, follower, crawl } = await start({ names: ['a', 'b', 'c', 'd', 'e'] });
  leader.disk.freeBytes = 200 * MIB;
  const endMs = cluster.scheduler.nowMs + 4000;
  const { longestMs } = await crawl(follower, { isOver: () => cluster.scheduler.nowMs > endMs });
  assert.ok(longestMs > 250 && leader.server?.isLeader);
});

test('puts do not wait for a member that lacks little', async () => {
  const server = { maxUnappliedBytes: 64 * MIB };
  const { cluster, leader, follower, load, holdSnapshot } = await start({ server });
  load.isOn = false;
  await holdSnapshot(follower);
  mock.getter(follower.server?.backend ?? assert.fail(), 'deadBytes', () => DEAD_BYTES);
  follower.disk.freeBytes = 17 * MIB;
  while (serves(follower)) {
    const startMs = cluster.scheduler.nowMs;
    await cluster.put('key', leader);
    assert.ok(cluster.scheduler.nowMs - startMs < 100);
    await cluster.run(100);
  }
});

test('puts wait only once for a member that asks for ever', async () => {
  const { cluster, leader, follower, load } = await start();
  load.isOn = false;
  follower.disk.freeBytes = 17 * MIB;
  await cluster.run(1100);
  const { space } = follower.server?.raft ?? assert.fail();
  // While a measurement of its disk hangs, a member repeats its last answer.
  const report = { ...space.answer(false), asksToWait: true };
  mock.method(space, 'answer', () => report);
  const longMs: number[] = [];
  for (let put = 0; put < 60; put++) {
    const startMs = cluster.scheduler.nowMs;
    await cluster.put('key', leader);
    if (cluster.scheduler.nowMs - startMs > 100) longMs.push(cluster.scheduler.nowMs - startMs);
    await cluster.run(50);
  }
  assert.ok(longMs.length === 1 && Math.max(...longMs) < 3100, `puts took ${longMs} ms`);
});

for (const putsWait of [false, true]) {
  const title = putsWait ? 'too slowly although puts wait' : 'too little for puts to wait';
  test(`a member that frees ${title} leaves before its calls time out`, async () => {
    const { cluster, follower, load, crawl, assertNoWatchIsSilent } = await start();
    const { longestMs } = await crawl(follower, { deadBytes: putsWait ? DEAD_BYTES : MIB });
    assert.equal(longestMs > 250, putsWait, `a put took ${longestMs} ms`);
    assert.deepEqual(load.failures, []);
    assert.ok(isOut(follower));
    await assertNoWatchIsSilent();
    follower.disk.freeBytes = AMPLE_BYTES;
    await cluster.until(() => serves(follower));
  });
}

test('the last member does not claim the space of snapshots for entries that nobody sends any more', async () => {
  const { cluster, leader, follower, third, load, holdSnapshot } = await start();
  const first = await holdSnapshot(follower);
  follower.disk.freeBytes = 17 * MIB;
  await cluster.until(() => first.reason !== '');
  load.isOn = false;
  for (const machine of [leader, third]) machine.kill();
  await cluster.run(10_000);
  assert.deepEqual([serves(follower), follower.server?.backend.space.isNeededBack], [true, false]);
});

test('a disk that hovers at the end of the reserve sends its clients away once', async () => {
  const { cluster, follower } = await start();
  for (let round = 0; round < 6; round++) {
    follower.disk.freeBytes = (round % 2 === 0 ? 17 : 20) * MIB;
    await cluster.run(4000);
  }
  assert.equal(cluster.log.filter((line) => line.includes('out of service')).length, 1);
});

test('with one member out of service and one stopped, puts are refused until that is back', async () => {
  const { cluster, leader, follower, third, load, hasAlarm, fillSlowly } = await start();
  await fillSlowly(follower);
  load.isOn = false;
  await cluster.run(1000);
  third.kill();
  await cluster.until(() => leader.server?.refusesPuts === true);
  await assert.rejects(cluster.put('refused', leader), NO_SPACE);
  third.start();
  await cluster.until(() => {
    assert.ok(!hasAlarm());
    return serves(third) && leader.server?.refusesPuts === false;
  });
  await cluster.put('taken', leader);
});

test('if the leader has no free space for the alarm, all members refuse puts and say so', async () => {
  const { cluster, leader, follower, load, hasAlarm } = await start();
  load.isOn = false;
  await cluster.run(500);
  // In this order, the leader has no quorum to hand over to.
  follower.disk.freeBytes = LAST_BYTES;
  await cluster.run(3000);
  leader.disk.freeBytes = LAST_BYTES;
  await cluster.until(() => cluster.machines.every(({ server }) => server?.refusesPuts));
  for (const machine of cluster.machines)
    await assert.rejects(cluster.put('no', machine), NO_SPACE);
  assert.ok(!hasAlarm());
  follower.disk.freeBytes = AMPLE_BYTES;
  await cluster.until(() => cluster.machines.every(({ server }) => !server?.refusesPuts));
  await cluster.put('taken', follower);
});

test('the alarm ends when a quorum has free space, although the member that raised it is down', async () => {
  const { cluster, leader, follower, load, hasAlarm } = await start();
  load.isOn = false;
  follower.disk.freeBytes = 17 * MIB;
  await cluster.run(3000);
  leader.disk.freeBytes = 17 * MIB;
  await cluster.until(hasAlarm);
  await cluster.run(3000);
  assert.equal(leader.server?.alarms.list(AlarmType.noSpace)[0]?.memberId, leader.server?.memberId);
  leader.kill();
  follower.disk.freeBytes = AMPLE_BYTES;
  await cluster.run(10_000);
  await cluster.put('taken', follower);
});

test('a member that is out of service counts as stopped for removals and for a new leader', async () => {
  const { cluster, leader, follower, third, clientOf, fillSlowly } = await start();
  await fillSlowly(follower);
  const remove = ({ server }: SimMachine) =>
    cluster.settle(
      clientOf(leader).call(Members.methods.memberRemove, { id: server?.memberId ?? 0n }),
    );
  await assert.rejects(remove(third), /unhealthy cluster/);
  // The other is the one that has been connected for a shorter time.
  third.kill();
  third.start();
  await cluster.until(() => serves(third));
  await cluster.settle(leader.server?.leadership.transferOnStop() ?? assert.fail());
  assert.ok(third.server?.isLeader);
  await cluster.run(6000);
  assert.equal((await remove(follower)).members.length, 2);
});

test('a member with a priority does not take the leadership while its disk is full', async () => {
  const { cluster, leader, follower } = await start();
  follower.disk.freeBytes = 21 * MIB;
  follower.configure({ leaderPriority: 1 });
  follower.kill();
  follower.start();
  const { term } = leader.server ?? assert.fail();
  await cluster.run(12_000);
  assert.equal(leader.server?.term, term);
  follower.disk.freeBytes = AMPLE_BYTES;
  await cluster.until(() => follower.server?.isLeader === true);
});

for (const [freeBytes, isLogged] of [
  [20 * MIB, true],
  [MIB, true],
  [LAST_BYTES, false],
] as const) {
  test(`a single member with ${Math.floor(freeBytes / MIB)} MiB free shows the alarm when it refuses a put`, async () => {
    const { cluster, leader, load, hasAlarm } = await start({ names: ['a'] });
    leader.disk.freeBytes = freeBytes;
    await cluster.until(() => load.failures.length > 0);
    assert.match(load.failures[0] ?? '', NO_SPACE);
    assert.deepEqual(
      [hasAlarm(), leader.server?.refusesPuts, serves(leader)],
      [isLogged, true, true],
    );
    assert.ok(reportOf(leader).findings.has('store_full'));
  });
}

test('a store that is nearly empty takes puts with 30 MiB free, also after the alarm', async () => {
  const { cluster, leader, load, hasAlarm } = await start({ names: ['a'] });
  leader.disk.freeBytes = 30 * MIB;
  await cluster.run(10_000);
  assert.deepEqual(load.failures, []);
  leader.disk.freeBytes = 10 * MIB;
  await cluster.until(hasAlarm);
  leader.disk.freeBytes = 30 * MIB;
  await cluster.until(() => !hasAlarm());
  await cluster.put('after');
});

test('a leader hands over a deletion that only the others have free space for', async () => {
  const { cluster, leader, load, clientOf } = await start();
  load.isOn = false;
  for (let key = 0; key < 100; key++) await cluster.put(`${key}`.padEnd(1000));
  leader.disk.freeBytes = 12 * MIB + 50_000;
  const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
  await cluster.run(1100);
  const others = cluster.machines.filter((each) => each !== leader);
  const { deleted } = await cluster.settle(
    clientOf(others[0] ?? assert.fail()).call(KV.methods.deleteRange, all),
  );
  assert.ok(deleted > 100);
});

for (let seed = 1; seed <= (isFull ? 12 : 2); seed++) {
  const names = seed % 2 === 0 ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b', 'c'];
  test(`disks of ${names.length} members fill and get free space at random, seed ${seed}`, async () => {
    // `SimCluster` checks who is in service after each event.
    const { cluster, load, hasAlarm, assertNoWatchIsSilent } = await start({ names, seed });
    const { dice, machines } = cluster;
    for (let step = 0; step < 8; step++) {
      const machine = dice.oneOf(machines);
      machine.disk.freeBytes = dice.oneOf([
        LAST_BYTES,
        13 * MIB,
        17 * MIB,
        21 * MIB,
        AMPLE_BYTES,
        AMPLE_BYTES,
      ]);
      if (dice.chance(20)) machine.kill();
      machine.start();
      await cluster.run(dice.between(500, 7000));
    }
    assert.ok(cluster.log.some((line) => line.includes('out of service')));
    for (const { disk } of machines) disk.freeBytes = AMPLE_BYTES;
    await cluster.until(() => machines.every(serves) && !hasAlarm());
    await cluster.run(8000);
    load.failures = [];
    await cluster.run(2000);
    await assertNoWatchIsSilent();
    assert.deepEqual(load.failures, []);
  });
}
