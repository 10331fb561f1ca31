/** Snapshots on their way out: what is sent, how many at a time, and what Raft hears of it. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import type { OutgoingSnapshot } from '../../../src/peer/options.js';
import { type Message, MessageType } from '../../../src/raft/index.js';
import {
  IncomingSnapshots,
  LogRetention,
  OutgoingSnapshots,
  SnapshotTraffic,
  StagingDirectory,
} from '../../../src/server/snapshots/index.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { openStore } from '../../mvcc/support.js';
import { temporaryDirectory } from '../../support/directories.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns, until } from '../../support/wait.js';
import { etcdDatabase, streamOf } from './support.js';

const database = etcdDatabase('3.7.1');
const MEMBER = BigInt(database.memberIds[0] ?? 0);

const IDLE_DRIVER = { awaitsSnapshot: () => false };

const open = (path: string): Promise<Backend> =>
  Backend.open({ path }, { clock: systemClock, logger: silentLogger });

/** A backend that holds the database of the etcd member. */
async function etcdBackend(test: TestContext): Promise<Backend> {
  const directory = temporaryDirectory(test);
  const snapDirectory = join(directory, 'snap');
  mkdirSync(snapDirectory);
  const staging = new StagingDirectory(directory, nodeDisk);
  const incoming = new IncomingSnapshots(
    { snapDirectory },
    { staging, disk: nodeDisk, clock: systemClock, logger: silentLogger, driver: IDLE_DRIVER },
  );
  await incoming.save(database, streamOf(database.bytes));
  const backend = await open(staging.finishedPath(database.index));
  test.after(() => backend.close());
  return backend;
}

async function createSender(test: TestContext) {
  const backend = await etcdBackend(test);
  const clock = new ManualClock();
  const retention = new LogRetention(clock);
  const sent: OutgoingSnapshot[] = [];
  const reports: string[] = [];
  const member = {
    matchIndex: 5,
    activeSinceMs: 0 as number | undefined,
    freeBytes: Infinity,
    isLinkBroken: false,
    refusesConnections: false,
  };
  const node = { matchIndex: () => member.matchIndex };
  /** Members in it never say which format they take, so their snapshots stay unopened. */
  const mute = new Set<bigint>();
  const asked: bigint[] = [];
  function takesFiles(id: bigint): Promise<boolean> {
    asked.push(id);
    if (member.refusesConnections) return Promise.reject(new Error('connection refused'));
    return mute.has(id) ? new Promise(() => {}) : Promise.resolve(false);
  }
  const outgoing = new OutgoingSnapshots(
    { electionTimeoutMs: 1000 },
    {
      traffic: new SnapshotTraffic(clock),
      backend,
      scope: clock.scope,
      retention,
      formats: { takesFiles },
      isLinkBroken: () => member.isLinkBroken,
      node,
      logger: silentLogger,
      transport: {
        sendSnapshot: (snapshot) => void sent.push(snapshot),
        activeSinceMs: () => member.activeSinceMs,
      },
      freeSpaceOf: () => member.freeBytes,
      reportSnapshot: (id, succeeded) => void reports.push(`${id} ${succeeded}`),
    },
  );
  /** Fails one attempt; resolves when the pause after it has begun. */
  async function fail(error: Error): Promise<void> {
    const attempt = sent.length + 1;
    outgoing.send(snapshotMessage(MEMBER, 10));
    await until(() => sent.length === attempt);
    sent.at(-1)?.closed(error);
    await until(() => retention.lowest === undefined && clock.timerCount === 1);
  }
  /** Fails one attempt; resolves to the pause after it. */
  async function pauseMsAfter(error: Error): Promise<number> {
    await fail(error);
    const startMs = clock.nowMs();
    await reportsAfter(clock, reports, reports.length + 1);
    return clock.nowMs() - startMs;
  }
  const parts = { backend, clock, retention, member, mute, asked, sent, reports, outgoing };
  return { ...parts, fail, pauseMsAfter };
}

/** What Raft wants sent: the state at an index that it remembers. */
function snapshotMessage(to: bigint, index: number): Message {
  const empty = new Uint8Array(0);
  const confState = {
    voters: [MEMBER],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  return {
    type: MessageType.snapshot,
    to,
    from: 1n,
    term: 9,
    logTerm: 0,
    index: 0,
    entries: [],
    commit: 0,
    vote: 0n,
    reject: false,
    rejectHint: 0,
    context: empty,
    responses: [],
    snapshot: { data: empty, metadata: { index, term: 2, confState } },
  };
}

/** Lets time pass until there are so many reports. */
async function reportsAfter(
  clock: ManualClock,
  reports: readonly string[],
  count: number,
): Promise<void> {
  while (reports.length < count) {
    await turns(20);
    if (reports.length < count) clock.advance(1000);
  }
}

describe('a snapshot on its way out', () => {
  it('is the state of now, with its own position, configuration and members', async (test) => {
    const { backend, sent, reports, outgoing } = await createSender(test);
    const message = snapshotMessage(MEMBER, database.index - 40);
    outgoing.send(message);
    await until(() => sent.length === 1);
    const [snapshot] = sent;
    assert.ok(snapshot?.message.snapshot);
    const { metadata, data } = snapshot.message.snapshot;
    assert.deepEqual([metadata.index, metadata.term], [database.index, database.term]);
    assert.deepEqual(metadata.confState.voters, [MEMBER]);
    assert.equal(snapshot.message.term, 9);
    assert.ok(Buffer.from(data).includes(`/0/members/${MEMBER.toString(16)}`));

    const directory = temporaryDirectory(test);
    mkdirSync(join(directory, 'snap'));
    const staging = new StagingDirectory(directory, nodeDisk);
    const receiver = new IncomingSnapshots(
      { snapDirectory: join(directory, 'snap') },
      { staging, disk: nodeDisk, clock: systemClock, logger: silentLogger, driver: IDLE_DRIVER },
    );
    // What comes after is not in it.
    backend.put('cluster', Buffer.from('later'), Buffer.from('x'));
    backend.closeEntry(database.index + 1, database.term);
    await backend.flush();
    const blocks: Buffer[] = [];
    for await (const block of snapshot.database) blocks.push(Buffer.from(block));
    const bytes = Buffer.concat(blocks);
    assert.equal(bytes.length, snapshot.sizeBytes);
    await receiver.save({ index: metadata.index, term: 0 }, streamOf(bytes));
    const taken = await open(staging.finishedPath(metadata.index));
    test.after(() => taken.close());
    const store = await openStore(taken);
    test.after(() => store.close());
    for (const { revision, hash } of database.hashes) {
      assert.equal((await store.hashByRevision(revision)).hash, hash);
    }
    assert.deepEqual(reports, []);
    snapshot.closed(undefined);
    await until(() => reports.length === 1);
    assert.deepEqual(reports, [`${MEMBER} true`]);
  });

  it('is not made for a member that it does not know, or if the state is not there yet', async (test) => {
    const { clock, sent, reports, outgoing, retention } = await createSender(test);
    outgoing.send(snapshotMessage(12345n, 10));
    outgoing.send(snapshotMessage(MEMBER, database.index + 1));
    await reportsAfter(clock, reports, 2);
    assert.deepEqual(reports.sort(), ['12345 false', `${MEMBER} false`]);
    assert.deepEqual([sent.length, retention.lowest], [0, undefined]);
  });

  it('is one to each member and two in all; Raft hears of every one once', async (test) => {
    const { clock, sent, reports, outgoing } = await createSender(test);
    outgoing.send(snapshotMessage(MEMBER, 10));
    outgoing.send(snapshotMessage(MEMBER, 10));
    assert.deepEqual(reports, [], 'nothing is reported from within the call');
    await until(() => sent.length === 1);
    assert.deepEqual(reports, [`${MEMBER} false`]);
    sent[0]?.closed(new Error('connection closed'));
    await reportsAfter(clock, reports, 2);
    outgoing.send(snapshotMessage(MEMBER, 10));
    await until(() => sent.length === 2);
    sent[1]?.closed(undefined);
    await until(() => reports.length === 3);
    assert.deepEqual(reports.slice(1), [`${MEMBER} false`, `${MEMBER} true`]);
  });

  it('is tried again after longer and longer pauses', async (test) => {
    const { pauseMsAfter } = await createSender(test);
    const pausesMs: number[] = [];
    for (let attempt = 1; attempt <= 9; attempt++) {
      pausesMs.push(await pauseMsAfter(new Error('no space left on device')));
    }
    const expectedSeconds = [1, 2, 4, 8, 16, 32, 64, 120, 120];
    assert.deepEqual(
      pausesMs.map((pauseMs) => pauseMs / 1000),
      expectedSeconds,
    );
  });

  it('is tried again when its receiver has reconnected or its link has healed, unless it cannot fit', async (test) => {
    const { clock, retention, member, sent, reports, outgoing } = await createSender(test);
    /** Fails one attempt. The receiver changes during it, and again three seconds into the pause. */
    const pauseSeconds = async (during = {}, later = {}): Promise<number> => {
      const attempt = sent.length + 1;
      outgoing.send(snapshotMessage(MEMBER, 10));
      await until(() => sent.length === attempt);
      Object.assign(member, during);
      sent.at(-1)?.closed(new Error('connection closed'));
      await until(() => retention.lowest === undefined && clock.timerCount === 1);
      let seconds = 0;
      while (reports.length < attempt) {
        if (seconds++ === 3) Object.assign(member, later);
        clock.advance(1000);
        await turns(5);
      }
      return seconds;
    };
    for (const expected of [1, 2, 4, 8]) assert.equal(await pauseSeconds(), expected);
    assert.equal(await pauseSeconds({ activeSinceMs: undefined }, { activeSinceMs: 1 }), 4);
    assert.equal(await pauseSeconds({ activeSinceMs: 2 }), 1, 'it was back before the failure');
    assert.equal(await pauseSeconds(), 64, 'each connection ends only one pause');
    assert.equal(await pauseSeconds({ freeBytes: 0 }, { activeSinceMs: 3 }), 120);
    assert.equal(await pauseSeconds({}, { freeBytes: Infinity }), 4);
    assert.equal(await pauseSeconds({ isLinkBroken: true }, { isLinkBroken: false }), 4);
    member.isLinkBroken = true;
    assert.equal(await pauseSeconds({ isLinkBroken: false }), 1);
  });

  it('is tried again without a pause while its receiver cannot be asked, which reads nothing', async (test) => {
    const { member, reports, outgoing } = await createSender(test);
    member.refusesConnections = true;
    for (let attempt = 1; attempt <= 4; attempt++) {
      outgoing.send(snapshotMessage(MEMBER, 10));
      await turns();
      assert.equal(reports.length, attempt);
    }
  });

  it('does not wait for the slots of members that are silent', async (test) => {
    const { clock, mute, asked, outgoing } = await createSender(test);
    for (const id of [2n, 3n, 4n]) mute.add(id);
    for (const id of mute) outgoing.send(snapshotMessage(id, 10));
    for (const answering of [[2n, 3n], [2n]]) {
      assert.deepEqual(asked, [2n, 3n]);
      clock.advance(1000);
      for (const id of answering) outgoing.heard(id);
      outgoing.send(snapshotMessage(4n, 10));
    }
    assert.deepEqual(asked, [2n, 3n, 4n]);
  });

  it('keeps the log behind it while it is sent, and then what the member does not have', async (test) => {
    const { clock, retention, member, sent, reports, outgoing } = await createSender(test);
    outgoing.send(snapshotMessage(MEMBER, 17));
    assert.equal(retention.lowest, 17);
    await until(() => sent.length === 1);
    clock.advance(60_000);
    assert.equal(retention.lowest, 17);
    sent[0]?.closed(undefined);
    await until(() => reports.length === 1);
    // A large store takes minutes to load.
    clock.advance(9 * 60_000);
    assert.equal(retention.lowest, 17);
    member.matchIndex = 100;
    assert.equal(retention.lowest, 100);
    // The hold lasts while the member gains, and ends when it has stood still for ten minutes.
    clock.advance(2 * 60_000);
    assert.equal(retention.lowest, 100);
    clock.advance(10 * 60_000);
    assert.equal(retention.lowest, undefined);
  });

  it('ends when the member stops, with every view closed', async (test) => {
    const { clock, sent, reports, outgoing, retention } = await createSender(test);
    outgoing.send(snapshotMessage(MEMBER, 10));
    await until(() => sent.length === 1);
    clock.scope.close();
    const stopped = outgoing.whenIdle();
    sent[0]?.closed(new Error('the transport is stopped'));
    await stopped;
    outgoing.send(snapshotMessage(MEMBER, 10));
    await until(() => reports.length === 2);
    assert.deepEqual(reports, [`${MEMBER} false`, `${MEMBER} false`]);
    assert.equal(retention.lowest, undefined);
  });
});

describe('when the leadership ends', () => {
  it('a pause ends too, and the next term begins without failures', async (test) => {
    const { reports, outgoing, fail, pauseMsAfter } = await createSender(test);
    const error = new Error('connection closed');
    for (const expected of [1000, 2000, 4000]) assert.equal(await pauseMsAfter(error), expected);
    await fail(error);
    outgoing.leadershipEnded();
    await outgoing.whenIdle();
    assert.equal(reports.length, 3, 'Raft does not hear of an earlier term');
    assert.equal(await pauseMsAfter(error), 1000);
  });

  it('a snapshot that is being opened is not sent, and does not delay the next', async (test) => {
    const { sent, outgoing } = await createSender(test);
    outgoing.send(snapshotMessage(MEMBER, 10));
    await turns(1);
    outgoing.leadershipEnded();
    outgoing.send({ ...snapshotMessage(MEMBER, 10), term: 11 });
    await until(() => sent.length === 1);
    sent[0]?.closed(undefined);
    await outgoing.whenIdle();
    assert.deepEqual(
      sent.map(({ message }) => message.term),
      [11],
    );
  });

  it('a snapshot on its way ends, and keeps no log', async (test) => {
    const { sent, retention, outgoing } = await createSender(test);
    outgoing.send(snapshotMessage(MEMBER, 10));
    await until(() => sent.length === 1);
    outgoing.leadershipEnded();
    assert.equal(sent[0]?.signal?.aborted, true);
    sent[0]?.closed(new Error('connection closed'));
    await outgoing.whenIdle();
    assert.equal(retention.lowest, undefined);
  });
});

describe('holds of the log', () => {
  it('are as low as the lowest, and end by themselves at last', () => {
    const clock = new ManualClock();
    const retention = new LogRetention(clock);
    const [first] = [retention.retain(30), retention.retain(20)];
    assert.equal(retention.lowest, 20);
    clock.advance(121 * 60_000);
    assert.equal(retention.lowest, undefined);
    first?.(true);
    first?.(false);
    assert.equal(retention.lowest, undefined);
  });
});
