import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { systemRandom } from '../../../src/base/random.js';
import {
  ConfChangeType,
  createMessage,
  EMPTY_CONF_STATE,
  type Entry,
  EntryType,
  MemoryStorage,
  type Message,
  MessageType,
  RawNode,
  type Snapshot,
} from '../../../src/raft/index.js';
import { type DriverOwner, RaftDriver } from '../../../src/server/replication/raft-driver.js';
import { createWal, nodeDisk } from '../../../src/storage/wal/index.js';
import type { Cleanup } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { useLimits } from '../../support/limits.js';
import { turns, until } from '../../support/wait.js';

/** A backend that takes entries when the test says so. */
class GatedBackend {
  isFull = false;
  #release = (): void => {};

  whenNotFull(): Promise<void> {
    return new Promise((resolve) => {
      this.#release = resolve;
    });
  }

  make(): void {
    this.isFull = false;
    this.#release();
  }
}

/** The driver of member 1, the texts that it has applied, and what it has sent. */
async function createDriver(
  cleanup: Cleanup,
  storage: MemoryStorage,
  install: DriverOwner['install'] = async () => {},
) {
  const failed = (error: Error): never => assert.fail(error);
  const tools = { clock: systemClock, logger: silentLogger };
  const wal = await createWal(
    { directory: join(temporaryDirectory(cleanup), 'wal') },
    { disk: nodeDisk, ...tools, onFailure: failed },
    Buffer.alloc(4),
  );
  const node = new RawNode(
    { id: 1n, electionTicks: 10, heartbeatTicks: 1, appliedIndex: 0, asyncStorageWrites: true },
    { storage, random: systemRandom, logger: silentLogger },
  );
  const backend = new GatedBackend();
  const freeSpace = {
    isFree: true,
    taken: [] as number[],
    takes(entries: readonly Entry[]): boolean {
      if (freeSpace.isFree) freeSpace.taken.push(...entries.map(({ index }) => index));
      return freeSpace.isFree;
    },
  };
  const paused = new Set<bigint>();
  cleanup.after(useLimits({ 'append-gate.MAX_UNAPPLIED_BYTES': 10_000 }));
  const driver = new RaftDriver(
    { tickMs: 10 },
    { node, storage, wal, backend, freeSpace, ...tools },
  );
  const applied: string[] = [];
  const sent: Message[] = [];
  driver.attach({
    applier: {
      apply({ type, data }) {
        if (type === EntryType.normal && data.length > 0)
          applied.push(Buffer.from(data).toString());
        return undefined;
      },
      stop() {},
    },
    peers: {
      send: (messages) => sent.push(...messages),
      pauseAppends: (from, isPaused) => (isPaused ? paused.add(from) : paused.delete(from)),
    },
    reads: { readStates() {} },
    admission: { receive: () => assert.fail('a proposal'), reviewWaiting() {} },
    owner: { applied() {}, reported() {}, install, roleChanged() {}, failed },
  });
  cleanup.after(async () => {
    await driver.stop();
    await wal.close();
  });
  return { node, driver, wal, backend, freeSpace, paused, applied, sent };
}

/** A member alone, which leads. */
async function startLeader(cleanup: Cleanup) {
  const { node, driver, ...rest } = await createDriver(cleanup, new MemoryStorage());
  node.bootstrap([{ id: 1n, context: Buffer.alloc(0) }]);
  driver.start();
  await until(() => driver.isLeader);
  return { driver, ...rest };
}

const snapshotAt = (index: number): Snapshot => ({
  data: Buffer.alloc(0),
  metadata: { index, term: 1, confState: { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] } },
});

/** One of three members, which gets a snapshot at entry 10. It is loaded when `load` is called. */
async function startLoading(cleanup: Cleanup) {
  const storage = new MemoryStorage();
  storage.applySnapshot(snapshotAt(1));
  let load = (): void => {};
  const loaded = new Promise<void>((resolve) => {
    load = resolve;
  });
  const created = await createDriver(cleanup, storage, async (_, persist) => {
    await persist();
    await loaded;
  });
  // Without ticks, nobody but the test calls for an election.
  const receive = (fields: Parameters<typeof createMessage>[0]): void =>
    created.driver.receive([createMessage({ from: 2n, to: 1n, term: 1, ...fields })]);
  const isSent = (type: MessageType, index = 0): boolean =>
    created.sent.some(
      (message) => message.type === type && message.index === index && !message.reject,
    );
  receive({ type: MessageType.snapshot, snapshot: snapshotAt(10) });
  return { ...created, storage, load, receive, isSent };
}

const entryAt = (index: number, text: string, term = 1) => ({
  type: EntryType.normal,
  term,
  index,
  data: Buffer.from(text),
});

test('entries that come one by one wait, too, while the backend is full', async (context) => {
  const { driver, backend, applied } = await startLeader(context);
  backend.isFull = true;
  for (const [count, text] of ['a', 'b', 'c'].entries()) {
    const { committedIndex } = driver;
    driver.propose([Buffer.from(text)]);
    await until(() => driver.committedIndex > committedIndex);
    await turns(10);
    assert.ok(applied.length <= 1, `${count + 1} are written, and ${applied} applied`);
  }
  backend.make();
  await until(() => applied.length === 3);
  assert.deepEqual(applied, ['a', 'b', 'c']);
});

test('an append is in flight until its commit, or the end of the leadership', async (context) => {
  const storage = new MemoryStorage();
  storage.applySnapshot(snapshotAt(1));
  const { driver } = await createDriver(context, storage);
  const answer = (type: MessageType, index = 0): void =>
    driver.receive([createMessage({ type, index, from: 2n, to: 1n, term: driver.term })]);
  driver.campaign();
  answer(MessageType.voteResponse);
  await until(() => driver.isLeader);
  assert.equal(driver.isAppendInFlight, false);
  driver.propose([Buffer.from('a')]);
  await until(() => driver.durable.index === 3);
  assert.equal(driver.isAppendInFlight, true);
  answer(MessageType.appendResponse, 3);
  assert.equal(driver.isAppendInFlight, false);
  driver.propose([Buffer.from('b')]);
  driver.receive([createMessage({ type: MessageType.heartbeat, from: 2n, to: 1n, term: 9 })]);
  assert.equal(driver.isAppendInFlight, false);
});

test('a member alone has no append in flight', async (context) => {
  const { driver } = await startLeader(context);
  driver.propose([Buffer.from('a')]);
  assert.equal(driver.isAppendInFlight, false);
});

test('a leader that is removed while it writes does not fail', async (context) => {
  const storage = new MemoryStorage();
  storage.applySnapshot(snapshotAt(1));
  const { node, driver, wal } = await createDriver(context, storage);
  driver.campaign();
  const vote = { type: MessageType.voteResponse, from: 2n, to: 1n, term: node.term };
  driver.receive([createMessage(vote)]);
  await until(() => driver.isLeader);
  await turns(10);
  driver.propose([Buffer.from('text')]);
  const change = { type: ConfChangeType.removeNode, nodeId: 1n, context: Buffer.alloc(0) };
  node.applyConfChange({ id: 0n, ...change });
  await new Promise((written) => wal.sync(written));
  await turns(3);
});

test('a member that loads a snapshot acknowledges and votes, and applies entries afterwards', async (context) => {
  const { receive, isSent, applied, driver, load } = await startLoading(context);
  await until(() => isSent(MessageType.appendResponse, 10));
  receive({
    type: MessageType.append,
    index: 10,
    logTerm: 1,
    entries: [entryAt(11, 'a')],
    commit: 11,
  });
  await until(() => isSent(MessageType.appendResponse, 11));
  receive({ type: MessageType.vote, from: 3n, term: 2, index: 11, logTerm: 1 });
  await until(() => isSent(MessageType.voteResponse));
  assert.equal(driver.node.reportedIndex, 1);
  assert.deepEqual(applied, []);
  load();
  await until(() => applied.length > 0);
  assert.deepEqual(applied, ['a']);
});

/** One of three members, whose backend is full. Each call of `append` sends it an entry of 4 KB. */
async function startSlowFollower(cleanup: Cleanup) {
  const storage = new MemoryStorage();
  storage.applySnapshot(snapshotAt(1));
  const created = await createDriver(cleanup, storage, (_, persist) => persist());
  created.backend.isFull = true;
  const receive = (fields: Parameters<typeof createMessage>[0]): void =>
    created.driver.receive([createMessage({ from: 2n, to: 1n, term: 1, ...fields })]);
  const append = async (index: number, commit = index, term = 1): Promise<void> => {
    const entries = [entryAt(index, 'x'.repeat(4000))];
    receive({ type: MessageType.append, index: index - 1, logTerm: 1, entries, commit, term });
    await new Promise((written) => created.wal.sync(written));
  };
  const acknowledged = (): number =>
    Math.max(...created.sent.map(({ index, reject }) => (reject ? 0 : index)));
  return { ...created, storage, receive, append, acknowledged };
}

test('a follower takes no more entries while too many wait to be applied', async (context) => {
  const { append, acknowledged, node, backend, applied, paused, sent } =
    await startSlowFollower(context);
  for (let index = 2; index <= 20; index++) await append(index);
  assert.deepEqual([applied.length, node.lastIndex, acknowledged(), ...paused], [1, 5, 5, 2n]);
  backend.make();
  await until(() => applied.length === 7);
  assert.deepEqual([acknowledged(), paused.size], [8, 0]);
  // It asks for the dropped ones only now.
  await until(() => sent.some(({ reject }) => reject));
  assert.deepEqual(
    sent.filter(({ reject }) => reject).map(({ rejectHint }) => rejectHint),
    [8],
  );
  for (let index = 9; index <= 20; index++) await append(index);
  await until(() => applied.length === 19);
});

test('entries of an earlier term, which cannot be committed yet, do not keep others out', async (context) => {
  const { append, acknowledged } = await startSlowFollower(context);
  for (let index = 2; index <= 20; index++) await append(index, 1, 2);
  assert.equal(acknowledged(), 20);
});

test('a follower that is full of uncommitted entries repeats its answer, and learns of their commit', async (context) => {
  const { append, acknowledged, backend, applied, sent } = await startSlowFollower(context);
  backend.make();
  for (let index = 2; index <= 20; index++) await append(index, 1);
  sent.length = 0;
  await append(21, 1);
  assert.equal(acknowledged(), 4);
  await append(22, 4);
  await until(() => acknowledged() === 7);
  assert.equal(applied.length, 3);
});

test('entries larger than the limit are taken one by one', async (context) => {
  const { driver, node, backend, applied } = await startSlowFollower(context);
  backend.make();
  const fields = { type: MessageType.append, from: 2n, to: 1n, term: 1, logTerm: 1, commit: 3 };
  driver.receive(
    [1, 2].map((index) =>
      createMessage({ ...fields, index, entries: [entryAt(index + 1, 'x'.repeat(50_000))] }),
    ),
  );
  assert.equal(node.lastIndex, 2);
  await until(() => applied.length === 2);
});

test('a heartbeat, a vote and a snapshot get past the entries that wait', async (context) => {
  const { append, receive, backend, driver, sent, paused } = await startSlowFollower(context);
  for (let index = 2; index <= 20; index++) await append(index);
  receive({ type: MessageType.heartbeat });
  assert.equal(sent.at(-1)?.type, MessageType.heartbeatResponse);
  receive({ type: MessageType.vote, from: 3n, term: 2, index: 30, logTerm: 1 });
  await until(() => sent.some(({ type, reject }) => type === MessageType.voteResponse && !reject));
  assert.equal(paused.size, 0);
  receive({ type: MessageType.snapshot, from: 3n, term: 2, snapshot: snapshotAt(30) });
  backend.make();
  await until(() => driver.node.reportedIndex === 30);
});

test('entries that wait do not bring back a lost leader', async (context) => {
  const { append, backend, driver, applied } = await startSlowFollower(context);
  for (let index = 2; index <= 8; index++) await append(index);
  driver.forgetLeader();
  backend.make();
  await until(() => applied.length >= 4);
  assert.equal(driver.leader, 0n);
});

test('the same limit holds while a snapshot is loaded', async (context) => {
  const { receive, isSent, node, applied, load } = await startLoading(context);
  await until(() => isSent(MessageType.appendResponse, 10));
  for (let index = 10; index < 16; index++) {
    const entries = [entryAt(index + 1, 'x'.repeat(4000))];
    receive({ type: MessageType.append, index, logTerm: 1, entries, commit: 16 });
  }
  const { lastIndex } = node;
  load();
  assert.equal(lastIndex, 13);
  await until(() => applied.length === 6);
});

test('a follower without disk space falls behind, and continues at a tick', async (context) => {
  const { append, driver, freeSpace } = await startSlowFollower(context);
  for (const index of [2, 2, 9]) await append(index, 1);
  freeSpace.isFree = false;
  for (const index of [3, 3, 4]) await append(index);
  assert.deepEqual([driver.lastIndex, driver.committedIndex], [2, 2]);
  freeSpace.isFree = true;
  driver.advanceTicks(1);
  await until(() => driver.durable.index === 4);
  assert.deepEqual(freeSpace.taken, [2, 3, 4]);
});
