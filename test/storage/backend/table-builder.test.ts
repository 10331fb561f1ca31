/** Tables of our own, read by LevelDB. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import {
  manifestFiles,
  TableBuilder,
  tableName,
  verifyTable,
} from '../../../src/storage/backend/leveldb/index.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import fc from '../../support/fast-check.js';

/** A put with the sequence number 1. */
const TRAILER = Buffer.from([1, 1, 0, 0, 0, 0, 0, 0]);

test('LevelDB finds each record of a built table, and lists them in order', async (context) => {
  const directory = temporaryDirectory(context);
  const builder = new TableBuilder();
  const record = fc.tuple(
    fc.string({ unit: fc.constantFrom('a', 'b', '\0', '\xff'), minLength: 1, maxLength: 200 }),
    fc.constantFrom(0, 1, 127, 128, 5000, 70_000),
  );
  const records = fc.uniqueArray(record, { selector: ([key]) => key, minLength: 1, size: 'large' });
  let tables = 0;
  const holds = fc.property(records, async (drawn) => {
    const pairs = drawn
      .map(([key, size], at) => [Buffer.from(key, 'latin1'), Buffer.alloc(size, at)] as const)
      .sort(([a], [b]) => a.compare(b));
    for (const [name, source] of pairs) {
      const key = Buffer.concat([name, TRAILER]);
      builder.add({ key, keyLength: key.length, source, valueStart: 0, valueEnd: source.length });
    }
    const { bytes, ...keys } = builder.finish();
    const table = { number: 2, sizeBytes: bytes.length, ...keys };
    const path = join(directory, String(tables++));
    mkdirSync(path);
    writeFileSync(join(path, tableName(table)), bytes);
    await verifyTable(nodeDisk, join(path, tableName(table)));
    const files = manifestFiles({ levels: [[], [table]], logNumber: 0, lastSequence: 1 });
    for (const [name, content] of files) writeFileSync(join(path, name), content);
    const store = await openLevel({ path, cacheSizeBytes: 0 }, { mustExist: true });
    try {
      assert.deepEqual(await store.iterator().all(), pairs);
      for (const [key, value] of pairs) assert.deepEqual(store.getSync(key), value);
    } finally {
      await store.close();
    }
  });
  await fc.assert(holds, { numRuns: 8 });
});
