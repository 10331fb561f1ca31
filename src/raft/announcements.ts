import { invariant } from '../base/invariant.js';
import type { RaftCore } from './core.js';
import { durableIndexOf } from './extensions.js';
import { createMessage } from './messages.js';
import { type Progress, ProgressState } from './tracker/progress.js';
import { type EntryId, type Message, MessageType, type NodeId, RaftState } from './types.js';

/**
 * Where the leader and one follower are a quorum, an entry is committed once it is on both disks. The leader
 * *announces* its own acknowledgement of an entry that a follower has proposed. The followers then commit a
 * round trip before the leader could tell them to. docs/internals-raft.md has the proof.
 */

// The leader.

/** A follower understands announcements if it sends its durable index along. An etcd does not. */
export function noteFollower(core: RaftCore, message: Message): Progress | undefined {
  const progress = message.from === core.id ? undefined : core.tracker.get(message.from);
  if (progress !== undefined)
    progress.knowsAnnouncements = durableIndexOf(message) > 0 && core.options.followerCommits;
  return progress;
}

/** The entries of this proposal were just appended. */
export function noteProposal(core: RaftCore, proposal: Message): void {
  const proposer = noteFollower(core, proposal);
  if (proposer !== undefined && profits(core, proposer)) core.awaitedIndex = core.log.lastIndex();
}

/** Call it at each tick of the heartbeat. */
export function noteBeat(core: RaftCore): void {
  for (const progress of core.tracker.ordered) {
    progress.lags = progress.isSilent || progress.match < core.commitAtBeat;
    progress.isSilent = true;
  }
  core.commitAtBeat = core.log.committed;
}

/** Reads wait for what is announced. So a follower that may be gone gets nothing, nor one that the commit index reaches first. */
function profits(core: RaftCore, { id, knowsAnnouncements, lags, state }: Progress): boolean {
  const keepsUp = state === ProgressState.replicate && !lags;
  return knowsAnnouncements && keepsUp && core.tracker.isQuorumOfTwo(core.id, id);
}

/**
 * The leader's disk has the log up to `durableIndex`. All followers hear of it together, or the proposer's client
 * could reach another one before its write does.
 */
export function announce(core: RaftCore, durableIndex: number): void {
  const { log, tracker } = core;
  const index = Math.min(durableIndex, core.awaitedIndex);
  // Only the leader knows the quorum, and a change of members may be about to replace it.
  if (index <= log.committed || core.pendingConfIndex > log.applied) return;
  invariant(log.term(index) === core.term, "an announced entry is of the leader's term");
  for (const progress of tracker.ordered) {
    if (index <= progress.announced || !profits(core, progress)) continue;
    progress.announced = index;
    // `core.send` would make an acknowledgement wait for the writes that have begun since.
    const fields = { type: MessageType.appendResponse, to: progress.id, index };
    core.messages.push(createMessage(fields, core.id, core.term));
  }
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

// The follower.

/** What this member sends along with its own proposals, read requests and heartbeat responses. */
export function ownDurableIndex({ options, log }: RaftCore): number {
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
  const { log, announcedIndex, syncedIndex } = core;
  const index = Math.min(announcedIndex, syncedIndex);
  if (!log.maybeCommit(index, core.term)) return;
  invariant(core.state !== RaftState.leader, 'only a follower commits by an announcement');
  invariant(index < log.unstable.offset, 'a follower commits by itself only what is on its disk');
}
