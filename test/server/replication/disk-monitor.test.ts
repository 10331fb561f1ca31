import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../../src/base/logger.js';
import { ProposalDroppedError } from '../../../src/raft/index.js';
import { DiskMonitor } from '../../../src/server/replication/disk-monitor.js';
import { ManualClock } from '../../support/manual-clock.js';
import { initialMember } from '../membership/group.js';

const SELF = 1n;

/** Member 1, whose log ends durably at entry 5; members 2 and 3 have `others` of it. */
function createMember(others: readonly [number, number] = [5, 5]) {
  const clock = new ManualClock();
  const state = {
    isLeader: true,
    committedIndex: 5,
    reachableIndex: 0,
    lastIndex: 5,
    matches: [5, ...others],
    writingSinceMs: undefined as number | undefined,
    isTransferring: false,
    hasStandIn: false,
    calls: [] as string[],
  };
  const note = (call: string): void => void state.calls.push(call);
  const metrics = { logHungMs: 0, storeHungMs: 0 };
  const backend = { writingSinceMs: undefined as number | undefined };
  const monitor = new DiskMonitor(
    { memberId: SELF, tickMs: 100, electionTicks: 10 },
    {
      clock,
      logger: silentLogger,
      wal: {
        get writingSinceMs() {
          return state.writingSinceMs;
        },
      },
      lessor: { pauseExpiry: () => note('hold leases'), resumeExpiry: () => note('leases go on') },
      metrics,
      backend,
      backlog: { tick() {} },
      starvation: { tick() {} },
      peers: { isSnapshotHeldUp: () => false },
      cluster: { votingMembers: () => [1n, 2n, 3n].map(initialMember) },
      driver: {
        get isLeader() {
          return state.isLeader;
        },
        node: {
          get hasStandIn() {
            return state.hasStandIn;
          },
          matchIndex: (id) => state.matches[Number(id) - 1],
        },
        get committedIndex() {
          return state.committedIndex;
        },
        reachableIndex: () => state.reachableIndex,
        get lastIndex() {
          return state.lastIndex;
        },
        proposeNothing() {
          if (state.isTransferring) throw new ProposalDroppedError('leader-transferring');
          note('propose');
          state.lastIndex++;
        },
        transferLeader: (id) => note(`hand over to ${id}`),
        allowCampaigns: (mayCampaign) => note(mayCampaign ? 'may campaign' : 'may not campaign'),
        stepDown() {
          note('step down');
          state.isLeader = false;
        },
      },
    },
  );
  monitor.start();
  /** What was done since the last call. */
  const calls = (): string[] => state.calls.splice(0);
  const beginWrite = (): void => {
    state.writingSinceMs = clock.nowMs();
  };
  return { clock, state, backend, metrics, calls, beginWrite };
}

describe('a log whose write hangs', () => {
  it('has a leader hand over to whoever has most of it, once the others commit alone', () => {
    const { clock, state, metrics, calls, beginWrite } = createMember([7, 8]);
    Object.assign(state, { lastIndex: 8, committedIndex: 7 });
    beginWrite();
    clock.advance(1000);
    assert.deepEqual(calls(), []);
    assert.equal(metrics.logHungMs, 0);
    clock.advance(100);
    assert.deepEqual(calls(), ['may not campaign', 'hold leases', 'hand over to 3']);
    assert.equal(metrics.logHungMs, 1100);
    state.isLeader = false;
    clock.advance(5000);
    assert.deepEqual(calls(), []);
    state.writingSinceMs = undefined;
    clock.advance(100);
    assert.deepEqual(calls(), ['may campaign', 'leases go on']);
    assert.equal(metrics.logHungMs, 0);
  });

  it('has it ask the next member if nobody takes over, while the others still commit', () => {
    const { clock, state, calls, beginWrite } = createMember([8, 8]);
    Object.assign(state, { lastIndex: 8, committedIndex: 8 });
    beginWrite();
    clock.advance(6000);
    assert.deepEqual(calls().slice(2), ['hand over to 2']);
    clock.advance(10_000);
    assert.deepEqual(calls(), ['propose']);
    state.committedIndex = 9;
    clock.advance(100);
    assert.deepEqual(calls(), ['hand over to 3']);
  });

  it('has it step down at once if the other of two members can go on with the witness', () => {
    const { clock, state, calls, beginWrite } = createMember();
    state.hasStandIn = true;
    beginWrite();
    clock.advance(1500);
    assert.deepEqual(calls(), ['may not campaign', 'hold leases', 'step down']);
  });

  it('has it give way in three steps, if the others wait only for its disk', () => {
    const { clock, state, calls, beginWrite } = createMember([7, 1]);
    Object.assign(state, { lastIndex: 8, reachableIndex: 7 });
    beginWrite();
    clock.advance(2000);
    assert.deepEqual(calls().slice(2), ['propose']);
    for (const step of ['hand over to 2', 'step down']) {
      clock.advance(1000);
      assert.deepEqual(calls(), [step]);
    }
  });

  it('has it stay if a successor that does not take over lacks only entries on their way', () => {
    const { clock, state, calls, beginWrite } = createMember([8, 0]);
    Object.assign(state, { lastIndex: 8, reachableIndex: 8 });
    beginWrite();
    clock.advance(3000);
    assert.deepEqual(calls().slice(2), ['propose', 'hand over to 2']);
    Object.assign(state, { lastIndex: 11, matches: [5, 10, 0] });
    clock.advance(1000);
    assert.deepEqual(calls(), ['hand over to 2']);
  });

  it('has it ask the others by an entry if there is none on its way', () => {
    const { clock, state, calls, beginWrite } = createMember();
    beginWrite();
    clock.advance(1500);
    assert.deepEqual(calls().slice(2), ['propose']);
    Object.assign(state, { committedIndex: 6, matches: [5, 6, 6] });
    clock.advance(100);
    assert.deepEqual(calls(), ['hand over to 2']);
  });

  it('has it stay where nobody could replace it', () => {
    const { clock, state, calls, beginWrite } = createMember([5, 5]);
    state.lastIndex = 8;
    beginWrite();
    clock.advance(30_000);
    assert.deepEqual(calls(), ['may not campaign', 'hold leases']);
    assert.ok(state.isLeader);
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
  it('has a leader offer the leadership to each of the others in turn', () => {
    const { clock, backend, metrics, calls } = createMember([2, 3]);
    const after = (delayMs: number): string[] => {
      clock.advance(delayMs);
      return calls();
    };
    backend.writingSinceMs = clock.nowMs();
    assert.deepEqual(after(5000), []);
    assert.deepEqual(after(100), ['may not campaign', 'hand over to 3']);
    assert.equal(metrics.storeHungMs, 5100);
    assert.deepEqual(after(5000), ['hand over to 2']);
    backend.writingSinceMs = undefined;
    assert.deepEqual(after(100), ['may campaign']);
    assert.equal(metrics.storeHungMs, 0);
  });

  it('is not seen in slow writes, and its end allows no campaign while the log hangs', () => {
    const { clock, state, backend, calls, beginWrite } = createMember();
    state.isLeader = false;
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
