import { areSameUrls } from '../../base/new-addresses.js';
import { type DecodedMember, decodeMember, formatId, type Member } from '../../membership/index.js';
import {
  type ConfChange,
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

/** Whether a forced start has made the entry. Removals that were proposed have the id of their request. */
export function isForcedRemoval(entry: Entry): boolean {
  const change = entry.type === EntryType.normal ? undefined : confChangeOfEntry(entry);
  if (change === undefined || isConfChangeV2(change)) return false;
  return change.type === ConfChangeType.removeNode && change.id === 0n;
}

export type MemberAddress = Pick<Member, 'id' | 'name' | 'peerUrls' | 'moved'>;

/** Where the members are after the changes in some entries. Removals count up to `committedIndex`. */
export function addressesAfter(
  before: readonly MemberAddress[],
  entries: Iterable<Entry>,
  committedIndex = Number.POSITIVE_INFINITY,
): MemberAddress[] {
  const members = new Map(before.map((member) => [member.id, member]));
  for (const entry of entries) {
    const change = entry.type === EntryType.normal ? undefined : confChangeOfEntry(entry);
    if (change === undefined || isConfChangeV2(change)) continue;
    const id = change.nodeId;
    if (change.type === ConfChangeType.removeNode) {
      if (entry.index <= committedIndex) members.delete(id);
      continue;
    }
    const { name = '', peerUrls = [], move, witness } = contextOf(change) ?? {};
    const known = members.get(id);
    if (move === undefined) {
      // A promotion has no URLs, and an update no name.
      const tellsUrls = peerUrls.length > 0 && !(witness && known?.peerUrls.length);
      const kept = known?.moved && { moved: known.moved };
      if (tellsUrls) members.set(id, { ...kept, id, name: name || (known?.name ?? ''), peerUrls });
    } else if (!areSameUrls(known?.peerUrls, peerUrls)) {
      for (const each of members.values()) {
        const urls = move.addresses[formatId(each.id)] ?? each.peerUrls;
        const moved = { index: entry.index, term: entry.term, peerUrls: urls };
        members.set(each.id, { ...each, peerUrls: urls, moved });
      }
    }
  }
  return [...members.values()];
}

/** Whether the entry gives all members new addresses. */
export function isMove(entry: Entry): boolean {
  const change = entry.type === EntryType.normal ? undefined : confChangeOfEntry(entry);
  return change !== undefined && !isConfChangeV2(change) && contextOf(change)?.move !== undefined;
}

/** Undefined if it is unreadable; members refuse such a change. */
function contextOf({ context }: ConfChange): DecodedMember | undefined {
  try {
    return decodeMember(Buffer.from(context).toString());
  } catch {
    return undefined;
  }
}
