import assert from 'node:assert/strict';
import test from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { HeartbeatMonitor } from '../../../src/server/replication/heartbeat-monitor.js';
import { ManualClock } from '../../support/manual-clock.js';
import { initialMember } from '../membership/group.js';

test('a leader that was held up counts its late heartbeats; a follower has none', () => {
  const clock = new ManualClock();
  const metrics = { lateHeartbeats: 0 };
  const driver = { isLeader: true };
  const cluster = { members: () => [1n, 2n].map(initialMember) };
  const monitor = new HeartbeatMonitor(
    { tickMs: 100 },
    { clock, logger: silentLogger, driver, cluster, metrics },
  );
  monitor.start();
  clock.advance(5000);
  assert.equal(metrics.lateHeartbeats, 0);
  clock.holdUp(700);
  clock.advance(100);
  assert.equal(metrics.lateHeartbeats, 1);
  driver.isLeader = false;
  clock.holdUp(700);
  clock.advance(100);
  assert.equal(metrics.lateHeartbeats, 1);
});
