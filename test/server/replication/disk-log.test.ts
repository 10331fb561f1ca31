import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { type Entry, EntryType, MemoryStorage, NO_LIMIT } from '../../../src/raft/index.js';
import { DiskLog } from '../../../src/server/replication/disk-log.js';
import { promised } from '../../../src/storage/disk.js';
import { createWal, listSegments, nodeDisk } from '../../../src/storage/wal/index.js';
import { scopeOf } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { until } from '../../support/wait.js';

async function createLog(t: TestContext, segmentSizeBytes: number, dataBytes: number) {
  const directory = join(temporaryDirectory(t), 'wal');
  const tools = { disk: nodeDisk, clock: scopeOf(t), logger: silentLogger };
  const options = { directory, segmentSizeBytes, unsafeNoSync: true };
  const wal = await createWal(options, { ...tools, onFailure: assert.ifError }, Buffer.alloc(4));
  const storage = new MemoryStorage();
  const driver = { resumed: 0, resumeAppends: () => void driver.resumed++ };
  const diskLog = new DiskLog({ ...tools, storage, wal, driver });
  t.after(() => diskLog.whenIdle().then(() => wal.close()));
  const append = async (first: number, last: number, term: number): Promise<void> => {
    for (let index = first; index <= last; index++) {
      const data = Buffer.alloc(dataBytes, `${index}@${term} `);
      const entry: Entry = { type: EntryType.normal, term, index, data };
      storage.append([entry]);
      await promised((done) => wal.append(undefined, [entry], done));
    }
  };
  return { directory, storage, driver, diskLog, append };
}

for (const [segmentSizeBytes, dataBytes] of [
  [4096, 200],
  [4 << 20, 100_000],
] as const) {
  test(`evicted entries of ${dataBytes} bytes are read as committed, not those that were replaced`, async (t) => {
    const { storage, diskLog, append } = await createLog(t, segmentSizeBytes, dataBytes);
    await append(1, 70, 1);
    await append(30, 60, 2);
    await append(45, 100, 3);
    const committed = storage.entries(1, 101, NO_LIMIT) ?? [];
    storage.evict(40);
    storage.evict(90);
    assert.deepEqual([storage.oldestIndex(), storage.firstIndex()], [1, 91]);
    for (const first of [80, 1, 29, 30, 44, 45, 90]) {
      const read: Entry[] = [];
      while (first + read.length <= 90) {
        read.push(...((await diskLog.read(first + read.length, 250_000)) ?? assert.fail()));
      }
      assert.deepEqual(read, committed.slice(first - 1, 90));
    }
  });
}

test('Raft gets nothing at first, and is told when to ask again', async (t) => {
  const { storage, diskLog, driver, append } = await createLog(t, 4096, 10);
  await append(1, 10, 1);
  storage.evict(8);
  assert.equal(diskLog.entries(3, NO_LIMIT), undefined);
  await until(() => driver.resumed === 1);
  assert.deepEqual(
    diskLog.entries(3, NO_LIMIT)?.map(({ index }) => index),
    [3, 4, 5, 6, 7, 8],
  );
});

test('entries that cannot be read are given up, so that a snapshot is sent', async (t) => {
  const { directory, storage, diskLog, append } = await createLog(t, 4096, 200);
  await append(1, 50, 1);
  storage.evict(45);
  rmSync((await listSegments(nodeDisk, directory))[0]?.path ?? '');
  assert.equal(await diskLog.read(2, NO_LIMIT), undefined);
  assert.deepEqual([storage.oldestIndex(), storage.term(44), storage.term(45)], [46, undefined, 1]);
});

test('a truncation forgets the terms of evicted entries up to its index', async (t) => {
  const { storage, append } = await createLog(t, 4096, 10);
  await append(1, 3, 1);
  await append(4, 6, 2);
  await append(7, 9, 5);
  storage.evict(8);
  storage.compact(5);
  const terms = [4, 5, 6, 7, 8, 9].map((index) => storage.term(index));
  assert.deepEqual([storage.oldestIndex(), terms], [6, [undefined, 2, 2, 5, 5, 5]]);
});
