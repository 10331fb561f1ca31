import assert from 'node:assert/strict';
import test from 'node:test';
import { namedFile } from '../../src/backup/file-names.js';
import { KnownFiles } from '../../src/backup/known-files.js';
import { encodeSegment } from '../../src/backup/segment.js';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { type Entry, EntryType } from '../../src/raft/index.js';
import { saveBase, saveSegment } from './saved-hours.js';
import { MemoryStorage } from './saved-member.js';

const ownEntry = async (index: number): Promise<Entry> => {
  return { type: EntryType.normal, term: 1, index, data: Buffer.from(`${index}`) };
};

test('the log before a damaged one tells whose timeline it is, unless there is a full backup behind it', async () => {
  const ownerships: string[] = [];
  for (const fullIndex of [20, 25]) {
    const storage = new MemoryStorage();
    await saveSegment(storage, 1, 20);
    await saveBase(storage, fullIndex);
    const { name } = await saveSegment(storage, 21, 30);
    storage.files.set(name, Buffer.alloc(100));
    const known = new KnownFiles({
      storage,
      cluster: 'c1',
      clock: systemClock,
      logger: silentLogger,
    });
    ownerships.push(await known.refresh(ownEntry), await known.refresh(ownEntry));
    await saveSegment(storage, 31, 40);
    ownerships.push(await known.refresh(ownEntry));
  }
  // Only the next log tells whether the full backup is of the same timeline.
  assert.deepEqual(ownerships, ['own', 'own', 'own', 'unknown', 'unknown', 'own']);
});

function ownershipOf(storage: MemoryStorage): Promise<string> {
  return new KnownFiles({
    storage,
    cluster: 'c1',
    clock: systemClock,
    logger: silentLogger,
  }).refresh(ownEntry);
}

test('a full backup beyond the last segment may have entries that a forced member never had', async () => {
  const storage = new MemoryStorage();
  await saveSegment(storage, 1, 20);
  await saveBase(storage, 25);
  assert.equal(await ownershipOf(storage), 'unknown');
  await saveSegment(storage, 21, 25);
  assert.equal(await ownershipOf(storage), 'own');
});

test('the entries after the last request must be the same too', async () => {
  const storage = new MemoryStorage();
  const before = await saveSegment(storage, 1, 20);
  const entries = [{ ...(await ownEntry(21)), data: Buffer.alloc(0) }];
  const content = Buffer.concat(await encodeSegment({ entries, marks: [] }, before));
  storage.files.set(
    namedFile({ ...before, first: 21, index: 21, sizeBytes: content.length }).name,
    content,
  );
  assert.equal(await ownershipOf(storage), 'other');
});
