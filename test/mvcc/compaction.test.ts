import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Clock, systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import { CompactedError, MvccStore } from '../../src/mvcc/index.js';
import { encodeMainRevision } from '../../src/mvcc/revision-key.js';
import { Bucket } from '../../src/storage/backend/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns, until } from '../support/wait.js';
import { transact } from './history.js';
import { MemoryStore } from './memory-store.js';
import { Model, type ModelOperation } from './model.js';
import {
  describeRecord,
  finish,
  LeaseTable,
  openStore,
  put,
  readInTurns,
  remove,
} from './support.js';

const all = { start: '\0', end: '\0' };

function keptRevisions(records: MemoryStore): string[] {
  return records
    .pairs(Bucket.key)
    .map(([key]) => `${key.readBigUInt64BE(0)}${key.length === 18 ? 't' : ''}`);
}

test('a compaction keeps live values and a tombstone at its very revision', async () => {
  const records = new MemoryStore();
  const store = await openStore(records);
  put(store, 'a', '1'); // 2
  put(store, 'a', '2'); // 3
  put(store, 'b', '1'); // 4
  remove(store, 'b'); //   5
  put(store, 'c', '1'); // 6
  remove(store, 'c'); //   7
  put(store, 'a', '3'); // 8
  assert.equal(await store.compact(7), 'finished');
  assert.deepEqual(keptRevisions(records), ['3', '7t', '8']);
  assert.equal(await store.compact(8), 'finished');
  assert.deepEqual(keptRevisions(records), ['8']);
});

test('a compaction leaves most of the buffer to clients while the disk is behind', async () => {
  let written = () => {};
  const isWritten = new Promise<void>((resolve) => {
    written = resolve;
  });
  const records = Object.assign(new MemoryStore(), {
    unflushedShare: 0.3,
    whenWritten: () => isWritten,
  });
  const store = await openStore(records);
  for (let count = 0; count < 50; count++) put(store, 'a', '1');
  const compacted = store.compact(store.revision);
  await turns(100);
  assert.ok(keptRevisions(records).length >= 45);
  written();
  assert.equal(await compacted, 'finished');
  assert.deepEqual(keptRevisions(records), ['51']);
});

test('a compaction removes many slices for each flush while clients keep the buffer in use', async () => {
  /** Clients use half of the buffer all the time, and it would hold 256 removals. */
  class BusyStore extends MemoryStore {
    unflushedShare = 0.5;
    readonly removedPerFlush: number[] = [];

    override delete(bucket: Bucket, key: Buffer): void {
      super.delete(bucket, key);
      this.unflushedShare += 1 / 256;
    }

    async whenWritten(): Promise<void> {
      this.removedPerFlush.push((this.unflushedShare - 0.5) * 256);
      this.unflushedShare = 0.5;
    }
  }
  const records = new BusyStore();
  const store = await openStore(records, { compactionBatchLimit: 4 });
  for (let count = 0; count < 200; count++) put(store, 'a', '1');
  assert.equal(await store.compact(store.revision), 'finished');
  assert.deepEqual(records.removedPerFlush, [4, 64, 64, 64]);
});

test('a compaction makes up for pauses that end late, with up to eight slices in a turn', async () => {
  const clock = new ManualClock();
  clock.setImmediate = setImmediate;
  const records = new MemoryStore();
  const pace = { compactionBatchLimit: 1, compactionSleepIntervalMs: 10 };
  const store = await openStore(records, pace, { clock });
  for (let count = 0; count < 50; count++) put(store, 'a', '1');
  void store.compact(store.revision);
  await until(() => keptRevisions(records).length === 49);
  const removed: number[] = [];
  for (const turnMs of [10, 30, 1000, 10]) {
    await turns();
    const before = keptRevisions(records).length;
    clock.holdUp(turnMs);
    clock.advance(0);
    await turns();
    removed.push(before - keptRevisions(records).length);
  }
  assert.deepEqual(removed, [1, 3, 8, 1]);
  await store.close();
});

test('a compaction keeps the empty record of a restore with --bump-revision, as etcd does', async () => {
  const records = new MemoryStore();
  records.put(Bucket.key, encodeMainRevision(5), Buffer.alloc(0));
  records.closeGroup();
  const store = await openStore(records);
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  for (const revision of [5, 6, 7]) assert.equal(await store.compact(revision), 'finished');
  assert.deepEqual(keptRevisions(records), ['5', '7', '8']);
  assert.deepEqual(store.range(all).records.map(describeRecord), ['a=3@8/6/3']);
});

test('a key that is deleted and written again in the compacted revision keeps its value', async () => {
  // Real etcd 3.7.1 removes the record and then dies of reading it.
  const records = new MemoryStore();
  const store = await openStore(records);
  put(store, 'a', '1');
  const transaction = store.begin();
  transaction.deleteRange('a', '\0');
  transaction.put('a', Buffer.from('2'), 0n);
  finish(store, transaction);
  await store.compact(3);
  assert.deepEqual(store.range(all).records.map(describeRecord), ['a=2@3/3/1']);
  records.closeGroup();
  const restored = await openStore(records, { cacheSizeBytes: 0 });
  assert.deepEqual(restored.range(all).records.map(describeRecord), ['a=2@3/3/1']);
});

test('Compact(0) works once, and leaves no hash for everyone who asks for the newest', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  assert.equal(await store.compact(0), 'finished');
  assert.throws(() => store.compact(0), CompactedError);
  assert.throws(() => store.compact(-1), CompactedError);
  assert.equal(store.compactedRevision, 0);
  assert.equal((await store.hashByRevision(0)).hashRevision, 2);
});

test('the newest ten hashes of compactions are remembered, until a restart', async () => {
  const records = new MemoryStore();
  const store = await openStore(records);
  for (let revision = 2; revision < 15; revision++) {
    put(store, 'a', String(revision));
    await store.compact(revision);
  }
  const revisions = store.compactionHashes.map((hash) => hash.hashRevision);
  assert.deepEqual(revisions, [5, 6, 7, 8, 9, 10, 11, 12, 13, 14]);
  const last = await store.hashByRevision(14);
  assert.equal(last.compactRevision, 13, 'it covers what came since the compaction before');
  records.closeGroup();
  const restored = await openStore(records);
  assert.equal((await restored.hashByRevision(14)).compactRevision, 14);
});

test('a compaction that finds another unfinished leaves no hash', async () => {
  const store = await openStore(new MemoryStore());
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  const outcomes = [store.compact(2), store.compact(3)];
  assert.deepEqual(await Promise.all(outcomes), ['finished', 'finished']);
  assert.deepEqual(
    store.compactionHashes.map((hash) => hash.hashRevision),
    [2],
  );
});

test('a sliced read goes on at its revision while a compaction beyond it waits', async () => {
  const store = await openStore(new MemoryStore(), { sliceWork: 2 });
  for (let number = 0; number < 20; number++) put(store, `k${number}`, 'old');
  const read = readInTurns(store, all.start, all.end);
  let isCompacted = false;
  for (let number = 0; number < 20; number++) put(store, `k${number}`, 'new');
  remove(store, 'k5');
  void store.compact(store.revision).then(() => {
    isCompacted = true;
  });
  const records = await read;
  assert.equal(records.length, 20);
  assert.ok(records.map(describeRecord).every((record) => record.includes('=old@')));
  assert.ok(!isCompacted);
  await store.whenCompactionsDone();
  assert.ok(isCompacted);
});

test('a range reader ends when a compaction passes its revision', async () => {
  const store = await openStore(new MemoryStore());
  for (let number = 0; number < 20; number++) put(store, `k${number}`, 'v');
  const reader = store.openRangeReader(all);
  assert.equal((await reader.next(1)).records.length, 1);
  put(store, 'k1', 'new');
  assert.equal((await reader.next(1)).records.length, 1);
  void store.compact(store.revision);
  assert.throws(() => reader.next(1), CompactedError);
  await store.whenCompactionsDone();
});

test('closing interrupts a compaction; opening goes on with it, without a hash', async () => {
  const records = new MemoryStore();
  const store = await openStore(records);
  for (let number = 0; number < 100; number++) put(store, 'a', String(number));
  records.closeGroup();
  const done = store.compact(90);
  records.closeGroup();
  await turns(3);
  await store.close();
  assert.equal(await done, 'interrupted');
  const restored = await openStore(records);
  assert.equal(restored.compactedRevision, 90);
  assert.throws(() => restored.range({ ...all, revision: 89 }), CompactedError);
  await restored.whenCompactionsDone();
  assert.equal(keptRevisions(records).length, 12);
  assert.equal(restored.compactionHashes.length, 0);
  await restored.compact(95);
  assert.deepEqual(
    restored.compactionHashes.map((hash) => hash.hashRevision),
    [95],
  );
});

test('a crash at any moment of a compaction leaves a store that finishes it', async () => {
  const random = seededRandom(3);
  const model = new Model();
  const records = new MemoryStore();
  const store = await openStore(records);
  for (let step = 0; step < 60; step++) {
    const operations = Array.from({ length: 1 + random.below(3) }, (): ModelOperation => {
      const key = `k${random.below(8)}`;
      if (random.below(3) === 0) return { kind: 'delete', start: key, end: '' };
      return { kind: 'put', key, value: `v${step}`, lease: 0n };
    });
    transact(store, model, operations);
    records.closeGroup();
  }
  const before = records.groupCount;
  const done = store.compact(45);
  records.closeGroup();
  model.compact(45);
  await done;
  for (let groups = before + 1; groups <= records.groupCount; groups++) {
    const survivor = records.afterCrash(groups);
    const restored = await openStore(survivor);
    assert.equal(restored.revision, model.revision);
    assert.equal(restored.compactedRevision, 45);
    await restored.whenCompactionsDone();
    assert.deepEqual(
      survivor.pairs(Bucket.key).map(([key]) => key.toString('hex')),
      model.kept.map((change) => change.bucketKey.toString('hex')),
    );
    assert.equal((await restored.hashByRevision(0)).hash, model.hashAt(model.revision));
    for (let revision = 45; revision <= model.revision; revision++) {
      assert.deepEqual(
        restored.range({ ...all, revision }).records,
        model.range('\0', '\0', revision),
      );
    }
  }
});

test('the revision does not go back when the newest change is compacted away', async () => {
  const records = new MemoryStore();
  const store = await openStore(records);
  put(store, 'a', '1');
  remove(store, 'a');
  await store.compact(3);
  put(store, 'b', '1');
  remove(store, 'b');
  await store.compact(5);
  records.closeGroup();
  const restored = await openStore(records);
  assert.deepEqual([restored.revision, restored.keyCount], [5, 0]);
  assert.equal(put(restored, 'c', '1'), 6);
});

test('a compaction in slices lets others have their turn', async () => {
  const store = await openStore(new MemoryStore(), { compactionBatchLimit: 3 });
  for (let number = 0; number < 300; number++) put(store, `k${number % 7}`, 'v');
  let isDone = false;
  let turnsTaken = 0;
  void store.compact(290).then(() => {
    isDone = true;
  });
  await until(() => {
    turnsTaken++;
    put(store, 'other', 'v');
    return isDone;
  });
  assert.ok(turnsTaken > 50, `${turnsTaken} turns`);
  assert.equal(store.range(all).count, 8);
});

/** A store whose first compaction fails, and in which no time passes until that is tried again. */
async function storeThatFailsOnce(): Promise<MvccStore> {
  const records = new MemoryStore();
  const remove = records.delete.bind(records);
  records.delete = () => {
    records.delete = remove;
    throw new Error('the disk is full');
  };
  const clock: Clock = { ...systemClock, setTimeout: () => () => {} };
  const store = await MvccStore.open(
    { compactionSleepIntervalMs: 0 },
    { records, leases: new LeaseTable(), clock, logger: silentLogger },
  );
  for (let revision = 2; revision <= 5; revision++) put(store, 'a', 'value');
  return store;
}

test('a compaction does not wait until a failed one is tried again', async () => {
  const store = await storeThatFailsOnce();
  assert.equal(await store.compact(3), 'failed');
  await turns(5);
  assert.equal(await store.compact(4), 'finished');
});

test('a compaction that was requested before another one failed does not wait either', async () => {
  const store = await storeThatFailsOnce();
  const outcomes = [store.compact(3), store.compact(4)];
  assert.deepEqual(await Promise.all(outcomes), ['failed', 'finished']);
});

/** A store that is full, and into which the next entry is written as soon as there is space. */
class FullStore extends MemoryStore {
  private isFull = false;
  private isEntryOpen = false;

  fill(): void {
    this.isFull = true;
  }

  override get isBusy(): boolean {
    return this.isFull || this.isEntryOpen;
  }

  override whenNotFull(): Promise<void> {
    const capacity = new Promise<void>((resolve) => {
      setImmediate(() => {
        this.isFull = false;
        this.isEntryOpen = false;
        resolve();
      });
    });
    // Whoever applies entries has waited too, but began to wait later.
    if (this.isFull) {
      queueMicrotask(() => {
        void capacity.then(() => {
          this.isEntryOpen = true;
        });
      });
    }
    return capacity;
  }

  override closeGroup(): void {
    assert.ok(!this.isEntryOpen, 'a group of an entry can only be ended by its position');
    super.closeGroup();
  }
}

test('a compaction does not write into an entry that begins as soon as the store has space', async () => {
  const records = new FullStore();
  const store = await openStore(records);
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  records.fill();
  assert.equal(await store.compact(4), 'finished');
  assert.deepEqual(keptRevisions(records), ['4']);
});

test('compactions that come faster than they end are merged', async () => {
  const records = new MemoryStore();
  const store = await openStore(records);
  const outcomes = Array.from({ length: 200 }, (_, round) => {
    put(store, 'a', `${round}`);
    return store.compact(store.revision);
  });
  assert.deepEqual(new Set(await Promise.all(outcomes)), new Set(['finished']));
  assert.deepEqual(keptRevisions(records), ['201']);
  assert.equal(
    store.compactionCounts.durationsMs.counts.reduce((sum, count) => sum + count),
    16,
  );
});
