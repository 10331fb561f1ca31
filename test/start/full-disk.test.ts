/** Which failures make a member wait for free space. `cluster/full-disk` has real disks. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import type { Scope } from '../../src/base/scope.js';
import type { ServerOptions } from '../../src/server/options.js';
import { FullDisk } from '../../src/start/index.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { QUOTA_ERRORS } from '../support/quota-errors.js';

const OPTIONS = { dataDir: 'data', walDir: '', initialClusterState: 'existing' } as ServerOptions;
const NO_SPACE = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });

async function failedStart(freeBytes: number): Promise<FullDisk> {
  const disk = { ...nodeDisk, exists: async () => true, freeBytes: async () => freeBytes };
  const fullDisk = new FullDisk({ disk, logger: silentLogger });
  await assert.rejects(fullDisk.open(OPTIONS, () => Promise.reject(NO_SPACE)));
  return fullDisk;
}

test('a member waits for a quota as for a full disk', async () => {
  const fullDisk = await failedStart(4096);
  for (const cause of [NO_SPACE, ...QUOTA_ERRORS])
    assert.ok(await fullDisk.isCauseOf(new Error('the WAL has failed', { cause })), cause.message);
});

test("under a user's quota, which df does not show, a start is tried every 5 s", async () => {
  const fullDisk = await failedStart(1e12);
  assert.equal(await fullDisk.isCauseOf(NO_SPACE), false);
  assert.ok(await fullDisk.isCauseOf(QUOTA_ERRORS[0]));
  let sleptMs = 0;
  const sleep = async (durationMs: number): Promise<void> => {
    sleptMs += durationMs;
  };
  await fullDisk.wait({ sleep } as Scope);
  assert.equal(sleptMs, 5000);
});
