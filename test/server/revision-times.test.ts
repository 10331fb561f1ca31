import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { RevisionTimes } from '../../src/server/services/revision-times.js';
import { ManualClock } from '../support/manual-clock.js';

/** A member at revision 1 at the time 0, whose times are told in seconds since then. */
function createMember() {
  const clock = new ManualClock();
  const store = { revision: 1, isReadable: true };
  const driver = { leader: 1n };
  const reads = { wait: (callback: (error: Error | null) => void) => callback(null) };
  const dependencies = { clock, store, driver, reads };
  const times = new RevisionTimes(dependencies);
  times.start();
  const startMs = clock.unixMs();
  const secondsOf = (unixMs: number): number => (unixMs === 0 ? 0 : (unixMs - startMs) / 1000);
  return {
    clock,
    store,
    driver,
    reads,
    times,
    /** Writes so many times a second. */
    write(seconds: number, perSecond = 1): void {
      for (let second = 0; second < seconds; second++) {
        store.revision += perSecond;
        clock.advance(1000);
      }
    },
    timeOf(revision: number): [number, number] {
      const { afterUnixMs, byUnixMs } = times.of(revision);
      return [secondsOf(afterUnixMs), secondsOf(byUnixMs)];
    },
  };
}

describe('the times of revisions', () => {
  it('are known to the second from the start of the member on', () => {
    const member = createMember();
    member.clock.advance(500);
    assert.deepEqual(member.timeOf(1), [0, 0.5]);
    member.clock.advance(4500);
    member.write(3);
    member.clock.advance(60_000);
    assert.deepEqual(member.timeOf(1), [0, 1]);
    assert.deepEqual(member.timeOf(2), [5, 6]);
    assert.deepEqual(member.timeOf(4), [7, 8]);
    // One that was made since the last look.
    member.clock.advance(500);
    member.store.revision = 5;
    assert.deepEqual(member.timeOf(5), [68, 68.5]);
  });

  it('tell the revisions around a time, unless it was before the start or has occurred twice', (t) => {
    const { clock, times, write } = createMember();
    const startMs = clock.unixMs();
    const around = (seconds: number) => {
      const found = times.at(startMs + seconds * 1000);
      return found && [found.revision, found.nextRevision];
    };
    clock.advance(5000);
    write(3, 10);
    assert.deepEqual([0.5, 3, 5.5, 6, 9].map(around), [
      undefined,
      [1, 1],
      [1, 11],
      [11, 21],
      [31, 31],
    ]);
    t.mock.method(clock, 'unixMs', () => startMs + 6000);
    write(1);
    assert.deepEqual([3, 6.5].map(around), [[1, 1], undefined]);
  });

  it('are exact for the first and the last write of a second', () => {
    const { clock, store, times, timeOf } = createMember();
    const startMs = clock.unixMs();
    const around = (seconds: number) => {
      const found = times.at(startMs + seconds * 1000);
      return found && [found.revision, found.nextRevision];
    };
    clock.advance(2100);
    for (const _ of [2, 3, 4]) {
      clock.advance(200);
      store.revision++;
      times.entryApplied(7);
    }
    clock.advance(100);
    assert.deepEqual(timeOf(3), [2.298, 2.7]);
    // Until the next mark, a further write would take that answer back.
    assert.deepEqual(around(2.7), [1, 4]);
    clock.advance(5000);
    assert.deepEqual(timeOf(3), [2.298, 2.7]);
    assert.deepEqual([2.29, 2.5, 2.7].map(around), [
      [1, 1],
      [1, 4],
      [4, 4],
    ]);
  });

  it('are not taken from a member that is behind', (t) => {
    const { clock, store, reads, times } = createMember();
    const startMs = clock.unixMs();
    clock.advance(2000);
    const wait = t.mock.method(reads, 'wait', () => {});
    clock.advance(20_000);
    const { calls } = wait.mock;
    wait.mock.restore();
    store.revision = 5;
    calls[0]?.arguments[0]?.(null);
    clock.advance(1000);
    assert.deepEqual(times.at(startMs + 15_000), {
      revision: 1,
      unixMs: startMs + 2000,
      nextRevision: 5,
      nextUnixMs: startMs + 23_000,
    });
    assert.equal(calls.length, 1);
  });

  it('stay what they were when the machine was suspended, or its clock was set, since', () => {
    const member = createMember();
    member.write(2);
    // The monotonic clock stands still meanwhile.
    member.clock.aheadMs = 3_600_000;
    member.write(1);
    assert.deepEqual(member.timeOf(3), [1, 2]);
    assert.deepEqual(member.timeOf(4), [2, 3603]);
    member.clock.aheadMs = 0;
    member.write(1);
    assert.deepEqual(member.timeOf(5), [4, 4]);
  });

  it('are not taken from a member that was cut off', () => {
    const member = createMember();
    member.write(2);
    member.driver.leader = 0n;
    member.clock.advance(30_000);
    member.driver.leader = 1n;
    member.store.revision++;
    member.times.entryApplied(7);
    member.write(1, 100);
    // It may have been written while there was no word from the leader.
    assert.deepEqual(member.timeOf(50), [2, 33]);
  });

  it('are kept for long, ever less exactly', () => {
    const member = createMember();
    member.write(20_000);
    for (const [revision, exactness] of [
      [10, 8000],
      [19_000, 1],
    ] as const) {
      const [after, by] = member.timeOf(revision);
      assert.ok(after < revision && revision - 1 <= by, `${revision}: ${after} to ${by}`);
      assert.ok(by - after <= exactness, `${revision}: ${after} to ${by}`);
    }
  });

  it('tell since which revision writes have to be counted', () => {
    const member = createMember();
    const since = (oldest: number) => member.times.before(60_000, oldest);
    assert.deepEqual(since(0), { revision: 0, durationMs: 0 });
    member.write(10, 5);
    // The member is younger than a minute.
    assert.deepEqual(since(0), { revision: 6, durationMs: 9000 });
    member.write(100, 5);
    assert.deepEqual(since(0), { revision: 251, durationMs: 60_000 });
    // What was before is compacted.
    assert.deepEqual(since(500), { revision: 501, durationMs: 10_000 });
    assert.deepEqual(since(551), { revision: 551, durationMs: 0 });
    member.clock.advance(300_000);
    assert.deepEqual(since(551), { revision: 551, durationMs: 60_000 });
  });
});
