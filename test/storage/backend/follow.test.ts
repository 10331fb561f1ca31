/** A store whose owner has applied entries that the WAL does not have yet. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { DurableLog } from '../../../src/server/replication/durable-log.js';
import { BackendFailedError } from '../../../src/storage/backend/errors.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { temporaryDirectory } from '../../support/directories.js';
import { applyEntry, findInconsistency, recordsOf, revisionKey, valueAt } from './entries.js';

const LOGGED = 300;
const APPLIED = 1200;

const open = (path: string): Promise<Backend> =>
  Backend.open({ path, batchLimit: 100 }, { clock: systemClock, logger: silentLogger });

async function aheadOfLog(context: TestContext, logged = LOGGED) {
  const path = join(temporaryDirectory(context), 'store');
  const backend = await open(path);
  const log = new DurableLog(logged);
  backend.follow(log);
  context.after(() => {
    log.fail(new Error('the test is over'));
    return backend.close().catch(() => {});
  });
  for (let index = 1; index <= logged; index++) applyEntry(backend, index);
  await backend.sync();
  log.begin(logged + 1, APPLIED);
  for (let index = logged + 1; index <= APPLIED; index++) applyEntry(backend, index);
  return { path, backend, log };
}

for (const logged of [0, 1, LOGGED]) {
  test(`with ${logged} entries in LevelDB, an urgent scan of any range gives each revision once`, async (context) => {
    const { backend } = await aheadOfLog(context, logged);
    const bounds = [1, LOGGED, LOGGED + 1, LOGGED + 2, 800, APPLIED, APPLIED + 1, APPLIED + 9];
    for (const first of bounds) {
      for (const end of bounds.filter((each) => each >= first)) {
        const [gte, lt] = [revisionKey(first, 0), revisionKey(end, 0)];
        const found: Buffer[][] = [];
        for await (const batch of backend.scan('key', { gte, lt, isUrgent: true, isChecked: true }))
          found.push(...batch.map((pair) => pair.map((bytes) => Buffer.from(bytes))));
        const expected: Buffer[][] = [];
        for (let index = first; index < Math.min(end, APPLIED + 1); index++)
          for (let sub = 0; sub < recordsOf(index); sub++)
            expected.push([revisionKey(index, sub), valueAt(index, sub)]);
        // A diff of thousands of buffers would take minutes.
        const isSame = Buffer.concat(found.flat()).equals(Buffer.concat(expected.flat()));
        assert.ok(isSame, `from ${first} to ${end}: ${found.length} of ${expected.length} records`);
      }
    }
  });
}

test('a sync ends when the WAL has the entries', async (context) => {
  const { path, backend, log } = await aheadOfLog(context);
  const synced = backend.sync();
  log.end();
  await synced;
  await backend.close();
  const again = await open(path);
  context.after(() => again.close());
  assert.deepEqual([again.consistentIndex, await findInconsistency(again)], [APPLIED, undefined]);
});

test('entries that never reach the WAL never reach the store', async (context) => {
  const { path, backend, log } = await aheadOfLog(context);
  const synced = backend.sync();
  log.fail(new Error('EIO'));
  await assert.rejects(synced, BackendFailedError);
  await backend.close().catch(() => {});
  const again = await open(path);
  context.after(() => again.close());
  assert.deepEqual([again.consistentIndex, await findInconsistency(again)], [LOGGED, undefined]);
});
