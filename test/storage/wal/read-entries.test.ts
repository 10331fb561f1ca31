import assert from 'node:assert/strict';
import test from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import type { Entry } from '../../../src/raft/types.js';
import {
  createWal,
  readEntries,
  simpleConfState,
  type Wal,
} from '../../../src/storage/wal/index.js';
import { MemoryDisk } from '../support/memory-disk.js';

const entry = (index: number, term = 1): Entry => {
  return { type: 0, term, index, data: Buffer.alloc(1000, `${term}`) };
};

function append(wal: Wal, batch: Entry[]): Promise<void> {
  return new Promise((resolve, reject) => {
    wal.append(undefined, batch, (error) => (error === null ? resolve() : reject(error)));
  });
}

test('entries are read from a log that is open, as they stand at last', async () => {
  const disk = new MemoryDisk();
  const tools = { disk, clock: systemClock, logger: silentLogger };
  const options = { directory: '/wal', segmentSizeBytes: 4096 };
  const wal = await createWal(options, tools, Buffer.from('metadata'));
  for (let index = 1; index <= 12; index++) await append(wal, [entry(index)]);
  // Another leader has overwritten two of them.
  await append(wal, [entry(11, 2)]);
  for (let index = 12; index <= 20; index++) await append(wal, [entry(index, 2)]);

  const read = async (first: number, last: number, limitBytes: number) => {
    const found = await readEntries(disk, '/wal', { first, last, limitBytes });
    return found?.map(({ index, term }) => `${index}/${term}`).join(' ');
  };
  assert.equal(await read(9, 13, 1e6), '9/1 10/1 11/2 12/2 13/2');
  assert.equal(await read(9, 13, 2500), '9/1 10/1');
  assert.equal(await read(3, 3, 0), '3/1');
  assert.equal(await read(21, 22, 1e6), undefined);
  await wal.close();
});

test('entries that a leader has replaced by its snapshot are not taken for committed ones', async () => {
  const disk = new MemoryDisk();
  const tools = { disk, clock: systemClock, logger: silentLogger };
  const wal = await createWal(
    { directory: '/wal', segmentSizeBytes: 1 << 16 },
    tools,
    Buffer.from('metadata'),
  );
  const confState = simpleConfState([1n]);
  const save = (index: number, term: number) =>
    new Promise((resolve) => wal.saveSnapshot({ index, term, confState }, resolve));
  for (let index = 1; index <= 10; index++) await append(wal, [entry(index)]);
  await save(8, 1);
  const range = { first: 5, last: 30, limitBytes: 1e6 };
  assert.equal((await readEntries(disk, '/wal', range))?.length, 6);
  await save(20, 2);
  await append(wal, [entry(21, 2)]);
  assert.equal(await readEntries(disk, '/wal', range), undefined);
  assert.equal((await readEntries(disk, '/wal', { ...range, first: 21 }))?.length, 1);
  await wal.close();
});
