/** The revisions and the metadata: what LevelDB merges, and what a kill leaves. */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { DELETED_PREFIX } from '../../../src/storage/backend/buckets.js';
import { Backend, checkStore } from '../../../src/storage/backend/index.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { ManifestReader } from '../../../src/storage/backend/leveldb/index.js';
import { prefixedRange } from '../../../src/storage/backend/scan.js';
import { StoreRemains } from '../../../src/storage/backend/store-remains.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { useLimits } from '../../support/limits.js';
import { until } from '../../support/wait.js';
import { applyEntry, findInconsistency, revisionKey } from './entries.js';
import { usedBytesOf } from './volume.js';

const dependencies = { clock: systemClock, logger: silentLogger, disk: nodeDisk };
const open = (path: string) => Backend.open({ path }, dependencies);
const newPath = (context: TestContext) => join(temporaryDirectory(context), 'backend');
const VALUE_BYTES = 50_000;

/** Each entry also changes records on both sides of the revisions. */
async function fill(backend: Backend, count: number): Promise<void> {
  for (let done = 0; done < count; done++) {
    const index = backend.consistentIndex + 1;
    backend.put('key', revisionKey(index, 0), Buffer.alloc(VALUE_BYTES, `value ${index};`));
    for (const bucket of ['cluster', 'lease'] as const) {
      backend.put(bucket, Buffer.from('key'), Buffer.from(`${index}`));
    }
    backend.closeEntry(index, 1);
    if (index % 20 === 0) await (await backend.view()).close();
  }
  await backend.writeTables();
}

/** What LevelDB has written in merges since it was opened. */
function mergedBytes(path: string): number {
  const merges = readFileSync(join(path, 'LOG'), 'utf8').matchAll(/Compacted .* => (\d+) bytes/g);
  return [...merges].reduce((sum, match) => sum + Number(match[1]), 0);
}

/** The tables that have records of several buckets, or of another than the revisions and the format. */
async function mixedTables(path: string): Promise<number> {
  const tables = (await new ManifestReader(nodeDisk, path).read())?.levels.flat() ?? [];
  return tables.filter(({ firstKey, lastKey }) => firstKey[0] !== 6 || lastKey[0] !== 6).length - 1;
}

async function storedRevisions(path: string): Promise<number> {
  const store = await openLevel({ path, cacheSizeBytes: 0 });
  return (
    await store
      .keys(prefixedRange('key'))
      .all()
      .finally(() => store.close())
  ).length;
}

/** The files as a kill would leave them now. */
function killedCopy(context: TestContext, path: string): string {
  const copy = newPath(context);
  cpSync(path, copy, { recursive: true });
  return copy;
}

test('scattered deletions merge nothing, and a rewrite only its region', async (context) => {
  const path = newPath(context);
  const backend = await open(path);
  context.after(() => backend.close());
  await fill(backend, 800);
  for (let main = 2; main < 800; main += 2)
    backend.delete('key', revisionKey(main, 0), VALUE_BYTES);
  await fill(backend, 400);
  assert.equal(mergedBytes(path), 0);

  const region = (await backend.space.regions())[1] ?? assert.fail();
  await Promise.all([backend.space.rewrite(region), fill(backend, 200)]);
  await fill(backend, 400);
  assert.ok(Math.abs(mergedBytes(path) / region.diskBytes - 0.5) < 0.02, `${mergedBytes(path)}`);
});

test('a defragmentation beside writes leaves no deleted value, and the tables apart', async (context) => {
  const path = newPath(context);
  const backend = await open(path);
  context.after(() => backend.close());
  await backend.defragment();
  await fill(backend, 400);
  for (const main of [1, 200, 399]) backend.delete('key', revisionKey(main, 0), VALUE_BYTES);
  await Promise.all([backend.defragment(), fill(backend, 100)]);
  const names = readdirSync(path).filter((name) => /\.(ldb|log)$/.test(name));
  const isStored = (main: number) =>
    names.some((name) => readFileSync(join(path, name)).includes(`value ${main};`));
  assert.deepEqual([1, 2, 200, 399, 400].filter(isStored), [2, 400]);
  assert.equal(await mixedTables(path), 0);
});

test('the tables that a view has kept through a defragmentation go when it closes', async (context) => {
  const path = newPath(context);
  const backend = await open(path);
  context.after(() => backend.close());
  await fill(backend, 10);
  const view = await backend.view();
  backend.delete('key', revisionKey(1, 0), VALUE_BYTES);
  await backend.defragment();
  const isStored = () => spawnSync('grep', ['-rq', 'value 1;', path]).status === 0;
  assert.ok(isStored());
  await view.close();
  await until(() => !isStored());
});

test('deleted records stay in LevelDB until a purge, also across a restart', async (context) => {
  const path = newPath(context);
  const first = await open(path);
  await fill(first, 10);
  for (const main of [3, 4, 10]) first.delete('key', revisionKey(main, 0), VALUE_BYTES);
  await first.close();
  assert.equal(await storedRevisions(path), 10);
  const second = await open(path);
  assert.equal(second.getSync('key', revisionKey(3, 0)), undefined);
  await second.defragment();
  await second.close();
  assert.equal(await storedRevisions(path), 8, 'the last one stays');
  const third = await open(path);
  context.after(() => third.close());
  assert.deepEqual(
    (
      await third.getMany(
        'key',
        [3, 9, 10].map((main) => revisionKey(main, 0)),
      )
    ).map(Boolean),
    [false, true, false],
  );
});

test('a kill loses what is not committed, and other entries can take its revisions', async (context) => {
  const path = newPath(context);
  // No timer begins a commit.
  const clock = { ...systemClock, setTimeout: () => () => {} };
  await (await open(path)).close();
  const backend = await Backend.open({ path }, { ...dependencies, clock });
  context.after(() => backend.close());
  for (let index = 1; index <= 10; index++) applyEntry(backend, index);
  await backend.flush();
  for (let sub = 0; sub < 9; sub++) backend.put('key', revisionKey(11, sub), Buffer.from('lost'));
  backend.put('key', revisionKey(50, 0), Buffer.from('lost'));
  backend.delete('key', revisionKey(1, 0));
  backend.closeEntry(11, 1);
  await (await backend.view()).close();
  const copy = killedCopy(context, path);
  assert.ok((await storedRevisions(killedCopy(context, path))) > 30);

  for (const last of [10, 30, 60]) {
    const again = await open(copy);
    await again.defragment();
    for (let index = again.consistentIndex + 1; index <= last; index++) applyEntry(again, index);
    assert.equal(await findInconsistency(again), undefined);
    await again.close();
    const salvaged = await open(newPath(context));
    await new StoreRemains(copy, true, dependencies).read(salvaged);
    assert.equal(await findInconsistency(salvaged), undefined, `salvaged at ${last}`);
    await salvaged.close();
  }
});

test('a large entry makes no large table, and after a kill it is not written twice', async (context) => {
  const path = newPath(context);
  // No timer begins a commit.
  const setTimeout = (run: () => void, delayMs: number) =>
    delayMs < 1000 ? systemClock.setTimeout(run, delayMs) : () => {};
  const clock = { ...systemClock, setTimeout };
  await (await open(path)).close();
  const apply = async (backend: Backend): Promise<void> => {
    for (let sub = 0; sub < 15_000; sub++)
      backend.put('key', revisionKey(1, sub), Buffer.alloc(1500, sub));
    backend.closeEntry(1, 1);
    await backend.writeTables();
  };
  const tableSizes = (directory: string): number[] =>
    readdirSync(directory)
      .filter((name) => name.endsWith('.ldb'))
      .map((name) => statSync(join(directory, name)).size);
  const backend = await Backend.open({ path }, { ...dependencies, clock });
  context.after(() => backend.close());
  await apply(backend);
  assert.ok(Math.max(...tableSizes(path)) < 8 << 20, `${tableSizes(path)}`);

  const copy = killedCopy(context, path);
  const first = await open(copy);
  assert.equal(first.consistentIndex, 0);
  assert.equal(first.getSync('key', revisionKey(1, 14_999)), undefined);
  await apply(first);
  assert.equal(first.space.listBytes, 0);
  await first.close();
  assert.deepEqual(tableSizes(copy), tableSizes(path));
  const second = await open(copy);
  context.after(() => second.close());
  assert.deepEqual(second.getSync('key', revisionKey(1, 14_999)), Buffer.alloc(1500, 14_999));
});

/** A closed store in which all but the last of so many tiny records are deleted. */
async function listedStore(context: TestContext, count: number, padBytes = 0): Promise<string> {
  const path = newPath(context);
  const keyOf = (main: number) => Buffer.concat([revisionKey(main, 0), Buffer.alloc(padBytes)]);
  const backend = await open(path);
  for (let main = 1; main <= count; main++) {
    backend.put('key', keyOf(main), Buffer.from('1'));
    if (main > 1) backend.delete('key', keyOf(main - 1));
    backend.closeEntry(main, 1);
  }
  await backend.close();
  return path;
}

test('a list of deleted keys that is far over its limit opens, and reports its excess', async (context) => {
  const path = await listedStore(context, 5000);
  context.after(useLimits({ 'open-store.DEFAULT_LIST_LIMIT_BYTES': 10_000 }));
  await using backend = await open(path);
  assert.deepEqual(
    [backend.space.listBytes, backend.excessListBytes],
    [4999 * 19, 4999 * 19 - 10_000],
  );
});

test('a purge beside long turns of other work keeps the writes waiting for few of them', async (context) => {
  const path = await listedStore(context, 40_000);
  let turns = 0;
  const clock = {
    ...systemClock,
    nowMs: () => 100 * turns,
    setImmediate: (run: () => void) => systemClock.setImmediate(() => [turns++, run()]),
  };
  const backend = await Backend.open({ path }, { ...dependencies, clock });
  context.after(() => backend.close());
  turns = 0;
  for (const region of await backend.space.regions()) await backend.space.rewrite(region);
  assert.equal(backend.space.listBytes, 0);
  assert.equal(turns, 1);
});

test('the metadata gives back the space of a long list that is gone', async (context) => {
  const path = await listedStore(context, 20_000, 1000);
  // In its lowest level, the list is out of the reach of LevelDB's own merges.
  const metadata = await openLevel({ path: join(path, 'metadata'), cacheSizeBytes: 0 });
  await metadata
    .compactRange(Buffer.from([0]), Buffer.from([0xff]))
    .finally(() => metadata.close());
  const backend = await open(path);
  context.after(() => backend.close());
  for (const region of await backend.space.regions()) await backend.space.rewrite(region);
  await backend.flush();
  assert.ok(usedBytesOf(join(path, 'metadata')) > 8 << 20);
  await backend.space.freeMetadata();
  assert.ok(usedBytesOf(join(path, 'metadata')) < 1 << 20);
});

test('a commit follows by itself', async (context) => {
  const path = newPath(context);
  const backend = await Backend.open({ path, batchIntervalMs: 1 }, dependencies);
  context.after(() => backend.close());
  applyEntry(backend, 1);
  const directory = join(path, 'metadata');
  const isCommitted = (name: string) =>
    name.endsWith('.log') && readFileSync(join(directory, name)).includes('consistent_index');
  await until(() => readdirSync(directory).some(isCommitted));
  const again = await open(killedCopy(context, path));
  context.after(() => again.close());
  assert.equal(again.consistentIndex, 1);
});

test('a store does not open without its metadata, or a part of its deleted keys', async (context) => {
  const path = newPath(context);
  const backend = await open(path);
  await fill(backend, 3);
  backend.delete('key', revisionKey(1, 0));
  await backend.close();
  const copy = killedCopy(context, path);
  rmSync(join(copy, 'metadata'), { recursive: true });
  await assert.rejects(open(copy), { name: 'BackendCorruptError', message: /metadata is missing/ });
  await assert.rejects(async () => {
    for await (const _ of checkStore(nodeDisk, copy));
  }, /metadata.CURRENT is missing/);

  const metadata = await openLevel({ path: join(path, 'metadata'), cacheSizeBytes: 0 });
  await metadata.clear({ gte: Buffer.from([DELETED_PREFIX]) }).finally(() => metadata.close());
  await assert.rejects(open(path), { name: 'BackendCorruptError', message: /compacted revisions/ });
});

test('a salvage copies a store into tables that do not overlap, whatever their levels', async (context) => {
  const path = newPath(context);
  const backend = await open(path);
  await fill(backend, 300);
  await backend.writeTables();
  await backend.space.rewrite((await backend.space.regions())[1] ?? assert.fail());
  await backend.close();
  const copy = await open(newPath(context));
  context.after(() => copy.close());
  await new StoreRemains(path, true, dependencies).read(copy);
  await copy.space.writeTables();
  const overlaps = (await copy.space.regions()).map(({ hasOverlap }) => hasOverlap);
  assert.deepEqual(new Set(overlaps), new Set([false]));
  assert.equal(mergedBytes(copy.path), 0);
});
