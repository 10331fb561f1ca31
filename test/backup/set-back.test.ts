import assert from 'node:assert/strict';
import test from 'node:test';
import { type Moment, planRestore, readCatalog } from '../../src/backup/index.js';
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
  const timelines = await readCatalog(storage, systemClock);
  for (let beforeMs = 0; beforeMs <= 4000; beforeMs += 200) {
    const unixMs = setBackMs - beforeMs;
    await assert.rejects(
      planRestore(storage, timelines, { unixMs }),
      /occurred twice/,
      `${beforeMs} ms`,
    );
  }
});

/** Ten writes are not saved when the power fails, and the file of the log keeps an old time. */
async function restartedWithOldFileTime() {
  const storage = new MemoryStorage();
  const log = new SharedLog('a');
  const member = new SavedMember(storage, log);
  const fileMs = member.clock.unixMs() + 2000;
  await live([member], 5000, () => log.write());
  await live([member], 3000);
  log.write(10);
  // The last entry of its log is not committed.
  const again = new SavedMember(storage, log, 0, false, { index: 61, unixMs: fileMs });
  again.clock.aheadMs = HOUR_MS / 2;
  again.cutOff(true);
  await live([again], 5000);
  const timelines = await readCatalog(storage, systemClock);
  return { fileMs, plan: (moment: Moment) => planRestore(storage, timelines, moment) };
}

test('an old time of the log file is not taken for that of the last writes', async () => {
  const { fileMs, plan } = await restartedWithOldFileTime();
  assert.equal((await plan({ unixMs: fileMs + 1000 })).last?.index, 30);
  await assert.rejects(plan({ unixMs: fileMs + 60_000 }), /nobody recorded their times/);
  assert.equal((await plan({})).last?.index, 60);
});

test('the writes that a member without a quorum saves after its start are found by their revision', async () => {
  const { plan } = await restartedWithOldFileTime();
  assert.equal((await plan({ revision: 61 })).segments.at(-1)?.index, 60);
});
