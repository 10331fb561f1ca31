/** When LevelDB has written its memtable to a table. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { openLevelDatabase } from '../../../src/storage/backend/level-start.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';

const VALUE = Buffer.alloc(10_000);
const EVERYTHING = { gte: Buffer.from([0]), lt: Buffer.from([0xff]) };

/** The database looks at its files every millisecond, so it also sees them while LevelDB syncs the manifest. */
const shortSleeps = {
  ...systemClock,
  setTimeout: (callback: () => void) => systemClock.setTimeout(callback, 0),
};

async function open(context: TestContext, disk: Disk) {
  const path = temporaryDirectory(context);
  const dependencies = { clock: shortSleeps, logger: silentLogger, disk };
  const database = await openLevelDatabase({ path, cacheSizeBytes: 0 }, dependencies);
  const put = (number: number) => {
    const batch = database.batch();
    batch.put(Buffer.from([1, number]), VALUE);
    return batch.write();
  };
  return { path, database, put };
}

test('after writeTables, LevelDB reads from the new table and has removed the old log', async (context) => {
  const { path, database, put } = await open(context, nodeDisk);
  try {
    for (let count = 1; count <= 200; count++) {
      await put(count);
      await database.writeTables();
      const logs = readdirSync(path).filter((name) => name.endsWith('.log'));
      assert.ok((await database.tableBytes(EVERYTHING)) > count * VALUE.length, `table ${count}`);
      assert.equal(logs.length, 1, `table ${count}`);
    }
  } finally {
    await database.close();
  }
});

test('writeTables also ends if the old log cannot be removed', async (context) => {
  const exists = async (path: string) => path.endsWith('.log') || (await nodeDisk.exists(path));
  const { database, put } = await open(context, { ...nodeDisk, exists });
  try {
    await put(1);
    await database.writeTables();
    assert.ok((await database.tableBytes(EVERYTHING)) > VALUE.length);
  } finally {
    await database.close();
  }
});
