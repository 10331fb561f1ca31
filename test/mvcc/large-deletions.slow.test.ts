/** Ranges of so many keys that they are deleted in runs. The model says what must come of it. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { encodeRevisionKey } from '../../src/mvcc/revision-key.js';
import { Backend, Bucket } from '../../src/storage/backend/index.js';
import { temporaryDirectory } from '../support/directories.js';
import { until } from '../support/wait.js';
import { bucketOf, keyBucket, transact } from './history.js';
import { Model, type ModelOperation } from './model.js';
import { describeEvent, LeaseTable, openStore, watchRequest } from './support.js';

const put = (key: string, lease = 0n): ModelOperation => ({ kind: 'put', key, value: 'v', lease });
const remove = (start: string, end = ''): ModelOperation => ({ kind: 'delete', start, end });

/** Short and long ones, in their order. */
const keysFrom = (prefix: string): string[] =>
  Array.from({ length: 300 }, (_, n) => `${prefix}${1000 + n}`.padEnd(n % 7 === 0 ? 200 : 0, 'é'));

const KEYS = ['a', 'b', 'c'].flatMap(keysFrom);
const MIXED = [put('0'), remove('c', 'd'), put('a5'), remove('b1001'), remove('a', 'b'), put('1')];

async function filledStore(t: TestContext, cacheSizeBytes: number) {
  const dependencies = { clock: systemClock, logger: silentLogger };
  const backend = await Backend.open({ path: temporaryDirectory(t) }, dependencies);
  const leases = new LeaseTable();
  const store = await openStore(backend, { cacheSizeBytes }, { leases });
  const model = new Model();
  const write = (operations: ModelOperation[]): void => {
    transact(store, model, operations);
    backend.closeEntry(backend.consistentIndex + 1, 1);
  };
  // Histories of different lengths.
  for (const step of [1, 2, 3]) {
    write(KEYS.flatMap((key, n) => (n % step === 0 ? [put(key, BigInt(n % 2))] : [])));
  }
  const stop = (): Promise<void> => store.close().then(() => backend.close());
  return { backend, leases, store, model, write, stop };
}

for (const cacheSizeBytes of [1, 1 << 20]) {
  test(`large deletions among other changes are stored (cache: ${cacheSizeBytes})`, async (t) => {
    const { backend, leases, store, model, write, stop } = await filledStore(t, cacheSizeBytes);
    write(MIXED);
    for (const { bucketKey, record } of model.kept) {
      assert.deepEqual(backend.getSync(Bucket.key, bucketKey), record);
    }
    for (const code of [1, 2, 5000 + 1]) {
      assert.equal(backend.getSync(Bucket.key, encodeRevisionKey(5, code)), undefined);
    }
    const stored = [];
    for await (const batch of backend.scan(Bucket.key, {})) stored.push(...batch);
    const expected = model.kept.map(({ bucketKey, record }) => [bucketKey, record]);
    assert.deepEqual(stored, expected);
    assert.equal(backend.liveBytes, Buffer.concat(expected.flat()).length);
    for (const revision of [2, 3, 4, 5]) {
      const { records } = store.range({ start: '\0', end: '\0', revision });
      assert.deepEqual(records, model.range('\0', '\0', revision));
    }
    assert.equal(store.keyCount, 301);
    assert.deepEqual(new Set([...leases.leaseOf.keys()].map((key) => key[0])), new Set('b'));
    await stop();
  });

  test(`watchers see large deletions in their place (cache: ${cacheSizeBytes})`, async (t) => {
    const { store, write, stop } = await filledStore(t, cacheSizeBytes);
    const seen: string[][] = [[], []];
    const stream = store.openWatchStream({
      events(id, _revision, events) {
        seen[Number(id)]?.push(...events.map(describeEvent));
        return true;
      },
      progress() {},
      compacted() {},
      failed() {},
    });
    stream.create(watchRequest('\0', { end: '\0', prevKv: true }));
    write(MIXED);
    stream.create(watchRequest('\0', { end: '\0', prevKv: true, startRevision: 5 }));
    const deleted = (key: string): string => `DELETE ${Buffer.from(key, 'latin1')}@5 (was v)`;
    const expected = [
      'PUT 0=v@5',
      ...keysFrom('c').map(deleted),
      'PUT a5=v@5',
      deleted('b1001'),
      ...keysFrom('a').map(deleted),
      'DELETE a5@5',
      'PUT 1=v@5',
    ];
    await until(() => seen.every(({ length }) => length >= expected.length));
    assert.deepEqual(seen, [expected, expected]);
    await stop();
  });
}

const oneByOne = (keys: readonly string[]): ModelOperation[] => keys.map((key) => remove(key));

for (const [name, operations] of Object.entries({
  'in their order': oneByOne(KEYS),
  'before a put': [...oneByOne(KEYS.slice(0, 400)), put('0'), ...oneByOne(KEYS.slice(400))],
  'before a range': [...oneByOne(KEYS.slice(0, 400)), remove('c', 'd'), remove('b1200')],
  'in two ascending rows': oneByOne([...KEYS.slice(450), ...KEYS.slice(0, 450)]),
  'among keys that are missing': oneByOne(KEYS.flatMap((key) => [key, key, `${key}!`])),
})) {
  test(`many keys are deleted one by one, ${name}`, async (t) => {
    const { backend, leases, store, model, write, stop } = await filledStore(t, 1 << 20);
    const seen: string[][] = [[], []];
    const stream = store.openWatchStream({
      events(id, _revision, events) {
        seen[Number(id)]?.push(...events.map(describeEvent));
        return true;
      },
      progress() {},
      compacted() {},
      failed() {},
    });
    stream.create(watchRequest('\0', { end: '\0', prevKv: true }));
    const keptBefore = model.kept.length;
    write(operations);
    stream.create(watchRequest('\0', { end: '\0', prevKv: true, startRevision: 5 }));
    await until(() => seen.every(({ length }) => length >= model.kept.length - keptBefore));
    assert.deepEqual(seen[0], seen[1]);
    assert.deepEqual(await keyBucket(backend), bucketOf(model));
    assert.deepEqual(store.range({ start: '\0', end: '\0' }).records, model.range('\0', '\0', 5));
    const left = [...model.stateAt(5)];
    assert.equal(store.keyCount, left.length);
    assert.equal(leases.leaseOf.size, left.filter(([, { lease }]) => lease !== 0n).length);
    await stop();
  });
}
