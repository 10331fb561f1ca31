/** Stores whose tables span all others, as earlier versions have left them, on a volume with 64 MiB free. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { openLevelDatabase } from '../../../src/storage/backend/level-start.js';
import { FIRST_KEY, openLevel } from '../../../src/storage/backend/level-store.js';
import { ManifestReader, userKeyOf } from '../../../src/storage/backend/leveldb/index.js';
import { groupsOf, MAX_GROUP_BYTES } from '../../../src/storage/backend/table-groups.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { ObservedDisk } from '../support/observed-disk.js';
import { toFormat2 } from './earlier-format.js';
import { revisionKey } from './entries.js';
import { loggerInto, usedBytesOf, Volume } from './volume.js';

const dependencies = { clock: systemClock, logger: silentLogger, disk: nodeDisk };
const newPath = (context: TestContext) => join(temporaryDirectory(context), 'backend');
const VALUE_BYTES = 100_000;
const storedKey = (main: number) => Buffer.concat([Buffer.from([6]), revisionKey(main, 0)]);
const recordOf = (main: number) => Buffer.alloc(VALUE_BYTES, `value ${main};`);
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

async function filledStore(context: TestContext, count: number): Promise<string> {
  const path = newPath(context);
  const backend = await Backend.open({ path }, dependencies);
  for (const main of upTo(count)) {
    backend.put('key', revisionKey(main, 0), recordOf(main));
    backend.put('lease', Buffer.from(`${main}`), Buffer.from('lease'));
    backend.put('cluster', Buffer.from('key'), Buffer.from(`${main}`));
    backend.closeEntry(main, 1);
    if (main % 10 === 0) await (await backend.view()).close();
  }
  await backend.writeTables();
  await backend.close();
  return path;
}

/** Deletes revisions in LevelDB itself, as format 2 and a physical compaction of 0.3.0 did. */
async function deleteInLevel(path: string, mains: number[], place: 'table' | 'log'): Promise<void> {
  const store = await openLevel({ path, cacheSizeBytes: 0 });
  await store.batch(mains.map((main) => ({ type: 'del', key: storedKey(main) })));
  if (place === 'table') await store.compactRange(FIRST_KEY, FIRST_KEY);
  await store.close();
}

async function largestGroupBytes(path: string): Promise<number> {
  const files = (await new ManifestReader(nodeDisk, path).read())?.levels.flat() ?? [];
  const tables = files.map(({ firstKey, lastKey, sizeBytes }) => ({
    firstKey: userKeyOf(firstKey),
    lastKey: userKeyOf(lastKey),
    sizeBytes,
  }));
  return Math.max(...groupsOf(tables).map(({ sizeBytes }) => sizeBytes));
}

function largestMergeBytes(path: string): number {
  const merges = readFileSync(join(path, 'LOG'), 'utf8').matchAll(/Compacted .* => (\d+) bytes/g);
  return Math.max(...[...merges].map((match) => Number(match[1])));
}

async function mainsIn(backend: Backend): Promise<number[]> {
  const mains: number[] = [];
  for await (const batch of backend.scan('key')) {
    for (const [key, value] of batch) {
      mains.push(key.readUInt32BE(4));
      assert.ok(value.equals(recordOf(key.readUInt32BE(4))));
    }
  }
  return mains;
}

const EARLIER: Record<string, (path: string, mains: number[]) => Promise<void>> = {
  'a purge of 0.3.0 in a table': (path, mains) => deleteInLevel(path, mains, 'table'),
  'a purge of 0.3.0 in the log': (path, mains) => deleteInLevel(path, mains, 'log'),
  async 'format 2'(path, mains) {
    await toFormat2(path);
    for (const rest of [0, 1, 2]) {
      const part = mains.filter((_, at) => at % 3 === rest);
      await deleteInLevel(path, part, 'table');
    }
  },
};

for (const [name, leave] of Object.entries(EARLIER)) {
  for (const isSmall of [true, false]) {
    const title = `the space of ${name} is freed within 64 MiB, on a volume that ${isSmall ? 'is' : 'becomes'} that full`;
    test(title, async (context) => {
      const path = await filledStore(context, 700);
      const isDeleted = (main: number) => main % 10 === 1;
      await leave(path, upTo(700).filter(isDeleted));
      const volume = new Volume(path, isSmall ? 64 << 20 : 1 << 30);
      const backend = await Backend.open({ path }, { ...dependencies, disk: volume.disk });
      context.after(() => backend.close());
      assert.ok((await largestGroupBytes(path)) <= MAX_GROUP_BYTES);
      // LevelDB's own merges could fill a small volume while a snapshot is read.
      const overlapping = (await backend.space.regions()).filter(({ hasOverlap }) => hasOverlap);
      assert.equal(overlapping.length === 0, isSmall);
      volume.freeBytes = 64 << 20;
      await backend.defragment();
      assert.ok(largestMergeBytes(path) <= MAX_GROUP_BYTES, `${largestMergeBytes(path)}`);
      assert.ok(usedBytesOf(path) < 635 * VALUE_BYTES, `${usedBytesOf(path)}`);
      assert.deepEqual(
        await mainsIn(backend),
        upTo(700).filter((main) => !isDeleted(main)),
      );
      assert.equal(backend.getSync('lease', Buffer.from('700'))?.toString(), 'lease');
    });
  }
}

test('without room for the cuts, the store opens and says what to do; then it is cut', async (context) => {
  const path = await filledStore(context, 300);
  await deleteInLevel(path, [1, 299], 'table');
  const lines: string[] = [];
  const volume = new Volume(path, 1 << 20);
  const open = () =>
    Backend.open({ path }, { ...dependencies, disk: volume.disk, logger: loggerInto(lines) });
  const backend = await open();
  await assert.rejects(backend.defragment(), { name: 'NoRoomError' });
  await backend.close();
  assert.match(lines.join('\n'), /make 64 MiB free, and restart the member/);
  volume.freeBytes = 64 << 20;
  await (await open()).close();
  assert.ok((await largestGroupBytes(path)) <= MAX_GROUP_BYTES);
});

const openPart = (path: string, disk: Disk) =>
  openLevelDatabase({ path, cacheSizeBytes: 0, keepsTablesApart: true }, { ...dependencies, disk });

/** Tables in four levels that have records on both sides of the revisions, and hide each other's. */
async function mixedStore(context: TestContext): Promise<string> {
  const path = newPath(context);
  const store = await openLevel({ path, cacheSizeBytes: 0 });
  for (const round of upTo(4)) {
    const batch = store.batch();
    for (const main of upTo(40)) {
      if (main % round > 0) continue;
      for (const prefix of [1, 6, 10]) {
        const key = Buffer.from([prefix, main]);
        if (main % 5 === round) batch.del(key);
        else batch.put(key, Buffer.from(`${round}`));
      }
    }
    await batch.write();
    await store.compactRange(FIRST_KEY, FIRST_KEY);
  }
  await store.close();
  return path;
}

/** As an earlier version would read them. */
async function pairsIn(path: string): Promise<unknown> {
  const store = await openLevel({ path, cacheSizeBytes: 0 }, { mustExist: true });
  return await store
    .iterator()
    .all()
    .finally(() => store.close());
}

test('a kill or a power failure before any step of the cuts changes no record', async (context) => {
  const path = await mixedStore(context);
  const copyOf = (from: string): string => {
    const copy = newPath(context);
    cpSync(from, copy, { recursive: true });
    return copy;
  };
  const expected = await pairsIn(copyOf(path));
  const copies: string[] = [];
  const disk = new ObservedDisk(() => {
    if (!existsSync(join(path, 'rewriting'))) return;
    copies.push(copyOf(path), copyOf(path));
    disk.losePower(path, copies.at(-1) as string);
  });
  await (await openPart(path, disk)).close();
  assert.ok(copies.length > 50, `${copies.length}`);
  for (const [at, copy] of [...copies, path].entries()) {
    assert.deepEqual(await pairsIn(copyOf(copy)), expected, `step ${at}`);
    const again = await openPart(copy, nodeDisk);
    const tables = await again.tables().finally(() => again.close());
    assert.ok(tables.every(({ firstKey, lastKey }) => firstKey[0] === lastKey[0]));
    assert.deepEqual(await pairsIn(copy), expected, `step ${at}, continued`);
  }
});

test('no other process can open the store while its tables are cut', async (context) => {
  const path = await mixedStore(context);
  const program = `const { Level } = await import(${JSON.stringify(import.meta.resolve('level'))});
    await new Level(process.argv[1]).open().catch((error) => console.log(error.cause.code));`;
  let answer: string | undefined;
  const disk = new ObservedDisk((operation) => {
    if (!/^rename .*\.ldb$/.test(operation)) return;
    answer ??= String(
      spawnSync(process.execPath, ['--input-type=module', '-e', program, path]).stdout,
    );
  });
  await (await openPart(path, disk)).close();
  assert.equal(answer, 'LEVEL_LOCKED\n');
});
