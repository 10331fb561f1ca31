/** An old store opens by one copy, and one of today's format is never copied. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { FORMAT_KEY } from '../../../src/storage/backend/buckets.js';
import { Backend, BackendCorruptError, checkOpening } from '../../../src/storage/backend/index.js';
import { removeUnlisted } from '../../../src/storage/backend/level-start.js';
import { ManifestReader, tableName } from '../../../src/storage/backend/leveldb/index.js';
import { encodeNumber } from '../../../src/storage/backend/numbers.js';
import { RecordChecksums } from '../../../src/storage/backend/record-checksum.js';
import { StoreRemains } from '../../../src/storage/backend/store-remains.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { mountedDirectory } from '../../support/tmpfs.js';
import { ObservedDisk } from '../support/observed-disk.js';
import { applyEntry, findInconsistency, revisionKey } from './entries.js';
import { inLevel, LEFTOVERS, OLD_STORES, putChecked } from './old-store.js';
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
  // Closing can interrupt a merge of LevelDB's. Its half-written table is no part of the store, and a migration removes it.
  await removeUnlisted(new ManifestReader(nodeDisk, path), true);
  return path;
}

/** A look at the lock renews LevelDB's `LOG`. */
function filesOf(path: string): [string, Buffer][] {
  const names = readdirSync(path).filter((name) => /\.(ldb|log)$|^MANIFEST|^CURRENT/.test(name));
  return names.map((name) => [name, readFileSync(join(path, name))]);
}

async function assertWhole(path: string, count = ENTRIES, disk?: Disk): Promise<void> {
  const backend = await open(path, disk);
  try {
    assert.equal(backend.consistentIndex, count);
    assert.equal(await findInconsistency(backend), undefined);
    await backend.checkComplete();
  } finally {
    await backend.close();
  }
}

/** The tables of a copy do not overlap, so no merge of LevelDB's can leave one that is not listed. */
async function assertMigrates(path: string, count = ENTRIES, disk?: Disk): Promise<void> {
  await assertWhole(path, count, disk);
  const listed = (await new ManifestReader(nodeDisk, path).read())?.levels.flat().map(tableName);
  const left = readdirSync(path).filter((name) => /\.ldb$|rewriting/.test(name));
  assert.deepEqual(left.sort(), listed?.sort());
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
    await assertMigrates(path);
    await inLevel(path, (store) => store.del(storedKey(2)));
    await assert.rejects(checkOpening(path, dependencies), /1 record\(s\) of keys are missing/);
  });
}

for (const [name, change] of Object.entries(LEFTOVERS)) {
  test(`format 3 with ${name} is not copied, and needs little space or none`, async (t) => {
    const path = await storeOf(t, change);
    const { ino } = statSync(join(path, 'metadata'));
    assert.equal((await checkOpening(path, dependencies)).consistentIndex, ENTRIES);
    const { disk } = new Volume(path, 0);
    if (name.includes('checksums'))
      await assert.rejects(open(path, disk), /needs \d+ bytes \(5 MiB/);
    else await assertWhole(path, ENTRIES, disk);
    await assertWhole(path);
    assert.equal(statSync(join(path, 'metadata')).ino, ino);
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

test('format 3 without checksums and without the number of its format is not taken for format 0', async (t) => {
  const path = await storeOf(t, LEFTOVERS['revisions without checksums']);
  await inLevel(path, (store) => store.del(FORMAT_KEY));
  await assert.rejects(checkOpening(path, dependencies), BackendCorruptError);
  const metadata = filesOf(join(path, 'metadata'));
  await assert.rejects(open(path), BackendCorruptError);
  assert.deepEqual(filesOf(join(path, 'metadata')), metadata);
});

/** Copies of the store, as a kill or a power failure before each step leaves it. */
async function interruptions(t: TestContext, path: string, losesPower: boolean) {
  const copies: string[] = [];
  const scratch = join(path, 'rewriting');
  let last = '';
  const disk = new ObservedDisk((operation) => {
    // A start only removes the scratch directory, so its content does not matter.
    const state = readdirSync(path).join();
    if (state === last && operation.includes(scratch) && !operation.startsWith('rename')) return;
    last = state;
    const copy = join(temporaryDirectory(t), 'backend');
    cpSync(path, copy, { recursive: true, filter: (name) => dirname(dirname(name)) !== scratch });
    if (losesPower) disk.losePower(path, copy);
    copies.push(copy);
  });
  await (await open(path, disk)).close();
  return copies;
}

/** As the version that wrote the store reads it. */
function recordsOf(t: TestContext, path: string) {
  const copy = temporaryDirectory(t);
  cpSync(path, copy, { recursive: true });
  return inLevel(copy, (store) => store.iterator().all());
}

for (const losesPower of [false, true]) {
  test(`after a ${losesPower ? 'power failure' : 'kill'} before any step, the store is the old one or the new`, async (t) => {
    const path = await storeOf(t, OLD_STORES['format 1']);
    const before = await recordsOf(t, path);
    // Everything is in tables, as if the earlier version had synced it.
    await inLevel(path, async () => {});
    const current = readFileSync(join(path, 'CURRENT'), 'utf8');
    const states = new Set<string>();
    for (const copy of await interruptions(t, path, losesPower)) {
      const isOld = readFileSync(join(copy, 'CURRENT'), 'utf8') === current;
      if (isOld) assert.deepEqual(await recordsOf(t, copy), before);
      states.add(
        `${isOld ? 'old' : 'new'}${existsSync(join(copy, 'metadata')) ? ' with metadata' : ''}`,
      );
      assert.equal((await checkOpening(copy, dependencies)).consistentIndex, ENTRIES);
      await assertMigrates(copy);
    }
    assert.deepEqual([...states], ['old', 'old with metadata', 'new with metadata']);
  });
}

for (const name of ['format 0', 'format 1'] as const) {
  test(`what is written in ${name} after an interruption is not lost, nor in a salvage`, async (t) => {
    const copies = await interruptions(t, await storeOf(t, OLD_STORES[name]), false);
    const path = copies.find((copy) => existsSync(join(copy, 'metadata'))) ?? assert.fail();
    await inLevel(path, async (store) => {
      await store.put(Buffer.from('\x07later'), Buffer.from('yes'));
      await store.del(LEASE);
      await store.compactRange(Buffer.of(0), Buffer.of(255));
      await store.put(Buffer.from('\x0aconsistent_index'), encodeNumber(ENTRIES + 1));
    });
    await using salvaged = await open(join(temporaryDirectory(t), 'salvaged'));
    const remains = new StoreRemains(path, true, dependencies);
    await remains.read(salvaged);
    assert.ok(remains.isWhole);
    await using migrated = await open(path);
    for (const backend of [salvaged, migrated]) {
      assert.equal(backend.getSync('lease', Buffer.from('later'))?.toString(), 'yes');
      assert.equal(backend.getSync('lease', LEASE.subarray(1)), undefined);
      assert.equal(backend.consistentIndex, ENTRIES + 1);
    }
  });
}

test('logs that an interrupted start of the earlier version has linked are taken over first', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 1']);
  mkdirSync(join(path, 'held-logs'));
  for (const name of readdirSync(path).filter((each) => each.endsWith('.log')))
    cpSync(join(path, name), join(path, 'held-logs', name));
  await assertMigrates(path);
});

/** A store of format 3 with these revisions, which lack their checksums. */
async function bareStoreOf(t: TestContext, records: Buffer[]) {
  const path = join(temporaryDirectory(t), 'backend');
  await (await open(path)).close();
  await inLevel(path, async (store) => {
    for (const [at, record] of records.entries()) await store.put(storedKey(at + 1), record);
  });
  await inLevel(join(path, 'metadata'), async (store) => {
    await putChecked(store, 'last', storedKey(records.length));
    await putChecked(store, 'bare-from', Buffer.alloc(1));
  });
  const volume = new Volume(path, 1 << 20);
  const refusal = await open(path, volume.disk).catch((error) => error.message);
  volume.freeBytes = Number(/that needs (\d+) bytes/.exec(refusal)?.[1]);
  return { path, volume };
}

const recordOf = (main: number) => Buffer.alloc(100_000, `\n${main}`);
const records = (length: number) => Array.from({ length }, (_, at) => recordOf(at + 1));

test('revisions get their checksums in place, one region at a time', async (t) => {
  const { path, volume } = await bareStoreOf(t, records(500));
  assert.ok(volume.freeBytes < 42 << 20, `${volume.freeBytes}`);
  // As after a kill, half of a region has its checksums in tables of their own.
  await inLevel(path, async (store) => {
    for (let main = 1; main <= 80; main++)
      await store.put(
        storedKey(main),
        new RecordChecksums().stored(storedKey(main), recordOf(main)),
      );
  });
  await using backend = await open(path, volume.disk);
  await backend.checkComplete();
  assert.equal(backend.liveBytes, 500 * 100_017);
  assert.deepEqual(backend.getSync('key', revisionKey(250, 0)), recordOf(250));
  assert.ok(usedBytesOf(path) < 51e6, `${usedBytesOf(path)}`);
});

test('the bytes that are named for checksums suffice if a later region is the largest', async (t) => {
  const { path, volume } = await bareStoreOf(t, [...records(150), Buffer.alloc(25e6, '\n')]);
  await using backend = await open(path, volume.disk);
  assert.equal(backend.liveBytes, 150 * 100_017 + 25e6 + 17);
});

test('a copy that does not fit is refused with the bytes that it needs, and they suffice', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2'], 40_000);
  const before = filesOf(path);
  const volume = new Volume(dirname(path), 8 << 20);
  const refusal = await open(path, volume.disk).catch((error) => error.message);
  const neededBytes = Number(/that needs (\d+) bytes/.exec(refusal)?.[1]);
  assert.deepEqual(filesOf(path), before);
  assert.ok(!existsSync(join(path, 'rewriting')));
  assert.ok(neededBytes < usedBytesOf(path) * 1.1 + (20 << 20), refusal);
  volume.freeBytes = neededBytes - 300_000;
  await assert.rejects(open(path, volume.disk), { name: 'BackendSpaceError' });
  volume.freeBytes = neededBytes;
  await assertMigrates(path, 40_000, volume.disk);
  const backend = await open(path);
  t.after(() => backend.close());
  assert.ok((await backend.space.regions()).every(({ hasOverlap }) => !hasOverlap));
});

test('a disk that fills during the copy gets its space back', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2']);
  const before = filesOf(path);
  const disk = new ObservedDisk((operation) => {
    if (operation !== `make ${join(path, 'rewriting/copy/metadata')}`) return;
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  });
  await assert.rejects(open(path, disk), /that needs \d+ bytes/);
  assert.deepEqual(filesOf(path), before);
  assert.ok(!existsSync(join(path, 'rewriting')));
  await assertMigrates(path);
});

test('after a disk was full at any step of the switch, LevelDB does not open the old store', async (t) => {
  const original = await storeOf(t, OLD_STORES['format 1']);
  const currentOf = (path: string) => readFileSync(join(path, 'CURRENT'), 'utf8');
  for (let step = 0, isOld = true; isOld; step++) {
    const path = temporaryDirectory(t);
    cpSync(original, path, { recursive: true });
    let left = step;
    const disk = new ObservedDisk(() => {
      if (!existsSync(join(path, 'metadata')) || left-- !== 0) return;
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    });
    await assert.rejects(open(path, disk), { name: 'BackendSpaceError' });
    isOld = currentOf(path) === currentOf(original);
    assert.ok(isOld || step > 0);
    if (isOld) {
      await assert.rejects(Backend.openAsItIs({ path }, dependencies), { name: 'OldStoreError' });
      assert.equal(currentOf(path), currentOf(original));
    }
    await assertMigrates(path);
  }
});

test('after a kill just after the switch, the store opens on a disk without a free byte', async (t) => {
  const volume = mountedDirectory(t, 'size=16m');
  if (volume === undefined) return;
  const original = await storeOf(t, OLD_STORES['format 1'], 3000);
  await inLevel(original, async () => {});
  const path = join(volume, 'backend');
  const disk = new ObservedDisk((operation) => {
    if (operation.startsWith(`remove ${join(original, 'MANIFEST')}`))
      cpSync(original, path, { recursive: true });
  });
  await (await open(original, disk)).close();
  assert.ok(existsSync(join(path, 'rewriting/copy')));
  assert.throws(() => writeFileSync(join(volume, 'filler'), Buffer.alloc(16 << 20)), /ENOSPC/);
  await assertMigrates(path, 3000);
});

test('a store that is in use is not migrated, and nobody can open it during the copy', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2']);
  await inLevel(path, () => assert.rejects(open(path), { name: 'BackendLockedError' }));
  const program = `const { Level } = await import(${JSON.stringify(import.meta.resolve('level'))});
    await new Level(process.argv[1]).open().catch((error) => console.log(error.cause.code));`;
  let answer: string | undefined;
  const disk = new ObservedDisk((operation) => {
    if (operation !== `rename ${join(path, 'CURRENT.tmp')}` || answer !== undefined) return;
    answer = String(
      spawnSync(process.execPath, ['--input-type=module', '-e', program, path]).stdout,
    );
  });
  await assertMigrates(path, ENTRIES, disk);
  assert.equal(answer, 'LEVEL_LOCKED\n');
});

test('without hard links, a second start leaves the copy alone, and a lost copy is not taken', async (t) => {
  const path = await storeOf(t, OLD_STORES['format 2']);
  const copy = join(path, 'rewriting/copy');
  let opens = 0;
  const disk: Disk = {
    ...nodeDisk,
    link: () => Promise.reject(Object.assign(new Error('no links'), { code: 'EPERM' })),
    async exists(name) {
      if (name === join(copy, 'DAMAGED') && ++opens === 2) {
        await nodeDisk.removeTree(copy);
        mkdirSync(copy);
      }
      return await nodeDisk.exists(name);
    },
  };
  await assert.rejects(open(path, disk), /copy was removed/);
  await inLevel(join(path, 'rewriting'), () => assert.rejects(open(path), /rewriting is in use/));
  await assertMigrates(path);
});

test('what an interrupted migration has left does not count against the next', async (t) => {
  const original = await storeOf(t, OLD_STORES['format 1'], 3000);
  const refusal = await open(original, new Volume(original, 0).disk).catch(
    (error) => error.message,
  );
  const sizeBytes = usedBytesOf(original) + Number(/that needs (\d+) bytes/.exec(refusal)?.[1]);
  const copies = await interruptions(t, original, false);
  const path = copies.find((copy) => existsSync(join(copy, 'metadata'))) ?? assert.fail();
  await assertMigrates(path, 3000, new Volume(path, sizeBytes - usedBytesOf(path)).disk);
});
