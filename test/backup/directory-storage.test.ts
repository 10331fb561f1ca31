import assert from 'node:assert/strict';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { openStorage, readCatalog } from '../../src/backup/index.js';
import { DirectoryStorage } from '../../src/backup/storage/directory.js';
import { systemClock } from '../../src/base/clock.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { Volume } from '../storage/backend/volume.js';
import { temporaryDirectory } from '../support/directories.js';

test('a missing directory is not created, because its file system may not be mounted', async (context) => {
  const dir = join(temporaryDirectory(context), 'backups');
  const storage = await openStorage(pathToFileURL(dir).href);
  const names = async (): Promise<string[]> => {
    const all: string[] = [];
    for await (const name of storage.list('c1')) all.push(name);
    return all;
  };
  await assert.rejects(names(), /directory .*backups does not exist: create it, or mount/);
  await assert.rejects(storage.write('c1/1/2/file', [Buffer.from('x')], 1), /does not exist/);
  assert.equal(existsSync(dir), false);
  mkdirSync(dir);
  await storage.write('c1/1/2/file', [Buffer.from('x')], 1);
  assert.deepEqual(await names(), ['c1/1/2/file']);
});

test('lost+found, which only root may read, does not hide a backup', async (context) => {
  const dir = temporaryDirectory(context);
  mkdirSync(join(dir, 'lost+found'));
  const readDirectory = (path: string) =>
    path.endsWith('lost+found')
      ? Promise.reject(new Error('EACCES'))
      : nodeDisk.readDirectory(path);
  const disk = Object.create(nodeDisk, { readDirectory: { value: readDirectory } });
  assert.deepEqual(await readCatalog(new DirectoryStorage('', dir, disk), systemClock), []);
});

test('a file that would fill the disk is given up before that, and removed', async (context) => {
  const dir = temporaryDirectory(context);
  const volume = new Volume(dir, 12 << 20);
  function* content() {
    for (let count = 0; count < 100; count++) {
      assert.ok(volume.freeBytes >= 8 << 20);
      yield Buffer.alloc(200_000);
    }
  }
  const storage = new DirectoryStorage('', dir, volume.disk);
  await assert.rejects(storage.write('c1/1/2/file', content()), /too little free space/);
  assert.equal(volume.freeBytes, 12 << 20);
});
