import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { WalSpeed } from '../../../src/proto/generated/healthpb.js';
import { DiskMonitor } from '../../../src/server/replication/disk-monitor.js';
import { ManualClock } from '../../support/manual-clock.js';

function createMember() {
  const clock = new ManualClock();
  const noted: string[] = [];
  const note = (call: string): void => void noted.push(call);
  const metrics = { logHungMs: 0, storeHungMs: 0 };
  const backend = { writingSinceMs: undefined as number | undefined };
  const wal = {
    writingSinceMs: undefined as number | undefined,
    syncMs: 1,
    probeCount: 0,
    probe(done: (error: null) => void): void {
      wal.probeCount++;
      wal.writingSinceMs = clock.nowMs();
      clock.setTimeout(() => {
        wal.writingSinceMs = undefined;
        done(null);
      }, wal.syncMs);
    },
  };
  const monitor = new DiskMonitor(
    { tickMs: 100, electionTicks: 10 },
    {
      clock,
      logger: silentLogger,
      wal,
      backend,
      metrics,
      lessor: { pauseExpiry: () => note('hold leases'), resumeExpiry: () => note('leases go on') },
      driver: {
        allowCampaigns: (mayCampaign) => note(mayCampaign ? 'may campaign' : 'may not campaign'),
      },
    },
  );
  clock.setInterval(() => {
    monitor.tick();
    if (monitor.health.wal === WalSpeed.TOO_SLOW && !monitor.hangs) monitor.testWal();
  }, 100);
  /** What was done since the last call. */
  const calls = (): string[] => noted.splice(0);
  const beginWrite = (): void => {
    wal.writingSinceMs = clock.nowMs();
  };
  return { clock, monitor, wal, backend, metrics, calls, beginWrite };
}

describe('a WAL whose write hangs', () => {
  it('ends campaigns and the time of leases after an election timeout', () => {
    const { clock, monitor, wal, metrics, calls, beginWrite } = createMember();
    beginWrite();
    clock.advance(1000);
    assert.deepEqual([calls(), metrics.logHungMs, monitor.health.diskHangs], [[], 0, false]);
    clock.advance(100);
    assert.deepEqual(calls(), ['may not campaign', 'hold leases']);
    assert.deepEqual([metrics.logHungMs, monitor.health.wal], [1100, WalSpeed.TOO_SLOW]);
    clock.advance(5000);
    wal.writingSinceMs = undefined;
    clock.advance(200);
    assert.deepEqual(calls(), ['may campaign', 'leases go on']);
    assert.deepEqual([metrics.logHungMs, monitor.health.wal], [0, WalSpeed.QUICK]);
    assert.equal(monitor.health.walStallMs, 6000);
    clock.advance(10_000);
    assert.deepEqual([monitor.health.walStallMs, monitor.health.wal], [0, WalSpeed.UNTESTED]);
    assert.equal(wal.probeCount, 1);
  });

  it('is too slow between its writes too, until a test is quick', () => {
    const { clock, monitor, wal } = createMember();
    wal.syncMs = 1500;
    monitor.testWal();
    clock.advance(1000);
    assert.equal(monitor.health.wal, WalSpeed.UNTESTED);
    for (let ticks = 0; ticks < 100; ticks++) {
      clock.advance(100);
      assert.equal(monitor.health.wal, WalSpeed.TOO_SLOW);
    }
    wal.syncMs = 700;
    clock.advance(7000);
    assert.equal(monitor.health.diskHangs, false);
  });

  it('is not seen in many writes that take long, nor in a process that was held up', () => {
    const { clock, calls, beginWrite } = createMember();
    for (let writes = 0; writes < 20; writes++) {
      beginWrite();
      clock.advance(900);
    }
    clock.holdUp(30_000);
    clock.advance(0);
    assert.deepEqual(calls(), []);
  });
});

describe('a store whose write hangs', () => {
  it('ends campaigns after 5 s', () => {
    const { clock, monitor, backend, metrics, calls } = createMember();
    backend.writingSinceMs = clock.nowMs();
    clock.advance(5000);
    assert.deepEqual(calls(), []);
    clock.advance(100);
    assert.deepEqual(calls(), ['may not campaign']);
    assert.deepEqual([metrics.storeHungMs, monitor.health.diskHangs], [5100, true]);
    backend.writingSinceMs = undefined;
    clock.advance(100);
    assert.deepEqual([calls(), metrics.storeHungMs], [['may campaign'], 0]);
  });

  it('is not seen in slow writes, and its end allows no campaign while the WAL hangs', () => {
    const { clock, backend, calls, beginWrite } = createMember();
    for (let write = 0; write < 3; write++) {
      backend.writingSinceMs = clock.nowMs();
      clock.advance(4000);
    }
    assert.deepEqual(calls(), []);
    beginWrite();
    clock.advance(2000);
    backend.writingSinceMs = undefined;
    clock.advance(100);
    assert.deepEqual(calls(), ['may not campaign', 'hold leases']);
  });
});
