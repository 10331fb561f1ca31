import type { RaftCore } from './core.js';
import { createMessage } from './messages.js';
import { type EntryId, type Message, MessageType, type NodeId } from './types.js';

/**
 * Where the leader and one follower are a quorum, an entry is committed once it is on both disks. The leader
 * *announces* its own acknowledgement to a follower that waits for the entry. That follower then commits a
 * round trip before the leader could tell it to. docs/internals-raft.md has the proof.
 */

// The leader.

/** Notes who waits for the entries that were just appended. */
export function noteProposer(core: RaftCore, proposal: Message): void {
  if (asksForAnnouncement(core, proposal)) {
    core.proposers.push({ id: proposal.from, index: core.log.lastIndex() });
  }
}

/** The leader's disk has the log up to `durableIndex`. */
export function announceToProposers(core: RaftCore, durableIndex: number): void {
  const { proposers } = core;
  for (let next = proposers[0]; next && next.index <= durableIndex; next = proposers[0]) {
    proposers.shift();
    announce(core, next.id, next.index);
  }
}

/** The index of a read may have been announced only to the other follower. */
export function announceToReader(core: RaftCore, request: Message, index: number): void {
  if (asksForAnnouncement(core, request)) announce(core, request.from, index);
}

/**
 * No member had committed beyond this index in the leader's term when a read began, so no client had seen a later
 * entry. A follower commits by itself only what is on its disk. `durableOf` is what it has reported about that
 * since the read began, or 0.
 */
export function visibleIndex(core: RaftCore, durableOf?: (id: NodeId) => number): number {
  let index = core.log.committed;
  for (const { id, announced } of core.tracker.ordered) {
    if (announced > index)
      index = Math.max(index, Math.min(announced, durableOf?.(id) || announced));
  }
  return index;
}

/** A follower asks by sending its durable index along. etcd and kvorum up to 0.3.0 leave the field empty. */
function asksForAnnouncement(core: RaftCore, { from, index }: Message): boolean {
  return index > 0 && from !== core.id && core.options.followerCommits;
}

function announce(core: RaftCore, to: NodeId, index: number): void {
  const { log, tracker } = core;
  const progress = tracker.get(to);
  if (progress === undefined || index <= Math.max(log.committed, progress.announced)) return;
  // Only the leader knows the quorum, and a change of members may be about to replace it.
  if (core.pendingConfIndex > log.applied || !tracker.isQuorumOfTwo(core.id, to)) return;
  progress.announced = index;
  // `core.send` would make an acknowledgement wait for the writes that have begun since.
  const fields = { type: MessageType.appendResponse, to, index };
  core.messages.push(createMessage(fields, core.id, core.term));
}

// The follower.

/** What this member sends along with its own proposals, read requests and heartbeat responses. */
export function durableStamp({ options, log }: RaftCore): number {
  return options.followerCommits ? log.unstable.offset - 1 : 0;
}

export function handleAnnouncement(core: RaftCore, { from, index, reject }: Message): void {
  // A leader that has stepped down still gets the acknowledgements of its followers.
  if (from !== core.leader || reject || !core.options.followerCommits) return;
  core.announcedIndex = Math.max(core.announcedIndex, index);
  commitWithLeader(core);
}

/** A write that has begun in this term has ended with the entry `last`. */
export function noteSynced(core: RaftCore, last: EntryId): void {
  // The leader may still replace an entry of an earlier term.
  if (last.term !== core.term) return;
  core.syncedIndex = last.index;
  commitWithLeader(core);
}

function commitWithLeader(core: RaftCore): void {
  core.log.maybeCommit(Math.min(core.announcedIndex, core.syncedIndex), core.term);
}
