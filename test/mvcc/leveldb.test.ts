/** The store on the real backend, with a memory too small for anything: what is read comes from disk. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import { MvccStore } from '../../src/mvcc/index.js';
import { Backend } from '../../src/storage/backend/index.js';
import { temporaryDirectory } from '../support/directories.js';
import { turns, until } from '../support/wait.js';
import { bucketOf, keyBucket, randomOperations, transact } from './history.js';
import { Model } from './model.js';
import {
  describeEvent,
  LeaseTable,
  openStore,
  put,
  readInTurns,
  remove,
  watchRequest,
} from './support.js';

const all = { start: '\0', end: '\0' };

function openBackend(path: string): Promise<Backend> {
  return Backend.open({ path }, { clock: systemClock, logger: silentLogger });
}

test('a history on LevelDB reads the same before and after a restart', async (t) => {
  const path = temporaryDirectory(t);
  const options = { cacheSizeBytes: 0, sliceWork: 50, compactionBatchLimit: 100 };
  const model = new Model();
  let backend = await openBackend(path);
  let store = await openStore(backend, options);
  const random = seededRandom(5);
  for (let step = 0; step < 400; step++) {
    transact(store, model, randomOperations(random, 40, 400));
    backend.closeEntry(step + 1, 1);
    if (step % 50 === 0) await turns();
  }
  const done = store.compact(200);
  backend.closeEntry(401, 1);
  model.compact(200);
  assert.equal(await done, 'finished');
  for (let life = 0; life < 2; life++) {
    for (const revision of [200, 201, 250, 333, model.revision]) {
      const read = store.range({ ...all, revision });
      assert.deepEqual(read.records, model.range('\0', '\0', revision));
      assert.deepEqual(await readInTurns(store, all.start, all.end, { revision }), read.records);
      assert.equal(
        (await store.hashByRevision(life * revision)).hash,
        hashOf(model, life * revision),
      );
    }
    assert.deepEqual(await keyBucket(backend), bucketOf(model));
    await assertReplay(store, model);
    await store.close();
    await backend.close();
    backend = await openBackend(path);
    store = await openStore(backend, options);
  }
  await store.close();
  await backend.close();
});

test('a compaction that cannot read a table does not bring deleted keys back', async (t) => {
  const path = temporaryDirectory(t);
  const options = { compactionBatchLimit: 100 };
  const open = async () => {
    const backend = await openBackend(path);
    const leases = new LeaseTable();
    const dependencies = { records: backend, leases, clock: systemClock, logger: silentLogger };
    return { backend, store: await MvccStore.open(options, dependencies) };
  };
  let { backend, store } = await open();
  const restart = async () => {
    await store.close();
    await backend.close();
    ({ backend, store } = await open());
  };
  // Each is a block of its own. The index behind them stays whole.
  const value = 'value'.repeat(10_000);
  for (const key of ['key', 'behind']) put(store, key, value);
  backend.closeEntry(1, 1);
  await backend.writeTables();
  // The first table has the number of the format.
  const [, table = ''] = readdirSync(path).filter((name) => name.endsWith('.ldb'));
  remove(store, 'key');
  for (let count = 0; count < 1500; count++) put(store, 'other', 'value');
  backend.closeEntry(2, 1);
  await restart();

  const content = readFileSync(join(path, table));
  writeFileSync(join(path, table), Buffer.from(content).fill(0xff, 0, value.length + 200));
  assert.equal(await store.compact(store.revision), 'failed');
  await store.close();
  await assert.rejects(backend.close(), /reports damage/);
  writeFileSync(join(path, table), content);
  rmSync(join(path, 'DAMAGED'));
  ({ backend, store } = await open());
  assert.deepEqual(store.range({ start: 'key', end: '' }).records, []);
  await store.close();
  await backend.close();
});

const hashOf = (model: Model, revision: number): number => model.hashAt(revision || model.revision);

/** A watch of everything since the compaction gets every change there was. */
async function assertReplay(store: MvccStore, model: Model): Promise<void> {
  const seen: string[] = [];
  const stream = store.openWatchStream({
    events: (_id, _revision, events) => {
      for (const event of events) seen.push(describeEvent(event));
      return true;
    },
    progress: () => {},
    compacted: () => assert.fail('the start is not compacted'),
    failed: () => assert.fail('the store can be read'),
  });
  stream.create(watchRequest('\0', { end: '\0', startRevision: 201 }));
  await until(() => store.watcherCounts.unsynced === 0);
  stream.close();
  const expected = model.changes
    .filter((change) => change.main > 200)
    .map(({ main, key, value }) =>
      value === undefined ? `DELETE ${key}@${main}` : `PUT ${key}=${value}@${main}`,
    );
  assert.deepEqual(seen, expected);
}
