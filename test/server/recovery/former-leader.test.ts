import assert from 'node:assert/strict';
import { test } from 'node:test';
import { temporaryDirectory } from '../../support/directories.js';
import { until } from '../../support/wait.js';
import { dataDirectoryIn, etcdDatabase } from '../snapshots/support.js';
import { Follower, putEntry } from './follower.js';

test('the snapshot of a former leader is refused before it reaches the disk', {
  timeout: 30_000,
}, async (context) => {
  const follower = await Follower.open(dataDirectoryIn(temporaryDirectory(context)));
  await until(() => follower.appliedIndex === 3);
  const bootstrapEntries = follower.data.log.storage.entries(1, 4, Number.MAX_SAFE_INTEGER) ?? [];
  await follower.append({ term: 3, log: [...bootstrapEntries, putEntry(4, 3)] }, 3, 4, 4);
  const database = etcdDatabase('3.7.1');
  const { staging } = follower.data;
  await assert.rejects(follower.receiveSnapshot(2, database, database.bytes), {
    message: 'its sender is no longer the leader',
  });
  assert.deepEqual(await staging.indexes(), []);
  await follower.stop();
});
