import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import test from 'node:test';
import { expiredFiles } from '../../src/backup/expired.js';
import {
  ANY_LINEAGE,
  type BackupStorage,
  type Provenance,
  planRestore,
  readCatalog,
} from '../../src/backup/index.js';
import { type Lineage, parseLineageName, writeLineage } from '../../src/backup/lineage.js';
import { EncryptedStorage } from '../../src/backup/storage/encrypted.js';
import { systemClock } from '../../src/base/clock.js';
import { HOUR_MS, saveBase } from './saved-hours.js';
import { live, MemoryStorage, SavedMember, SharedLog, TAKE_OVER_MS } from './saved-member.js';

let startedMs = 0;

/** A cluster of one, started after all earlier ones, that has saved some writes. */
async function saved(
  storage: BackupStorage,
  provenance: Provenance,
  writes: number,
  firstIndex = 1,
) {
  startedMs += HOUR_MS;
  const log = new SharedLog(`${startedMs}`);
  log.provenance = provenance;
  log.write(writes);
  const member = new SavedMember(storage, log);
  member.clock.aheadMs = startedMs;
  member.firstIndex = firstIndex;
  await live([member], TAKE_OVER_MS);
  return { log, member, backup: member.backup };
}

/** The number of writes that a restore gives by default. */
async function restored(storage: MemoryStorage): Promise<number | undefined> {
  return (await planRestore(storage, await readCatalog(storage, systemClock), {})).last?.index;
}

for (const [what, writes, firstIndex] of [
  ['no', 0, 1],
  ['a few', 3, 1],
  ['more', 50, 1],
  ['more, and cut', 50, 40],
] as const) {
  test(`a cluster that came back empty does not displace the data (writes: ${what})`, async () => {
    const storage = new MemoryStorage();
    await saved(storage, 'bootstrapped', 20);
    const { backup } = await saved(storage, 'bootstrapped', writes, firstIndex);
    assert.equal(await restored(storage), 20);
    assert.match(backup.conflict ?? '', /run: etcdutl backup accept memory: --history=\S+Z$/);
    assert.equal(backup.restorableUnixMs, undefined);
  });
}

test('it stays unrelated in its next timeline, until the operator accepts it', async () => {
  const storage = new MemoryStorage();
  await saved(storage, 'bootstrapped', 20);
  const { log } = await saved(storage, 'bootstrapped', 3);
  const { member, backup } = await saved(storage, log.provenance, 50, 40);
  assert.equal(await restored(storage), 20);
  const {
    cluster,
    name,
    lineage = ANY_LINEAGE,
  } = (await readCatalog(storage, systemClock)).at(-1) ?? assert.fail();
  await writeLineage(storage, { cluster, timeline: name }, { ...lineage, kind: 'accepted' });
  await live([member], 11_000);
  assert.deepEqual([await restored(storage), backup.conflict], [50, undefined]);
});

test('it stays unrelated if its files are deleted while it runs', async () => {
  const storage = new MemoryStorage();
  await saved(storage, 'bootstrapped', 20);
  const { size } = storage.files;
  const { member } = await saved(storage, 'bootstrapped', 3);
  await storage.remove([...storage.files.keys()].slice(size));
  await live([member], 15_000);
  assert.deepEqual([member.fullBackups, await restored(storage)], [2, 20]);
});

test('restored and forced clusters continue the data, although they have less of it', async () => {
  const storage = new MemoryStorage();
  const { log } = await saved(storage, 'bootstrapped', 20);
  await saved(storage, 'bootstrapped', 3);
  for (const [provenance, writes] of [
    [log.provenance, 15],
    ['restored', 10],
    ['unattended', 5],
  ] as const) {
    const { backup } = await saved(storage, provenance, writes);
    assert.deepEqual([await restored(storage), backup.conflict], [writes, undefined]);
  }
});

test('a backup without keys needs no protection', async () => {
  const storage = new MemoryStorage();
  await saved(storage, 'bootstrapped', 0);
  await saved(storage, 'bootstrapped', 3);
  assert.equal(await restored(storage), 3);
});

test('of the timelines of earlier versions, the newest one with keys is restored', async () => {
  const storage = new MemoryStorage();
  for (const writes of [20, 3, 0]) await saved(storage, 'bootstrapped', writes);
  await storage.remove([...storage.files.keys()].filter(parseLineageName));
  assert.equal(await restored(storage), 3);
  await saved(storage, 'bootstrapped', 7);
  assert.equal(await restored(storage), 3);
});

test('files expire only within their line', async () => {
  const storage = new MemoryStorage();
  const expiredAfter = async (day: number, kind: Lineage['kind']): Promise<string[]> => {
    const timeline = `2026122${day}T000000.000Z`;
    await writeLineage(storage, { cluster: 'c1', timeline }, { root: timeline, kind });
    for (let hour = 0; hour < 5; hour++) await saveBase(storage, (day * 24 + hour) * 60, timeline);
    const options = { retentionMs: HOUR_MS, baseIntervalMs: HOUR_MS };
    const days = new Set<string>();
    for await (const names of expiredFiles(storage, 'c1', systemClock, options)) {
      for (const name of names) days.add(name.charAt('c1/2026122'.length));
    }
    return [...days];
  };
  assert.deepEqual(await expiredAfter(1, 'main'), ['1']);
  assert.deepEqual(await expiredAfter(2, 'unrelated'), ['2']);
  assert.deepEqual(await expiredAfter(3, 'unrelated'), ['3']);
  assert.deepEqual(await expiredAfter(4, 'accepted'), ['1', '4']);
});

test('a member that was forced before it knew its timeline continues it, but not its last full backup', async () => {
  const storage = new MemoryStorage();
  const { log } = await saved(storage, 'bootstrapped', 20);
  await saveBase(storage, 25, (await readCatalog(storage, systemClock))[0]?.name);
  log.provenance = 'unknown';
  log.write(2);
  await live([new SavedMember(storage, log)], TAKE_OVER_MS);
  assert.equal(await restored(storage), 22);
});

test('a moment that only an unrelated cluster has is restored, also by those who repeat its time', async () => {
  const storage = new MemoryStorage();
  const times: number[] = [];
  for (const writes of [20, 30, 0])
    times.push((await saved(storage, 'bootstrapped', writes)).member.clock.unixMs());
  const timelines = await readCatalog(storage, systemClock);
  const found: number[] = [];
  for (const moment of [
    {},
    ...times.map((unixMs) => ({ unixMs })),
    { revision: 21 },
    { revision: 31 },
  ]) {
    const { full, last = full } = await planRestore(storage, timelines, moment);
    assert.equal((await planRestore(storage, timelines, { unixMs: last.unixMs })).full, full);
    found.push(full.index);
  }
  assert.deepEqual(found, [20, 20, 30, 30, 20, 30]);
});

test('initial members that have begun one timeline with different roots continue each other', async () => {
  const storage = new MemoryStorage();
  const { log } = await saved(storage, 'bootstrapped', 20);
  const { cluster, name: timeline } = (await readCatalog(storage, systemClock))[0] ?? assert.fail();
  const other = { root: '19690101T000000.000Z', kind: 'main' } as const;
  await writeLineage(storage, { cluster, timeline }, other);
  for (const [provenance, writes] of [
    [log.provenance, 15],
    [other, 10],
    [log.provenance, 5],
  ] as const) {
    const { backup } = await saved(storage, provenance, writes);
    assert.deepEqual([await restored(storage), backup.conflict], [writes, undefined]);
  }
});

test('an initial member whose first timeline was abandoned continues the next one after a gap, but not with less data', async () => {
  for (const [writes, firstIndex, expected] of [
    [50, 40, 50],
    [3, 1, 20],
  ] as const) {
    const storage = new MemoryStorage();
    const { log } = await saved(storage, 'bootstrapped', 0);
    await saved(storage, 'bootstrapped', 20);
    await saved(storage, log.provenance, writes, firstIndex);
    assert.equal(await restored(storage), expected);
  }
});

/** An initial member's note until it has seen the timeline that another initial member has begun. */
const INITIAL_PROVENANCE: Provenance = { root: '20991231T000000.000Z' };

/** Saves 60 writes, in more segments than a member compares at the end of a timeline. */
async function savedInSegments(storage: MemoryStorage, provenance: Provenance): Promise<SharedLog> {
  const { log, member } = await saved(storage, provenance, 3);
  while (log.entries.length < 60) {
    log.write(3);
    await live([member], 3000);
  }
  return log;
}

/** A member that has only the first `shared` entries of a log goes on alone, with two writes. */
function survivorOf(storage: MemoryStorage, of: SharedLog, shared: number, provenance: Provenance) {
  const log = new SharedLog('survivor');
  log.provenance = provenance;
  log.entries.push(...of.entries.slice(0, shared));
  log.revision += shared;
  log.write(2);
  const member = new SavedMember(storage, log);
  member.clock.aheadMs = startedMs + HOUR_MS / 2;
  return member;
}

for (const [what, shared, firstIndex] of [
  ['just behind its end', 57, 1],
  ['far behind', 4, 1],
  ['behind, with a cut log', 20, 20],
  ['with other entries at its end', 59, 1],
] as const) {
  test(`a forced member that has not noted its timeline continues it: ${what}`, async () => {
    for (const provenance of [INITIAL_PROVENANCE, 'unknown'] as const) {
      const storage = new MemoryStorage();
      const member = survivorOf(
        storage,
        await savedInSegments(storage, 'bootstrapped'),
        shared,
        provenance,
      );
      member.firstIndex = firstIndex;
      await live([member], TAKE_OVER_MS);
      assert.deepEqual([await restored(storage), member.backup.conflict], [shared + 2, undefined]);
    }
  });
}

test('a forced member finds its timeline behind that of another cluster', async () => {
  const storage = new MemoryStorage();
  const { log } = await saved(storage, 'bootstrapped', 20);
  await saved(storage, 'bootstrapped', 3);
  await live([survivorOf(storage, log, 20, INITIAL_PROVENANCE)], TAKE_OVER_MS);
  assert.equal(await restored(storage), 22);
});

test('a forced member of a cluster that came back empty stays in that line', async () => {
  const storage = new MemoryStorage();
  await saved(storage, 'bootstrapped', 20);
  await live(
    [survivorOf(storage, await savedInSegments(storage, 'bootstrapped'), 30, 'unknown')],
    TAKE_OVER_MS,
  );
  const [, empty, forced] = await readCatalog(storage, systemClock);
  assert.equal(forced?.lineage?.kind, 'unrelated');
  assert.deepEqual([forced.lineage, await restored(storage)], [empty?.lineage, 20]);
});

test('the search for its timeline passes a damaged segment over, and waits for a busy storage', async () => {
  const storage = new MemoryStorage();
  const log = await savedInSegments(storage, 'bootstrapped');
  const first = [...storage.files.keys()].find((name) => name.endsWith('.gz')) ?? assert.fail();
  storage.files.get(first)?.fill(0);
  storage.failingReads = 3;
  await live([survivorOf(storage, log, 5, INITIAL_PROVENANCE)], 15_000 + TAKE_OVER_MS);
  assert.equal(await restored(storage), 7);
});

test('a timeline with another key does not keep a new cluster from saving its own', async () => {
  const storage = new MemoryStorage();
  const conflicts: boolean[] = [];
  for (const writes of [20, 3]) {
    const encrypted = new EncryptedStorage(storage, randomBytes(32));
    const { member, backup } = await saved(encrypted, 'bootstrapped', writes);
    assert.deepEqual([member.fullBackups, backup.failure], [1, undefined]);
    conflicts.push(backup.conflict !== undefined);
  }
  assert.deepEqual(conflicts, [false, true]);
});
