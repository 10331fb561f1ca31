import assert from 'node:assert/strict';
import test from 'node:test';
import { type BackupStorage, findDamage, readCatalog } from '../../src/backup/index.js';
import type { Findings } from '../../src/backup/verify.js';
import { systemClock } from '../../src/base/clock.js';
import { saveBase, saveSegment } from './saved-hours.js';
import { MemoryStorage } from './saved-member.js';

async function check(storage: BackupStorage): Promise<Findings> {
  const timelines = await readCatalog(storage, systemClock);
  return findDamage(storage, timelines, { clock: systemClock, onRead: () => {} });
}

/** A full backup and twenty entries, then an outage up to entry 40. */
async function savedWithOutage(lostFrom: number): Promise<BackupStorage> {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  await saveSegment(storage, 1, 20);
  await saveSegment(storage, 41, 60, undefined, undefined, lostFrom);
  return storage;
}

test('a backup is not whole while there is no full backup after an outage', async () => {
  const storage = await savedWithOutage(21);
  const { damage } = await check(storage);
  assert.match(
    damage.join(),
    /: entries 21 to 40 were never saved, and without a new full backup nothing after/,
  );
  await saveBase(storage, 50);
  const { damage: noDamage, outages } = await check(storage);
  assert.deepEqual(noDamage, []);
  assert.match(outages.join(), /: entries 21 to 40 were never saved$/);
});

test('an outage after which the members were restarted is named, too', async () => {
  const storage = new MemoryStorage();
  const later = '20261217T010000.000Z';
  await saveBase(storage, 0);
  await saveSegment(storage, 1, 20);
  await saveSegment(storage, 41, 60, undefined, later, 21);
  await saveBase(storage, 50, later);
  const { damage, outages } = await check(storage);
  assert.deepEqual(damage, []);
  assert.match(
    outages.join(),
    /^between \S+T00:20:00.000Z and \S+T01:00:00.000Z the backup .*: entries 21 to 40 were never/,
  );
});

test('segments that were deleted just before an outage are missing', async () => {
  const storage = await savedWithOutage(31);
  await saveBase(storage, 50);
  const { damage, outages } = await check(storage);
  assert.match(damage.join(), /^entries 21 to 30 are missing behind /);
  assert.match(outages.join(), /: entries 31 to 40 were never saved$/);
});
