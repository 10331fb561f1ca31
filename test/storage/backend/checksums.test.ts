/** Records that change or vanish while LevelDB's own checksums hold, as after a merge. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { DatabaseSnapshot } from '../../../src/server/snapshots/index.js';
import { BUCKET_PREFIXES, FORMAT_KEY } from '../../../src/storage/backend/buckets.js';
import { LAST_KEY } from '../../../src/storage/backend/commit-records.js';
import {
  Backend,
  BackendCorruptError,
  type BucketName,
  recordsOf,
} from '../../../src/storage/backend/index.js';
import { type LevelStore, openLevel } from '../../../src/storage/backend/level-store.js';
import { encodeNumber } from '../../../src/storage/backend/numbers.js';
import { temporaryDirectory } from '../../support/directories.js';

const open = (path: string) => Backend.open({ path }, { clock: systemClock, logger: silentLogger });
const stored = (bucket: BucketName, key: Buffer) =>
  Buffer.concat([Buffer.from([BUCKET_PREFIXES[bucket]]), key]);
/** A restore that raises the revision writes an empty one. */
const recordOf = (revision: number) => Buffer.from(revision === 77 ? '' : `\nrecord ${revision}`);
const USER = Buffer.from('alice');

async function behindItsBack<T>(
  path: string,
  change: (store: LevelStore) => Promise<T>,
): Promise<T> {
  const store = await openLevel({ path, cacheSizeBytes: 1 << 20 });
  return change(store).finally(() => store.close());
}

/** The change is in LevelDB's log, so the check of the tables before opening does not meet it. */
async function changedStore(
  context: TestContext,
  change: (store: LevelStore) => Promise<void>,
  part = '',
): Promise<string> {
  const path = join(temporaryDirectory(context), 'store');
  const backend = await open(path);
  for (const revision of [1, 2, 3]) backend.put('key', encodeNumber(revision), recordOf(revision));
  backend.put('authUsers', USER, Buffer.from('reader'));
  backend.put('lease', encodeNumber(7), Buffer.from('ttl'));
  backend.closeEntry(1, 1);
  await backend.close();
  await behindItsBack(join(path, part), change);
  return path;
}

const flip = (key: Buffer, at: number) => async (store: LevelStore) => {
  const value = (await store.get(key)) as Buffer;
  const offset = (value.length + at) % value.length;
  value.writeUInt8(value.readUInt8(offset) ^ 4, offset);
  await store.put(key, value);
};

const SECOND = stored('key', encodeNumber(2));
const drain = async (steps: AsyncIterable<unknown>) => {
  for await (const _ of steps);
};
const READS: Record<string, (backend: Backend) => unknown> = {
  'a single read': (backend) => backend.getSync('key', encodeNumber(2)),
  'a scan': (backend) => drain(backend.scan('key')),
  'the reading of a start': (backend) => backend.visitAll('key', () => {}),
  'a snapshot': async (backend) => recordsOf(await backend.freeze(), 'key'),
  'a bbolt file': async (backend) => drain((await DatabaseSnapshot.open(backend)).blocks()),
  'a check of the tables': (backend) => drain(backend.checkTables()),
};

async function assertFinds(path: string, read: (backend: Backend) => unknown): Promise<void> {
  const backend = await open(path);
  await assert.rejects(async () => read(backend), BackendCorruptError);
  assert.throws(() => backend.getSync('key', encodeNumber(1)), /the store failed/);
  await assert.rejects(backend.close());
  await assert.rejects(open(path), /noted in/);
}

for (const [name, read] of Object.entries(READS)) {
  test(`${name} finds a changed value, and the store does not open again`, async (context) => {
    await assertFinds(await changedStore(context, flip(SECOND, -1)), read);
  });
}

test('a changed marker or checksum, and a value under another key, are found', async (context) => {
  const moved = async (store: LevelStore) =>
    store.put(SECOND, (await store.get(stored('key', encodeNumber(1)))) as Buffer);
  for (const change of [flip(SECOND, 0), flip(SECOND, 2), moved]) {
    await assertFinds(await changedStore(context, change), (backend) =>
      backend.getSync('key', encodeNumber(2)),
    );
  }
});

test('a vanished record is found by whatever reads all', async (context) => {
  const count = (backend: Backend) => backend.checkComplete();
  for (const read of [
    READS['the reading of a start'],
    READS['a snapshot'],
    READS['a bbolt file'],
    count,
  ]) {
    await assertFinds(
      await changedStore(context, (store) => store.del(SECOND)),
      read ?? assert.fail(),
    );
  }
});

test('a store does not open with a changed or vanished user, lease or format', async (context) => {
  for (const change of [
    flip(stored('authUsers', USER), -1),
    (store: LevelStore) => store.del(stored('authUsers', USER)),
    (store: LevelStore) => store.del(stored('lease', encodeNumber(7))),
    flip(LAST_KEY, -1),
    (store: LevelStore) => store.del(LAST_KEY),
  ]) {
    await assert.rejects(
      open(await changedStore(context, change, 'metadata')),
      BackendCorruptError,
    );
  }
  const withoutFormat = await changedStore(context, (store) => store.del(FORMAT_KEY));
  await assert.rejects(open(withoutFormat), BackendCorruptError);
});
