/** What is read from a damaged WAL has the last entry, or says that it may not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { promised } from '../../../src/storage/disk.js';
import { createWal, syncMarkPath } from '../../../src/storage/wal/index.js';
import { LogRemains } from '../../../src/storage/wal/log-remains.js';
import { ManualClock } from '../../support/manual-clock.js';
import { MemoryDisk } from '../support/memory-disk.js';

const SEGMENT = '/wal/0000000000000000-0000000000000000.wal';
const MARK = syncMarkPath('/wal');
/** Member 7 of cluster 8. */
const METADATA = Buffer.from([0x08, 7, 0x10, 8]);
const LAST = 3;

const usedBytes = (bytes: Buffer): number => bytes.findLastIndex((byte) => byte !== 0) + 1;

/** As after a kill: each entry is followed by a state that commits only the entry before it. */
async function logOf(keepsSyncMark: boolean, lastData = Buffer.from('a write')) {
  const disk = new MemoryDisk();
  const wal = await createWal(
    { directory: '/wal', segmentSizeBytes: 1024, keepsSyncMark },
    { disk, clock: new ManualClock(), logger: silentLogger },
    METADATA,
  );
  let lastWriteAt = 0;
  for (let index = 1; index <= LAST; index++) {
    lastWriteAt = Math.ceil(usedBytes(disk.content(SEGMENT)) / 8) * 8;
    const data = index === LAST ? lastData : Buffer.from('a write');
    const entry = { type: 0 as const, term: 1, index, data };
    await promised((done) => wal.append({ term: 1, vote: 7n, commit: index - 1 }, [entry], done));
  }
  await wal.close();
  return { disk, whole: Buffer.from(disk.content(SEGMENT)), lastWriteAt };
}

async function assertLossIsNoticed(disk: MemoryDisk, damage: string): Promise<boolean> {
  const log = await LogRemains.read(disk, '/wal');
  const isLost = log.lastIndex < LAST;
  assert.ok(!isLost || log.isCutShort || log.isEndInDoubt || log.commit >= LAST, damage);
  return isLost;
}

for (const keepsSyncMark of [true, false]) {
  const kind = `a WAL ${keepsSyncMark ? 'with' : 'without'} a sync mark`;

  test(`${kind} leaves no doubt about its end if that is whole`, async () => {
    const { disk, whole } = await logOf(keepsSyncMark);
    const damagedEarlier = Buffer.from(whole);
    damagedEarlier.write('X', whole.indexOf('a write'));
    for (const bytes of [whole, damagedEarlier]) {
      disk.setContent(SEGMENT, bytes);
      const log = await LogRemains.read(disk, '/wal');
      assert.deepEqual([log.lastIndex, log.isCutShort, log.isEndInDoubt], [LAST, false, false]);
    }
  });

  test(`${kind} does not lose its last entry unnoticed, whichever bit flips`, async () => {
    const { disk, whole, lastWriteAt } = await logOf(keepsSyncMark);
    let losses = 0;
    for (let at = lastWriteAt; at < usedBytes(whole); at++) {
      for (let bit = 0; bit < 8; bit++) {
        const damaged = Buffer.from(whole);
        damaged[at] = whole.readUInt8(at) ^ (1 << bit);
        disk.setContent(SEGMENT, damaged);
        if (await assertLossIsNoticed(disk, `bit ${bit} of byte ${at}`)) losses++;
      }
    }
    assert.ok(losses > 100);
  });
}

test('a WAL does not lose its end unnoticed together with its sync mark', async () => {
  const { disk, whole, lastWriteAt } = await logOf(true);
  disk.setContent(MARK, Buffer.alloc(disk.content(MARK).length, 0xff));
  for (const damaged of [whole.subarray(0, lastWriteAt), Buffer.from(whole).fill(0, lastWriteAt)]) {
    disk.setContent(SEGMENT, damaged);
    assert.ok(await assertLossIsNoticed(disk, `${damaged.length} bytes`));
  }
});

test('an entry that has filled its segment is not lost unnoticed', async () => {
  const { disk, whole, lastWriteAt } = await logOf(true, Buffer.alloc(2000, 1));
  assert.equal(disk.paths().filter((path) => path.endsWith('.wal')).length, 2);
  assert.equal((await LogRemains.read(disk, '/wal')).isEndInDoubt, false);
  for (const size of [0, lastWriteAt]) {
    for (const damaged of [whole.subarray(0, size), Buffer.from(whole).fill(0, size)]) {
      disk.setContent(SEGMENT, damaged);
      assert.ok(await assertLossIsNoticed(disk, `${size} of ${damaged.length} bytes`));
    }
  }
});

test('a WAL whose entries were all purged is not in doubt', async () => {
  const { disk } = await logOf(true, Buffer.alloc(2000, 1));
  await disk.remove(SEGMENT);
  const log = await LogRemains.read(disk, '/wal');
  assert.deepEqual([log.lastIndex, log.commit, log.isEndInDoubt], [0, LAST - 1, false]);
});

test('a WAL without a sync mark that ends within its last entry is in doubt', async () => {
  const { disk, whole, lastWriteAt } = await logOf(false);
  for (let size = lastWriteAt + 1; size < whole.lastIndexOf('a write'); size++) {
    disk.setContent(SEGMENT, whole.subarray(0, size));
    assert.ok(await assertLossIsNoticed(disk, `${size} bytes`));
  }
});

const eio = () => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' }));

test('a WAL without a sync mark is in doubt if the disk cannot read a page after it', async (t) => {
  const { disk, whole } = await logOf(false);
  disk.setContent(SEGMENT, Buffer.concat([whole], 8192));
  const file = await disk.open(SEGMENT, 'read');
  const read = file.read.bind(file);
  file.read = (target, offset, sizeBytes, position) =>
    position + sizeBytes > 4096 ? eio() : read(target, offset, sizeBytes, position);
  t.mock.method(disk, 'open', async () => file);
  const log = await LogRemains.read(disk, '/wal');
  assert.deepEqual([log.lastIndex, log.isEndInDoubt, ...log.damagedFiles], [LAST, true, SEGMENT]);
});

test('a sync mark that cannot be read is damaged, and an empty one is not', async (t) => {
  const { disk } = await logOf(true);
  disk.setContent(MARK, Buffer.alloc(0));
  const whole = await LogRemains.read(disk, '/wal');
  assert.deepEqual([whole.isEndInDoubt, ...whole.damagedFiles], [false]);
  const exists = disk.exists.bind(disk);
  t.mock.method(disk, 'exists', (path: string) => (path === MARK ? eio() : exists(path)));
  t.mock.method(disk, 'fileSizeBytes', eio);
  const log = await LogRemains.read(disk, '/wal');
  assert.deepEqual([log.lastIndex, log.isEndInDoubt, ...log.damagedFiles], [LAST, true, MARK]);
});
