/** Starts from a checkpoint of the index, on LevelDB. The model says what each must come to. */
import assert from 'node:assert/strict';
import {
  copyFileSync,
  existsSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import { Backend } from '../../src/storage/backend/index.js';
import { type Disk, nodeDisk } from '../../src/storage/disk.js';
import { copyDataDirectory, copyLiveDirectory } from '../durability/support/data-directory.js';
import { ObservedDisk } from '../storage/support/observed-disk.js';
import { temporaryDirectory } from '../support/directories.js';
import { turns, until } from '../support/wait.js';
import { bucketOf, keyBucket, randomOperations, transact } from './history.js';
import { Model, type ModelOperation } from './model.js';
import { LeaseTable, openStore } from './support.js';

const NEVER = Number.POSITIVE_INFINITY;
const fileIn = (path: string): string => join(path, 'index.checkpoint');
const put = (key: string, lease = 0n): ModelOperation => ({
  kind: 'put',
  key,
  value: key.slice(0, 9),
  lease,
});
const remove = (start: string, end = ''): ModelOperation => ({ kind: 'delete', start, end });

/** One run of a store. It counts the records that its start has read, and its scans. */
async function start(
  path: string,
  model: Model,
  checkpointDueBytes: number,
  disk: Disk = nodeDisk,
) {
  const backend = await Backend.open({ path }, { clock: systemClock, logger: silentLogger, disk });
  const reads = { atStart: 0, scans: 0 };
  const { visitAll, scan } = backend;
  backend.visitAll = (bucket, visit, from) =>
    visitAll.call(
      backend,
      bucket,
      (...record) => {
        reads.atStart++;
        visit(...record);
      },
      from,
    );
  backend.scan = (...parameters) => {
    reads.scans++;
    return scan.apply(backend, parameters);
  };
  const leases = new LeaseTable();
  const options = { checkpointDueBytes, compactionBatchLimit: 100 };
  const store = await openStore(backend, options, { leases });
  store.hashDemand = { areHashesWanted: async () => false };
  const closeEntry = (): void => backend.closeEntry(backend.consistentIndex + 1, 1);
  return {
    store,
    backend,
    reads,
    leases,
    write(...operations: ModelOperation[]): void {
      transact(store, model, operations);
      closeEntry();
    },
    async compact(revision: number): Promise<void> {
      model.compact(revision);
      const done = store.compact(revision);
      closeEntry();
      assert.equal(await done, 'finished');
    },
    checkpointed: (count = 1) => until(() => store.upkeepCounts.checkpoints >= count),
    async assertAsModel(): Promise<void> {
      assert.equal(store.revision, model.revision);
      const oldest = Math.max(model.compacted, 1);
      for (const revision of [oldest, Math.ceil((oldest + model.revision) / 2), model.revision]) {
        const { records } = store.range({ start: '\0', end: '\0', revision });
        assert.deepEqual(records, model.range('\0', '\0', revision), `at ${revision}`);
      }
      const state = [...model.stateAt(model.revision)];
      assert.equal(store.keyCount, state.length);
      const leased = state.flatMap(([key, { lease }]) =>
        lease === 0n ? [] : [[key, lease] as const],
      );
      assert.deepEqual(leases.leaseOf, new Map(leased));
      assert.deepEqual(await keyBucket(backend), bucketOf(model));
      const sizes = model.kept.map(({ bucketKey, record }) => bucketKey.length + record.length);
      assert.equal(
        backend.liveBytes,
        sizes.reduce((sum, size) => sum + size, 0),
      );
    },
    async stop(): Promise<void> {
      await store.close();
      await backend.close();
    },
  };
}

/** A closed store with some history, and a checkpoint of all of it. */
async function checkpointedStore(t: TestContext, seed = 1) {
  const path = join(temporaryDirectory(t), 'store');
  const model = new Model();
  const first = await start(path, model, NEVER);
  const random = seededRandom(seed);
  first.write(put('leased', -5n), put('x'.repeat(200_000), 2n ** 62n));
  for (let step = 0; step < 200; step++) first.write(...randomOperations(random, 40, 100));
  await first.stop();
  const second = await start(path, model, 1);
  await second.checkpointed();
  await second.stop();
  return { path, model };
}

test('a start reads only the records after the checkpoint', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const before = await start(path, model, NEVER);
  assert.equal(before.reads.atStart, 0);
  before.write(put('new', 7n), remove('leased'), put('k1'));
  await before.stop();
  const run = await start(path, model, NEVER);
  assert.equal(run.reads.atStart, 3);
  await run.assertAsModel();
  await run.stop();
});

test('a checkpoint is right though keys come, change and go while it is written', async (t) => {
  const path = join(temporaryDirectory(t), 'store');
  // The model is too slow for so much. A start that reads all records is the judge.
  const model = Object.assign(new Model(), { transact: () => [], compact: () => 0 });
  const random = seededRandom(2);
  const name = (): string => `${random.below(6000)}`.padEnd(100, `${random.below(2)}`);
  const filling = await start(path, model, NEVER);
  filling.write(...Array.from({ length: 3000 }, () => put(name())));
  // A history that takes several blocks.
  for (let step = 0; step < 20; step++)
    filling.write(...Array.from({ length: 1500 }, () => put('3hot')));
  await filling.stop();
  const writing = await start(path, model, 100_000);
  let writes = 0;
  for (; writing.store.upkeepCounts.checkpoints === 0; await turns(1)) {
    if (writes++ < 40)
      writing.write(put(name(), BigInt(random.below(3))), put('3hot'), remove(name()));
  }
  await writing.stop();
  copyDataDirectory(path, `${path}-whole`);
  rmSync(fileIn(`${path}-whole`));
  const runs = [await start(path, model, NEVER), await start(`${path}-whole`, model, NEVER)];
  const [tail = 0, all = 0] = runs.map(({ reads }) => reads.atStart);
  assert.ok(tail > 20 && tail <= 120 && all > 33_000, `${tail} and ${all} records`);
  const found = [];
  for (const { store, backend, leases, compact, stop } of runs) {
    const revisions = [2, 10, 22, 23, 30, store.revision];
    const reads = revisions.map((revision) => store.range({ start: '\0', end: '\0', revision }));
    await compact(25);
    const { hash } = await store.hashByRevision(0);
    found.push({ reads, leases, hash, keys: await keyBucket(backend), size: backend.liveBytes });
    await stop();
  }
  assert.deepEqual(found[0], found[1]);
});

/** A store that is about to write a checkpoint, whose blocks are counted and take no time on disk. */
async function countingBlocks(t: TestContext) {
  const live = await start(join(temporaryDirectory(t), 'store'), new Model(), 1 << 20);
  const seen = { blocks: 0 };
  t.mock.method(live.backend.checkpoint, 'write', async (blocks: AsyncIterable<Buffer>) => {
    for await (const _ of blocks) seen.blocks++;
  });
  live.write(...Array.from({ length: 3000 }, (_, index) => put(`${index}`.padEnd(1000, '.'))));
  return { live, seen };
}

test('a checkpoint gives way to long transactions, but only to a few', async (t) => {
  const { live, seen } = await countingBlocks(t);
  const progress: number[] = [];
  while (live.store.upkeepCounts.checkpoints === 0) {
    const transaction = live.store.begin();
    await turns(1000);
    progress.push(seen.blocks);
    transaction.commit();
  }
  await live.stop();
  // The header is the first block.
  assert.deepEqual(progress.slice(0, -1), [2, 2, 2, 2]);
  assert.ok(seen.blocks > 6);
});

for (const isUrgent of [true, false]) {
  test(`a checkpoint ${isUrgent ? 'gives way to urgent' : 'goes on beside other'} reads`, async (t) => {
    const { live, seen } = await countingBlocks(t);
    function* read() {
      for (let turn = 0; turn < 1000; turn++) yield;
      return seen.blocks;
    }
    const blocks = await live.store.inTurns(read, live.store.revision, isUrgent);
    await live.checkpointed();
    await live.stop();
    assert.equal(blocks, isUrgent ? 2 : seen.blocks);
  });
}

test('a stop ends a checkpoint that waits for a transaction', async (t) => {
  const { live, seen } = await countingBlocks(t);
  live.store.begin();
  await turns(1000);
  await live.stop();
  assert.equal(seen.blocks, 2);
});

test('a compaction reads nothing, and a checkpoint from before it learns what it has removed', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const compacting = await start(path, model, NEVER);
  await compacting.compact(120);
  assert.equal(compacting.reads.scans, 0);
  await compacting.assertAsModel();
  await compacting.stop();
  const run = await start(path, model, NEVER);
  assert.equal(run.reads.atStart, 0);
  await run.compact(150);
  await run.assertAsModel();
  assert.equal((await run.store.hashByRevision(0)).hash, model.hashAt(model.revision));
  await run.stop();
});

test('a deleted key that returns with a lease during a checkpoint is attached once', async (t) => {
  const path = join(temporaryDirectory(t), 'store');
  const model = new Model();
  const filling = await start(path, model, NEVER);
  filling.write(...Array.from({ length: 40 }, (_, n) => put(`k${n}`)));
  filling.write(remove('k1', 'k2'));
  filling.write(put('other'));
  await filling.stop();
  const { revision } = model;
  const writing = await start(path, model, 10_000);
  const file = writing.backend.checkpoint;
  const { write } = file;
  file.write = (blocks) => {
    writing.write(put('k1', 7n));
    return write.call(file, blocks);
  };
  await writing.checkpointed();
  await writing.compact(revision);
  const { heapBytes, memoryBytes } = writing.store.indexMemory;
  await writing.stop();
  const run = await start(path, model, NEVER);
  assert.equal(run.reads.atStart, 1);
  await run.assertAsModel();
  assert.equal(run.store.indexMemory.heapBytes, heapBytes);
  assert.equal(run.store.indexMemory.memoryBytes, memoryBytes);
  await run.stop();
});

test('a key whose deletion was compacted after the checkpoint does not come back', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const old = readFileSync(fileIn(path));
  const compacting = await start(path, model, NEVER);
  compacting.write(remove('leased'));
  compacting.write(put('other'));
  await compacting.compact(model.revision);
  await until(() => !existsSync(fileIn(path)));
  await compacting.stop();
  // As a crash before the removal of the file would leave it.
  writeFileSync(fileIn(path), old);
  const run = await start(path, model, NEVER);
  await run.assertAsModel();
  await run.stop();
});

test('a checkpoint that is damaged, cut off or from another store only costs time', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const other = await checkpointedStore(t, 2);
  const good = readFileSync(fileIn(path));
  const flip = (at: number) => () =>
    writeFileSync(
      fileIn(path),
      good.map((byte, index) => (index === at ? byte ^ 4 : byte)),
    );
  const headerBytes = 8 + good.readUInt32BE(0);
  const damages = [
    ...[0, 3, 5, 9, headerBytes + 1, 500, good.length - 20].map(flip),
    ...[0, 5, headerBytes, good.length - 1].map((size) => () => truncateSync(fileIn(path), size)),
    () => copyFileSync(fileIn(other.path), fileIn(path)),
  ];
  for (const damage of damages) {
    writeFileSync(fileIn(path), good);
    damage();
    const run = await start(path, model, NEVER);
    assert.equal(run.reads.atStart, model.kept.length);
    await run.assertAsModel();
    await run.stop();
  }
});

/**
 * Deletes keys after the checkpoint, compacts, and ends between any two writes. Each of these stores
 * must open whole; returns how many records their starts have read.
 */
async function readsAfterCrashes(t: TestContext, checkpointDueBytes: number): Promise<number[]> {
  const { path, model } = await checkpointedStore(t);
  const deleting = await start(path, model, NEVER);
  deleting.write(remove('k1', 'k3'), remove('leased'));
  deleting.write(put('other'));
  await deleting.stop();
  const copies: string[] = [];
  let isRecording = false;
  const disk: ObservedDisk = new ObservedDisk(() => {
    if (!isRecording) return;
    for (const kind of ['killed', 'without-power']) {
      copies.push(`${path}-${copies.length}-${kind}`);
      copyLiveDirectory(path, copies.at(-1) ?? '');
    }
    disk.losePower(path, copies.at(-1) ?? '');
  });
  const live = await start(path, model, checkpointDueBytes, disk);
  const compacting = live.compact(model.revision);
  await live.backend.sync();
  isRecording = true;
  await compacting;
  await live.backend.sync();
  await live.stop();
  const readsAtStart = new Set<number>();
  for (const copy of copies) {
    const run = await start(copy, model, NEVER);
    await run.store.whenCompactionsDone();
    readsAtStart.add(run.reads.atStart);
    await run.assertAsModel();
    await run.stop();
  }
  return [...readsAtStart];
}

test('a start reads only the newest records, wherever a compaction of all history ends', async (t) => {
  const [tail = 0, ...later] = await readsAfterCrashes(t, 20_000);
  assert.ok(tail > 0 && tail < 25, `${tail} records after the old checkpoint`);
  assert.deepEqual(later, [0]);
});

test('a compaction that ends anywhere without a new checkpoint brings no key back', async (t) => {
  const [tail = 0, ...later] = await readsAfterCrashes(t, NEVER);
  assert.ok(tail > 0 && tail < 25, `${tail} records after the old checkpoint`);
  assert.ok(later.length > 0, 'some read all records');
});

test('a checkpoint is refused once a compaction beyond it has removed a record', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const old = readFileSync(fileIn(path));
  const compacting = await start(path, model, NEVER);
  compacting.write(remove('leased'));
  compacting.write(put('other'));
  // It removes everything, but ends before it is noted as finished.
  const { backend } = compacting;
  const { put: putRecord } = backend;
  backend.put = (bucket, key, value) => {
    if (`${key}` !== 'finishedCompactRev') putRecord.call(backend, bucket, key, value);
  };
  await compacting.compact(model.revision);
  await compacting.stop();
  writeFileSync(fileIn(path), old);
  const run = await start(path, model, NEVER);
  assert.equal(run.reads.atStart, model.kept.length);
  await run.store.whenCompactionsDone();
  await run.assertAsModel();
  await run.stop();
});

test('compactions go on if no checkpoint can be written, and do not try one each', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const run = await start(path, model, 20_000);
  run.backend.checkpoint.write = () => Promise.reject(new Error('the disk is full'));
  for (const key of ['leased', 'x'.repeat(200_000)]) {
    run.write(remove(key));
    run.write(put('other'));
    await run.compact(model.revision);
  }
  assert.equal(run.store.upkeepCounts.failedCheckpoints, 1);
  await run.stop();
  const next = await start(path, model, NEVER);
  await next.assertAsModel();
  await next.stop();
});

test('a checkpoint leaves the last 56 MiB of the disk, and a stale one gives its space back', async (t) => {
  const { path, model } = await checkpointedStore(t);
  const disk = { ...nodeDisk, freeBytes: async () => 56 << 20 };
  const run = await start(path, model, 20_000, disk);
  run.write(remove('leased'));
  run.write(put('other'));
  await run.compact(model.revision);
  assert.equal(run.store.upkeepCounts.checkpoints, 0);
  await until(() => !existsSync(fileIn(path)));
  await run.assertAsModel();
  await run.stop();
});

test('a checkpoint ends before it has filled the disk', async (t) => {
  const path = join(temporaryDirectory(t), 'store');
  const partBytes = (): number =>
    statSync(`${fileIn(path)}.part`, { throwIfNoEntry: false })?.size ?? 0;
  let leastFreeBytes = 62 << 20;
  const disk = { ...nodeDisk, freeBytes: async () => (62 << 20) - partBytes() };
  const run = await start(path, new Model(), NEVER, disk);
  async function* blocks(): AsyncGenerator<Buffer> {
    for (let count = 0; count < 160; count++) {
      yield Buffer.alloc(64 << 10);
      leastFreeBytes = await disk.freeBytes();
    }
  }
  await assert.rejects(run.backend.checkpoint.write(blocks()), /too little free space/);
  assert.ok(leastFreeBytes >= 56 << 20);
  assert.equal(partBytes(), 0);
  await run.stop();
});

test('a start removes the checkpoint that a crash has interrupted', async (t) => {
  const { path, model } = await checkpointedStore(t);
  writeFileSync(`${fileIn(path)}.part`, 'half');
  const run = await start(path, model, NEVER);
  assert.equal(existsSync(`${fileIn(path)}.part`), false);
  assert.equal(run.reads.atStart, 0);
  await run.stop();
});
