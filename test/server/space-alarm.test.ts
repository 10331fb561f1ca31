import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { SpaceAlarm } from '../../src/server/space-alarm.js';
import { AlarmType } from '../../src/server/state/alarms.js';
import { Quota } from '../../src/server/state/quota.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

const QUOTA_BYTES = 1_000_000;
const MEMBER = { peerUrls: [], clientUrls: [], name: 'm', isLearner: false };

/** Member 1 is full, and has raised the alarm or another one has. Rewritten tables take 2 % more than the live data. */
function createFullMember(raisedBy = 1n) {
  const clock = new ManualClock();
  const state = {
    inUseBytes: QUOTA_BYTES,
    sizeBytes: QUOTA_BYTES,
    isRaised: true,
    rewrites: 0,
    isReachable: true,
  };
  const backend = {
    sizeBytes: () => state.sizeBytes,
    sizeInUseBytes: () => state.inUseBytes,
    defragment: async () => {
      state.rewrites++;
      state.sizeBytes = state.inUseBytes * 1.02;
    },
  };
  const alarm = new SpaceAlarm(1n, {
    alarms: {
      isRaised: (type) => state.isRaised && type === AlarmType.noSpace,
      has: ({ memberId }) => state.isRaised && memberId === raisedBy,
      list: () => (state.isRaised ? [{ memberId: raisedBy, type: AlarmType.noSpace }] : []),
    },
    cluster: { isRemoved: () => false, member: (id) => ({ ...MEMBER, id }) },
    driver: { isLeader: true },
    peers: { activeSinceMs: () => (state.isReachable ? 0 : undefined) },
    quota: new Quota({ quotaBackendBytes: QUOTA_BYTES }, { backendSizeBytes: backend.sizeBytes }),
    backend,
    requests: {
      raiseAlarm: async () => {},
      endAlarm: async () => {
        state.isRaised = false;
      },
    },
    clock,
    logger: silentLogger,
  });
  alarm.update();
  /** Live data falls to this share of the quota, and some checks pass. */
  const deleteDownTo = async (share: number): Promise<void> => {
    state.inUseBytes = share * QUOTA_BYTES;
    for (let check = 0; check < 3; check++) {
      clock.advance(2000);
      await turns(5);
    }
  };
  return { state, clock, alarm, deleteDownTo };
}

describe('The NOSPACE alarm', () => {
  it('ends when a tenth of the quota is free, also if an earlier rewrite freed too little', async () => {
    const { state, deleteDownTo } = createFullMember();
    await deleteDownTo(0.895);
    assert.deepEqual([state.isRaised, state.rewrites], [true, 1]);
    await deleteDownTo(0.88);
    assert.deepEqual([state.isRaised, state.rewrites], [false, 2]);
  });

  it('stays if a client has raised it for a member that was never full', async () => {
    const { state, alarm, deleteDownTo } = createFullMember();
    state.isRaised = false;
    await deleteDownTo(0.1);
    alarm.caughtUp();
    state.isRaised = true;
    alarm.update();
    await deleteDownTo(0.1);
    assert.equal(state.isRaised, true);
  });

  it('ends if the member has raised it before its start, or after it', async () => {
    const restarted = createFullMember();
    restarted.alarm.caughtUp();
    await restarted.deleteDownTo(0.1);
    assert.equal(restarted.state.isRaised, false);

    const { state, alarm, deleteDownTo } = createFullMember();
    state.isRaised = false;
    alarm.caughtUp();
    await alarm.raise();
    state.isRaised = true;
    await deleteDownTo(0.1);
    assert.equal(state.isRaised, false);
  });

  it('makes the other members free their space too, before they raise it themselves', async () => {
    const { state, deleteDownTo } = createFullMember(2n);
    await deleteDownTo(0.5);
    assert.deepEqual([state.isRaised, state.rewrites], [true, 1]);
  });

  it('ends if its member has been down for minutes, and this one has room', async () => {
    const { state, clock, deleteDownTo } = createFullMember(2n);
    await deleteDownTo(0.5);
    state.isReachable = false;
    await deleteDownTo(0.5);
    assert.equal(state.isRaised, true);
    clock.advance(5 * 60_000);
    await deleteDownTo(0.5);
    assert.equal(state.isRaised, false);
  });

  it('stays if its member only seems to be down because this one was paused', async () => {
    const { state, clock, deleteDownTo } = createFullMember(2n);
    state.isReachable = false;
    await deleteDownTo(0.5);
    clock.holdUp(60 * 60_000);
    await deleteDownTo(0.5);
    assert.equal(state.isRaised, true);
  });

  it('does not rewrite the tables again while that would free too little', async () => {
    const { state, deleteDownTo } = createFullMember();
    await deleteDownTo(0.895);
    await deleteDownTo(0.89);
    assert.deepEqual([state.isRaised, state.rewrites], [true, 1]);
  });
});
