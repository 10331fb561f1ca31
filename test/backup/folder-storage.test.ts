import assert from 'node:assert/strict';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { openStorage } from '../../src/backup/index.js';
import { temporaryFolder } from '../support/folders.js';

test('a missing directory is not created, because its file system may not be mounted', async (context) => {
  const folder = join(temporaryFolder(context), 'backups');
  const storage = await openStorage(pathToFileURL(folder).href);
  const names = async (): Promise<string[]> => {
    const all: string[] = [];
    for await (const name of storage.list('c1')) all.push(name);
    return all;
  };
  await assert.rejects(names(), /directory .*backups does not exist: create it, or mount/);
  await assert.rejects(storage.write('c1/1/2/file', [Buffer.from('x')], 1), /does not exist/);
  assert.equal(existsSync(folder), false);
  mkdirSync(folder);
  await storage.write('c1/1/2/file', [Buffer.from('x')], 1);
  assert.deepEqual(await names(), ['c1/1/2/file']);
});
