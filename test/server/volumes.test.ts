/** The directories of a member are mount points, below a directory that it can only pass through. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import test from 'node:test';
import { checkRestoreTargets } from '../../src/recovery/directory/new-member.js';
import { openMemberData } from '../../src/start/open-member.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { ObservedDisk } from '../storage/support/observed-disk.js';
import { temporaryDirectory } from '../support/directories.js';
import { closeMember, memberDependencies, memberOptions } from './snapshots/support.js';

test('a member bootstraps its cluster on two new volumes, also at the second attempt', async (t) => {
  const parent = temporaryDirectory(t);
  const [dataDir, walDir] = [join(parent, 'data'), join(parent, 'log')];
  const volumes = [dataDir, walDir];
  for (const volume of volumes) mkdirSync(join(volume, 'lost+found'), { recursive: true });
  const disk = new ObservedDisk((operation) => {
    const [, verb, path = ''] = /^(write through|\w+) (.*)/.exec(operation) ?? [];
    if (volumes.some((volume) => path.startsWith(volume + sep))) return;
    const isVolume = volumes.includes(path);
    if (isVolume && (verb === 'sync' || verb === 'make')) return;
    const code = isVolume ? 'EBUSY' : 'EACCES';
    throw Object.assign(new Error(`${code}: ${operation}`), { code });
  });
  // A real disk rejects, and does not throw.
  const sync = disk.syncDirectory.bind(disk);
  disk.syncDirectory = async (path) => sync(path);
  const options = { ...memberOptions(dataDir), walDir };
  for (const attempt of ['first', 'second']) {
    const data = await openMemberData(options, { ...memberDependencies(), disk });
    await closeMember(data);
    assert.equal(data.log.bootstrapPeers.length, 1, attempt);
  }
  assert.ok(readdirSync(walDir).includes('lost+found'));
});

test('a restore takes a volume for the log that is mounted in the data directory', async (t) => {
  const dataDir = temporaryDirectory(t);
  const walDir = join(dataDir, 'log');
  mkdirSync(join(walDir, 'lost+found'), { recursive: true });
  await checkRestoreTargets(dataDir, walDir, nodeDisk);
  await assert.rejects(checkRestoreTargets(dataDir, '', nodeDisk), /data-dir .* not empty/);
  mkdirSync(join(walDir, 'something'));
  await assert.rejects(checkRestoreTargets(dataDir, walDir, nodeDisk), /wal-dir .* exists/);
});
