import assert from 'node:assert/strict';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { openRecords, openStorage, readCatalog } from '../../src/backup/index.js';
import { DirectoryRecords, KEPT_VERSIONS } from '../../src/backup/storage/directory-records.js';
import { systemClock } from '../../src/base/clock.js';
import { systemRandom } from '../../src/base/random.js';
import { type Disk, nodeDisk } from '../../src/storage/disk.js';
import { temporaryDirectory } from '../support/directories.js';
import { until, waitUntil } from '../support/wait.js';

const CONFLICT = { outcome: 'conflict' };
const bytes = (text: string): Buffer => Buffer.from(text);

const recordsIn = (root: string, changes: Partial<Disk> = {}): DirectoryRecords =>
  new DirectoryRecords(root, { disk: { ...nodeDisk, ...changes }, random: systemRandom });

/** Records whose writer stalls before its link, while `meanwhile` runs. */
const stalling = (root: string, meanwhile: () => unknown): DirectoryRecords =>
  recordsIn(root, {
    async link(from, to) {
      await meanwhile();
      await nodeDisk.link(from, to);
    },
  });

/** Replaces whatever the record `a` holds; returns the version. */
async function overwrite(root: string, text: string): Promise<string> {
  const records = recordsIn(root);
  const result = await records.replace('a', bytes(text), (await records.read('a'))?.version);
  return result.outcome === 'replaced' ? result.version : assert.fail('a conflict');
}

const textIn = async (root: string): Promise<string | undefined> =>
  (await recordsIn(root).read('a'))?.bytes.toString();

function empty(root: string): void {
  for (const name of readdirSync(root)) rmSync(join(root, name));
}

test('a record is created once, and replaced only at its version', async (t) => {
  const root = temporaryDirectory(t);
  const records = recordsIn(root);
  assert.equal(await records.read('a'), undefined);
  const version = await overwrite(root, 'first');
  assert.deepEqual(await records.read('a'), { bytes: bytes('first'), version });
  assert.equal(await records.read('b'), undefined);
  for (const wrong of [undefined, '', '"no such version"', '1-0', `${'9'.repeat(30)}-0`]) {
    assert.deepEqual(await records.replace('a', bytes('wrong'), wrong), CONFLICT);
  }
  await overwrite(root, 'second');
  assert.deepEqual(await records.replace('a', bytes('third'), version), CONFLICT);
  assert.equal(await textIn(root), 'second');
  assert.deepEqual(readdirSync(root).sort(), ['a.000000000000001', 'a.000000000000002']);
});

test('a version does not come back after the directory was emptied', async (t) => {
  const root = temporaryDirectory(t);
  const version = await overwrite(root, 'same');
  empty(root);
  assert.deepEqual(await recordsIn(root).replace('a', bytes('late'), version), CONFLICT);
  assert.deepEqual(readdirSync(root), []);
  await overwrite(root, 'same');
  assert.deepEqual(await recordsIn(root).replace('a', bytes('late'), version), CONFLICT);
});

test('a writer that stalls before its link loses to one that does not', async (t) => {
  const root = temporaryDirectory(t);
  const version = await overwrite(root, 'first');
  const slow = stalling(root, () => overwrite(root, 'quick'));
  assert.deepEqual(await slow.replace('a', bytes('slow'), version), CONFLICT);
  assert.equal(await textIn(root), 'quick');
});

test('a writer that stalls until its number is free again does not get it', async (t) => {
  for (const exists of [false, true]) {
    const root = temporaryDirectory(t);
    const version = exists ? await overwrite(root, 'first') : undefined;
    const slow = stalling(root, async () => {
      for (let count = 0; count <= KEPT_VERSIONS; count++) await overwrite(root, 'quick');
    });
    await assert.rejects(slow.replace('a', bytes('slow'), version), { code: 'ENOENT' });
    assert.equal(await textIn(root), 'quick');
    assert.equal(readdirSync(root).length, KEPT_VERSIONS);
  }
});

test('a writer that stalls does not overwrite a record that was set up anew', async (t) => {
  const root = temporaryDirectory(t);
  const version = await overwrite(root, 'first');
  const slow = stalling(root, async () => {
    empty(root);
    await overwrite(root, 'anew');
  });
  await assert.rejects(slow.replace('a', bytes('slow'), version), { code: 'ENOENT' });
  assert.equal(await textIn(root), 'anew');
});

test('a write is not confirmed if its predecessor was deleted meanwhile', async (t) => {
  const root = temporaryDirectory(t);
  const version = await overwrite(root, 'first');
  const slow = stalling(root, () => rmSync(join(root, 'a.000000000000001')));
  await assert.rejects(slow.replace('a', bytes('slow'), version), { code: 'ENOENT' });
});

test('a link that NFS has repeated is no conflict', async (t) => {
  const root = temporaryDirectory(t);
  const repeating = recordsIn(root, {
    link: (from, to) => nodeDisk.link(from, to).then(() => nodeDisk.link(from, to)),
  });
  assert.equal((await repeating.replace('a', bytes('mine'), undefined)).outcome, 'replaced');
});

test('neither a write nor a read succeeds unless the directory is synced', async (t) => {
  const root = temporaryDirectory(t);
  const records = recordsIn(root, { syncDirectory: () => Promise.reject(new Error('no sync')) });
  await assert.rejects(records.replace('a', bytes('first'), undefined), /no sync/);
  await assert.rejects(records.read('a'), /no sync/);
});

test('a hung share gets one call, and an aborted write is not made when it returns', async (t) => {
  const root = temporaryDirectory(t);
  const waiting: (() => void)[] = [];
  let isHung = true;
  const records = recordsIn(root, {
    async readDirectory(path) {
      if (isHung) await new Promise<void>((resolve) => waiting.push(resolve));
      return nodeDisk.readDirectory(path);
    },
  });
  const aborting = new AbortController();
  const writing = records.replace('a', bytes('late'), undefined, aborting.signal);
  await until(() => waiting.length > 0);
  aborting.abort(new Error('too late'));
  await assert.rejects(writing, /too late/);
  await assert.rejects(records.read('a'), /has not answered an earlier call/);
  await assert.rejects(records.replace('b', bytes(''), undefined), /has not answered/);
  assert.equal(waiting.length, 1);
  isHung = false;
  waiting[0]?.();
  const isAnswered = () =>
    records.read('a').then(
      () => true,
      () => false,
    );
  await waitUntil('the end of the call', isAnswered);
  assert.deepEqual(readdirSync(root), []);
});

test('a missing directory is an error, not an empty one, and is not created', async (t) => {
  const root = join(temporaryDirectory(t), 'share');
  const missing = /directory .*share does not exist: create it, or mount/;
  await assert.rejects(recordsIn(root).read('a'), missing);
  await assert.rejects(recordsIn(root).replace('a', bytes(''), undefined), missing);
  assert.equal(existsSync(root), false);
});

test('an older version does not stand in for a damaged one', async (t) => {
  const root = temporaryDirectory(t);
  await overwrite(root, 'first');
  writeFileSync(join(root, 'a.000000000000002'), '');
  await assert.rejects(textIn(root), /a\.0+2 is damaged/);
});

test('a backup in the same directory does not see the records', async (t) => {
  const url = pathToFileURL(temporaryDirectory(t)).href;
  const { records } = await openRecords(url);
  await records.replace('witness', bytes('first'), undefined);
  assert.deepEqual(await readCatalog(await openStorage(url), systemClock), []);
});

test('a write that keeps failing tells the same each time, so it is logged once', async (t) => {
  const records = recordsIn(temporaryDirectory(t), {
    link: (draft) => Promise.reject(new Error(`EROFS: link '${draft}'`)),
  });
  const failure = (): Promise<unknown> => records.replace('a', bytes('a'), undefined).catch(String);
  const first = await failure();
  assert.match(String(first), /EROFS/);
  assert.equal(await failure(), first);
});
