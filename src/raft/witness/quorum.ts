import type { RaftCore } from '../core.js';
import type { JointVoters } from '../quorum/joint.js';

/**
 * What a leader that is alone may decide. It stops at a configuration change until it has applied
 * that, because the next configuration can have quorums without this member.
 */

/** The highest index that the leader may commit without its partner. */
export function committableAlone(core: RaftCore): number {
  if (core.witness?.isAlone !== true) return 0;
  return Math.min(core.tracker.get(core.id)?.match ?? 0, pendingChangeIndex(core));
}

/** The voters that must confirm the leadership for a read. */
export function readVoters(core: RaftCore): JointVoters {
  const suffices = core.witness?.isAlone === true && core.log.committed < pendingChangeIndex(core);
  return suffices ? { incoming: [core.id], outgoing: [] } : core.tracker.voters;
}

function pendingChangeIndex({ log, pendingConfIndex }: RaftCore): number {
  return log.unappliedConfChange(pendingConfIndex) ?? Number.POSITIVE_INFINITY;
}
