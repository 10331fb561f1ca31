import type { RaftCore } from './core.js';
import { payloadsSizeBytes } from './entry-size.js';
import { RaftInvariantError } from './errors.js';
import { logAsEtcd } from './etcd-lines.js';
import { ReadOnlyQueue } from './read-only.js';
import { broadcastHeartbeat } from './replication.js';
import {
  EMPTY_BYTES,
  type Entry,
  EntryType,
  formatNodeId,
  MessageType,
  NO_NODE,
  type NodeId,
  RaftState,
} from './types.js';

/**
 * Changes of a member's role (Raft paper, figure 4), and the entries that a leader appends to its own log.
 */

function reset(core: RaftCore, term: number): void {
  if (core.term !== term) {
    core.term = term;
    core.vote = NO_NODE;
  }
  core.leader = NO_NODE;
  core.electionElapsed = 0;
  core.heartbeatElapsed = 0;
  core.leaderHonoursStamps = false;
  core.matchedIndex = 0;
  core.acknowledgedIndex = 0;
  core.announcedIndex = 0;
  core.syncedIndex = 0;
  core.awaitedIndex = 0;
  core.commitAtBeat = 0;
  core.resetRandomizedElectionTicks();
  core.leadTransferee = NO_NODE;
  core.pendingConfIndex = 0;
  core.uncommittedBytes = 0;
  core.readOnly = new ReadOnlyQueue();
  core.readsBeforeFirstCommit = [];
  core.witness?.reset();
  const lastIndex = core.log.lastIndex();
  core.tracker.reset((progress) =>
    progress.fresh(progress.id === core.id ? lastIndex : 0, lastIndex + 1, core.tracker.limits),
  );
}

/** Becomes a follower in `term`; `leader` may still be unknown. */
export function becomeFollower(core: RaftCore, term: number, leader: NodeId): void {
  reset(core, term);
  core.leader = leader;
  core.state = RaftState.follower;
  logAsEtcd(core, `became follower at term ${core.term}`, { id: formatNodeId(core.id), term });
}

/** Checks whether an election could be won, without changing the term or the vote. */
export function becomePreCandidate(core: RaftCore): void {
  if (core.state === RaftState.leader) throw new RaftInvariantError('leader to pre-candidate');
  core.tracker.resetVotes();
  core.leader = NO_NODE;
  core.state = RaftState.preCandidate;
  logAsEtcd(core, `became pre-candidate at term ${core.term}`, {
    id: formatNodeId(core.id),
    term: core.term,
  });
}

/** Starts the next term with a vote for itself. */
export function becomeCandidate(core: RaftCore): void {
  if (core.state === RaftState.leader) throw new RaftInvariantError('leader to candidate');
  reset(core, core.term + 1);
  core.vote = core.id;
  core.state = RaftState.candidate;
  logAsEtcd(core, `became candidate at term ${core.term}`, {
    id: formatNodeId(core.id),
    term: core.term,
  });
}

/**
 * Becomes the leader of the term and appends an empty entry. Committing it also commits all earlier entries
 * (§5.4.2).
 */
export function becomeLeader(core: RaftCore): void {
  if (core.state === RaftState.follower) throw new RaftInvariantError('follower to leader');
  reset(core, core.term);
  core.leader = core.id;
  core.state = RaftState.leader;
  const progress = core.tracker.get(core.id);
  if (progress !== undefined) {
    progress.becomeReplicate();
    progress.recentActive = true;
  }
  // The log may contain an unapplied configuration change, so allow no new one until all of it is applied.
  core.pendingConfIndex = core.log.lastIndex();
  appendEntries(core, [{ type: EntryType.normal, term: 0, index: 0, data: EMPTY_BYTES }]);
  // Followers stamp their proposals only after a heartbeat.
  if (core.options.stampsProposals) broadcastHeartbeat(core);
  logAsEtcd(core, `became leader at term ${core.term}`, {
    id: formatNodeId(core.id),
    term: core.term,
  });
}

/**
 * Appends entries to the leader's log, with its term and the next indexes. Returns false and appends nothing
 * if this would exceed the limit of uncommitted data. The first batch is always accepted, and so are entries
 * without data.
 */
export function appendEntries(core: RaftCore, entries: readonly Entry[]): boolean {
  const sizeBytes = payloadsSizeBytes(entries);
  const total = core.uncommittedBytes + sizeBytes;
  const exceeds = total > core.options.maxUncommittedSizeBytes;
  if (exceeds && core.uncommittedBytes > 0 && sizeBytes > 0) return false;
  core.uncommittedBytes = total;

  const { term } = core;
  let index = core.log.lastIndex();
  const appended: Entry[] = [];
  for (const { type, data } of entries) appended.push({ type, term, index: ++index, data });
  core.log.append(appended);
  // The leader's own acknowledgement; it is delivered once the entries are stable on this member.
  core.send({ type: MessageType.appendResponse, to: core.id, index });
  return true;
}

/** Records that committed entries with this amount of data were applied. */
export function reduceUncommittedBytes(core: RaftCore, sizeBytes: number): void {
  core.uncommittedBytes = Math.max(core.uncommittedBytes - sizeBytes, 0);
}
