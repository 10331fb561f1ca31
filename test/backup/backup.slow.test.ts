import assert from 'node:assert/strict';
import test from 'node:test';
import {
  type BackupStorage,
  findDamage,
  planRestore,
  readCatalog,
  readSegment,
  type Timeline,
} from '../../src/backup/index.js';
import { EncryptedStorage } from '../../src/backup/storage/encrypted.js';
import { systemClock } from '../../src/base/clock.js';
import { HOUR_MS } from './saved-hours.js';
import {
  live,
  MemoryStorage,
  SavedMember,
  SharedLog,
  savedRanges,
  TAKE_OVER_MS,
} from './saved-member.js';

const check = { clock: systemClock, onRead: () => {} };

/** The origins of the cluster whose entries each timeline has. */
async function savedOrigins(storage: BackupStorage): Promise<string[]> {
  const origins: string[] = [];
  for (const { segments } of await readCatalog(storage, systemClock)) {
    const found = new Set<string>();
    for (const file of segments) {
      const { entries } = await readSegment(storage, file);
      for (const { data } of entries) found.add(Buffer.from(data).toString().slice(0, 1));
    }
    origins.push([...found].join(''));
  }
  return origins;
}

/** The last entries at the times that are named when a time is refused. */
async function namedInstead(
  storage: BackupStorage,
  timelines: readonly Timeline[],
  unixMs: number,
): Promise<(number | undefined)[]> {
  const refusal = await planRestore(storage, timelines, { unixMs }).then(
    () => assert.fail('it gave an older state'),
    (error: Error) => error.message,
  );
  const times = refusal.match(/\d{4}-\S+Z/g)?.map((time) => Date.parse(time)) ?? [];
  const plans = await Promise.all(
    times.map((time) => planRestore(storage, timelines, { unixMs: time })),
  );
  return plans.map(({ last }) => last?.index);
}

test('every write is saved within seconds, behind one whole store', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  log.write(3);
  const member = new SavedMember(storage, log);
  await live([member], 10_000, () => log.write());
  await live([member], 3000);
  // The log goes on until the first full backup is stored.
  assert.match((await savedRanges(storage)).join(), /^\d-103$/);
  assert.equal(member.fullBackups, 1);
  assert.equal(member.backup.behindMs, 0);
  const [timeline] = await readCatalog(storage, systemClock);
  const contents: string[] = [];
  for (const file of timeline?.segments ?? []) {
    const { entries, marks } = await readSegment(storage, file);
    for (const { data } of entries) contents.push(Buffer.from(data).toString());
    assert.equal(marks.at(-1)?.index, file.index);
  }
  assert.equal(contents.at(-1), 'a 103');
});

test('of several members one writes, and the next goes on when it dies', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  log.write();
  const first = new SavedMember(storage, log, 0, false);
  const second = new SavedMember(storage, log, 1, false);
  await live([first, second], 20_000, () => log.write());
  assert.equal(second.backup.writtenBytes, 0);
  await live([second], 20_000, () => log.write());
  assert.notEqual(second.backup.writtenBytes, 0);
  await live([second], 6000);
  const ranges = await savedRanges(storage);
  assert.match(ranges.join(), /^\d-401$/);
  assert.equal(first.fullBackups + second.fullBackups, 1);
});

test('the backup is never more than five seconds behind, whenever its writer dies', async () => {
  for (let deathMs = 6000; deathMs < 8000; deathMs += 300) {
    const storage = new MemoryStorage();
    const log = new SharedLog('a');
    const members = [0, 1, 2].map((rank) => new SavedMember(storage, log, rank, false));
    // The entry with the index n is written after n tenths of a second.
    for (let nowMs = 100; nowMs <= deathMs + 8000; nowMs += 100) {
      await live(members.slice(nowMs < deathMs ? 0 : 1), 100, () => log.write());
      const savedIndex = Number(/\d+$/.exec((await savedRanges(storage)).join()) ?? 0);
      const behindMs = nowMs - savedIndex * 100;
      assert.ok(behindMs <= 5000, `${behindMs} ms behind at ${nowMs}, with a death at ${deathMs}`);
    }
  }
});

test('after a pause in which its clocks stood still, a member moves no moment', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const paused = new SavedMember(storage, log, 0, false);
  const other = new SavedMember(storage, log, 1, false);
  const startMs = other.clock.unixMs();
  await live([paused, other], 5000, () => log.write());
  await live([other], 20_000, () => log.write());
  await live([paused, other], 10_000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  for (const seconds of [4, 8, 15, 22, 28]) {
    const plan = await planRestore(storage, timelines, { unixMs: startMs + seconds * 1000 });
    const index = plan.last?.index ?? 0;
    assert.ok(Math.abs(index - seconds * 10) <= 2, `${seconds} s: ${index}`);
  }
});

test('a member whose clock is behind saves what nobody else does', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const other = new SavedMember(storage, log, 1, false);
  other.clock.aheadMs = HOUR_MS;
  await live([other], 10_000, () => log.write());
  await live([new SavedMember(storage, log, 0, false)], 30_000, () => log.write());
  assert.match((await savedRanges(storage)).join(), /^\d+-(3[6-9]\d|400)$/);
});

test('what a member has no longer in its log is not missing if another one has saved it', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  log.write();
  const first = new SavedMember(storage, log, 0, false);
  const second = new SavedMember(storage, log, 1, false);
  await live([first, second], 5000, () => log.write());
  await live([second], 20_000, () => log.write());
  // It was given a leader's snapshot.
  first.firstIndex = log.entries.length;
  await live([first, second], 10_000, () => log.write());
  const [timeline] = await readCatalog(storage, systemClock);
  for (const file of timeline?.segments ?? []) {
    assert.equal((await readSegment(storage, file)).lostFrom, undefined);
  }
  assert.equal(first.fullBackups + second.fullBackups, 1);
});

test('members that begin at once agree on one timeline, and nothing of it is missing', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  log.write(3);
  const first = new SavedMember(storage, log, 0, false);
  // Until there is a leader each may take itself for the first follower.
  const second = new SavedMember(storage, log, 0, false);
  second.clock.aheadMs = 50;
  await live([first, second], 400, () => log.write());
  second.rank = 1;
  await live([first, second], 3000, () => log.write());
  // The second one has begun the newer timeline. What is there must be enough whenever both end.
  for (let later = 0; later < 4; later++) {
    await live([first, second], 2500, () => log.write());
    const newest = (await savedRanges(storage)).at(-1) ?? '';
    assert.match(newest, /^\d-\d+$/);
    assert.ok(log.entries.length - Number(newest.split('-')[1]) <= 50, newest);
  }
});

test('a storage that is away is waited for', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  storage.isAway = true;
  await live([member], 20_000, () => log.write());
  assert.match(member.backup.failure ?? '', /away/);
  assert.ok(member.backup.behindMs > 15_000);
  storage.isAway = false;
  await live([member], 6000);
  assert.equal(member.backup.failure, undefined);
  const [range] = await savedRanges(storage);
  assert.match(range ?? '', /^\d-250$/);
});

test('if the WAL was truncated before the storage came back, a new full backup follows the gap', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  storage.isAway = true;
  await live([member], 20_000, () => log.write());
  member.firstIndex = 200;
  // What was read before may still be on its way.
  await live([member], 5000);
  storage.isAway = false;
  await live([member], 10_000, () => log.write());
  await live([member], 40_000);
  const [ranges = ''] = await savedRanges(storage);
  assert.match(ranges, /^\d-\d+,\d+-350$/);
  const check = { clock: systemClock, onRead: () => {} };
  const { damage, outages } = await findDamage(
    storage,
    await readCatalog(storage, systemClock),
    check,
  );
  assert.deepEqual(damage, []);
  assert.match(
    outages.join(),
    /^between .* the backup could not be written: entries \d+ to \d+ were never/,
  );
});

test('entries that one member no longer has are left to another one, even if that takes it some seconds', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const first = new SavedMember(storage, log, 0, false);
  const second = new SavedMember(storage, log, 1, false);
  await live([first, second], 5000, () => log.write());
  storage.isAway = true;
  await live([first, second], 60_000, () => log.write());
  first.firstIndex = 300;
  // What was read before may still be on its way.
  await live([first, second], 5000);
  storage.isAway = false;
  await live([first], 5000, () => log.write());
  await live([first, second], 10_000, () => log.write());
  await live([first, second], 5000);
  assert.match((await savedRanges(storage)).join(), /^\d+-800$/);
});

test('a time is refused if its writes were lost because the member was restarted before the storage came back', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  storage.isAway = true;
  await live([member], 20_000, () => log.write());
  member.firstIndex = 200;
  // What was read before may still be on its way.
  await live([member], 5000);
  const endMs = member.clock.unixMs();
  storage.isAway = false;
  const again = new SavedMember(storage, log);
  again.firstIndex = 200;
  again.clock.aheadMs = endMs;
  await live([again], 40_000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  assert.equal(timelines.length, 2);
  await assert.rejects(
    planRestore(storage, timelines, { unixMs: endMs - 10_000 }),
    /are missing in the backup/,
  );
  const [before = 0, after = 0] = await namedInstead(storage, timelines, endMs - 10_000);
  assert.ok(before > 0 && before <= 50, `${before}`);
  assert.ok(after >= 250, `${after}`);
  assert.ok(((await planRestore(storage, timelines, {})).last?.index ?? 0) > 250);
});

test('as long as the whole store is not there, the backup is behind, and a later start sees to it', async () => {
  const storage = new MemoryStorage();
  storage.takesBases = false;
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  await live([member], 60_000);
  assert.ok(member.backup.behindMs > 60_000);
  const check = { clock: systemClock, onRead: () => {} };
  const { damage } = await findDamage(storage, await readCatalog(storage, systemClock), check);
  assert.match(damage.join(), /^c1.* has no full backup: nothing of it can be restored$/);
  storage.takesBases = true;
  const again = new SavedMember(storage, log);
  await live([again], 40_000);
  assert.equal(again.fullBackups, 1);
  assert.equal(again.backup.behindMs, 0);
});

test('a member that has lost the others does not begin a timeline with what it had before', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log, 1, false)], 10_000, () => log.write());
  const old = new SharedLog('a');
  old.write(30);
  const cutOff = new SavedMember(storage, old, 0, false);
  cutOff.isUpToDate = false;
  await live([cutOff], 60_000);
  assert.equal((await savedRanges(storage)).length, 1);
});

test('what was written while nobody looked at the clock counts as of when somebody did', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 5000, () => log.write());
  const later = new SavedMember(storage, log);
  later.clock.aheadMs = 3_600_000;
  later.entriesAtOnce = 100;
  const startMs = later.clock.unixMs();
  log.write(1000);
  await live([later], 10_000);
  const [timeline] = await readCatalog(storage, systemClock);
  const unseen = [...(timeline?.segments ?? [])].filter(({ index }) => index > 50);
  assert.ok(unseen.length >= 10);
  assert.ok(unseen.every(({ unixMs }) => unixMs >= startMs));
});

test('a member that starts again goes on where the backup ends', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 5000, () => log.write());
  const again = new SavedMember(storage, log);
  await live([again], 5000, () => log.write());
  await live([again], 3000);
  const ranges = await savedRanges(storage);
  assert.match(ranges.join(), /^\d-100$/);
  assert.equal(again.fullBackups, 0);
});

test('a member whose store lost entries goes on where the backup ends', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  log.write(10);
  const earlier = { index: log.entries.length, unixMs: member.clock.unixMs() };
  const again = new SavedMember(storage, log, 0, true, earlier);
  again.loseNewest(30);
  await live([again], 5000, () => log.write());
  await live([again], 3000);
  assert.match((await savedRanges(storage)).join(), /^\d+-110$/);
});

test('a member that starts again saves once more what is in a damaged log', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 10_000, () => log.write());
  const damaged = [...storage.files.keys()].findLast((name) => name.includes('/log-')) ?? '';
  storage.files.set(damaged, Buffer.alloc(100));
  const again = new SavedMember(storage, log);
  await live([again], 5000, () => log.write());
  await live([again], 3000);
  // Restores do not need the damaged log, and without it nothing is missing.
  assert.equal(again.fullBackups, 1);
  storage.files.delete(damaged);
  assert.match((await savedRanges(storage)).join(), /^\d-150$/);
});

test('a member saves once more what is in a damaged log, also if another one writes on behind it', async () => {
  for (const rank of [0, 1]) {
    const storage = new MemoryStorage();
    const log = new SharedLog('a');
    const other = new SavedMember(storage, log, 1 - rank, false);
    await live([other], 10_000, () => log.write());
    const damaged = [...storage.files.keys()].findLast((name) => name.includes('/log-')) ?? '';
    storage.files.set(damaged, Buffer.alloc(100));
    const again = new SavedMember(storage, log, rank, false);
    await live([other, again], 10_000, () => log.write());
    storage.files.delete(damaged);
    assert.match((await savedRanges(storage)).join(), /^\d+-(1[5-9]\d|200)$/);
  }
});

test('a disk that was put back begins a new timeline, also if the storage fails once', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 10_000, () => log.write());
  const [timeline] = await readCatalog(storage, systemClock);
  const newest = [...(timeline?.segments ?? [])].at(-1) ?? assert.fail();
  // Only the newest log tells that there was something else.
  const back = new SharedLog('b');
  back.entries.push(...log.entries.slice(0, newest.first));
  back.write(50);
  storage.failingReads = 1;
  await live([new SavedMember(storage, back)], TAKE_OVER_MS + 2000, () => back.write());
  assert.deepEqual(await savedOrigins(storage), ['a', 'b']);
});

test('a member begins a new timeline if nothing can be read of the old one', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 10_000, () => log.write());
  for (const name of storage.files.keys()) storage.files.set(name, Buffer.alloc(100));
  await live([new SavedMember(storage, log)], 10_000, () => log.write());
  assert.match((await savedRanges(storage))[1] ?? '', /^\d+-1\d\d$/);
});

test('a member with another key begins no new timeline', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const [key, otherKey] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
  await live([new SavedMember(new EncryptedStorage(storage, key), log)], 5000, () => log.write());
  const { size } = storage.files;
  const other = new SavedMember(new EncryptedStorage(storage, otherKey), log);
  await live([other], 10_000, () => log.write());
  assert.equal(storage.files.size, size);
  assert.match(other.backup.failure ?? '', /is encrypted with another key$/);
});

test('a restored cluster begins a timeline of its own beside the old one', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 5000, () => log.write());
  const restored = new SharedLog('b');
  restored.write(60);
  const member = new SavedMember(storage, restored);
  await live([member], TAKE_OVER_MS);
  await live([member], 5000, () => restored.write());
  await live([member], 3000);
  const ranges = await savedRanges(storage);
  assert.equal(ranges.length, 2);
  assert.match(ranges[1] ?? '', /^\d+-110$/);
});

test('what was there before a start counts as of the time when it was written', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 5000, () => log.write());
  log.write(10);
  const endMs = 2_000_000;
  const again = new SavedMember(storage, log, 0, true, { index: 60, unixMs: endMs });
  again.clock.aheadMs = 3_600_000;
  log.write(1);
  await live([again], 5000);
  const plan = await planRestore(storage, await readCatalog(storage, systemClock), {
    unixMs: endMs,
  });
  assert.equal(plan.last?.index, 60);
});

test('a restored cluster of several members is saved once nobody has answered, although the old one went farther', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  await live([new SavedMember(storage, log)], 10_000, () => log.write());
  const restored = new SharedLog('b');
  restored.write(5);
  const members = [
    new SavedMember(storage, restored, 0, false),
    new SavedMember(storage, restored, 1, false),
  ];
  await live(members, TAKE_OVER_MS);
  await live(members, 5000, () => restored.write());
  const ranges = await savedRanges(storage);
  assert.equal(ranges.length, 2);
  assert.match(ranges[1] ?? '', /^\d+-[345]\d$/);
});

test('a cluster in which nothing happens is not saved again and again', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  await live([member], 5000);
  assert.equal(member.fullBackups, 1);
  member.clock.advance(HOUR_MS);
  await live([member], 10_000);
  assert.ok(member.fullBackups <= 2, `${member.fullBackups} bases in ten seconds`);
});

test('a cluster is not saved again and again if its last write came between a log and a whole store', async () => {
  const log = new SharedLog('a');
  const member = new SavedMember(new MemoryStorage(), log);
  await live([member], 5000, () => log.write());
  member.clock.advance(3_600_000);
  const endMs = member.clock.nowMs() + 2300;
  await live([member], 10_000, () => {
    if (member.clock.nowMs() < endMs) log.write();
  });
  const { fullBackups } = member;
  member.clock.advance(3_600_000);
  await live([member], 5000);
  assert.ok(
    member.fullBackups <= fullBackups + 1,
    `${member.fullBackups - fullBackups} whole stores`,
  );
});

test('no entry is missing between the segments before a full backup and those after it', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log, 1, false);
  await live([member], 10_000, () => log.write());
  await live([member], 5000);
  member.clock.advance(HOUR_MS - 5000);
  await live([member], 30_000, () => log.write());
  await live([member], 5000);
  const { damage } = await findDamage(storage, await readCatalog(storage, systemClock), check);
  assert.deepEqual([member.fullBackups, damage], [2, []]);
});

test('no entry of a cluster of one is missing, whenever the full backup is saved', async () => {
  let holes = 0;
  for (let shift = 0; shift < 3; shift++) {
    const storage = new MemoryStorage();
    const log = new SharedLog('a');
    const member = new SavedMember(storage, log);
    await live([member], 5000, () => log.write());
    await live([member], 5000);
    member.clock.advance(HOUR_MS - 50_000);
    await live([member], 42_000 + shift * 9000, () => log.write());
    await live([member], 5000);
    const { damage } = await findDamage(storage, await readCatalog(storage, systemClock), check);
    holes += damage.length;
  }
  assert.equal(holes, 0);
});

test('a cluster does not write into the timeline of another one that has begun there', async () => {
  const storage = new MemoryStorage();
  const [old, restored] = ['a', 'b'].map((origin) => new SharedLog(origin));
  assert.ok(old !== undefined && restored !== undefined);
  const member = new SavedMember(storage, old, 0, false);
  await live([member], 5000, () => old.write());
  const next = new SavedMember(storage, restored);
  next.clock.aheadMs = 60_000;
  await live([next], TAKE_OVER_MS, () => restored.write());
  await live([member, next], 60_000, () => old.write());
  for (const origins of await savedOrigins(storage)) assert.equal(origins.length, 1, origins);
});

test('a full backup for which the storage takes nothing more is closed, and saved later', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  storage.isHanging = true;
  await live([member], 10_000, () => log.write());
  assert.deepEqual([member.fullBackups, member.openBases], [1, 1]);
  member.clock.advance(1_200_000);
  await live([member], 1000);
  assert.equal(member.openBases, 0);
  storage.isHanging = false;
  await live([member], 40_000, () => log.write());
  await live([member], 5000);
  assert.deepEqual([member.fullBackups, member.openBases], [2, 0]);
  assert.match((await savedRanges(storage)).join(), /-500$/);
});

test('a time is refused if a restart has lost what was written by then, and times that can be had are named', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  storage.isAway = true;
  await live([member], 60_000, () => log.write());
  const endMs = member.clock.unixMs();
  const last = log.entries.length;
  storage.isAway = false;
  const again = new SavedMember(storage, log, 0, true, { index: last, unixMs: endMs });
  again.clock.aheadMs = endMs;
  await live([again], 5000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  const [before, after] = await namedInstead(storage, timelines, endMs - 5000);
  const offMs = endMs + 500_000;
  assert.equal((await planRestore(storage, timelines, { unixMs: offMs })).last?.index, last);
  assert.ok((before ?? last) <= 50);
  assert.equal(after, last);
});

test('a time is refused if the member that saves the writes was cut off then', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log, 0, false);
  const startMs = member.clock.unixMs();
  await live([member], 5000, () => log.write());
  storage.isAway = true;
  await live([member], 3000, () => log.write());
  member.cutOff(true);
  await live([member], 30_000, () => log.write());
  member.cutOff(false);
  await live([member], 3000, () => log.write());
  storage.isAway = false;
  await live([member], 5000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  const lastAt = async (seconds: number): Promise<number | undefined> =>
    (await planRestore(storage, timelines, { unixMs: startMs + seconds * 1000 })).last?.index;
  await assert.rejects(lastAt(30), /nobody recorded their times/);
  for (const seconds of [7, 40]) {
    const index = (await lastAt(seconds)) ?? 0;
    assert.ok(Math.abs(index - seconds * 10) <= 2, `${seconds} s: ${index}`);
  }
});

test('a cluster that was off for a night, or idle, has the same state at every time of it', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  const offMs = member.clock.unixMs();
  const again = new SavedMember(storage, log, 0, true, { index: 50, unixMs: offMs });
  again.clock.aheadMs = 8 * 3_600_000;
  await live([again], 1000);
  again.clock.advance(3_600_000);
  await live([again], 5000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  for (const hours of [3, 8.5]) {
    const plan = await planRestore(storage, timelines, { unixMs: offMs + hours * 3_600_000 });
    assert.equal(plan.last?.index, 50);
  }
});

test('several members that were off for a night have the same state at every time of it, although their last writes were saved later', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log, 0, false);
  await live([member], 5000, () => log.write());
  const index = log.entries.length;
  const offMs = member.clock.unixMs();
  const again = new SavedMember(storage, log, 0, false, { index, unixMs: offMs });
  again.clock.aheadMs = offMs + 8 * 3_600_000;
  again.isUpToDate = false;
  await live([again], 500);
  log.elect();
  again.isUpToDate = true;
  await live([again], 3000);
  await live([again], 5000, () => log.write());
  const timelines = await readCatalog(storage, systemClock);
  const plan = await planRestore(storage, timelines, { unixMs: offMs + 3 * 3_600_000 });
  assert.equal(plan.last?.index, index);
});

test('a stop leaves no timer, although the storage does not take the full backup', async () => {
  const storage = new MemoryStorage();
  storage.isHanging = true;
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 3000, () => log.write());
  await Promise.all([member.backup.stop(), live([member], 3000)]);
  const left = [member.clock.timerCount, member.openBases];
  storage.isHanging = false;
  assert.deepEqual(left, [0, 0]);
});
