import assert from 'node:assert/strict';
import test from 'node:test';
import { listFullBackups } from '../../src/backup/catalog.js';
import { expiredFiles } from '../../src/backup/expired.js';
import { namedFile, parseFileName } from '../../src/backup/file-names.js';
import { FullBackupWriter } from '../../src/backup/full-backup-writer.js';
import {
  type BackupStorage,
  planRestore,
  type RestorePlan,
  readCatalog,
} from '../../src/backup/index.js';
import { KnownFiles } from '../../src/backup/known-files.js';
import { EncryptedStorage } from '../../src/backup/storage/encrypted.js';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { Scope } from '../../src/base/scope.js';
import { until } from '../support/wait.js';
import { HOUR_MS, midnightMs, positionAt, savedHours } from './saved-hours.js';
import { MemoryStorage } from './saved-member.js';

const BASE_INTERVAL_MS = 2 * HOUR_MS;

async function expired(storage: BackupStorage, retentionMs: number): Promise<string[]> {
  const options = { retentionMs, baseIntervalMs: BASE_INTERVAL_MS };
  const all: string[] = [];
  for await (const names of expiredFiles(storage, 'c1', systemClock, options)) all.push(...names);
  return all;
}

async function removedAfter(hours: number): Promise<string[]> {
  const storage = new MemoryStorage();
  await savedHours(storage, hours);
  const removed = (await expired(storage, 1.5 * HOUR_MS)).map(parseFileName);
  return removed.map((file) => `${file?.kind} ${file?.index}`).sort();
}

test('only what no moment within the retention needs is removed', async () => {
  // The newest full backup is of eight o'clock, and one interval more than the retention is kept.
  assert.deepEqual(await removedAfter(10), [
    'full 0',
    'full 120',
    'segment 120',
    'segment 180',
    'segment 240',
    'segment 60',
  ]);
  assert.deepEqual(await removedAfter(2), []);
});

test('a member removes what has expired after its start', async () => {
  const storage = new MemoryStorage();
  await savedHours(storage, 10);
  const clock = new Scope({ ...systemClock, unixMs: () => midnightMs + 9 * HOUR_MS });
  const known = new KnownFiles({ storage, cluster: 'c1', clock, logger: silentLogger });
  await known.refresh(async () => undefined);
  const openImage = (): never => assert.fail('no base is due');
  const writer = new FullBackupWriter(
    { baseIntervalMs: BASE_INTERVAL_MS, retentionMs: 1.5 * HOUR_MS },
    {
      storage,
      source: { cluster: 'c1', openImage },
      known,
      ownLineage: { writeAgain: openImage },
      segments: { savedIndex: 0 },
      clock,
      logger: silentLogger,
    },
  );
  const { size } = storage.files;
  writer.saveIfDue();
  await until(() => storage.files.size === size - 6);
  await writer.whenIdle();
  assert.equal(writer.failure, undefined);
});

test('full backups are found behind many segments, also if their files are encrypted', async () => {
  const files = new MemoryStorage();
  const at = { cluster: 'c1', timeline: '20261217T000000.000Z', sizeBytes: 0 };
  const save = (kind: 'full' | 'segment', directory: number, index: number): void => {
    const { name } = namedFile({ ...at, ...positionAt(index), kind, directory, first: index });
    files.files.set(`${name}.enc`, Buffer.alloc(0));
  };
  for (const directory of [0, 1500]) {
    save('full', directory, directory);
    for (let index = directory + 1; index <= directory + 1500; index++)
      save('segment', directory, index);
  }
  const found: number[] = [];
  const storage = new EncryptedStorage(files, Buffer.alloc(32));
  for await (const { index } of listFullBackups(storage, systemClock)) found.push(index);
  assert.deepEqual(found, [0, 1500]);
});

test('a clock that is wrong after each start deletes nothing that is needed', async () => {
  const storage = new MemoryStorage();
  const at = {
    kind: 'full',
    cluster: 'c1',
    timeline: '20261217T000000.000Z',
    sizeBytes: 0,
  } as const;
  const save = (index: number, unixMs: number): void => {
    const { name } = namedFile({
      ...at,
      directory: index,
      first: index,
      index,
      revision: index,
      unixMs,
    });
    storage.files.set(name, Buffer.alloc(0));
  };
  for (let hour = 0; hour < 40; hour++) {
    // The machine has no battery: its clock is right only when it has asked others.
    save(hour * 60, Date.parse('2015-01-01T00:00:00Z') + ((hour * 7) % 5) * 1000);
    save(hour * 60 + 1, midnightMs + hour * HOUR_MS);
  }
  const hours = (await expired(storage, 10 * HOUR_MS)).map(
    (name) => (parseFileName(name)?.index ?? 0) / 60,
  );
  assert.ok(hours.length > 0);
  assert.ok(Math.max(...hours) < 30, `${Math.max(...hours)}`);
});

/** Repeatable numbers below a limit. */
function numbersFrom(seed: number): (limit: number) => number {
  let state = seed;
  return (limit) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % limit;
  };
}

/**
 * The files of one or several timelines without their content, written by members that now and then save entries again, or
 * know a new full backup too late. For some of the time, their clock is wrong. Returns the right time of each revision.
 */
function savedByChance(
  storage: MemoryStorage,
  below: (limit: number) => number,
): Map<number, number> {
  const savedMs = new Map<number, number>();
  const wrongMs = [0, HOUR_MS, -HOUR_MS, 24 * HOUR_MS, 1e12, -1e12][below(6)] ?? 0;
  const wrongFrom = below(200);
  const wrongTo = wrongFrom + below(100);
  let index = 0;
  let [directory, olderDirectory] = [0, 0];
  for (let step = 0; step < 200; step++) {
    // A restored cluster begins with a full backup, and goes on with higher revisions.
    const isRestored = step % 80 === 0;
    const isBase = isRestored || below(6) === 0;
    const first = isBase ? index : Math.max(1, index + 1 - below(2) * below(5));
    if (!isBase) index += 5 + below(5);
    if (isBase) [directory, olderDirectory] = [index, isRestored ? index : directory];
    const { unixMs } = positionAt(step * 10);
    if (!savedMs.has(index)) savedMs.set(index, unixMs);
    const isWrong = step >= wrongFrom && step < wrongTo;
    const { name } = namedFile({
      kind: isBase ? 'full' : 'segment',
      cluster: 'c1',
      first,
      index,
      revision: index,
      timeline: `2026121${Math.floor(step / 80)}T000000.000Z`,
      directory: isBase || below(9) > 0 ? directory : olderDirectory,
      unixMs: unixMs + (isWrong ? wrongMs : 0),
      sizeBytes: 0,
    });
    storage.files.set(name, Buffer.alloc(0));
  }
  return savedMs;
}

test('every moment within the retention can still be restored, also if a clock was wrong for a while', async () => {
  let removed = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const below = numbersFrom(seed);
    const storage = new MemoryStorage();
    const savedMs = savedByChance(storage, below);
    const retentionMs = (1 + below(9)) * HOUR_MS;
    const revisions = [...savedMs.keys()];
    const sinceMs = Math.max(...savedMs.values()) - retentionMs;
    const oldest = revisions.findLast((revision) => (savedMs.get(revision) ?? 0) <= sinceMs) ?? 0;
    const needed = [oldest, Math.max(...revisions)];
    const plans = async (): Promise<RestorePlan[]> => {
      const timelines = await readCatalog(storage, systemClock);
      return Promise.all(needed.map((revision) => planRestore(storage, timelines, { revision })));
    };
    const before = await plans();
    const names = await expired(storage, retentionMs);
    await storage.remove(names);
    assert.deepEqual(await plans(), before, `seed ${seed}`);
    removed += names.length;
  }
  assert.ok(removed > 800, `${removed}`);
});
