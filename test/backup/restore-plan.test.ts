import assert from 'node:assert/strict';
import test from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { namedFile, parseFileName } from '../../src/backup/file-names.js';
import {
  type BackupStorage,
  type Moment,
  planRestore,
  readCatalog,
  readSegment,
} from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import {
  HOUR_MS,
  midnightMs,
  positionAt,
  saveBase,
  savedHours,
  saveSegment,
} from './saved-hours.js';
import { MemoryStorage } from './saved-member.js';

const LATER = '20261217T030000.000Z';

const timeText = (unixMs: number): string => new Date(unixMs).toISOString().slice(11, 16);

/** The full backup, the segments and the last entry that lead to a moment, or why none do. */
async function way(storage: BackupStorage, moment: Moment): Promise<string> {
  try {
    const found = await planRestore(storage, await readCatalog(storage, systemClock), moment);
    const segments = found.segments.map(({ first, index }) => `${first}-${index}`);
    const last = found.last === undefined ? [] : [`to ${found.last.index}`];
    const next = found.nextUnixMs === undefined ? [] : [`until ${timeText(found.nextUnixMs)}`];
    const late = found.isLate ? ['late', ...next] : [];
    return [found.full.index, ...segments, ...last, ...late].join(' ');
  } catch (error) {
    return (error as Error).message;
  }
}

const at = (hours: number): Moment => ({ unixMs: midnightMs + hours * HOUR_MS });

test('a moment is led to by the nearest full backup, and the segments up to the one that passes it', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 6);
  assert.equal(await way(storage, at(2.5)), '120 121-180 to 150');
  assert.equal(await way(storage, at(3.5)), '120 121-180 181-240 to 210');
  assert.equal(await way(storage, at(2)), '120 to 120');
  assert.equal(await way(storage, { revision: 61 }), '0 1-60');
  assert.equal(await way(storage, {}), '240 241-300 301-360 to 360');
  assert.equal(await way(storage, at(9)), '240 241-300 301-360 to 360 late');
});

test('what a backup does not have is told with what it has', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 6, 3);
  assert.match(
    await way(storage, { revision: 200 }),
    /nearest ones are revision 181 at 2026-12-17T03:00:00.000Z, then revision 241 at/,
  );
  assert.match(await way(storage, { revision: 400 }), /nearest ones are revision 361 at \S+$/);
  assert.match(await way(storage, at(-1)), /begins with revision 1 at 2026-12-17T00:00/);
  assert.match(
    await way(storage, at(3.5)),
    /writes between 2026-12-17T03:00:00.000Z and 2026-12-17T04:00:00/,
  );
  assert.equal(await way(storage, at(3)), '120 121-180 to 180');
});

test('the newest state is never an older one because something is missing', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 6);
  for (const name of storage.files.keys())
    if (name.includes('/log-0000000000000241-')) storage.files.delete(name);
  const refusal = await way(storage, {});
  assert.match(
    refusal,
    /has writes up to 2026-12-17T06:00:00.000Z, but files that lead to them are missing/,
  );
  const [, instead = ''] = /add --at=(\S+)$/.exec(refusal) ?? [];
  assert.equal(await way(storage, { unixMs: Date.parse(instead) }), '240 to 240');
});

test('a member that was cut off, and saves the log again with later times, moves no moment', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  for (const first of [1, 21, 41]) await saveSegment(storage, first, first + 19);
  await saveSegment(storage, 1, 60, () => midnightMs + 2 * HOUR_MS);
  assert.match(await way(storage, { unixMs: positionAt(30).unixMs }), / to 30$/);
});

test('writes made while the first full backup was begun can be restored by their time', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0, undefined, positionAt(21).unixMs);
  await saveSegment(storage, 1, 20);
  assert.equal(await way(storage, {}), '0 1-20 to 20');
  assert.equal(await way(storage, { unixMs: positionAt(20).unixMs }), '0 1-20 to 20');
});

test('a time that occurred twice is refused, and both revisions are named', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  await saveSegment(storage, 1, 20);
  await saveSegment(storage, 21, 40, (index) => positionAt(index).unixMs + HOUR_MS);
  await saveSegment(storage, 41, 50);
  await saveSegment(storage, 51, 60);
  const refusal = await way(storage, { unixMs: positionAt(55).unixMs });
  assert.match(refusal, /first with revision 21 at .*T00:20.*, then with revision 56 at .*T00:55/);
  assert.match(await way(storage, { unixMs: positionAt(15).unixMs }), / to 15$/);
  assert.match(await way(storage, {}), / to 60$/);
});

test('the revision chooses between the states of such a time', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  await saveSegment(storage, 1, 20);
  await saveSegment(storage, 21, 40, (index) => positionAt(index).unixMs + HOUR_MS);
  await saveSegment(storage, 41, 60);
  const { unixMs } = positionAt(60);
  assert.match(await way(storage, { unixMs, expectedRevision: 61 }), / to 60$/);
  assert.match(await way(storage, { unixMs, expectedRevision: 21 }), / to 20$/);
  assert.match(await way(storage, { unixMs, expectedRevision: 30 }), /occurred twice/);
});

for (const hours of [-1, 0.1]) {
  test(`the revision chooses a state whose file names a lower one, and the hour ${hours}`, async () => {
    const storage = new MemoryStorage();
    await saveBase(storage, 0);
    await saveSegment(storage, 1, 20);
    const unixMs = midnightMs + hours * HOUR_MS;
    await saveSegment(storage, 21, 40, () => unixMs);
    const first = hours < 0 ? 'before the backup began' : 'with revision 7 at \\S+';
    assert.match(await way(storage, { unixMs }), RegExp(`first ${first}, then with revision 41`));
    assert.match(await way(storage, { unixMs, expectedRevision: 45 }), / to 40$/);
  });
}

test('a time at which a log ended is refused as well if it occurred again', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  await saveSegment(storage, 1, 60);
  const timeOf = (index: number): number => positionAt(index).unixMs - HOUR_MS;
  await saveSegment(storage, 61, 90, timeOf);
  await saveSegment(storage, 91, 180, timeOf);
  const moment = { unixMs: positionAt(60).unixMs };
  assert.match(
    await way(storage, moment),
    /first with revision 61 at .*, then with revision 121 at/,
  );
  assert.match(await way(storage, { ...moment, expectedRevision: 61 }), / to 60$/);
});

/** Two hours, and then two of a cluster that was restored on a machine with a wrong clock. */
async function savedAndRestored(behindMs: number): Promise<BackupStorage> {
  const storage = new MemoryStorage();
  await savedHours(storage, 2);
  const timeOf = (index: number): number => positionAt(index).unixMs - behindMs;
  await saveBase(storage, 180, LATER, timeOf(180));
  await saveSegment(storage, 181, 300, timeOf, LATER);
  return storage;
}

test('a time is refused, too, if a restored cluster had it again because its clock was behind', async () => {
  const storage = await savedAndRestored(2 * HOUR_MS);
  for (const [hours, first, second] of [
    [1.5, 91, 211],
    [2, 121, 241],
  ] as const) {
    const refusal = await way(storage, at(hours));
    assert.match(refusal, new RegExp(`first with revision ${first} at .* revision ${second} at `));
  }
  assert.equal(await way(storage, { ...at(1.5), expectedRevision: 91 }), '0 1-60 61-120 to 90');
  assert.equal(await way(storage, { ...at(1.5), expectedRevision: 211 }), '180 181-300 to 210');
  assert.equal(await way(storage, at(0.5)), '0 1-60 to 30');
  assert.equal(await way(storage, at(2.5)), '180 181-300 to 270');
  assert.match(await way(storage, {}), / to 300$/);
});

test('but not if that clock was behind by years', async () => {
  const storage = await savedAndRestored(10_000 * HOUR_MS);
  assert.equal(await way(storage, at(1.5)), '0 1-60 61-120 to 90');
  assert.match(await way(storage, {}), / to 300$/);
});

test('of writes that were lost in an outage, the times are named before and after which there is a state', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  await saveSegment(storage, 1, 20);
  await saveSegment(storage, 41, 45, undefined, undefined, 21);
  assert.match(await way(storage, at(0.5)), /writes after \S+T00:20:00.000Z are missing/);
  await saveSegment(storage, 46, 60);
  await saveBase(storage, 50);
  assert.match(await way(storage, at(0.5)), /between \S+T00:20:00.000Z and \S+T00:50:00.000Z are/);
  assert.equal(await way(storage, { unixMs: positionAt(20).unixMs }), '0 1-20 to 20');
  assert.equal(await way(storage, { unixMs: positionAt(50).unixMs }), '50 to 50');
});

test('a time before a cluster was saved again gives the last state before, and tells until when writes may be missing', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 2);
  await saveSegment(storage, 180, 185, undefined, LATER);
  assert.equal(await way(storage, at(2.5)), '0 1-60 61-120 to 120 late until 03:05');
  await saveBase(storage, 190, LATER);
  await saveSegment(storage, 186, 240, undefined, LATER);
  assert.equal(await way(storage, at(2.5)), '0 1-60 61-120 to 120 late until 03:10');
  assert.equal(await way(storage, at(5)), '190 186-240 to 240 late');
});

test('an outage is reported even if the log that records it is damaged or gone', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 2);
  const { name } = await saveSegment(storage, 180, 185, undefined, LATER, 121);
  await saveBase(storage, 190, LATER);
  await saveSegment(storage, 186, 240, undefined, LATER);
  assert.match(
    await way(storage, at(2.5)),
    /writes between \S+T02:00:00.000Z and \S+T03:10:00.000Z/,
  );
  storage.files.set(name, Buffer.alloc(100));
  assert.equal(await way(storage, at(2.5)), '0 1-60 61-120 to 120 late until 03:10');
  storage.files.delete(name);
  assert.equal(await way(storage, at(2.5)), '0 1-60 61-120 to 120 late until 03:10');
});

test('a log with a wrong time makes no time doubtful that others tell exactly', async () => {
  for (const years of [1, -11]) {
    const storage = new MemoryStorage();
    await saveBase(storage, 0);
    for (let hour = 0; hour < 64; hour++) {
      const aheadMs = hour === 24 ? years * 365 * 24 * HOUR_MS : 0;
      // Later, the clock is set back by two hours.
      const backMs = hour < 60 ? 0 : 2 * HOUR_MS;
      const first = hour * 60 + 1;
      const timeOf = (index: number): number => positionAt(index).unixMs + aheadMs - backMs;
      await saveSegment(storage, first, first + 59, timeOf);
    }
    assert.match(await way(storage, at(10.5)), / to 630$/);
    assert.match(await way(storage, at(55.5)), / to 3330$/);
    assert.match(
      await way(storage, at(59.5)),
      /first with revision 3571 at .*, then with revision 3691/,
    );
  }
});

test('a new timeline without a full backup hides neither its writes nor what was before', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 2);
  await saveSegment(storage, 121, 130, undefined, '20261217T020000.000Z');
  const refusal = await way(storage, {});
  assert.match(
    refusal,
    /has writes up to 2026-12-17T02:10:00.000Z, but files that lead to them are missing/,
  );
  const [, instead = ''] = /add --at=(\S+)$/.exec(refusal) ?? [];
  assert.equal(await way(storage, { unixMs: Date.parse(instead) }), '0 1-60 61-120 to 120');
});

test('a log of an early build is read, but does not tell when its first writes were made', async () => {
  const storage = new MemoryStorage();
  await saveBase(storage, 0);
  const file = await saveSegment(storage, 1, 60);
  const records = gunzipSync(storage.files.get(file.name) ?? assert.fail());
  // The first record, of the log's origin, did not exist.
  const originBytes = 25 + `${file.cluster}/${file.timeline}`.length;
  const content = gzipSync(records.subarray(originBytes));
  storage.files.clear();
  await saveBase(storage, 0);
  const { name } = namedFile({ ...file, sizeBytes: content.length });
  await storage.write(name, [content], content.length);
  assert.equal(await way(storage, at(0.5)), '0 1-60 to 30');
  assert.match(await way(storage, at(0.51)), /nobody recorded their times: use one of these two/);
});

test('a log under the name of another time, index, timeline or size is refused', async () => {
  const storage = new MemoryStorage();
  const { name } = await saveSegment(storage, 1, 60);
  const content = storage.files.get(name) ?? assert.fail();
  const others = [
    name.replace('T010000.000Z', 'T010000.001Z'),
    name.replace('log-0000000000000001', 'log-0000000000000002'),
    name.replace('20261217T000000', '20261217T000001'),
    name.replace(/\d+\.gz$/, '9.gz'),
  ];
  for (const other of others) {
    const file = parseFileName(other) ?? assert.fail();
    storage.files.set(other, content);
    await assert.rejects(readSegment(storage, file), /does not hold what its name says/);
  }
  await readSegment(storage, parseFileName(name) ?? assert.fail());
});
