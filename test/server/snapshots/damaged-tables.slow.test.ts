/** A bbolt file is measured without checksums, and verified while it is sent. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { DatabaseSnapshot } from '../../../src/server/snapshots/index.js';
import { Backend, BackendCorruptError } from '../../../src/storage/backend/index.js';
import { temporaryDirectory } from '../../support/directories.js';

/** Flips a bit in a frozen table, `offset` bytes from the start of a value in its middle. */
async function freezeDamaged(context: TestContext, offset: number) {
  const path = join(temporaryDirectory(context), 'backend');
  const backend = await Backend.open({ path }, { clock: systemClock, logger: silentLogger });
  context.after(() => backend.close().catch(() => {}));
  for (let at = 0; at < 9; at++)
    backend.put('key', Buffer.from(`k${at}`), Buffer.alloc(5000, `value ${at}`));
  backend.closeEntry(1, 1);
  const state = await backend.freeze();
  for (const name of readdirSync(path).filter((name) => name.endsWith('.ldb'))) {
    const table = readFileSync(join(path, name));
    const start = table.indexOf('value 4');
    if (start < 0) continue;
    table.writeUInt8(table.readUInt8(start + offset) ^ 1, start + offset);
    writeFileSync(join(path, name), table, { flag: 'r+' });
  }
  return { backend, state };
}

async function send(database: DatabaseSnapshot): Promise<void> {
  for await (const block of database.blocks()) assert.ok(!block.includes('value 4'));
}

test('only the second reading verifies a value', async (context) => {
  const { state } = await freezeDamaged(context, 100);
  const database = await DatabaseSnapshot.of(state);
  await assert.rejects(send(database), BackendCorruptError);
});

test('a damaged length, key, type or checksum fails the store, and is not sent', async (context) => {
  for (let offset = -24; offset < 0; offset++) {
    const { backend, state } = await freezeDamaged(context, offset);
    await assert.rejects(DatabaseSnapshot.of(state).then(send), BackendCorruptError, `${offset}`);
    assert.notEqual(backend.failure, undefined);
  }
});
