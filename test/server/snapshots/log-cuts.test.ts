/** How the Raft log is truncated where members lag, join, or are sent the whole state. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import {
  type ConfState,
  EMPTY_CONF_STATE,
  type Entry,
  MemoryStorage,
} from '../../../src/raft/index.js';
import { LogTruncator } from '../../../src/server/replication/log-truncator.js';
import { Snapshotter } from '../../../src/storage/snap/index.js';
import { createWal, nodeDisk, type Wal } from '../../../src/storage/wal/index.js';
import { scopeOf } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';

const conf = (...voters: bigint[]): ConfState => ({ ...EMPTY_CONF_STATE, voters });

const entriesTo = (first: number, last: number, data = Buffer.alloc(10)): Entry[] =>
  Array.from({ length: last - first + 1 }, (_, position) => ({
    type: 0 as const,
    term: 1,
    index: first + position,
    data,
  }));

interface Earlier {
  /** What the log contains at the start. */
  readonly entries: readonly Entry[];
  readonly truncatedIndex?: number;
  readonly appliedIndex?: number;
}

const createTruncator = (test: TestContext, lastIndex: number, truncatedIndex = 0) =>
  restartTruncator(test, { entries: entriesTo(1, lastIndex), truncatedIndex });

async function restartTruncator(
  test: TestContext,
  { entries, truncatedIndex = 0, appliedIndex = 0 }: Earlier,
) {
  const dir = temporaryDirectory(test);
  const snapDirectory = join(dir, 'snap');
  mkdirSync(snapDirectory);
  const failed = (error: Error): never => assert.fail(error);
  const wal = await createWal(
    { directory: join(dir, 'wal'), segmentSizeBytes: 4096 },
    { disk: nodeDisk, clock: systemClock, logger: silentLogger, onFailure: failed },
    Buffer.alloc(4),
  );
  test.after(() => wal.close());
  const storage = new MemoryStorage();
  storage.append(entries);
  const retained: { index?: number } = {};
  const raft = { appliedIndex: Number.POSITIVE_INFINITY, matchIndex: Number.POSITIVE_INFINITY };
  const truncator = new LogTruncator(
    { snapshotCount: 100, catchupEntries: 50, maxWals: 5 },
    {
      wal,
      storage,
      scope: scopeOf(test),
      logger: silentLogger,
      failed,
      syncBackend: async () => {},
      snapshotter: new Snapshotter(
        { directory: snapDirectory },
        { disk: nodeDisk, logger: silentLogger },
      ),
      membership: () => ({ members: [], removedIds: [] }),
      reportedIndex: () => raft.appliedIndex,
      isAwaited: (index) => index > raft.matchIndex,
      lowestRetainedIndex: () => retained.index,
    },
    { truncatedIndex, appliedIndex },
  );
  test.after(() => truncator.whenEnded());
  const segments = () => readdirSync(join(dir, 'wal'));
  return {
    storage,
    truncator,
    retained,
    raft,
    wal,
    segments,
    files: () => readdirSync(snapDirectory),
  };
}

describe('applied entries', () => {
  /** The fewest and most entries of 20 KB in memory, in the second half of a thousand. */
  async function keptCounts(test: TestContext, lag: number): Promise<number[]> {
    const { storage, truncator, raft } = await createTruncator(test, 1000, 1000);
    const counts: number[] = [];
    for (let index = 1; index <= 1000; index++) {
      raft.matchIndex = index - lag;
      truncator.entryApplied(index, 20_000);
      truncator.truncateIfDue(index, conf(1n));
      if (index > 500) counts.push(index + 1 - storage.firstIndex());
    }
    return [Math.min(...counts), Math.max(...counts)];
  }

  it('leave the memory soon when all followers have them', async (test) => {
    assert.deepEqual(await keptCounts(test, 0), [1, 1]);
  });

  it('stay for a follower that lags a little', async (test) => {
    assert.deepEqual(await keptCounts(test, 100), [100, 199]);
  });

  it('take 4 to 8 MiB for a follower that is gone', async (test) => {
    assert.deepEqual(await keptCounts(test, 1000), [209, 417]);
  });
});

describe('a truncation of the Raft log', () => {
  /** Ten of them, with 30 entries each. */
  async function fillSegments(wal: Wal): Promise<void> {
    for (let first = 1; first < 300; first += 30) {
      const entries = entriesTo(first, first + 29, Buffer.alloc(200));
      await new Promise((written) => wal.append(undefined, entries, written));
    }
  }

  it('keeps what members that lag a little need', async (test) => {
    const { storage, truncator, files } = await createTruncator(test, 300);
    truncator.truncateIfDue(100, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.firstIndex(), 1, 'not due yet');
    truncator.truncateIfDue(300, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.firstIndex(), 250);
    assert.equal(storage.snapshot()?.metadata.index, 300);
    assert.deepEqual(files(), ['0000000000000001-000000000000012c.snap']);
  });

  it('deletes the segments beyond --max-wals at once', async (test) => {
    const { truncator, wal, segments } = await createTruncator(test, 300);
    await fillSegments(wal);
    truncator.truncateIfDue(300, conf(1n));
    await truncator.whenEnded();
    assert.equal(segments().length, 5);
  });

  it('holds no more than --max-wals on a disk that reports no size', async (test) => {
    const { truncator, wal, retained, storage } = await createTruncator(test, 300);
    await fillSegments(wal);
    retained.index = 1;
    truncator.truncateIfDue(300, conf(1n));
    await truncator.whenEnded();
    assert.equal(storage.firstIndex(), 181);
  });

  it('can be asked for, and newcomers get a snapshot then', async (test) => {
    const { storage, truncator } = await createTruncator(test, 20);
    truncator.truncateSoon();
    truncator.truncateIfDue(20, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.snapshot()?.metadata.index, 20);
    assert.equal(storage.firstIndex(), 2, 'who has the first entry needs no snapshot');
  });

  it('keeps the log behind a snapshot that is being sent', async (test) => {
    const { storage, truncator, retained } = await createTruncator(test, 600);
    retained.index = 40;
    truncator.truncateIfDue(300, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.firstIndex(), 41);
    delete retained.index;
    truncator.truncateIfDue(500, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.firstIndex(), 450);
  });

  it('keeps what Raft does not know as applied yet, and may look at', async (test) => {
    const { storage, truncator, raft } = await createTruncator(test, 600);
    raft.appliedIndex = 120;
    truncator.truncateIfDue(300, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.firstIndex(), 121);
  });

  it('offers members that have just joined a snapshot that knows them', async (test) => {
    const { storage, truncator } = await createTruncator(test, 600);
    truncator.truncateIfDue(300, conf(1n));
    await truncator.whenIdle();
    truncator.configurationChanged(310, conf(1n, 2n));
    assert.deepEqual(storage.snapshot()?.metadata, {
      index: 310,
      term: 1,
      confState: conf(1n, 2n),
    });
    assert.equal(storage.firstIndex(), 250, 'nothing is cut for that');
    truncator.configurationChanged(305, conf(1n));
    assert.equal(storage.snapshot()?.metadata.index, 310, 'an older one changes nothing');
  });

  it('may meet a change of the configuration, and goes on', async (test) => {
    const { storage, truncator } = await createTruncator(test, 600);
    truncator.truncateIfDue(300, conf(1n));
    truncator.configurationChanged(320, conf(1n, 2n));
    await truncator.whenIdle();
    assert.equal(storage.snapshot()?.metadata.index, 320);
    assert.equal(storage.firstIndex(), 250);
  });

  it('is not due because of what an etcd has applied that may come back', async (test) => {
    const { truncator, files } = await createTruncator(test, 30, 20);
    const largeBytes = 50_000_000;
    for (let index = 1; index <= 21; index++) truncator.entryApplied(index, largeBytes);
    truncator.truncateIfDue(21, conf(1n));
    await truncator.whenIdle();
    assert.deepEqual(files(), []);
    for (let index = 22; index <= 23; index++) truncator.entryApplied(index, largeBytes);
    truncator.truncateIfDue(23, conf(1n));
    await truncator.whenIdle();
    assert.equal(files().length, 1);
  });

  it('counts what earlier runs have applied, which each start reads into memory', async (test) => {
    const large = Buffer.alloc(50_000_000);
    const restart = async (truncatedIndex: number) => {
      const entries = entriesTo(1, 3, large);
      const restarted = await restartTruncator(test, { entries, truncatedIndex, appliedIndex: 3 });
      restarted.truncator.truncateIfDue(3, conf(1n));
      await restarted.truncator.whenIdle();
      return restarted.files().length;
    };
    assert.equal(await restart(0), 1, '150 MB are more than the limit');
    assert.equal(await restart(1), 0, 'an etcd that may come back needs the first one');
  });

  it('counts from an installed snapshot', async (test) => {
    const { storage, truncator } = await createTruncator(test, 10);
    const metadata = { index: 1000, term: 1, confState: conf(1n) };
    storage.applySnapshot({ data: Buffer.alloc(0), metadata });
    storage.append(entriesTo(1001, 1200));
    truncator.noteInstalled(1000);
    truncator.truncateIfDue(1100, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.snapshot()?.metadata.index, 1000);
    truncator.truncateIfDue(1101, conf(1n));
    await truncator.whenIdle();
    assert.equal(storage.snapshot()?.metadata.index, 1101);
  });
});
