/** An old store opens by one copy, and one of today's format is never copied. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { FORMAT_KEY } from '../../../src/storage/backend/buckets.js';
import { Backend, BackendCorruptError, checkOpening } from '../../../src/storage/backend/index.js';
import { encodeNumber } from '../../../src/storage/backend/numbers.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { ObservedDisk } from '../support/observed-disk.js';
import { applyEntry, findInconsistency, revisionKey } from './entries.js';
import { inLevel, LEFTOVERS, OLD_STORES } from './old-store.js';
import { loggerInto, usedBytesOf, Volume } from './volume.js';

const dependencies = { clock: systemClock, logger: silentLogger, disk: nodeDisk };
const open = (path: string, disk: Disk = nodeDisk) =>
  Backend.open({ path }, { ...dependencies, disk });
const ENTRIES = 301;
const storedKey = (main: number) => Buffer.concat([Buffer.of(6), revisionKey(main, 0)]);

async function storeOf(t: TestContext, change: (path: string) => Promise<void>, count = ENTRIES) {
  const path = join(temporaryDirectory(t), 'backend');
  const backend = await open(path);
  for (let index = 1; index <= count; index++) applyEntry(backend, index);
  await backend.close();
  await change(path);
  return path;
}

/** A look at the lock renews LevelDB's `LOG`. */
function filesOf(path: string): [string, Buffer][] {
  const names = readdirSync(path).filter((name) => /\.(ldb|log)$|^MANIFEST|^CURRENT/.test(name));
  return names.map((name) => [name, readFileSync(join(path, name))]);
}

async function assertOpensWhole(path: string, count = ENTRIES, disk?: Disk): Promise<void> {
  const backend = await open(path, disk);
  try {
    assert.equal(backend.consistentIndex, count);
    assert.equal(await findInconsistency(backend), undefined);
    await backend.checkComplete();
  } finally {
    await backend.close();
  }
  assert.deepEqual(readdirSync(dirname(path)), ['backend']);
}

for (const [name, change] of Object.entries(OLD_STORES)) {
  test(`${name} is verified without a change, and migrated once`, async (t) => {
    const path = await storeOf(t, change);
    const before = filesOf(path);
    assert.equal((await checkOpening(path, dependencies)).consistentIndex, ENTRIES);
    assert.deepEqual(filesOf(path), before);
    const lines: string[] = [];
    for (const each of [path, path, join(temporaryDirectory(t), 'new')]) {
      const logger = loggerInto(lines);
      await (await Backend.open({ path: each }, { ...dependencies, logger })).close();
    }
    assert.match(lines.join('\n'), /^migrating the store to data format 3: .* no way back$/);
    await assertOpensWhole(path);
    await inLevel(path, (store) => store.del(storedKey(2)));
    await assert.rejects(checkOpening(path, dependencies), /1 record\(s\) of keys are missing/);
  });
}

for (const [name, change] of Object.entries(LEFTOVERS)) {
  test(`format 3 with ${name} opens in place, also on a full disk`, async (t) => {
    const path = await storeOf(t, change);
    const { ino } = statSync(path);
    assert.equal((await checkOpening(path, dependencies)).consistentIndex, ENTRIES);
    await assertOpensWhole(path, ENTRIES, new Volume(path, 0).disk);
    await assertOpensWhole(path);
    assert.equal(statSync(path).ino, ino);
    const keys = await inLevel(path, (store) => store.keys().all());
    assert.deepEqual(
      keys.filter((key) => key[0] !== 6),
      [FORMAT_KEY],
    );
  });
}

const LEASE = Buffer.from('\x07odd');
const DAMAGE: [keyof typeof OLD_STORES, string, Parameters<typeof inLevel<void>>[1]][] = [
  ['format 1', 'a zeroed revision', (store) => store.put(storedKey(2), Buffer.alloc(20))],
  ['format 2', 'a bare revision', (store) => store.put(storedKey(2), Buffer.from('\nbare'))],
  ['format 2', 'a lost revision', (store) => store.del(storedKey(2))],
  ['format 2', 'a lost lease', (store) => store.del(LEASE)],
  ['format 2', 'a changed lease', (store) => store.put(LEASE, Buffer.from('1'))],
  ['format 2', 'a lost number of its format', (store) => store.del(FORMAT_KEY)],
  ['format 2', 'the number of format 3', (store) => store.put(FORMAT_KEY, encodeNumber(3))],
];
for (const [name, damage, change] of DAMAGE) {
  test(`${name} with ${damage} is refused, and stays as it is`, async (t) => {
    const path = await storeOf(t, OLD_STORES[name]);
    await inLevel(path, change);
    const before = filesOf(path);
    await assert.rejects(checkOpening(path, dependencies), BackendCorruptError);
    await assert.rejects(open(path), BackendCorruptError);
    assert.deepEqual(filesOf(path), before);
  });
}

/** Copies of the store's parent directory, as a kill or a power failure before each step leaves it. */
async function interruptions(t: TestContext, path: string, losesPower: boolean) {
  const copies: string[] = [];
  let last = '';
  const disk = new ObservedDisk((operation) => {
    // A start only removes what is inside the new directories, so one state for each set of directories is enough.
    const state = readdirSync(dirname(path), { recursive: true })
      .filter((name) => !/\d|LOG|held|STARTS/.test(`${name}`))
      .join();
    if (state === last && !operation.startsWith('rename')) return;
    last = state;
    const copy = temporaryDirectory(t);
    cpSync(dirname(path), copy, { recursive: true });
    if (losesPower) disk.losePower(dirname(path), copy);
    copies.push(join(copy, 'backend'));
  });
  await (await open(path, disk)).close();
  return copies;
}

for (const losesPower of [false, true]) {
  test(`after a ${losesPower ? 'power failure' : 'kill'} before any step, the next start goes on`, async (t) => {
    const path = await storeOf(t, OLD_STORES['format 1']);
    // Everything is in tables, as if the earlier version had synced it.
    await inLevel(path, async () => {});
    const before = filesOf(path);
    const states = new Set<string>();
    for (const copy of await interruptions(t, path, losesPower)) {
      const isNew = existsSync(join(copy, 'metadata'));
      if (!isNew)
        assert.deepEqual(filesOf(existsSync(copy) ? copy : `${copy}.migration-old`), before);
      states.add(isNew ? 'new' : existsSync(copy) ? 'old' : 'set aside');
      await assertOpensWhole(copy);
    }
    assert.deepEqual([...states], ['old', 'set aside', 'new']);
  });
}

test('what the earlier version writes after an interruption is not lost', async (t) => {
  const copies = await interruptions(t, await storeOf(t, OLD_STORES['format 1']), false);
  const setAside = copies.findIndex((copy) => !existsSync(copy));
  const [before, between] = copies.slice(setAside - 1) as [string, string];
  assert.ok(existsSync(`${before}.migration-copy`));
  await inLevel(before, (store) => store.put(Buffer.from('\x07later'), Buffer.from('yes')));
  const backend = await open(before);
  assert.equal(backend.getSync('lease', Buffer.from('later'))?.toString(), 'yes');
  await backend.close();
  // Between the two renames, it finds no store and creates one.
  mkdirSync(between);
  await assert.rejects(open(between), /otherwise remove .*backend\. Then start again/);
  await nodeDisk.removeTree(between);
  await assertOpensWhole(between);
});

test('a copy that does not fit is refused with the bytes that it needs, and they suffice', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2'], 40_000);
  const before = filesOf(path);
  const volume = new Volume(dirname(path), 8 << 20);
  const refusal = await open(path, volume.disk).catch((error) => error.message);
  const neededBytes = Number(/its copy needs (\d+) bytes/.exec(refusal)?.[1]);
  assert.deepEqual(filesOf(path), before);
  assert.deepEqual(readdirSync(dirname(path)), ['backend']);
  assert.ok(neededBytes < usedBytesOf(path) * 1.1 + (20 << 20), refusal);
  // LevelDB's `LOG` changes its size.
  volume.freeBytes = neededBytes - 4096;
  await assert.rejects(open(path, volume.disk), { name: 'BackendSpaceError' });
  volume.freeBytes = neededBytes;
  await assertOpensWhole(path, 40_000, volume.disk);
  const backend = await open(path);
  t.after(() => backend.close());
  assert.ok((await backend.space.regions()).every(({ hasOverlap }) => !hasOverlap));
});

test('a disk that fills during the copy gets its space back', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2']);
  const before = filesOf(path);
  const disk = new ObservedDisk((operation) => {
    if (operation !== `make ${join(`${path}.migration-copy`, 'metadata')}`) return;
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  });
  await assert.rejects(open(path, disk), /its copy needs \d+ bytes/);
  assert.deepEqual(filesOf(path), before);
  assert.deepEqual(readdirSync(dirname(path)), ['backend']);
  await assertOpensWhole(path);
});

test('a store that is in use is not migrated, and nobody can open it during the copy', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2']);
  await inLevel(path, () => assert.rejects(open(path), { name: 'BackendLockedError' }));
  const program = `const { Level } = await import(${JSON.stringify(import.meta.resolve('level'))});
    await new Level(process.argv[1]).open().catch((error) => console.log(error.cause.code));`;
  let answer: string | undefined;
  const disk = new ObservedDisk((operation) => {
    if (operation !== `rename ${path}`) return;
    answer = String(
      spawnSync(process.execPath, ['--input-type=module', '-e', program, path]).stdout,
    );
  });
  await assertOpensWhole(path, ENTRIES, disk);
  assert.equal(answer, 'LEVEL_LOCKED\n');
});
