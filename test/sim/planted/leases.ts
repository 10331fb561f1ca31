/** Bugs of who ends leases, and when. */
import { Lessor } from '../../../src/lease/index.js';
import { RawNode } from '../../../src/raft/index.js';
import { LeadershipCheck } from '../../../src/server/leases/leadership-check.js';
import { LeaseRequests } from '../../../src/server/leases/lease-requests.js';
import { Proposals } from '../../../src/server/replication/proposals.js';
import { FOLLOWERS_AHEAD, HANDOVERS } from '../themes.js';
import { all, getterOf, instead, type PlantedBug } from './plant.js';

const { promote } = Lessor.prototype;
const { proposeAsLeader } = Proposals.prototype;

/** It goes by the time that leases had under it, and has the next leader carry it out. */
const formerLeadersEndLeases = (): (() => void) => {
  const hasDue = getterOf(Lessor.prototype, 'hasDue');
  const isConfirmed = getterOf(LeadershipCheck.prototype, 'isConfirmed');
  // Whoever ends leases looks first whether one is due, and then whether it may.
  let isEnding = false;
  return all(
    instead(Lessor.prototype, 'demote', { value() {} }),
    instead(Lessor.prototype, 'hasDue', {
      get(this: Lessor) {
        isEnding = hasDue.call(this) === true;
        return isEnding;
      },
    }),
    instead(LeadershipCheck.prototype, 'isConfirmed', {
      get(this: LeadershipCheck) {
        const isAsked = !isEnding;
        isEnding = false;
        return !isAsked || isConfirmed.call(this);
      },
    }),
    instead(Proposals.prototype, 'proposeAsLeader', {
      value(this: Proposals, ...[kind, bodies, requester]: Parameters<typeof proposeAsLeader>) {
        for (const body of bodies) this.submit(kind, body, requester, () => {});
      },
    }),
  )();
};

export const LEASE_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a leader renews leases without asking whether it still leads': {
    plant: instead(LeadershipCheck.prototype, 'isConfirmed', { get: () => true }),
    bias: {
      ...HANDOVERS,
      stepMs: [2000, 4000],
      faultMs: [2000, 4000],
      faults: { 'the process stands still': 1 },
      leases: 30,
    },
  },
  'a new leader forgets what the last one has promised': {
    plant: instead(Lessor.prototype, 'promote', {
      value(this: Lessor) {
        promote.call(this, -1000);
      },
    }),
    bias: { ...HANDOVERS, faults: { 'it is to lead': 1 }, leaderPercent: 0 },
  },
  'a renewal overlooks a grant that a follower has committed': {
    plant: instead(RawNode.prototype, 'visibleIndex', {
      get: getterOf(RawNode.prototype, 'committedIndex'),
    }),
    bias: { ...FOLLOWERS_AHEAD, writers: 1, readers: ['leases'], leases: 10, longestTtlSeconds: 1 },
  },
  'a former leader goes on ending leases': {
    plant: formerLeadersEndLeases,
    bias: HANDOVERS,
  },
  'a key stays attached to its former lease': {
    plant: instead(Lessor.prototype, 'detach', { value() {} }),
    bias: { members: 1, readers: ['lease holders'] },
  },
  'a new leader overlooks the checkpoints of leases': {
    plant: instead(Lessor.prototype, 'promote', {
      value(this: Lessor, extensionMs: number) {
        promote.call(this, extensionMs);
        for (const lease of this.idsByExpiry().flatMap((id) => this.get(id) ?? [])) {
          const { ttlSeconds, remainingTtlSeconds } = lease;
          lease.expiresAtMs += (ttlSeconds - (remainingTtlSeconds || ttlSeconds)) * 1000;
        }
      },
    }),
    bias: {
      ...HANDOVERS,
      stepMs: [2000, 3000],
      faults: { 'it is to lead': 1 },
      leaderPercent: 0,
      readers: ['lease holders'],
      server: { ...HANDOVERS.server, leaseCheckpoints: true },
      limits: { 'lease-checkpoints.INTERVAL_MS': 500 },
    },
  },
  'TimeToLive overlooks keys that a follower has attached': {
    plant: instead(LeaseRequests.prototype, 'canAnswerNow', { get: () => true }),
    bias: { ...FOLLOWERS_AHEAD, writers: 1, readers: ['lease holders'] },
  },
};
