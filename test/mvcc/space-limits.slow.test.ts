/** The limits of the space reclaimer, on a small volume and for tiny records. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import type { BackendOptions } from '../../src/storage/backend/backend.js';
import { NoSpaceError } from '../../src/storage/backend/defragment.js';
import { Backend } from '../../src/storage/backend/index.js';
import { type Disk, nodeDisk } from '../../src/storage/disk.js';
import { usedBytesOf, Volume } from '../storage/backend/volume.js';
import { temporaryDirectory } from '../support/directories.js';
import { useLimits } from '../support/limits.js';
import { until } from '../support/wait.js';
import { openStore, put } from './support.js';

const VALUE = 'v'.repeat(100_000);
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at);

async function createSubject(
  context: TestContext,
  options: Omit<BackendOptions, 'path'> = {},
  given?: Disk,
) {
  const directory = temporaryDirectory(context);
  const volume = new Volume(directory, 2 ** 40);
  const backend = await Backend.open(
    { path: join(directory, 'backend'), ...options },
    { clock: systemClock, logger: silentLogger, disk: given ?? volume.disk },
  );
  const store = await openStore(backend, {
    toleratedDeadBytes: 1 << 20,
    compactionBatchLimit: 1000,
  });
  store.hashDemand = { areHashesWanted: async () => false };
  context.after(() => store.close().then(() => backend.close()));
  const apply = <T>(entry: () => T): T => {
    backend.beginEntry();
    const result = entry();
    backend.closeEntry(backend.consistentIndex + 1, 1);
    return result;
  };
  const write = async (keys: readonly number[], value = VALUE): Promise<void> => {
    for (const [at, key] of keys.entries()) {
      apply(() => put(store, `${value.length}/${key}`, value));
      if ((at * value.length) % 1e6 === 0) await (await backend.view()).close();
    }
    await backend.writeTables();
  };
  const compact = () => apply(() => store.compact(store.revision));
  return { directory, volume, backend, store, write, compact };
}

test('tiny dead records are purged when their list is over its limit, and no large one is rewritten', async (context) => {
  context.after(useLimits({ 'open-store.DEFAULT_LIST_LIMIT_BYTES': 50_000 }));
  const { backend, write, compact } = await createSubject(context);
  const rewrite = context.mock.method(backend.space, 'rewrite');
  await write(upTo(250));
  for (let round = 0; round < 3; round++) {
    await write(
      upTo(4000).map((at) => at % 10),
      '1',
    );
    await compact();
    await backend.flush();
    await until(() => backend.space.listBytes <= 25_000);
  }
  const starts = rewrite.mock.calls.map(({ arguments: [{ gte }] }) => gte);
  assert.ok(starts.every((gte) => gte.length > 1 && gte.readUInt32BE(5) > 150));
});

test('on a tight volume, dead records are freed long before they take three tenths', async (context) => {
  // The deletions still wait in memory when the compaction ends.
  const options = { batchIntervalMs: 3_600_000 };
  const { volume, backend, directory, write, compact } = await createSubject(context, options);
  await write(upTo(300));
  await write(upTo(300).filter((key) => key % 8 === 0));
  volume.freeBytes = 52 << 20;
  await compact();
  await until(() => usedBytesOf(directory) < backend.liveBytes + (2 << 20));
});

test('they are also freed when the volume fills without a compaction', async (context) => {
  const { volume, backend, store, write, compact } = await createSubject(context);
  await write(upTo(200));
  await write(upTo(40));
  const freeMetadata = context.mock.method(backend.space, 'freeMetadata');
  await compact();
  await until(() => freeMetadata.mock.callCount() > 0);
  assert.equal(store.upkeepCounts.reclaimedBytes, 0);
  volume.freeBytes = 57 << 20;
  const regions = context.mock.method(backend.space, 'regions');
  while (regions.mock.callCount() === 0) await write([0], '1');
  await until(() => store.upkeepCounts.reclaimedBytes > 3e6);
});

test('merging tiny tables makes no space, so the dead records are freed too', async (context) => {
  const { volume, backend, directory, write, compact } = await createSubject(context);
  await write(upTo(200));
  await write(upTo(40));
  // So many that their region seems to gain most.
  for (const _ of upTo(60)) await write([0], '1');
  volume.freeBytes = 57 << 20;
  await compact();
  await until(() => usedBytesOf(directory) < backend.liveBytes + (2 << 20));
});

test('a volume that is nearly full recovers through the regions that are mostly dead', async (context) => {
  const { volume, backend, directory, write, compact } = await createSubject(context);
  await write(upTo(300).map((at) => at % 10));
  volume.freeBytes = 12 << 20;
  await compact();
  await until(() => usedBytesOf(directory) < backend.liveBytes + (2 << 20));
});

test('a region without free space holds up no other, and is tried again', async (context) => {
  const { backend, store, write, compact } = await createSubject(context);
  await write(upTo(200));
  await write(upTo(200));
  const rewrite = context.mock.method(backend.space, 'rewrite');
  rewrite.mock.mockImplementationOnce(() => Promise.reject(new NoSpaceError(1)));
  await compact();
  await until(() => store.upkeepCounts.reclaimedBytes > 16e6);
  const [refused, next, ...later] = rewrite.mock.calls.map(({ arguments: [{ gte }] }) => gte);
  assert.notDeepEqual(next, refused);
  assert.ok(later.some((gte) => refused?.equals(gte)));
});

test('on a tight volume, tables that a snapshot keeps are rewritten only after it', async (context) => {
  const { volume, backend, store, write, compact } = await createSubject(context);
  await write(upTo(100));
  await write(upTo(50).map((at) => 2 * at));
  const frozen = await backend.freeze();
  volume.freeBytes = 100 << 20;
  const freeMetadata = context.mock.method(backend.space, 'freeMetadata');
  await compact();
  await until(() => freeMetadata.mock.callCount() > 0);
  assert.equal(store.upkeepCounts.reclaimedBytes, 0);
  await frozen.close();
  await until(() => store.upkeepCounts.reclaimedBytes > 3e6);
});

test('tables that are newer than the snapshot are rewritten beside it', async (context) => {
  const { volume, backend, store, write, compact } = await createSubject(context);
  await write(upTo(100));
  const frozen = await backend.freeze();
  await write(upTo(300).map((at) => 100 + (at % 10)));
  volume.freeBytes = 60 << 20;
  await compact();
  await until(() => store.upkeepCounts.reclaimedBytes > 15e6 && volume.freeBytes > 74 << 20);
  await frozen.close();
});

test('a defragmentation goes on beside a reader while there is space, and otherwise waits for it', async (context) => {
  const { volume, backend, write } = await createSubject(context);
  await write(upTo(100));
  const frozen = await backend.freeze();
  volume.freeBytes = 270 << 20;
  await backend.defragment();
  // Enough to begin, but not to end.
  volume.freeBytes = 264 << 20;
  let pauses = 0;
  const clock = {
    ...systemClock,
    nowMs: () => 1000 * pauses,
    setTimeout: (run: () => void) => systemClock.setTimeout(() => [pauses++, run()], 0),
  };
  await assert.rejects(backend.space.defragment(clock), /while a snapshot or backup is being read/);
  assert.equal(pauses, 120);
  const defragmenting = backend.space.defragment({ ...clock, nowMs: () => 0 });
  await until(() => pauses > 120);
  await frozen.close();
  await defragmenting;
});

test('a file system that always reports no free bytes is purged, and a full one is left alone', async (context) => {
  let isFull = false;
  let reservedBytes = 0;
  const disk: Disk = {
    ...nodeDisk,
    freeBytes: async () => 0,
    reservedBytes: async () => reservedBytes,
    open: (path, mode, options) =>
      isFull && mode === 'create'
        ? Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' }))
        : nodeDisk.open(path, mode, options),
  };
  const { backend, store, write, compact } = await createSubject(context, {}, disk);
  await write(upTo(100).map((at) => at % 10));
  await compact();
  await until(() => store.upkeepCounts.reclaimedBytes > 7e6);
  await backend.defragment();
  // As on a full ext4, where root can still write.
  reservedBytes = 17 << 20;
  await assert.rejects(backend.defragment(), NoSpaceError);
  reservedBytes = 80 << 20;
  await backend.defragment();
  isFull = true;
  await assert.rejects(backend.defragment(), NoSpaceError);
});
