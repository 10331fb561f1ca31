/** What the disk asks of other operating systems, as far as it can be seen on this one. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { type Disk, diskOf, nodeDisk, promised, whenUnused } from '../../src/storage/disk.js';
import { createWal } from '../../src/storage/wal/index.js';
import { temporaryDirectory } from '../support/directories.js';
import { needsLinux } from '../support/platforms.js';

const NEEDS_LINKS = needsLinux('links from /dev/fd to the open files');

/** How many descriptors of this process lead to a path, or below it. */
function descriptorsOf(path: string): number {
  return readdirSync('/dev/fd').filter((descriptor) => {
    try {
      return realpathSync(`/dev/fd/${descriptor}`).startsWith(realpathSync(path));
    } catch {
      return false;
    }
  }).length;
}

test('only Linux writes through a second descriptor, with O_DSYNC', NEEDS_LINKS, async (t) => {
  const descriptors: Record<string, number> = {};
  for (const platform of ['linux', 'darwin', 'win32'] as const) {
    const path = join(temporaryDirectory(t), 'log');
    const file = await diskOf(platform).open(path, 'create', { writesThrough: true });
    await promised((done) => file.writeThrough(Buffer.from('entry'), 5, 0, done));
    descriptors[platform] = descriptorsOf(path);
    await file.close();
    assert.equal(readFileSync(path, 'utf8'), 'entry');
  }
  assert.deepEqual(descriptors, { linux: 2, darwin: 1, win32: 1 });
});

test('on Windows a directory is not opened to sync it', async (t) => {
  const absent = join(temporaryDirectory(t), 'absent');
  await diskOf('win32').syncDirectory(absent);
  await assert.rejects(diskOf('darwin').syncDirectory(absent), /ENOENT/);
});

test(
  'a new log is renamed while nothing in it is open, as Windows demands',
  NEEDS_LINKS,
  async (t) => {
    const openAtRenames: number[] = [];
    const disk: Disk = {
      ...nodeDisk,
      rename(from, to) {
        openAtRenames.push(descriptorsOf(from));
        return nodeDisk.rename(from, to);
      },
    };
    const directory = join(temporaryDirectory(t), 'wal');
    const tools = { disk, clock: systemClock, logger: silentLogger };
    await (await createWal({ directory }, tools, Buffer.from('metadata'))).close();
    assert.deepEqual(openAtRenames, [0]);
  },
);

test('on Windows, a rename waits for a file that is in use, but not for ever', async () => {
  const clock = { ...systemClock, setTimeout: (run: () => void) => systemClock.setTimeout(run, 0) };
  const failing = (codes: string[]) =>
    whenUnused(async () => {
      const code = codes.shift();
      if (code !== undefined) throw Object.assign(new Error(code), { code });
    }, clock);
  await assert.doesNotReject(failing(['EPERM', 'EBUSY']));
  await assert.rejects(failing(['ENOENT']), /ENOENT/);
  await assert.rejects(failing(Array(100).fill('EPERM')), /EPERM/);
});
