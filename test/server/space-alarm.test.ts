import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { SpaceAlarm } from '../../src/server/services/space-alarm.js';
import { AlarmType } from '../../src/server/state/alarms.js';
import { Quota } from '../../src/server/state/quota.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

const QUOTA_BYTES = 1_000_000;
const MEMBER = { peerUrls: [], clientUrls: [], name: 'm', isLearner: false };

/** Member 1 is full, and has raised the alarm or another one has. */
function createFullMember(raisedBy = 1n) {
  const clock = new ManualClock();
  const state = { inUseBytes: QUOTA_BYTES, isRaised: true, isReachable: true };
  const indexMemory = { memoryBytes: 0, heapBytes: 0 };
  const backend = { sizeInUseBytes: () => state.inUseBytes, excessListBytes: 0 };
  const quota = new Quota(
    { quotaBackendBytes: QUOTA_BYTES, quotaMemoryBytes: QUOTA_BYTES },
    {
      backend,
      store: { indexMemory, keptDeletionBytes: 0 },
      lessor: { size: 0 },
    },
  );
  const alarm = new SpaceAlarm(1n, {
    alarms: {
      isRaised: (type) => state.isRaised && type === AlarmType.noSpace,
      has: ({ memberId }) => state.isRaised && memberId === raisedBy,
      list: () => (state.isRaised ? [{ memberId: raisedBy, type: AlarmType.noSpace }] : []),
    },
    cluster: { isRemoved: () => false, member: (id) => ({ ...MEMBER, id }) },
    driver: { isLeader: true },
    peers: { activeSinceMs: () => (state.isReachable ? 0 : undefined) },
    quota,
    disks: { lacksQuorum: false },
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
  return { state, backend, indexMemory, quota, clock, alarm, deleteDownTo };
}

describe('The NOSPACE alarm', () => {
  it('ends when a tenth of the quota is free', async () => {
    const { state, deleteDownTo } = createFullMember();
    await deleteDownTo(0.905);
    assert.equal(state.isRaised, true);
    await deleteDownTo(0.895);
    assert.equal(state.isRaised, false);
  });

  it('stays until a tenth of the quota of memory is free, too', async () => {
    const { state, indexMemory, quota, deleteDownTo } = createFullMember();
    indexMemory.memoryBytes = QUOTA_BYTES;
    await deleteDownTo(0.1);
    assert.deepEqual(
      [state.isRaised, quota.hasSpaceFor(1), quota.hasSpaceFor(0)],
      [true, false, true],
    );
    assert.equal(quota.refusal().message, 'etcdserver: mvcc: database space exceeded');
    assert.match(quota.refusal().explanation ?? '', /quota of memory/);
    indexMemory.memoryBytes = QUOTA_BYTES * 0.8;
    await deleteDownTo(0.1);
    assert.equal(state.isRaised, false);
  });

  it('stays while the list of compacted revisions takes the rest of that quota', async () => {
    const { state, backend, indexMemory, deleteDownTo } = createFullMember();
    indexMemory.memoryBytes = QUOTA_BYTES / 2;
    backend.excessListBytes = QUOTA_BYTES / 2;
    await deleteDownTo(0.1);
    assert.equal(state.isRaised, true);
    backend.excessListBytes = 0;
    await deleteDownTo(0.1);
    assert.equal(state.isRaised, false);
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

  it('of another member is left to that member', async () => {
    const { state, deleteDownTo } = createFullMember(2n);
    await deleteDownTo(0.5);
    assert.equal(state.isRaised, true);
  });

  it('ends if its member has been down for minutes, and this one has free space', async () => {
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
});
