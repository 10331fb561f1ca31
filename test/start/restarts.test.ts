import assert from 'node:assert/strict';
import test from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { isNoSpace } from '../../src/base/errors.js';
import { type FullDisk, Restarts } from '../../src/start/index.js';

const failure = (code: string) => Object.assign(new Error(code), { code });

test('a failure during a stop is reported, also after a restart for a full disk', async () => {
  const fullDisk = { isCauseOf: async (error: Error) => isNoSpace(error) } as FullDisk;
  const restarts = new Restarts(systemClock, fullDisk);
  let starts = 0;
  const running = await restarts.run(async () => {
    if (++starts === 1) throw failure('ENOSPC');
    let fail: (error: Error) => void;
    const stopped = new Promise<void>((_, reject) => {
      fail = reject;
    });
    return { stopped, stop: async () => fail(failure('EIO')) };
  });
  await running.stop();
  await assert.rejects(running.stopped, /EIO/);
});
