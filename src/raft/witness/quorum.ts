import { decodeConfChange } from '../confchange/codec.js';
import { ConfChangeType } from '../confchange/types.js';
import type { RaftCore } from '../core.js';
import type { JointVoters } from '../quorum/joint.js';
import { EntryType } from '../types.js';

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

function pendingChangeIndex(core: RaftCore): number {
  return blockingChange(core, core.pendingConfIndex) ?? Number.POSITIVE_INFINITY;
}

/** The first change up to `index` that is not applied, and after which others might not need this member. */
export function blockingChange(core: RaftCore, index: number): number | undefined {
  return core.log.unappliedConfChange(index, (entry) => {
    if (entry.type !== EntryType.confChange) return true;
    const { type, nodeId } = decodeConfChange(entry.data);
    // These two changes replace a lost partner. They must not need that partner, even after a crash.
    const isHarmless = type === ConfChangeType.removeNode || type === ConfChangeType.addLearnerNode;
    return !isHarmless || nodeId === core.id;
  });
}
