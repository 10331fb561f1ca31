/** A log that has lost what was synced is refused; one whose last write was torn is not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { silentLogger } from '../../../src/base/logger.js';
import { promised } from '../../../src/storage/disk.js';
import { WalCorruptError } from '../../../src/storage/wal/errors.js';
import {
  createWal,
  listSegments,
  openWal,
  readEntries,
  readLog,
  removeWal,
  simpleConfState,
  syncMarkPath,
} from '../../../src/storage/wal/index.js';
import { readSyncMark } from '../../../src/storage/wal/sync-mark.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns } from '../../support/wait.js';
import { MemoryDisk } from '../support/memory-disk.js';

const OPTIONS = { directory: '/wal', segmentSizeBytes: 4096, keepsSyncMark: true };
const FIRST = '/wal/0000000000000000-0000000000000000.wal';
const MARK = syncMarkPath('/wal');
const METADATA = Buffer.from('metadata');
const END_IS_MISSING =
  /the end of the WAL is missing: it ends in file '[\\/]wal[\\/].*'[\\/]wal[\\/]synced'/;

const on = (disk: MemoryDisk) => ({ disk, clock: new ManualClock(), logger: silentLogger });
const usedBytes = (bytes: Buffer): number => bytes.findLastIndex((byte) => byte !== 0) + 1;

/** An open log with a vote, and so many entries after it. */
async function logOf(count: number) {
  const dependencies = on(new MemoryDisk());
  const wal = await createWal(OPTIONS, dependencies, METADATA);
  let index = 0;
  const vote = (term: number) =>
    promised((done) => wal.append({ term, vote: 7n, commit: 0 }, [], done));
  const put = () => {
    const entry = { type: 0 as const, term: 1, index: ++index, data: Buffer.alloc(600, 1) };
    return promised((done) => wal.append(undefined, [entry], done));
  };
  await vote(1);
  while (index < count) await put();
  return { ...dependencies, wal, vote, put };
}

test('a closed WAL that is truncated, or zeroed from any byte on, is refused and stays as it is', async () => {
  const { disk, wal } = await logOf(2);
  await wal.close();
  const whole = Buffer.from(disk.content(FIRST));
  for (let at = 0; at < usedBytes(whole); at += 4) {
    for (const damaged of [whole.subarray(0, at), Buffer.from(whole).fill(0, at)]) {
      disk.setContent(FIRST, damaged);
      await assert.rejects(
        openWal(OPTIONS, on(disk)),
        (error) => error instanceof WalCorruptError || END_IS_MISSING.test(String(error)),
      );
      assert.ok(disk.content(FIRST).equals(damaged));
    }
  }
});

test('those who only read a log notice that its end is missing', async () => {
  const { disk, wal } = await logOf(3);
  await wal.close();
  disk.setContent(FIRST, disk.content(FIRST).subarray(0, 1024));
  await assert.rejects(readLog(disk, '/wal'), END_IS_MISSING);
  assert.equal(await readEntries(disk, '/wal', { first: 1, last: 3, limitBytes: 1e6 }), undefined);
});

test('the loss of a vote is noticed from the moment when it is durable', async () => {
  const { disk, vote } = await logOf(1);
  const beforeVote = Buffer.from(disk.content(FIRST));
  await vote(2);
  const after = disk.afterPowerLoss(() => false);
  after.setContent(FIRST, beforeVote);
  await assert.rejects(openWal(OPTIONS, on(after)), END_IS_MISSING);
});

test('the loss of the newest segment is noticed from its first entry on', async () => {
  const { disk, put } = await logOf(0);
  while ((await listSegments(disk, '/wal')).length < 2) await put();
  await put();
  const after = disk.afterPowerLoss(() => false);
  await after.remove((await listSegments(after, '/wal'))[1]?.path ?? '');
  await assert.rejects(openWal(OPTIONS, on(after)), END_IS_MISSING);
});

test('entries are marked after 100 ms, without a further sync', async () => {
  const { disk, clock, put } = await logOf(0);
  const { syncCount, writeCount } = disk;
  for (let count = 0; count < 3; count++) await put();
  clock.advance(100);
  while (disk.writeCount < writeCount + 4) await nextTurn();
  assert.equal(disk.syncCount, syncCount + 3);
  assert.ok(((await readSyncMark(disk, '/wal'))?.offset ?? 0) >= usedBytes(disk.content(FIRST)));
});

test('a torn write after the mark is repaired, and what the start has found is marked', async () => {
  const { disk } = await logOf(3);
  disk.setContent(FIRST, Buffer.from(disk.content(FIRST)).fill(0, 1536));
  assert.equal((await openWal(OPTIONS, on(disk))).entries.length, 2);
  disk.setContent(FIRST, Buffer.from(disk.content(FIRST)).fill(0, 1024));
  await assert.rejects(openWal(OPTIONS, on(disk)), END_IS_MISSING);
});

test('a mark that is damaged or missing is written again', async () => {
  const { disk, wal } = await logOf(2);
  await wal.close();
  const mark = Buffer.from(disk.content(MARK));
  for (const damaged of [mark.subarray(0, 9), Buffer.from(mark).fill(1, 0, 1), undefined]) {
    if (damaged === undefined) await disk.remove(MARK);
    else disk.setContent(MARK, damaged);
    assert.equal((await openWal(OPTIONS, on(disk))).entries.length, 2);
    assert.deepEqual(disk.content(MARK), mark);
  }
});

test('a mark that is deleted under an open log comes back, but not while "rm -r" may still run', async () => {
  const { disk, clock, put } = await logOf(1);
  const isMarkedAfter = async (delayMs: number): Promise<boolean> => {
    await put();
    clock.advance(delayMs);
    await turns(20);
    return await disk.exists(MARK);
  };
  await disk.remove(MARK);
  assert.equal(await isMarkedAfter(100), false);
  assert.equal(await isMarkedAfter(2000), true);
});

test('a log goes on if its mark cannot be written', async () => {
  const { disk, wal, vote } = await logOf(0);
  disk.fault = { operation: 'write', callNumber: disk.writeCount + 1 };
  await vote(2);
  await wal.close();
  assert.equal((await readLog(disk, '/wal')).hardState.term, 2);
});

test('a new log does not inherit the mark of the one before', async () => {
  for (const remove of [removeWal, (disk: MemoryDisk) => disk.remove(FIRST)]) {
    const { disk, wal } = await logOf(2);
    await wal.close();
    await remove(disk, '/wal');
    await createWal(OPTIONS, on(disk), METADATA);
    assert.deepEqual((await readLog(disk, '/wal')).entries, []);
  }
});

test('an emptied segment is refused, although no entry after it shows the gap', async () => {
  const { disk, wal } = await logOf(7);
  const snapshot = { index: 3, term: 1, confState: simpleConfState([7n]) };
  await promised((done) => wal.saveSnapshot(snapshot, done));
  await wal.close();
  assert.equal((await listSegments(disk, '/wal'))[1]?.firstIndex, 8);
  const whole = Buffer.from(disk.content(FIRST));
  for (const keptBytes of [0, 16]) {
    disk.setContent(FIRST, Buffer.from(whole).fill(0, keptBytes));
    await assert.rejects(openWal(OPTIONS, on(disk), snapshot), WalCorruptError);
  }
});
