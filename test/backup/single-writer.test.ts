/** Two clusters at one backup location. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import test from 'node:test';
import { expiredFiles, expiredPlainFiles } from '../../src/backup/expired.js';
import {
  type BackupStorage,
  type Provenance,
  planRestore,
  readCatalog,
  writeMark,
} from '../../src/backup/index.js';
import { writeLineage } from '../../src/backup/lineage.js';
import { EncryptedStorage } from '../../src/backup/storage/encrypted.js';
import { systemClock } from '../../src/base/clock.js';
import { findingsOf } from '../findings/backup-findings.js';
import { HOUR_MS, saveBase } from './saved-hours.js';
import { live, MemoryStorage, SavedMember, SharedLog, TAKE_OVER_MS } from './saved-member.js';

/** Until a cluster that was refused has asked again, and has had no answer. */
const SECOND_TRY_MS = 30_000 + 2 * TAKE_OVER_MS;
let startedMs = 0;

function logOf(id: string, writes: number, provenance: Provenance, ...ancestors: string[]) {
  const log = new SharedLog(id);
  Object.assign(log, { provenance, timeline: { id, ancestors } });
  log.write(writes);
  return log;
}

/** Its clock is later than those of all earlier members. */
function start(storage: BackupStorage, log: SharedLog): SavedMember {
  startedMs += HOUR_MS / 10;
  return new SavedMember(storage, log, 0, true, undefined, startedMs);
}

/** A cluster that has saved 20 writes, and the log of a copy with 3. */
async function withCopy(provenance: Provenance = 'restored') {
  const storage = new MemoryStorage();
  const log = logOf('aa', 20, 'bootstrapped');
  const original = start(storage, log);
  await live([original], 3000);
  return { storage, log, original, copyLog: logOf('bb', 3, provenance, 'aa') };
}

/** The number of writes that a restore gives. */
async function restored(storage: BackupStorage, unixMs?: number): Promise<number | undefined> {
  const timelines = await readCatalog(storage, systemClock);
  return (await planRestore(storage, timelines, { unixMs })).last?.index;
}

async function acceptNewest(storage: BackupStorage): Promise<void> {
  const { cluster, name } = (await readCatalog(storage, systemClock)).at(-1) ?? assert.fail();
  await writeMark(storage, { cluster, timeline: name }, { id: '', kind: 'chosen' });
}

for (const provenance of ['restored', 'unattended', 'promoted', 'unknown'] as const) {
  for (const isBusy of [false, true]) {
    test(`a copy saves nothing while its original runs: ${provenance}, busy: ${isBusy}`, async () => {
      const { storage, log, original, copyLog } = await withCopy(provenance);
      const copy = start(storage, copyLog);
      await live([original, copy], SECOND_TRY_MS, () => {
        copyLog.write();
        if (isBusy && original.clock.nowMs() % 1000 === 0) log.write();
      });
      await live([original, copy], 3000);
      assert.deepEqual(
        [copy.backup.writtenBytes, await restored(storage)],
        [0, log.entries.length],
      );
      assert.match(copy.backup.conflict ?? '', /^another running cluster saves timeline/);
      assert.deepEqual(findingsOf(original.backup), []);
      const questions = [...storage.files.keys()].filter((name) => name.includes('/who-'));
      assert.ok(questions.length <= 2, questions.join());
    });
  }
}

test('a question stays valid when the cluster gets its id', async () => {
  const { storage, copyLog } = await withCopy();
  const { timeline } = copyLog;
  const copy = start(storage, Object.assign(copyLog, { timeline: { id: '', ancestors: ['aa'] } }));
  await live([copy], 8000);
  copyLog.timeline = timeline;
  await live([copy], TAKE_OVER_MS - 8000);
  const questions = [...storage.files.keys()].filter((name) => name.includes('/who-'));
  assert.deepEqual([await restored(storage), questions], [3, []]);
});

test('a copy with another cluster id saves nothing either', async () => {
  const { storage, original, copyLog } = await withCopy();
  const copy = new SavedMember(storage, Object.assign(copyLog, { cluster: 'c2' }));
  await live([original, copy], SECOND_TRY_MS);
  assert.deepEqual([copy.backup.writtenBytes, findingsOf(copy.backup)[0]], [0, 'backup_conflict']);
});

test('nor a copy of the disk, which has the same timeline id', async () => {
  const { storage, log, original } = await withCopy();
  const clone = start(storage, logOf('aa', 10, log.provenance));
  await live([original, clone], SECOND_TRY_MS);
  assert.deepEqual([clone.backup.writtenBytes, await restored(storage)], [0, 20]);
});

for (const first of ['the original', 'the copy']) {
  test(`a copy of an idle member's disk is noticed, and a restore does not choose, if ${first} writes first`, async () => {
    const { storage, log, original } = await withCopy();
    const cloned = Object.assign(logOf('aa', 0, log.provenance), { revision: log.revision });
    cloned.entries.push(...log.entries);
    const members = [original, start(storage, cloned)];
    await live(members, 3000);
    // The copy's entries differ from here on.
    const writes = [() => log.write(), () => cloned.elect()];
    for (const write of first === 'the copy' ? writes.toReversed() : writes) {
      write();
      await live(members, 3000);
    }
    await live(members, SECOND_TRY_MS, () => cloned.elect());
    assert.ok(members.some(({ backup }) => backup.conflict !== undefined));
    assert.equal((await readCatalog(storage, systemClock)).length, 2);
    await assert.rejects(restored(storage), /two clusters have gone on/);
  });
}

test('so is one that writes before its original has written anything since its start', async () => {
  const { storage, log } = await withCopy();
  const cloned = Object.assign(logOf('aa', 0, log.provenance), { revision: log.revision });
  cloned.entries.push(...log.entries);
  const members = [start(storage, log), start(storage, cloned)];
  await live(members, 1000);
  cloned.elect();
  await live(members, 1000);
  log.write();
  await live(members, SECOND_TRY_MS);
  await assert.rejects(restored(storage), /two clusters have gone on/);
});

test('a cluster that is restored after a loss takes over without a conflict, also beside a member without a quorum', async () => {
  const { storage, original, copyLog } = await withCopy();
  original.cutOff(true);
  const copy = start(storage, copyLog);
  await live([original, copy], TAKE_OVER_MS);
  assert.deepEqual([await restored(storage), findingsOf(copy.backup)], [3, []]);
});

for (const isRestarted of [false, true]) {
  test(`a copy that outlives its original is not taken for its restore; restarted: ${isRestarted}`, async () => {
    const { storage, original, copyLog } = await withCopy();
    const first = start(storage, copyLog);
    await live([original, first], TAKE_OVER_MS);
    const copy = isRestarted ? start(storage, copyLog) : first;
    await live([copy], SECOND_TRY_MS);
    await assert.rejects(
      restored(storage),
      /--history=\S+ \(up to revision 21 .* or --history=\S+ \(up to revision 4 /,
    );
    assert.equal(await restored(storage, original.clock.unixMs()), 20);
    assert.match(copy.backup.conflict ?? '', /run: etcdutl backup accept memory: --history=\S+Z$/);
    await acceptNewest(storage);
    await live([copy], 11_000);
    assert.deepEqual([await restored(storage), findingsOf(copy.backup)], [3, []]);
  });
}

for (const absence of ['down', 'paused']) {
  test(`an original that was ${absence} takes its backup back once, and a restore does not choose`, async () => {
    const { storage, log, original: before, copyLog } = await withCopy();
    const copy = start(storage, copyLog);
    await live([copy], TAKE_OVER_MS);
    const copiedUnixMs = copy.clock.unixMs();
    const original = absence === 'down' ? start(storage, log) : before;
    original.clock.aheadMs = startedMs + HOUR_MS / 20;
    await live([original, copy], SECOND_TRY_MS);
    assert.deepEqual(
      [await restored(storage), findingsOf(copy.backup)],
      [3, []],
      'not without a write',
    );
    log.write();
    await live([original, copy], SECOND_TRY_MS, () => copyLog.write());
    assert.equal((await readCatalog(storage, systemClock)).length, 3);
    assert.deepEqual(findingsOf(original.backup), ['backup_conflict']);
    assert.match(copy.backup.conflict ?? '', /^another running cluster saves timeline/);
    await assert.rejects(restored(storage), /two clusters have gone on from the same data/);

    await acceptNewest(storage);
    await live([original, copy], 11_000);
    assert.deepEqual([await restored(storage), findingsOf(original.backup)], [21, []]);
    await assert.rejects(restored(storage, copiedUnixMs), /two clusters have gone on/);
  });
}

test('a lost machine that boots again does not take the backup for the writes that it had not saved', async () => {
  const { storage, log, copyLog } = await withCopy();
  log.write(2);
  const successor = start(storage, copyLog);
  await live([successor], TAKE_OVER_MS);
  const lost = new SavedMember(storage, log, 0, true, { index: 22, unixMs: startedMs }, startedMs);
  log.elect();
  await live([lost, successor], SECOND_TRY_MS);
  assert.deepEqual(
    [lost.backup.writtenBytes, await restored(storage), findingsOf(successor.backup)],
    [0, 3, []],
  );
});

test('an original that returns does not displace the cluster that the operator has chosen', async () => {
  const { storage, log, copyLog } = await withCopy();
  const copy = start(storage, copyLog);
  await live([copy], TAKE_OVER_MS);
  await acceptNewest(storage);
  const original = start(storage, log);
  log.write();
  await live([original, copy], SECOND_TRY_MS);
  assert.deepEqual([original.backup.writtenBytes, await restored(storage)], [0, 3]);
});

test('a restore from one side ends the dispute', async () => {
  const { storage, log, copyLog } = await withCopy();
  for (const each of [copyLog, log, logOf('cc', 7, 'restored', 'aa')])
    await live([start(storage, each)], TAKE_OVER_MS);
  assert.equal(await restored(storage), 7);
});

const RETENTION = { retentionMs: HOUR_MS, baseIntervalMs: HOUR_MS };
const timelineOf = (day: number): string => `2026122${day}T000000.000Z`;

async function saveDay(storage: BackupStorage, day: number): Promise<void> {
  for (let hour = 0; hour < 5; hour++)
    await saveBase(storage, (day * 24 + hour) * 60, timelineOf(day));
}

const daysOf = async (groups: AsyncIterable<readonly string[]>): Promise<string[]> => [
  ...new Set(
    (await Array.fromAsync(groups)).flat().map((name) => name.charAt('c1/2026122'.length)),
  ),
];

test("a rival does not expire the other's files until it is chosen", async () => {
  const storage = new MemoryStorage();
  for (const day of [1, 2]) await saveDay(storage, day);
  await writeMark(storage, { cluster: 'c1', timeline: timelineOf(2) }, { id: 'bb', kind: 'rival' });
  assert.deepEqual(await daysOf(expiredFiles(storage, 'c1', systemClock, RETENTION)), ['2']);
  await acceptNewest(storage);
  assert.deepEqual(await daysOf(expiredFiles(storage, 'c1', systemClock, RETENTION)), ['1', '2']);
});

const plainNames = ({ files }: MemoryStorage): string[] =>
  [...files.keys()].filter((name) => !name.endsWith('.enc'));

for (const cluster of ['c1', 'c2']) {
  test(`a member of ${cluster} without a key writes nothing beside the encrypted backup of c1`, async () => {
    const storage = new MemoryStorage();
    const log = logOf('aa', 20, 'bootstrapped');
    await live([start(new EncryptedStorage(storage, randomBytes(32)), log)], 3000);
    const member = start(storage, Object.assign(log, { cluster }));
    await live([member], SECOND_TRY_MS, () => log.write());
    assert.deepEqual(plainNames(storage), []);
    assert.match(member.backup.failure ?? '', /restart it with --backup-encryption-key-file/);
    assert.equal(findingsOf(member.backup)[0], 'backup_failing');
  });
}

test('when encryption is turned on, the members that still lack the key stop writing', async () => {
  const { storage, log, original } = await withCopy();
  const members = [original, start(new EncryptedStorage(storage, randomBytes(32)), log)];
  await live(members, 13_000, () => log.write());
  const before = plainNames(storage);
  original.clock.aheadMs += 2 * HOUR_MS;
  await live(members, 13_000, () => log.write());
  assert.deepEqual(
    [plainNames(storage), findingsOf(original.backup)],
    [before, ['backup_failing']],
  );
});

test('the plain files of its own lineage expire with the first encrypted ones', async () => {
  const storage = new MemoryStorage();
  const encrypted = new EncryptedStorage(storage, randomBytes(32));
  for (const [day, root, part] of [
    [1, 1, storage],
    [2, 2, storage],
    [3, 2, encrypted],
  ] as const) {
    await writeLineage(
      part,
      { cluster: 'c1', timeline: timelineOf(day) },
      { root: timelineOf(root), kind: 'main' },
    );
    await saveDay(part, day);
  }
  const newest = { cluster: 'c1', timeline: timelineOf(3) };
  assert.deepEqual(await daysOf(expiredPlainFiles(encrypted, newest, systemClock)), ['2']);
});
