import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../../src/base/clock.js';
import { BUCKET_PREFIXES } from '../../../src/storage/backend/buckets.js';
import {
  BUFFERS,
  IncomingFiles,
  MAX_BUFFERED_BYTES,
} from '../../../src/storage/backend/incoming-files.js';
import { FIRST_KEY, openLevel } from '../../../src/storage/backend/level-store.js';
import { RecordChecksums } from '../../../src/storage/backend/record-checksum.js';
import { type Disk, type DiskFile, nodeDisk } from '../../../src/storage/disk.js';
import { streamOf } from '../../server/snapshots/support.js';
import { temporaryDirectory } from '../../support/directories.js';

/** A table with sound blocks. `change` gets each record after its checksum is made. */
async function tableOf(
  context: TestContext,
  sizeBytes: number,
  change?: (record: Buffer) => void,
): Promise<Buffer> {
  const path = temporaryDirectory(context);
  const store = await openLevel({ path, cacheSizeBytes: 1 << 20 });
  const batch = store.batch();
  for (let at = 0; at * 6000 < sizeBytes; at++) {
    const key = Buffer.from([BUCKET_PREFIXES.key, at >> 8, at]);
    const record = Buffer.alloc(6000, at);
    new RecordChecksums().write(BUCKET_PREFIXES.key, key, 1, record, record.length);
    change?.(record);
    batch.put(key, record);
  }
  await batch.write();
  await store.compactRange(FIRST_KEY, FIRST_KEY).finally(() => store.close());
  const name = readdirSync(path).find((name) => name.endsWith('.ldb'));
  return readFileSync(join(path, name ?? assert.fail()));
}

function createReceiver(context: TestContext, opened?: (file: DiskFile, path: string) => unknown) {
  const directory = temporaryDirectory(context);
  const disk: Disk = {
    ...nodeDisk,
    async open(path, mode) {
      const file = await nodeDisk.open(path, mode);
      await opened?.(file, path);
      return file;
    },
  };
  const clock: Clock = { ...systemClock };
  const files = new IncomingFiles({ disk, clock });
  return {
    turns: context.mock.method(clock, 'setImmediate').mock,
    add: (name: string, bytes: Buffer) =>
      files.add(join(directory, name), bytes.length, streamOf(bytes, 60_000)),
    finish: () => files.finish(),
    read: (name: string) => readFileSync(join(directory, name)),
  };
}

test('tables are verified in turns, written from reused buffers, and never read back', async (context) => {
  const table = await tableOf(context, 2 << 20);
  const buffers = new Set<ArrayBufferLike>();
  const receiver = createReceiver(context, (file) => {
    const write = file.write.bind(file);
    file.read = () => assert.fail('read back');
    file.write = (bytes, ...rest) => {
      buffers.add(bytes.buffer);
      write(bytes, ...rest);
    };
  });
  for (let at = 0; at < 6; at++) await receiver.add(`${at}.ldb`, table);
  await receiver.finish();
  assert.equal(buffers.size, BUFFERS);
  assert.ok(receiver.turns.callCount() >= (6 * table.length) / (256 << 10));
});

test('files arrive while the disk hangs, and do not overwrite those that wait', async (context) => {
  let resume = (): void => {};
  const hanging = new Promise<void>((resolve) => {
    resume = resolve;
  });
  const receiver = createReceiver(context, () => hanging);
  const names = Array.from({ length: BUFFERS }, (_, at) => `file${at}`);
  for (const name of names) await receiver.add(name, Buffer.from(name));
  setImmediate(resume);
  await receiver.add('last', Buffer.from('last'));
  await receiver.finish();
  for (const name of [...names, 'last']) assert.equal(receiver.read(name).toString(), name);
});

test('a failed sync of any file is reported', async (context) => {
  for (let failing = 0; failing <= BUFFERS; failing++) {
    const receiver = createReceiver(context, (file, path) => {
      if (path.endsWith(`${failing}`)) file.sync = (done) => setImmediate(done, new Error('EIO'));
    });
    const addAll = async (): Promise<void> => {
      for (let at = 0; at <= BUFFERS; at++) await receiver.add(`${at}`, Buffer.from('bytes'));
    };
    await assert.rejects(addAll().finally(receiver.finish), /EIO/);
  }
});

for (const sizeBytes of [100_000, MAX_BUFFERED_BYTES.value + 1]) {
  test(`a table of ${sizeBytes} bytes is taken only with sound blocks and records`, async (context) => {
    const receiver = createReceiver(context);
    const table = await tableOf(context, sizeBytes);
    await receiver.add('1.ldb', table);
    await receiver.finish();
    assert.ok(receiver.read('1.ldb').equals(table));
    await assert.rejects(receiver.add('2.ldb', table.fill('x', 99, 100)), /a block with a wrong/);
    const merged = await tableOf(context, sizeBytes, (record) => record.write('x', 99));
    await assert.rejects(receiver.add('3.ldb', merged), /a record with a wrong/);
  });
}
