import assert from 'node:assert/strict';
import test from 'node:test';
import { planRestore, readCatalog } from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { HOUR_MS } from './saved-hours.js';
import { live, MemoryStorage, SavedMember, SharedLog, savedRanges } from './saved-member.js';

test('writes are saved also while the clock says an hour that it has said before', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 5000, () => log.write());
  member.clock.aheadMs = -3_600_000;
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  assert.match((await savedRanges(storage)).join(), /^\d-100$/);
});

test('every time shortly before the clock was set back is known to have occurred twice', async () => {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  await live([member], 10_000, () => log.write());
  const setBackMs = member.clock.unixMs();
  member.clock.aheadMs = -HOUR_MS;
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  const histories = await readCatalog(storage, systemClock);
  for (let beforeMs = 0; beforeMs <= 4000; beforeMs += 200) {
    const unixMs = setBackMs - beforeMs;
    await assert.rejects(
      planRestore(storage, histories, { unixMs }),
      /occurred twice/,
      `${beforeMs} ms`,
    );
  }
});
