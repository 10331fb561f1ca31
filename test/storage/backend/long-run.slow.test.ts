/** What LevelDB adds to its manifests and its `LOG` files for as long as it is open. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { systemRandom } from '../../../src/base/random.js';
import { Backend, checkStore } from '../../../src/storage/backend/index.js';
import { assertNotInUse, openLevelDatabase } from '../../../src/storage/backend/level-start.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { ManifestReader } from '../../../src/storage/backend/leveldb/index.js';
import { BLOCK_BYTES, logFileOf } from '../../../src/storage/backend/leveldb/log-records.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { useLimits } from '../../support/limits.js';
import { sized } from '../../support/size.js';
import { turns } from '../../support/wait.js';
import { applyEntry, findInconsistency, hurriedClock, revisionKey, valueAt } from './entries.js';
import { loggerInto } from './volume.js';

const dependencies = { clock: systemClock, logger: silentLogger, disk: nodeDisk };
const newPath = (context: TestContext) => join(temporaryDirectory(context), 'backend');
const manifestOf = (path: string) => readFileSync(join(path, 'CURRENT'), 'latin1').trim();
const CHILD = fileURLToPath(new URL('./reopening-child.js', import.meta.url));

test('both LevelDBs begin their files anew, beside writes, reads and checks', async (context) => {
  const path = newPath(context);
  const lines: string[] = [];
  context.after(useLimits({ 'level-database.DEFAULT_MANIFEST_GROWTH_BYTES': 300 }));
  const backend = await Backend.open(
    { path, batchIntervalMs: 1 },
    { clock: hurriedClock, logger: loggerInto(lines) },
  );
  context.after(() => backend.close());
  applyEntry(backend, 1);
  await backend.flush();
  let isDone = false;
  const reading = (async () => {
    while (!isDone) {
      assert.deepEqual(backend.getSync('key', revisionKey(1, 0)), valueAt(1, 0));
      assert.ok(backend.getSync('cluster', Buffer.from('last')));
      assert.deepEqual(await backend.getMany('key', [revisionKey(1, 1)]), [valueAt(1, 1)]);
    }
  })();
  const checking = (async () => {
    while (!isDone) for await (const _ of checkStore(nodeDisk, path));
  })();
  const parts = [path, join(path, 'metadata')].map((part) => ({ part, names: new Set() }));
  while (parts.some(({ names }) => names.size < 5)) {
    applyEntry(backend, backend.consistentIndex + 1);
    await (await backend.freeze()).close();
    assert.equal(await findInconsistency(backend), undefined);
    for (const { part, names } of parts) names.add(manifestOf(part));
  }
  isDone = true;
  await Promise.all([reading, checking]);
  await backend.close();
  assert.deepEqual(lines, []);
  for (const { part } of parts) {
    const others = readdirSync(part).filter((name) => !/\.(ldb|log)$|^metadata$/.test(name));
    assert.deepEqual(others, ['CURRENT', 'LOCK', 'LOG', manifestOf(part)]);
  }
});

/** A backend whose manifests soon reach their limit. Each `write` adds a table. */
async function openAging(context: TestContext) {
  const path = newPath(context);
  context.after(useLimits({ 'level-database.DEFAULT_MANIFEST_GROWTH_BYTES': 300 }));
  const backend = await Backend.open(
    { path, batchIntervalMs: 1 },
    { clock: hurriedClock, logger: silentLogger },
  );
  context.after(() => backend.close());
  const write = async (): Promise<void> => {
    applyEntry(backend, backend.consistentIndex + 1);
    await (await backend.freeze()).close();
  };
  return { path, backend, write };
}

test('views that overlap do not put it off for ever', async (context) => {
  const { path, backend, write } = await openAging(context);
  const first = manifestOf(path);
  let view = await backend.view();
  for (let round = 0; round < 100 && manifestOf(path) === first; round++) {
    const next = backend.view();
    await write();
    await view.close();
    view = await next;
  }
  assert.notEqual(manifestOf(path), first);
  await view.close();
});

test('a reader that stands still does not keep others out', async (context) => {
  const { backend, write } = await openAging(context);
  await write();
  const still = await backend.view();
  for (let round = 0; round < 20; round++) {
    await write();
    assert.equal(await findInconsistency(backend), undefined);
  }
  assert.deepEqual(await still.get('key', revisionKey(1, 0)), valueAt(1, 0));
  await still.close();
});

const ALL = { gte: Buffer.from('a'), lt: Buffer.from('z') };

async function openPart(context: TestContext, disk: Disk = nodeDisk) {
  const path = newPath(context);
  const part = await openLevelDatabase({ path, cacheSizeBytes: 0 }, { ...dependencies, disk });
  context.after(() => part.close());
  const put = (value: string): Promise<void> => {
    const batch = part.batch();
    batch.put(Buffer.from('key'), Buffer.from(value));
    return batch.write();
  };
  await put('before');
  return { path, part, put };
}

test('a view prevents it, and one that is asked for meanwhile has the state of its moment', async (context) => {
  const { path, part, put } = await openPart(context);
  const first = manifestOf(path);
  const early = part.view(ALL);
  await part.reopen(assert.ifError);
  assert.equal(manifestOf(path), first);
  await early.close();
  const reopening = part.reopen(assert.ifError);
  await turns();
  const view = part.view(ALL);
  await reopening;
  await put('after');
  assert.notEqual(manifestOf(path), first);
  assert.deepEqual((await view.nextv(2)).flat().map(String), ['key', 'before']);
  await view.close();
});

test('without hard links, LevelDB stays open', async (context) => {
  const link = () => Promise.reject(Object.assign(new Error('no links'), { code: 'EPERM' }));
  const { part, put } = await openPart(context, { ...nodeDisk, link });
  await part.reopen(assert.ifError);
  await put('after');
  assert.equal(part.getSync(Buffer.from('key'))?.toString(), 'after');
});

test('the lock of the metadata keeps others out while that of the revisions is free', async (context) => {
  const path = newPath(context);
  await (await Backend.open({ path }, dependencies)).close();
  const metadata = await openLevel({ path: join(path, 'metadata'), cacheSizeBytes: 0 });
  context.after(() => metadata.close());
  const before = manifestOf(path);
  await assert.rejects(assertNotInUse(path, nodeDisk), { name: 'BackendLockedError' });
  await assert.rejects(Backend.open({ path }, dependencies), { name: 'BackendLockedError' });
  assert.equal(manifestOf(path), before);
});

test('a kill at any moment of it loses nothing that was flushed', async (context) => {
  const path = newPath(context);
  for (let round = 0; round < sized({ quick: 4, full: 40 }); round++) {
    const child = spawn(process.execPath, [CHILD, path], { stdio: ['ignore', 'pipe', 'inherit'] });
    const lines: string[] = [];
    const closed = once(child, 'close');
    const output = createInterface(child.stdout).on('line', (line) => lines.push(line));
    await Promise.race([once(output, 'line'), closed]);
    await pause(systemRandom.below(300));
    child.kill('SIGKILL');
    assert.deepEqual(await closed, [null, 'SIGKILL']);
    const backend = await Backend.open({ path }, dependencies);
    assert.ok(backend.consistentIndex >= Number(lines.at(-1)));
    assert.equal(await findInconsistency(backend), undefined);
    await backend.close();
  }
});

/** Appends edits that add a table and remove it, as a long run without hard links does. */
function appendDeadTables(path: string, blocks: number): void {
  const file = join(path, manifestOf(path));
  const key = Buffer.from([9, 1, 0, 0, 0, 0, 0, 0, 0, 0]);
  const dead = Buffer.concat([Buffer.from([7, 2, 127, 1]), key, key, Buffer.from([6, 2, 127])]);
  // Fields that change nothing make each edit fill its block.
  const fill = (capacityBytes: number): Buffer => {
    const rest = capacityBytes - 7 - dead.length;
    const odd = rest % 2 === 1 ? [9, 0x80, 0] : [];
    const even = Buffer.alloc(rest - odd.length, Buffer.from([9, 0]));
    return logFileOf(Buffer.concat([dead, Buffer.from(odd), even]));
  };
  appendFileSync(file, fill(BLOCK_BYTES - statSync(file).size));
  appendFileSync(file, Buffer.concat(Array(blocks).fill(fill(BLOCK_BYTES))));
}

test('a start shortens a long manifest before LevelDB reads it', async (context) => {
  const path = newPath(context);
  const first = await Backend.open({ path }, dependencies);
  for (let index = 1; index <= 20; index++) {
    applyEntry(first, index);
    if (index === 10) await first.writeTables();
  }
  await first.close();
  const parts = [path, join(path, 'metadata')];
  for (const part of parts) appendDeadTables(part, 100);
  const sizes: number[] = [];
  // The logs are held right before LevelDB is opened.
  const rename: Disk['rename'] = (from, to) => {
    const part = parts.find((each) => to === join(each, 'held-logs'));
    if (part !== undefined) sizes.push(statSync(join(part, manifestOf(part))).size);
    return nodeDisk.rename(from, to);
  };
  const backend = await Backend.open({ path }, { ...dependencies, disk: { ...nodeDisk, rename } });
  context.after(() => backend.close());
  assert.deepEqual(
    sizes.map((size) => size < 1000),
    [true, true],
  );
  assert.equal(backend.consistentIndex, 20);
  assert.equal(await findInconsistency(backend), undefined);
});

test('a reader follows a manifest that is replaced before it has opened it', async (context) => {
  const path = newPath(context);
  const reopen = async () => (await openLevel({ path, cacheSizeBytes: 0 })).close();
  await reopen();
  const old = join(path, manifestOf(path));
  const open: Disk['open'] = async (file, mode) => {
    if (file === old) await reopen();
    return await nodeDisk.open(file, mode);
  };
  const reader = new ManifestReader({ ...nodeDisk, open }, path);
  await reader.read();
  assert.equal(reader.position.file, join(path, manifestOf(path)));
});

test('only the damaged logs of the last power failure are kept', async (context) => {
  const path = newPath(context);
  for (let round = 0; round < 3; round++) {
    await (await Backend.open({ path }, dependencies)).close();
    const log = readdirSync(path).find((name) => name.endsWith('.log')) ?? assert.fail();
    writeFileSync(join(path, log), 'torn');
  }
  await (await Backend.open({ path }, dependencies)).close();
  assert.equal(readdirSync(path).filter((name) => name.endsWith('.broken')).length, 1);
});
