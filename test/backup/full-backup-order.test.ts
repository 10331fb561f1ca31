import assert from 'node:assert/strict';
import test from 'node:test';
import { planRestore, readCatalog } from '../../src/backup/index.js';
import { ENCRYPTED_SUFFIX } from '../../src/backup/storage/encrypted.js';
import { systemClock } from '../../src/base/clock.js';
import { HOUR_MS } from './saved-hours.js';
import { live, MemoryStorage, SavedMember, SharedLog, savedRanges } from './saved-member.js';

const fullBackupsIn = (storage: MemoryStorage): number =>
  [...storage.files.keys()].filter((name) => name.endsWith('.db')).length;

async function untilFullBackup(writer: SavedMember, storage: MemoryStorage, log: SharedLog) {
  const before = fullBackupsIn(storage);
  for (let steps = 0; fullBackupsIn(storage) === before; steps++) {
    assert.ok(steps < 200, 'no full backup is saved');
    await live([writer], 100, () => log.write());
  }
}

/** Lets a member save a busy cluster until the storage has so many full backups, and no longer. */
async function dieAfterFullBackup(
  storage: MemoryStorage,
  log: SharedLog,
  isAlone: boolean,
  count: number,
): Promise<number> {
  const writer = new SavedMember(storage, log, 0, isAlone);
  for (let saved = 0; saved < count; saved++) {
    if (saved > 0) {
      await live([writer], 3000);
      writer.clock.aheadMs += HOUR_MS;
    }
    await untilFullBackup(writer, storage, log);
  }
  return writer.clock.unixMs();
}

for (const [who, isAlone] of [
  ['another member', false],
  ['a cluster of one', true],
] as const) {
  for (const [which, count] of [
    ['the first', 1],
    ['a later', 2],
  ] as const) {
    test(`${who} goes on in the same timeline if the writer dies after ${which} full backup`, async () => {
      const storage = new MemoryStorage();
      const log = new SharedLog('a');
      log.write();
      const deathUnixMs = await dieAfterFullBackup(storage, log, isAlone, count);
      const deathIndex = log.entries.length;
      // It has not listed the storage before, as after its own start.
      const next = new SavedMember(storage, log, 0, isAlone);
      next.clock.aheadMs = deathUnixMs - next.clock.unixMs();
      await live([next], 3000, () => log.write());
      await live([next], 3000);

      assert.match((await savedRanges(storage)).join(), RegExp(`^\\d+-${deathIndex + 30}$`));
      const timelines = await readCatalog(storage, systemClock);
      const { last } = await planRestore(storage, timelines, { unixMs: deathUnixMs + 1000 });
      assert.equal(last?.index, deathIndex + 10);
    });
  }
}

for (const [what, disturb] of Object.entries({
  'a listing fails': (member: SavedMember, storage: MemoryStorage) => {
    member.clock.aheadMs += HOUR_MS;
    const list = storage.list.bind(storage);
    storage.list = (directory, after) => {
      if (member.openBases === 0) return list(directory, after);
      storage.list = list;
      throw new Error('the storage is busy');
    };
  },
  'the clock is set back': (member: SavedMember) => {
    member.clock.aheadMs -= 2 * HOUR_MS;
  },
})) {
  test(`a full backup comes after its segments also if ${what}`, async () => {
    const storage = new MemoryStorage();
    const log = new SharedLog('a');
    const writer = new SavedMember(storage, log, 0, false, undefined, 3 * HOUR_MS);
    await live([writer], 5000, () => log.write());
    disturb(writer, storage);
    await untilFullBackup(writer, storage, log);
    const next = new SavedMember(storage, log, 0, false, undefined, 5 * HOUR_MS);
    await live([next], 3000, () => log.write());
    await live([next], 3000);
    assert.match((await savedRanges(storage)).join(), RegExp(`^\\d+-${log.entries.length}$`));
  });
}

for (const [what, entries] of Object.entries({
  fail: () => Promise.reject(new Error('the WAL is damaged')),
  hang: () => new Promise<never>(() => {}),
})) {
  test(`a full backup is saved although the segments before it ${what}`, async () => {
    const storage = new MemoryStorage();
    const log = new SharedLog('a');
    const member = new SavedMember(storage, log);
    await live([member], 5000, () => log.write());
    member.entries = entries;
    member.clock.aheadMs = HOUR_MS;
    await live([member], 20_000, () => log.write());
    assert.deepEqual([fullBackupsIn(storage), member.openBases], [2, 0]);
  });
}

test('a full backup does not go into a timeline that a copy of the cluster has continued', async () => {
  const storage = new MemoryStorage();
  const [log, copy] = [new SharedLog('a'), new SharedLog('b')];
  const original = new SavedMember(storage, log);
  await live([original], 5000, () => log.write());
  await live([original], 3000);
  copy.entries.push(...log.entries);
  await live([new SavedMember(storage, copy, 0, true, undefined, 8000)], 5000, () => copy.write());
  log.write(5);
  original.clock.aheadMs += HOUR_MS;
  await live([original], 20_000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  assert.deepEqual(
    timelines.map(({ fullBackups }) => fullBackups.length),
    [1, 1],
  );
});

test('a member without a key drops its waiting full backup when it finds encrypted files', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  storage.files.set(`${[...storage.files.keys()].sort().at(-1)}${ENCRYPTED_SUFFIX}`, Buffer.of(0));
  member.clock.aheadMs = HOUR_MS;
  await live([member], 20_000, () => log.write());
  assert.deepEqual([member.fullBackups, fullBackupsIn(storage), member.openBases], [2, 1, 0]);
});

test('a member that starts beside the writer saves nothing', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const writer = new SavedMember(storage, log, 0, false);
  await live([writer], 5000, () => log.write());
  const starter = new SavedMember(storage, log, 1, false, undefined, 5000);
  await live([writer, starter], 5000, () => log.write());
  assert.equal(starter.backup.writtenBytes, 0);
});

test('a stop releases a full backup that waits for its segment', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  log.write();
  const member = new SavedMember(storage, log);
  while (member.fullBackups === 0) await live([member], 100, () => log.write());
  // The clock stands still, so the stop cannot end by its time limit.
  await member.backup.stop();
  assert.equal(member.openBases, 0);
});
