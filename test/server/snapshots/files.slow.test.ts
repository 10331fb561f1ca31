/** Snapshots that are LevelDB's own files, on a real disk, and everything that can be wrong with one. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { FileSnapshot } from '../../../src/server/snapshots/file-snapshot.js';
import { IncomingSnapshots, StagingDirectory } from '../../../src/server/snapshots/index.js';
import { Backend, Bucket, FILES_MAGIC } from '../../../src/storage/backend/index.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { streamOf } from './support.js';

const ENTRIES = 60;
const POSITION = { index: ENTRIES, term: 1 };

const openBackend = (path: string): Promise<Backend> =>
  Backend.open({ path }, { clock: systemClock, logger: silentLogger });

async function contentOf(backend: Backend): Promise<[Buffer, Buffer][]> {
  const pairs: [Buffer, Buffer][] = [];
  for await (const batch of backend.scan(Bucket.key)) pairs.push(...batch);
  return pairs;
}

/** A store of several tables, in which later ones replace and remove records of earlier ones. */
async function sendStore(context: TestContext) {
  const backend = await openBackend(join(temporaryDirectory(context), 'backend'));
  context.after(() => backend.close());
  for (let index = 1; index <= ENTRIES; index++) {
    backend.put(Bucket.key, Buffer.from(`k${index % 25}`), randomBytes(700));
    if (index % 7 === 0) backend.delete(Bucket.key, Buffer.from(`k${(index + 3) % 25}`));
    backend.closeEntry(index, 1);
    if (index % 20 === 0) await (await backend.freeze()).close();
  }
  const expected = await contentOf(backend);
  const snapshot = await FileSnapshot.open(backend, new AbortController().signal);
  // What is written and merged from now on must not be in it.
  backend.put(Bucket.key, Buffer.from('later'), Buffer.from('v'));
  backend.closeEntry(ENTRIES + 1, 1);
  await backend.defragment();
  const blocks: Buffer[] = [];
  for await (const block of snapshot.blocks()) blocks.push(Buffer.from(block));
  await snapshot.close();
  return { bytes: Buffer.concat(blocks), expected };
}

function createReceiver(context: TestContext) {
  const directory = temporaryDirectory(context);
  const snapDirectory = join(directory, 'snap');
  mkdirSync(snapDirectory);
  const staging = new StagingDirectory(directory, nodeDisk);
  const driver = { awaitsSnapshot: () => false };
  const dependencies = { staging, disk: nodeDisk, clock: systemClock, logger: silentLogger };
  const incoming = new IncomingSnapshots({ snapDirectory }, { ...dependencies, driver });
  return {
    take: (bytes: Buffer, position = POSITION) => incoming.save(position, streamOf(bytes, 5000)),
    leftovers: () => [...readdirSync(directory), ...readdirSync(snapDirectory)],
    async content() {
      const backend = await openBackend(staging.finishedPath(ENTRIES));
      return contentOf(backend).finally(() => backend.close());
    },
  };
}

test('the receiver of files has the state of the moment at which they were taken', async (context) => {
  const { bytes, expected } = await sendStore(context);
  assert.deepEqual(bytes.subarray(0, FILES_MAGIC.length), FILES_MAGIC);
  const receiver = createReceiver(context);
  await receiver.take(bytes);
  assert.deepEqual(await receiver.content(), expected);
});

test('files with any byte changed are refused and leave nothing, or hold the same', async (context) => {
  const { bytes, expected } = await sendStore(context);
  // The end has the manifest, and every byte of it matters in another way.
  const places = [...bytes.keys()].filter((at) => at % (at > bytes.length - 600 ? 5 : 331) === 0);
  let refused = 0;
  for (const at of places) {
    const receiver = createReceiver(context);
    const damaged = Buffer.from(bytes);
    damaged.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    if (
      await receiver.take(damaged).then(
        () => true,
        () => false,
      )
    ) {
      assert.deepEqual(await receiver.content(), expected, `byte ${at}`);
      continue;
    }
    assert.deepEqual(receiver.leftovers(), ['snap'], `byte ${at}`);
    refused++;
  }
  assert.ok(refused > 0.9 * places.length, `${refused} of ${places.length}`);
});

test('files that are cut off, too many, of another entry or named to leave the directory are refused', async (context) => {
  const { bytes, expected } = await sendStore(context);
  const receiver = createReceiver(context);
  for (const length of [FILES_MAGIC.length, 40, bytes.length >> 1, bytes.length - 1]) {
    await assert.rejects(receiver.take(bytes.subarray(0, length)), /cut off/);
  }
  await assert.rejects(receiver.take(Buffer.concat([bytes, bytes])), /after the last file/);
  await assert.rejects(receiver.take(bytes, { index: 99, term: 1 }), /after entry 60, not 99/);
  const outside = Buffer.concat([FILES_MAGIC, Buffer.from('../x 1\nx\n')]);
  await assert.rejects(receiver.take(outside), /not the line of a file/);
  await assert.rejects(receiver.take(Buffer.concat([FILES_MAGIC, Buffer.from('\n')])));
  assert.deepEqual(receiver.leftovers(), ['snap']);
  await receiver.take(bytes);
  assert.deepEqual(await receiver.content(), expected);
});
