import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { StoreMonitor } from '../../../src/server/replication/store-monitor.js';
import { ManualClock } from '../../support/manual-clock.js';
import { initialMember } from '../membership/group.js';

function createLeader() {
  const clock = new ManualClock();
  const backend = { writingSinceMs: undefined as number | undefined };
  const metrics = { logHungMs: 0, storeHungMs: 0 };
  const calls: string[] = [];
  new StoreMonitor(
    { memberId: 1n, tickMs: 100, electionTicks: 10 },
    {
      ...{ clock, logger: silentLogger, backend, metrics },
      cluster: { votingMembers: () => [1n, 2n, 3n].map(initialMember) },
      driver: {
        isLeader: true,
        matchIndex: (id) => Number(id),
        transferLeader: (id) => void calls.push(`hand over to ${id}`),
        allowCampaigns(may, ban) {
          assert.equal(ban, 'store hangs');
          calls.push(may ? 'may campaign' : 'may not campaign');
        },
      },
    },
  ).start();
  const after = (delayMs: number): string[] => {
    clock.advance(delayMs);
    return calls.splice(0);
  };
  return { clock, backend, metrics, after };
}

test('a leader whose store hangs offers the leadership to each of the others in turn', () => {
  const { clock, backend, metrics, after } = createLeader();
  backend.writingSinceMs = clock.nowMs();
  assert.deepEqual(after(5000), []);
  assert.deepEqual(after(100), ['may not campaign', 'hand over to 3']);
  assert.equal(metrics.storeHungMs, 5100);
  assert.deepEqual(after(5000), ['hand over to 2']);
  backend.writingSinceMs = undefined;
  assert.deepEqual(after(100), ['may campaign']);
  assert.equal(metrics.storeHungMs, 0);
});

test("slow writes are no hang, and the end of one lifts only the store's ban on campaigns", () => {
  const { clock, backend, metrics, after } = createLeader();
  for (let write = 0; write < 3; write++) {
    backend.writingSinceMs = clock.nowMs();
    assert.deepEqual(after(4000), []);
  }
  metrics.logHungMs = 1;
  assert.deepEqual(after(2000), ['may not campaign']);
  backend.writingSinceMs = undefined;
  assert.deepEqual(after(100), ['may campaign']);
});
