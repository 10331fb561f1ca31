import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { IncomingSnapshots } from '../../../src/server/snapshots/index.js';
import { StagingDirectory } from '../../../src/server/snapshots/staging.js';
import { packFiles } from '../../../src/storage/backend/store-files.js';
import type { Disk } from '../../../src/storage/disk.js';
import { LEAVES_FREE_BYTES } from '../../../src/storage/space-budget.js';
import { Volume } from '../../storage/backend/volume.js';
import { temporaryDirectory } from '../../support/directories.js';

test('the files of a snapshot count while they wait in memory', async (context) => {
  const directory = temporaryDirectory(context);
  const volume = new Volume(directory, LEAVES_FREE_BYTES.deletion + (7 << 20));
  let createdCount = 0;
  const disk: Disk = {
    ...volume.disk,
    open(path, mode) {
      createdCount++;
      return volume.disk.open(path, mode);
    },
  };
  const incoming = new IncomingSnapshots(
    { snapDirectory: join(directory, 'snap') },
    {
      disk,
      clock: systemClock,
      logger: silentLogger,
      driver: { awaitsSnapshot: () => false },
      staging: new StagingDirectory(directory, disk),
    },
  );
  const piece = Buffer.alloc(1 << 20);
  const files = ['a', 'b', 'c'].map((name) => ({
    name,
    sizeBytes: 4 << 20,
    content: () => Array(4).fill(piece),
  }));
  await assert.rejects(incoming.save({ index: 1, term: 1 }, packFiles(files)), /no space left/);
  assert.equal(createdCount, 1);
});
