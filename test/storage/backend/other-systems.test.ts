/** LevelDB behaves differently on Windows and macOS. These disks imitate that on any system. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { Backend, recordsOf } from '../../../src/storage/backend/index.js';
import { type Disk, diskOf, nodeDisk } from '../../../src/storage/disk.js';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { applyEntry, findInconsistency } from './entries.js';

/** A store with one entry. */
async function storeOn(t: TestContext, disk: Disk) {
  const cleanup = new CleanupList();
  t.after(() => cleanup.run());
  const path = join(temporaryDirectory(cleanup), 'backend');
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const open = async () => {
    const backend = await Backend.open({ path }, { clock: systemClock, logger, disk });
    cleanup.after(() => backend.close());
    return backend;
  };
  const backend = await open();
  applyEntry(backend, 1);
  return { path, backend, open, warnings };
}

test("a start finds its logs read when LevelDB's LOG has CR LF", async (t) => {
  const { backend, open, warnings } = await storeOn(t, {
    ...nodeDisk,
    open(path, mode, options) {
      if (basename(path) !== 'LOG') return nodeDisk.open(path, mode, options);
      writeFileSync(`${path}-copy`, readFileSync(path, 'utf8').replace(/\r?\n/g, '\r\n'));
      return nodeDisk.open(`${path}-copy`, mode, options);
    },
  });
  await backend.close();
  assert.equal(await findInconsistency(await open()), undefined);
  assert.deepEqual(warnings, []);
});

test('a start without that LOG, as in C:\\Users\\José, keeps all records and does not warn', async (t) => {
  const hidden = (path: string) => (basename(path) === 'LOG' ? `${path}-absent` : path);
  const { backend, open, warnings } = await storeOn(t, {
    ...nodeDisk,
    open: (path, mode, options) => nodeDisk.open(hidden(path), mode, options),
    exists: (path) => nodeDisk.exists(hidden(path)),
  });
  await backend.close();
  const reopened = await open();
  assert.equal(reopened.consistentIndex, 1);
  assert.equal(await findInconsistency(reopened), undefined);
  assert.deepEqual(warnings, []);
});

test('on Windows, a snapshot makes no links to tables, since they could not be removed', async (t) => {
  const { path, backend } = await storeOn(t, diskOf('win32'));
  const frozen = await backend.freeze();
  applyEntry(backend, 2);
  await backend.flush();
  assert.equal((await recordsOf(frozen, 'key')).length, 2);
  assert.doesNotMatch(readdirSync(path, { recursive: true }).join(), /frozen-/);
  await frozen.close();
});

test("the sync before a truncation of the WAL flushes the drive, which LevelDB's own does not on macOS", async (t) => {
  const flushed: string[] = [];
  const { path, backend } = await storeOn(t, {
    ...nodeDisk,
    syncDirectory: (path) => nodeDisk.syncDirectory(path).then(() => void flushed.push(path)),
  });
  await backend.sync();
  // Now everything is in tables that only LevelDB has synced, and nothing is left to write.
  await (await backend.freeze()).close();
  flushed.length = 0;
  await backend.sync();
  assert.deepEqual(flushed, [join(path, 'metadata')]);
});
