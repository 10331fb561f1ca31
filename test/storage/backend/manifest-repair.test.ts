/** Opening a store whose manifest is damaged: after a full disk, or after a power failure in the first start. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { START_COUNT } from '../../../src/base/layout.js';
import { silentLogger } from '../../../src/base/logger.js';
import { Backend, BackendCorruptError } from '../../../src/storage/backend/index.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { logRecords } from '../../../src/storage/backend/leveldb/log-records.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';

/** On a full disk, tables that are not listed are removed before LevelDB is opened. */
const fullDisk: Disk = { ...nodeDisk, freeBytes: async () => 4096 };

const open = (path: string, disk: Disk = fullDisk): Promise<Backend> =>
  Backend.open({ path }, { clock: systemClock, logger: silentLogger, disk });

/** A closed store with the keys 1 and 2 in a table each, and 3 in the log. */
async function createStore(test: TestContext): Promise<string> {
  const path = join(temporaryDirectory(test), 'backend');
  const backend = await open(path);
  for (const key of ['1', '2', '3']) {
    backend.put('lease', Buffer.from(key), Buffer.from('value'));
    if (key !== '3') await backend.writeTables();
  }
  await backend.close();
  return path;
}

async function keysIn(path: string): Promise<string[]> {
  const backend = await open(path);
  const keys: string[] = [];
  await backend.visitAll('lease', (key) => keys.push(Buffer.from(key).toString()));
  await backend.close();
  return keys;
}

function manifestOf(path: string): { file: string; bytes: Buffer; editEnds: number[] } {
  const file = join(path, readFileSync(join(path, 'CURRENT'), 'latin1').trim());
  const bytes = readFileSync(file);
  return { file, bytes, editEnds: [...logRecords(bytes)].map(({ end }) => end) };
}

/** All files with data. LevelDB writes a new LOG each time. */
const dataFiles = (path: string): string[] =>
  readdirSync(path).filter((name) => !name.startsWith('LOG'));

describe('a damaged manifest', () => {
  it('is not replaced by a new one if CURRENT, which names it, is missing', async (test) => {
    const path = await createStore(test);
    rmSync(join(path, 'CURRENT'));
    const before = dataFiles(path);
    await assert.rejects(open(path), /CURRENT is missing/);
    assert.deepEqual(dataFiles(path), before);
  });

  it('is truncated if the disk was full during an edit, also if a whole one follows', async (test) => {
    const path = await createStore(test);
    const { file, bytes, editEnds } = manifestOf(path);
    const lastEdit = bytes.subarray(editEnds.at(-2));
    appendFileSync(file, lastEdit.subarray(0, 20));
    appendFileSync(file, lastEdit);
    // The table of the lost edit. Its data is still in the log.
    writeFileSync(join(path, '000099.ldb'), 'unlisted');

    assert.deepEqual(await keysIn(path), ['1', '2', '3']);
    assert.ok(!dataFiles(path).includes('000099.ldb'));
  });

  it('is truncated if a power failure has torn the last edit', async (test) => {
    const path = await createStore(test);
    const { file, bytes, editEnds } = manifestOf(path);
    appendFileSync(file, bytes.subarray(editEnds.at(-2)).subarray(0, 20));
    assert.deepEqual(await keysIn(path), ['1', '2', '3']);
  });

  it('is refused if later edits list tables whose logs are gone, and no file changes', async (test) => {
    const path = await createStore(test);
    const { file, bytes, editEnds } = manifestOf(path);
    // The edit before the last one lists the table with key 1.
    const at = (editEnds.at(-3) ?? 0) + 10;
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    writeFileSync(file, bytes);
    const before = dataFiles(path);

    await assert.rejects(open(path), BackendCorruptError);
    assert.deepEqual(dataFiles(path), before);
    assert.deepEqual(readFileSync(file), bytes);
  });

  it('is refused if a table from before the damage is missing', async (test) => {
    const path = await createStore(test);
    appendFileSync(manifestOf(path).file, Buffer.alloc(100, 1));
    const [table = ''] = dataFiles(path).filter((name) => name.endsWith('.ldb'));
    rmSync(join(path, table));
    await assert.rejects(open(path), BackendCorruptError);
  });
});

/**
 * What a power failure may leave right after LevelDB has created its files: it has synced its second manifest,
 * but neither the first one nor the new name in `CURRENT`.
 */
async function interruptFirstStart(test: TestContext): Promise<string> {
  const path = join(temporaryDirectory(test), 'backend');
  await (await openLevel({ path, cacheSizeBytes: 1 << 20 })).close();
  assert.deepEqual(dataFiles(path), ['000003.log', 'CURRENT', 'LOCK', 'MANIFEST-000002']);
  writeFileSync(join(path, 'CURRENT'), 'MANIFEST-000001\n');
  writeFileSync(join(path, 'MANIFEST-000001'), '');
  return path;
}

describe('a manifest without content', () => {
  it('is created again if the power failed during the first start', async (test) => {
    const path = await interruptFirstStart(test);
    assert.deepEqual(await keysIn(path), []);
  });

  it('is created again although that start has been counted', async (test) => {
    const path = await interruptFirstStart(test);
    writeFileSync(join(path, START_COUNT), Buffer.alloc(1));
    assert.deepEqual(await keysIn(path), []);
  });

  it('may consist of zeros', async (test) => {
    const path = await interruptFirstStart(test);
    writeFileSync(join(path, 'MANIFEST-000001'), Buffer.alloc(50));
    assert.deepEqual(await keysIn(path), []);
  });

  for (const name of ['000003.log', '000005.ldb', '000003.log.broken', 'MANIFEST-000004']) {
    it(`is refused next to ${name}, and no file changes`, async (test) => {
      const path = await interruptFirstStart(test);
      writeFileSync(join(path, name), 'data');
      const before = dataFiles(path);
      await assert.rejects(open(path), BackendCorruptError);
      assert.deepEqual(dataFiles(path), before);
    });
  }

  it('is refused in a store that was opened before', async (test) => {
    const path = await createStore(test);
    truncateSync(manifestOf(path).file);
    for (const name of dataFiles(path)) if (/\.(ldb|log)$/.test(name)) rmSync(join(path, name));
    await assert.rejects(open(path), BackendCorruptError);
  });
});

describe('a new store', () => {
  it('is durable before anything is written to it', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    const synced: string[][] = [];
    const disk: Disk = {
      ...nodeDisk,
      async syncDirectory(directory) {
        if (directory === path) synced.push(dataFiles(path));
        await nodeDisk.syncDirectory(directory);
      },
    };
    await (await open(path, disk)).close();
    assert.deepEqual(synced[0], ['000003.log', 'CURRENT', 'LOCK', 'MANIFEST-000002', 'STARTS']);
    synced.length = 0;
    await (await open(path, disk)).close();
    // A start syncs the directory only to end the hold of the logs that it has read.
    assert.equal(synced.length, 1);
  });
});

describe('a whole manifest that the system cannot read at the moment', () => {
  for (const code of ['EMFILE', 'ENOMEM', 'ESTALE', 'ETIMEDOUT']) {
    it(`is not taken for damaged after ${code}`, async (test) => {
      let isFailing = false;
      const disk: Disk = {
        ...nodeDisk,
        open: (file, mode) =>
          isFailing && file.includes('MANIFEST')
            ? Promise.reject(Object.assign(new Error(code), { code }))
            : nodeDisk.open(file, mode),
      };
      const path = await createStore(test);
      const backend = await open(path, disk);
      isFailing = true;
      await assert.rejects(backend.checkTables().next(), { code });
      isFailing = false;
      await backend.close();
      assert.deepEqual(await keysIn(path), ['1', '2', '3']);
    });
  }
});
