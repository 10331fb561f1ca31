/** The crash tests believe this disk: it must not take what a loss of power leaves. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { writeBlocks } from '../../src/storage/write-blocks.js';
import { copyLiveDirectory } from '../durability/support/data-directory.js';
import { temporaryDirectory } from '../support/directories.js';
import { ObservedDisk } from './support/observed-disk.js';

test('a synced log outlives a loss of power just after its directory was renamed', async (t) => {
  const [live, copy] = [temporaryDirectory(t), temporaryDirectory(t)];
  const disk = new ObservedDisk(() => {});
  mkdirSync(join(live, 'staged'));
  const file = await disk.open(join(live, 'staged', '000010.log'), 'create');
  await writeBlocks(file, [Buffer.from('records')]).finally(() => file.close());
  const renaming = disk.rename(join(live, 'staged'), join(live, 'backend'));
  // The event loop must not turn: the rename is done, and nobody has been told.
  while (!existsSync(join(live, 'backend')));
  copyLiveDirectory(live, copy);
  disk.losePower(live, copy);
  await renaming;
  assert.equal(readFileSync(join(copy, 'backend', '000010.log'), 'utf8'), 'records');
});
