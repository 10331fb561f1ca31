import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { openStorage } from '../../src/backup/index.js';
import { chooseCluster, openBackup } from '../../src/cli/etcdutl/backup-parts.js';
import { temporaryDirectory } from '../support/directories.js';
import { etcdutl } from './saved.js';
import { positionAt, saveBase, saveSegment } from './saved-hours.js';

const KEY = Buffer.alloc(32, 7);
const LATER = '20261217T002000.000Z';

/** A backup whose cluster was given a key after entry 20. */
async function savedWithKeyLater(context: TestContext) {
  const directory = temporaryDirectory(context);
  mkdirSync(join(directory, 'backup'));
  const url = pathToFileURL(join(directory, 'backup')).href;
  const keyPath = join(directory, 'key');
  writeFileSync(keyPath, KEY.toString('hex'));
  const plain = await openStorage(url, {});
  await saveBase(plain, 0);
  await saveSegment(plain, 1, 20);
  const encrypted = await openStorage(url, {}, KEY);
  await saveBase(encrypted, 21, LATER);
  await saveSegment(encrypted, 22, 40, undefined, LATER);
  return { url, keyPath };
}

test('of a backup with an encrypted and another part, each can be read', async (context) => {
  const { url, keyPath } = await savedWithKeyLater(context);
  const withKey = `--backup-encryption-key-file=${keyPath}`;
  const plain = await etcdutl('backup', 'list', url);
  assert.match(plain.stdout, / 1-21 /);
  assert.match(plain.stderr, /^note: another part of the backup is encrypted: set its key with --/);
  const encrypted = await etcdutl('backup', 'list', url, withKey);
  assert.match(encrypted.stdout, / 22-41 /);
  assert.match(encrypted.stderr, /^note: another part of the backup is not encrypted: omit --/);

  const old = await etcdutl('backup', 'verify', url);
  assert.match(old.stdout, /^the backup is whole up to 2026-12-17T00:20:00.000Z/);
  assert.match(old.stderr, /the newest part of the backup is encrypted: set its key/);
  assert.equal(old.exitCode, 1);
  const newest = await etcdutl('backup', 'verify', url, withKey);
  assert.match(newest.stdout, /^the backup is whole up to 2026-12-17T00:40:00.000Z/);
  assert.equal(newest.exitCode, 0);
});

test('a restore asks for the key, or for none, only if the requested state needs that', async (context) => {
  const { url, keyPath } = await savedWithKeyLater(context);
  const plain = await openBackup(url, '');
  const encrypted = await openBackup(url, keyPath);
  for (const early of [{ unixMs: positionAt(10).unixMs }, { revision: 11 }]) {
    assert.equal(chooseCluster(plain, '', early).timelines.length, 1);
    assert.throws(() => chooseCluster(encrypted, '', early), /state is not encrypted: omit --/);
  }
  for (const late of [{}, { unixMs: positionAt(30).unixMs }, { revision: 31 }]) {
    assert.equal(chooseCluster(encrypted, '', late).timelines.length, 1);
    assert.throws(() => chooseCluster(plain, '', late), /state is encrypted: set its key with --/);
  }
});

test('an encrypted cluster in the same storage does not hide another one', async (context) => {
  const { url } = await savedWithKeyLater(context);
  const storage = await openStorage(url, {});
  const file = await saveBase(storage, 0);
  const other = file.name.replace('c1/', 'c2/');
  await storage.write(other, storage.read(file.name), file.sizeBytes);
  const opened = await openBackup(url, '');
  assert.throws(() => chooseCluster(opened, '', {}), /several clusters are saved there/);
  assert.deepEqual(
    chooseCluster(opened, 'c2', {}).timelines.map(({ cluster }) => cluster),
    ['c2'],
  );
});
