import {
  ConfChangeType,
  type ConfState,
  confChangeOfEntry,
  type Entry,
  EntryType,
  isConfChangeV2,
  type NodeId,
} from '../../raft/index.js';

/**
 * The members after a configuration and the changes in later entries, and whether each of them is a learner.
 */
export function membersAfter(
  { voters, learners }: Pick<ConfState, 'voters' | 'learners'>,
  entries: Iterable<Entry>,
): Map<NodeId, boolean> {
  const members = new Map<NodeId, boolean>();
  for (const id of voters) members.set(id, false);
  for (const id of learners) members.set(id, true);
  for (const entry of entries) {
    if (entry.type === EntryType.normal) continue;
    const change = confChangeOfEntry(entry);
    if (change === undefined || isConfChangeV2(change)) continue;
    if (change.type === ConfChangeType.removeNode) members.delete(change.nodeId);
    else if (change.type === ConfChangeType.addNode) members.set(change.nodeId, false);
    else if (change.type === ConfChangeType.addLearnerNode) members.set(change.nodeId, true);
  }
  return members;
}
