import assert from 'node:assert/strict';
import test from 'node:test';
import { EncryptedPlace } from '../../src/backup/encrypted-place.js';
import {
  findDamage,
  type History,
  type Place,
  planRestore,
  readCatalog,
  readLogPart,
} from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { HOUR_MS } from './saved-hours.js';
import { live, MemoryPlace, SavedMember, SharedLog, savedRanges } from './saved-member.js';

const check = { clock: systemClock, onRead: () => {} };

/** The lives of the cluster whose entries each history has. */
async function savedLives(place: Place): Promise<string[]> {
  const lives: string[] = [];
  for (const { logs } of await readCatalog(place, systemClock)) {
    const found = new Set<string>();
    for (const piece of logs) {
      const { entries } = await readLogPart(place, piece);
      for (const { data } of entries) found.add(Buffer.from(data).toString().slice(0, 1));
    }
    lives.push([...found].join(''));
  }
  return lives;
}

/** The last entries at the times that are named when a time is refused. */
async function namedInstead(
  place: Place,
  histories: readonly History[],
  unixMs: number,
): Promise<(number | undefined)[]> {
  const refusal = await planRestore(place, histories, { unixMs }).then(
    () => assert.fail('it gave an older state'),
    (error: Error) => error.message,
  );
  const times = refusal.match(/\d{4}-\S+Z/g)?.map((time) => Date.parse(time)) ?? [];
  const ways = await Promise.all(
    times.map((time) => planRestore(place, histories, { unixMs: time })),
  );
  return ways.map(({ last }) => last?.index);
}

test('every write is saved within seconds, behind one whole store', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  log.write(3);
  const member = new SavedMember(place, log);
  await live([member], 10_000, () => log.write());
  await live([member], 3000);
  // The log goes on until the first base is stored.
  assert.match((await savedRanges(place)).join(), /^\d-103$/);
  assert.equal(member.bases, 1);
  assert.equal(member.backup.behindMs, 0);
  const [history] = await readCatalog(place, systemClock);
  const contents: string[] = [];
  for (const piece of history?.logs ?? []) {
    const { entries, marks } = await readLogPart(place, piece);
    for (const { data } of entries) contents.push(Buffer.from(data).toString());
    assert.equal(marks.at(-1)?.index, piece.index);
  }
  assert.equal(contents.at(-1), 'a 103');
});

test('of several members one writes, and the next goes on when it dies', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  log.write();
  const first = new SavedMember(place, log, 0, false);
  const second = new SavedMember(place, log, 1, false);
  await live([first, second], 20_000, () => log.write());
  assert.equal(second.backup.writtenBytes, 0);
  await live([second], 20_000, () => log.write());
  assert.notEqual(second.backup.writtenBytes, 0);
  await live([second], 6000);
  const ranges = await savedRanges(place);
  assert.match(ranges.join(), /^\d-401$/);
  assert.equal(first.bases + second.bases, 1);
});

test('after a pause in which its clocks stood still, a member moves no moment', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const paused = new SavedMember(place, log, 0, false);
  const other = new SavedMember(place, log, 1, false);
  const startMs = other.clock.unixMs();
  await live([paused, other], 5000, () => log.write());
  await live([other], 20_000, () => log.write());
  await live([paused, other], 10_000, () => log.write());
  const histories = await readCatalog(place, systemClock);
  for (const seconds of [4, 8, 15, 22, 28]) {
    const way = await planRestore(place, histories, { unixMs: startMs + seconds * 1000 });
    const index = way.last?.index ?? 0;
    assert.ok(Math.abs(index - seconds * 10) <= 2, `${seconds} s: ${index}`);
  }
});

test('a member whose clock is behind saves what nobody else does', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const other = new SavedMember(place, log, 1, false);
  other.clock.aheadMs = HOUR_MS;
  await live([other], 10_000, () => log.write());
  await live([new SavedMember(place, log, 0, false)], 30_000, () => log.write());
  assert.match((await savedRanges(place)).join(), /^\d+-(3[6-9]\d|400)$/);
});

test('what a member has no longer in its log is not missing if another one has saved it', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  log.write();
  const first = new SavedMember(place, log, 0, false);
  const second = new SavedMember(place, log, 1, false);
  await live([first, second], 5000, () => log.write());
  await live([second], 20_000, () => log.write());
  // It was given a leader's snapshot.
  first.firstIndex = log.entries.length;
  await live([first, second], 10_000, () => log.write());
  const [history] = await readCatalog(place, systemClock);
  for (const piece of history?.logs ?? []) {
    assert.equal((await readLogPart(place, piece)).lostFrom, undefined);
  }
  assert.equal(first.bases + second.bases, 1);
});

test('members that begin at once agree on one history, and nothing of it is missing', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  log.write(3);
  const first = new SavedMember(place, log, 0, false);
  // Until there is a leader each may take itself for the first follower.
  const second = new SavedMember(place, log, 0, false);
  second.clock.aheadMs = 50;
  await live([first, second], 400, () => log.write());
  second.rank = 1;
  await live([first, second], 3000, () => log.write());
  // The second one has begun the newer history. What is there must be enough whenever both end.
  for (let later = 0; later < 4; later++) {
    await live([first, second], 2500, () => log.write());
    const newest = (await savedRanges(place)).at(-1) ?? '';
    assert.match(newest, /^\d-\d+$/);
    assert.ok(log.entries.length - Number(newest.split('-')[1]) <= 50, newest);
  }
});

test('a place that is away is waited for', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  place.isAway = true;
  await live([member], 20_000, () => log.write());
  assert.match(member.backup.failure ?? '', /away/);
  assert.ok(member.backup.behindMs > 15_000);
  place.isAway = false;
  await live([member], 6000);
  assert.equal(member.backup.failure, undefined);
  const [range] = await savedRanges(place);
  assert.match(range ?? '', /^\d-250$/);
});

test('if the log was cut before the place came back, a new whole store follows the gap', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  place.isAway = true;
  await live([member], 20_000, () => log.write());
  member.firstIndex = 200;
  // What was read before may still be on its way.
  await live([member], 5000);
  place.isAway = false;
  await live([member], 10_000, () => log.write());
  await live([member], 40_000);
  const [ranges = ''] = await savedRanges(place);
  assert.match(ranges, /^\d-\d+,\d+-350$/);
  const check = { clock: systemClock, onRead: () => {} };
  const { damage, outages } = await findDamage(place, await readCatalog(place, systemClock), check);
  assert.deepEqual(damage, []);
  assert.match(
    outages.join(),
    /^between .* the backup could not be written: entries \d+ to \d+ were never/,
  );
});

test('entries that one member no longer has are left to another one, even if that takes it some seconds', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const first = new SavedMember(place, log, 0, false);
  const second = new SavedMember(place, log, 1, false);
  await live([first, second], 5000, () => log.write());
  place.isAway = true;
  await live([first, second], 60_000, () => log.write());
  first.firstIndex = 300;
  // What was read before may still be on its way.
  await live([first, second], 5000);
  place.isAway = false;
  await live([first], 5000, () => log.write());
  await live([first, second], 10_000, () => log.write());
  await live([first, second], 5000);
  assert.match((await savedRanges(place)).join(), /^\d+-800$/);
});

test('a time is refused if its writes were lost because the member was restarted before the place came back', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  place.isAway = true;
  await live([member], 20_000, () => log.write());
  member.firstIndex = 200;
  // What was read before may still be on its way.
  await live([member], 5000);
  const endMs = member.clock.unixMs();
  place.isAway = false;
  const again = new SavedMember(place, log);
  again.firstIndex = 200;
  again.clock.aheadMs = endMs;
  await live([again], 40_000, () => log.write());
  const histories = await readCatalog(place, systemClock);
  assert.equal(histories.length, 2);
  await assert.rejects(
    planRestore(place, histories, { unixMs: endMs - 10_000 }),
    /are missing in the backup/,
  );
  const [before = 0, after = 0] = await namedInstead(place, histories, endMs - 10_000);
  assert.ok(before > 0 && before <= 50, `${before}`);
  assert.ok(after >= 250, `${after}`);
  assert.ok(((await planRestore(place, histories, {})).last?.index ?? 0) > 250);
});

test('as long as the whole store is not there, the backup is behind, and a later start sees to it', async () => {
  const place = new MemoryPlace();
  place.takesBases = false;
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  await live([member], 60_000);
  assert.ok(member.backup.behindMs > 60_000);
  const check = { clock: systemClock, onRead: () => {} };
  const { damage } = await findDamage(place, await readCatalog(place, systemClock), check);
  assert.match(damage.join(), /^c1.* has no base: nothing of it can be restored$/);
  place.takesBases = true;
  const again = new SavedMember(place, log);
  await live([again], 40_000);
  assert.equal(again.bases, 1);
  assert.equal(again.backup.behindMs, 0);
});

test('a member that has lost the others does not begin a history with what it had before', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log, 1, false)], 10_000, () => log.write());
  const old = new SharedLog('a');
  old.write(30);
  const cutOff = new SavedMember(place, old, 0, false);
  cutOff.isUpToDate = false;
  await live([cutOff], 60_000);
  assert.equal((await savedRanges(place)).length, 1);
});

test('what was written while nobody looked at the clock counts as of when somebody did', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 5000, () => log.write());
  const later = new SavedMember(place, log);
  later.clock.aheadMs = 3_600_000;
  later.entriesAtOnce = 100;
  const startMs = later.clock.unixMs();
  log.write(1000);
  await live([later], 10_000);
  const [history] = await readCatalog(place, systemClock);
  const unseen = [...(history?.logs ?? [])].filter(({ index }) => index > 50);
  assert.ok(unseen.length >= 10);
  assert.ok(unseen.every(({ unixMs }) => unixMs >= startMs));
});

test('a member that starts again goes on where the backup ends', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 5000, () => log.write());
  const again = new SavedMember(place, log);
  await live([again], 5000, () => log.write());
  await live([again], 3000);
  const ranges = await savedRanges(place);
  assert.match(ranges.join(), /^\d-100$/);
  assert.equal(again.bases, 0);
});

test('a member whose store lost entries goes on where the backup ends', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  log.write(10);
  const earlier = { index: log.entries.length, unixMs: member.clock.unixMs() };
  const again = new SavedMember(place, log, 0, true, earlier);
  again.loseNewest(30);
  await live([again], 5000, () => log.write());
  await live([again], 3000);
  assert.match((await savedRanges(place)).join(), /^\d+-110$/);
});

test('a member that starts again saves once more what is in a damaged log', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 10_000, () => log.write());
  const damaged = [...place.files.keys()].findLast((name) => name.includes('/log-')) ?? '';
  place.files.set(damaged, Buffer.alloc(100));
  const again = new SavedMember(place, log);
  await live([again], 5000, () => log.write());
  await live([again], 3000);
  // Restores do not need the damaged log, and without it nothing is missing.
  assert.equal(again.bases, 1);
  place.files.delete(damaged);
  assert.match((await savedRanges(place)).join(), /^\d-150$/);
});

test('a member saves once more what is in a damaged log, also if another one writes on behind it', async () => {
  for (const rank of [0, 1]) {
    const place = new MemoryPlace();
    const log = new SharedLog('a');
    const other = new SavedMember(place, log, 1 - rank, false);
    await live([other], 10_000, () => log.write());
    const damaged = [...place.files.keys()].findLast((name) => name.includes('/log-')) ?? '';
    place.files.set(damaged, Buffer.alloc(100));
    const again = new SavedMember(place, log, rank, false);
    await live([other, again], 10_000, () => log.write());
    place.files.delete(damaged);
    assert.match((await savedRanges(place)).join(), /^\d+-(1[5-9]\d|200)$/);
  }
});

test('a disk that was put back begins a new history, also if the place fails once', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 10_000, () => log.write());
  const [history] = await readCatalog(place, systemClock);
  const newest = [...(history?.logs ?? [])].at(-1) ?? assert.fail();
  // Only the newest log tells that there was something else.
  const back = new SharedLog('b');
  back.entries.push(...log.entries.slice(0, newest.first));
  back.write(50);
  place.failingReads = 1;
  await live([new SavedMember(place, back)], 5000, () => back.write());
  assert.deepEqual(await savedLives(place), ['a', 'b']);
});

test('a member begins a new history if nothing can be read of the old one', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 10_000, () => log.write());
  for (const name of place.files.keys()) place.files.set(name, Buffer.alloc(100));
  await live([new SavedMember(place, log)], 10_000, () => log.write());
  assert.match((await savedRanges(place))[1] ?? '', /^\d+-1\d\d$/);
});

test('a member with another key begins no new history', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const [key, otherKey] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
  await live([new SavedMember(new EncryptedPlace(place, key), log)], 5000, () => log.write());
  const { size } = place.files;
  const other = new SavedMember(new EncryptedPlace(place, otherKey), log);
  await live([other], 10_000, () => log.write());
  assert.equal(place.files.size, size);
  assert.match(other.backup.failure ?? '', /is encrypted with another key$/);
});

test('a restored cluster begins a history of its own beside the old one', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 5000, () => log.write());
  const restored = new SharedLog('b');
  restored.write(60);
  const member = new SavedMember(place, restored);
  await live([member], 5000, () => restored.write());
  await live([member], 3000);
  const ranges = await savedRanges(place);
  assert.equal(ranges.length, 2);
  assert.match(ranges[1] ?? '', /^\d+-110$/);
});

test('what was there before a start counts as of the time when it was written', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 5000, () => log.write());
  log.write(10);
  const endMs = 2_000_000;
  const again = new SavedMember(place, log, 0, true, { index: 60, unixMs: endMs });
  again.clock.aheadMs = 3_600_000;
  log.write(1);
  await live([again], 5000);
  const way = await planRestore(place, await readCatalog(place, systemClock), { unixMs: endMs });
  assert.equal(way.last?.index, 60);
});

test('a restored cluster of several members is saved at once, although the old one went farther', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  await live([new SavedMember(place, log)], 10_000, () => log.write());
  const restored = new SharedLog('b');
  restored.write(5);
  const members = [
    new SavedMember(place, restored, 0, false),
    new SavedMember(place, restored, 1, false),
  ];
  await live(members, 5000, () => restored.write());
  const ranges = await savedRanges(place);
  assert.equal(ranges.length, 2);
  assert.match(ranges[1] ?? '', /^\d+-[345]\d$/);
});

test('a cluster in which nothing happens is not saved again and again', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  await live([member], 5000);
  assert.equal(member.bases, 1);
  member.clock.advance(HOUR_MS);
  await live([member], 10_000);
  assert.ok(member.bases <= 2, `${member.bases} bases in ten seconds`);
});

test('a cluster is not saved again and again if its last write came between a log and a whole store', async () => {
  const log = new SharedLog('a');
  const member = new SavedMember(new MemoryPlace(), log);
  await live([member], 5000, () => log.write());
  member.clock.advance(3_600_000);
  const endMs = member.clock.nowMs() + 2300;
  await live([member], 10_000, () => {
    if (member.clock.nowMs() < endMs) log.write();
  });
  const { bases } = member;
  member.clock.advance(3_600_000);
  await live([member], 5000);
  assert.ok(member.bases <= bases + 1, `${member.bases - bases} whole stores`);
});

test('no entry is missing between the logs before a base and those after it', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log, 1, false);
  await live([member], 10_000, () => log.write());
  await live([member], 5000);
  member.clock.advance(HOUR_MS - 5000);
  await live([member], 30_000, () => log.write());
  await live([member], 5000);
  const { damage } = await findDamage(place, await readCatalog(place, systemClock), check);
  assert.deepEqual([member.bases, damage], [2, []]);
});

test('no entry of a cluster of one is missing, whenever the base is saved', async () => {
  let holes = 0;
  for (let shift = 0; shift < 3; shift++) {
    const place = new MemoryPlace();
    const log = new SharedLog('a');
    const member = new SavedMember(place, log);
    await live([member], 5000, () => log.write());
    await live([member], 5000);
    member.clock.advance(HOUR_MS - 50_000);
    await live([member], 42_000 + shift * 9000, () => log.write());
    await live([member], 5000);
    const { damage } = await findDamage(place, await readCatalog(place, systemClock), check);
    holes += damage.length;
  }
  assert.equal(holes, 0);
});

test('a cluster does not write into the history of another one that has begun there', async () => {
  const place = new MemoryPlace();
  const [old, restored] = ['a', 'b'].map((life) => new SharedLog(life));
  assert.ok(old !== undefined && restored !== undefined);
  const member = new SavedMember(place, old, 0, false);
  await live([member], 5000, () => old.write());
  const next = new SavedMember(place, restored);
  next.clock.aheadMs = 60_000;
  await live([next], 5000, () => restored.write());
  await live([member, next], 60_000, () => old.write());
  for (const lives of await savedLives(place)) assert.equal(lives.length, 1, lives);
});

test('a base for which the place takes nothing more is closed, and saved later', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  place.isHanging = true;
  await live([member], 10_000, () => log.write());
  assert.deepEqual([member.bases, member.openBases], [1, 1]);
  member.clock.advance(1_200_000);
  await live([member], 1000);
  assert.equal(member.openBases, 0);
  place.isHanging = false;
  await live([member], 40_000, () => log.write());
  await live([member], 5000);
  assert.deepEqual([member.bases, member.openBases], [2, 0]);
  assert.match((await savedRanges(place)).join(), /-500$/);
});

test('a time is refused if a restart has lost what was written by then, and times that can be had are named', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  place.isAway = true;
  await live([member], 60_000, () => log.write());
  const endMs = member.clock.unixMs();
  const last = log.entries.length;
  place.isAway = false;
  const again = new SavedMember(place, log, 0, true, { index: last, unixMs: endMs });
  again.clock.aheadMs = endMs;
  await live([again], 5000, () => log.write());
  const histories = await readCatalog(place, systemClock);
  const [before, after] = await namedInstead(place, histories, endMs - 5000);
  const offMs = endMs + 500_000;
  assert.equal((await planRestore(place, histories, { unixMs: offMs })).last?.index, last);
  assert.ok((before ?? last) <= 50);
  assert.equal(after, last);
});

test('a time is refused if the member that saves the writes was cut off then', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log, 0, false);
  const startMs = member.clock.unixMs();
  await live([member], 5000, () => log.write());
  place.isAway = true;
  await live([member], 3000, () => log.write());
  member.cutOff(true);
  await live([member], 30_000, () => log.write());
  member.cutOff(false);
  await live([member], 3000, () => log.write());
  place.isAway = false;
  await live([member], 5000, () => log.write());
  const histories = await readCatalog(place, systemClock);
  const lastAt = async (seconds: number): Promise<number | undefined> =>
    (await planRestore(place, histories, { unixMs: startMs + seconds * 1000 })).last?.index;
  await assert.rejects(lastAt(30), /nobody recorded their times/);
  for (const seconds of [7, 40]) {
    const index = (await lastAt(seconds)) ?? 0;
    assert.ok(Math.abs(index - seconds * 10) <= 2, `${seconds} s: ${index}`);
  }
});

test('a cluster that was off for a night, or idle, has the same state at every time of it', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log);
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  const offMs = member.clock.unixMs();
  const again = new SavedMember(place, log, 0, true, { index: 50, unixMs: offMs });
  again.clock.aheadMs = 8 * 3_600_000;
  await live([again], 1000);
  again.clock.advance(3_600_000);
  await live([again], 5000, () => log.write());
  const histories = await readCatalog(place, systemClock);
  for (const hours of [3, 8.5]) {
    const way = await planRestore(place, histories, { unixMs: offMs + hours * 3_600_000 });
    assert.equal(way.last?.index, 50);
  }
});

test('several members that were off for a night have the same state at every time of it, although their last writes were saved later', async () => {
  const place = new MemoryPlace();
  const log = new SharedLog('a');
  const member = new SavedMember(place, log, 0, false);
  await live([member], 5000, () => log.write());
  const index = log.entries.length;
  const offMs = member.clock.unixMs();
  const again = new SavedMember(place, log, 0, false, { index, unixMs: offMs });
  again.clock.aheadMs = offMs + 8 * 3_600_000;
  again.isUpToDate = false;
  await live([again], 500);
  log.elect();
  again.isUpToDate = true;
  await live([again], 3000);
  await live([again], 5000, () => log.write());
  const histories = await readCatalog(place, systemClock);
  const way = await planRestore(place, histories, { unixMs: offMs + 3 * 3_600_000 });
  assert.equal(way.last?.index, index);
});
