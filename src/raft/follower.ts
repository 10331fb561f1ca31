import { handleAnnouncement, ownDurableIndex } from './announcements.js';
import type { RaftCore } from './core.js';
import { Campaign, handleVoteResponse, startElection } from './election.js';
import { ProposalDroppedError, RaftInvariantError } from './errors.js';
import { logAsEtcd } from './etcd-lines.js';
import {
  durableIndexOf,
  forwarded,
  heartbeatResponse,
  leaderCommitOf,
  stampTermOf,
} from './extensions.js';
import { restoreConfState } from './membership.js';
import { ownReceipt } from './receipts.js';
import { confStateIncludes } from './tracker/configuration.js';
import { becomeFollower } from './transitions.js';
import {
  EMPTY_SNAPSHOT,
  type Entry,
  formatNodeId,
  type Message,
  MessageType,
  NO_NODE,
  type NodeId,
  RaftState,
  type Snapshot,
} from './types.js';

/** Handles a message as a candidate or pre-candidate. Throws {@link ProposalDroppedError}. */
export function stepCandidate(core: RaftCore, message: Message): void {
  switch (message.type) {
    case MessageType.propose:
      throw new ProposalDroppedError('no-leader');
    case MessageType.append:
    case MessageType.heartbeat:
    case MessageType.snapshot:
      // Another member has won the election of this term.
      becomeFollower(core, message.term, message.from);
      handleFromLeader(core, message);
      break;
    case MessageType.voteResponse:
    case MessageType.preVoteResponse:
      handleVoteResponse(core, message);
      break;
  }
}

/** Handles a message as a follower. Throws {@link ProposalDroppedError}. */
export function stepFollower(core: RaftCore, message: Message): void {
  switch (message.type) {
    case MessageType.propose:
      forwardProposal(core, message);
      break;
    case MessageType.append:
    case MessageType.heartbeat:
    case MessageType.snapshot:
      core.electionElapsed = 0;
      core.leader = message.from;
      handleFromLeader(core, message);
      break;
    case MessageType.appendResponse:
      handleAnnouncement(core, message);
      break;
    case MessageType.transferLeader:
      forwardToLeader(core, message);
      break;
    case MessageType.readIndex:
      forwardToLeader(core, message, readerTerm(core, message));
      break;
    case MessageType.forgetLeader:
      forgetLeader(core);
      break;
    case MessageType.timeoutNow:
      logAsEtcd(
        core,
        `[term ${core.term}] received MsgTimeoutNow from ${formatNodeId(message.from)} and starts an election to get leadership.`,
      );
      startElection(core, Campaign.transfer);
      break;
    case MessageType.readIndexResponse:
      handleReadIndexResponse(core, message);
      break;
  }
}

function forwardProposal(core: RaftCore, message: Message): void {
  if (core.leader === NO_NODE) throw new ProposalDroppedError('no-leader');
  forwardToLeader(core, message);
}

/**
 * The term to put into a forwarded read request, which can save the leader a round of heartbeats. It is 0 if the
 * request comes from another member, whose term this one cannot vouch for.
 */
function readerTerm(core: RaftCore, request: Message): number {
  return core.options.fewerMessages && request.from === NO_NODE ? core.term : 0;
}

function forwardToLeader(core: RaftCore, message: Message, term = 0): void {
  if (core.leader === NO_NODE) {
    core.logger.info('no leader; message dropped', { term: core.term, type: message.type });
    return;
  }
  const from = message.from === NO_NODE ? core.id : message.from;
  const isOwnRequest = from === core.id && message.type !== MessageType.transferLeader;
  const durableIndex = isOwnRequest ? ownDurableIndex(core) : durableIndexOf(message);
  core.send(forwarded(message, { from, to: core.leader }, durableIndex, term));
}

/** Lets this member vote at once without changing its term. Used when the leader is known to be dead. */
function forgetLeader(core: RaftCore): void {
  if (core.leader === NO_NODE) return;
  core.logger.info('forgetting leader', { leader: formatNodeId(core.leader), term: core.term });
  core.leader = NO_NODE;
}

function handleReadIndexResponse(core: RaftCore, message: Message): void {
  const [request] = message.entries;
  if (request === undefined || message.entries.length !== 1) {
    core.logger.error('read answer without its one entry', { from: formatNodeId(message.from) });
    return;
  }
  core.readStates.push({ index: message.index, requestContext: request.data });
}

function handleFromLeader(core: RaftCore, message: Message): void {
  if (message.type === MessageType.append) handleAppend(core, message);
  else if (message.type === MessageType.heartbeat) handleHeartbeat(core, message);
  else handleSnapshot(core, message);
}

/** Whether the entries are consecutive and follow the position in the message. */
function isConsistent({ entries, index, logTerm, term }: Message): boolean {
  let previousIndex = index;
  let previousTerm = logTerm;
  for (const entry of entries) {
    if (entry.index !== previousIndex + 1 || entry.term < previousTerm) return false;
    previousIndex = entry.index;
    previousTerm = entry.term;
  }
  return previousTerm <= term;
}

/**
 * Committed entries always match, unless a member has lost its log and still took part in the election. Continuing would
 * hide that acknowledged writes are gone, and the leader would count on this member for entries that it does not have.
 */
function checkCommitted({ log }: RaftCore, index: number, leaderTerm: number): void {
  const term = log.term(index);
  if (term === undefined || term === leaderTerm) return;
  throw new RaftInvariantError(
    `entry ${index} was committed in term ${term}, but the leader has one of term ${leaderTerm}: did another member lose its data?`,
  );
}

/** The entries that {@link handleAppend} would add to the log. */
export function newEntriesOf(core: RaftCore, append: Message): readonly Entry[] {
  const { index, logTerm, entries, term } = append;
  const { log } = core;
  if (entries.length === 0) return entries;
  if (term < core.term || index < log.committed) return [];
  if (!log.matchesTerm(index, logTerm) || !isConsistent(append)) return [];
  const start = entries.findIndex((entry) => !log.matchesTerm(entry.index, entry.term));
  if (start < 0) return [];
  return start === 0 ? entries : entries.slice(start);
}

/** Handles AppendEntries as the receiver (Raft paper, figure 2). */
function handleAppend(core: RaftCore, message: Message): void {
  const { from, index, logTerm, entries, commit } = message;
  const { log } = core;
  if (!isConsistent(message)) {
    core.logger.error('inconsistent append ignored', { from: formatNodeId(from), index });
    return;
  }
  const isCommitOnly = entries.length === 0 && commit > core.leaderCommit;
  core.leaderCommit = Math.max(core.leaderCommit, commit);
  if (index <= log.committed) {
    checkCommitted(core, index, logTerm);
    for (const entry of entries) {
      if (entry.index > log.committed) break;
      checkCommitted(core, entry.index, entry.term);
    }
  }
  if (index < log.committed) {
    acknowledge(core, from, log.committed);
    return;
  }
  const matched = log.maybeAppend({ term: logTerm, index }, entries, commit);
  if (matched !== undefined) {
    // The answer would repeat one that is already on its way.
    const isRepeated = isCommitOnly && matched > 0 && matched === core.acknowledgedIndex;
    if (isRepeated && core.options.fewerMessages) return;
    core.acknowledgedIndex = matched;
    acknowledge(core, from, matched);
    return;
  }
  // No entry after the hint can match: the log has ended, or its entries have later terms than the leader's
  // at this position. The leader uses our term in the same way.
  const hint = log.findConflictByTerm(Math.min(index, log.lastIndex()), logTerm);
  core.send({
    type: MessageType.appendResponse,
    to: from,
    index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  });
}

function acknowledge(core: RaftCore, to: NodeId, index: number): void {
  const { unstable } = core.log;
  // Each heartbeat would add another copy for as long as the disk hangs.
  const isWaiting = index === core.matchedIndex && index >= unstable.offset && !unstable.snapshot;
  if (isWaiting && core.options.appliesAhead) return;
  core.matchedIndex = Math.max(core.matchedIndex, index);
  core.send({ type: MessageType.appendResponse, to, index });
}

function handleHeartbeat(core: RaftCore, message: Message): void {
  core.log.commitTo(message.commit);
  core.leaderCommit = Math.max(core.leaderCommit, leaderCommitOf(message));
  core.leaderHonoursStamps = stampTermOf(message) === core.term;
  // A leader that misses an acknowledgement asks again after this response, with an empty append.
  core.acknowledgedIndex = 0;
  core.send(heartbeatResponse(message, ownDurableIndex(core), ownReceipt(core)));
}

function handleSnapshot(core: RaftCore, message: Message): void {
  const snapshot = message.snapshot ?? EMPTY_SNAPSHOT;
  const { index, term } = snapshot.metadata;
  const restored = restore(core, snapshot);
  const text = `[commit: ${core.log.committed}] restored snapshot [index: ${index}, term: ${term}]`;
  if (restored) logAsEtcd(core, text, { index, term });
  else core.logger.info('ignored snapshot', { index, term });
  if (message.from === NO_NODE) return;
  core.send({
    type: MessageType.appendResponse,
    to: message.from,
    index: restored ? core.log.lastIndex() : core.log.committed,
  });
}

/**
 * Handles a snapshot of an earlier term. It holds only entries that were committed by that term, so the log of every
 * later leader has them (Raft paper §5.4), and it is as good as one from the present leader, which gets the answer.
 */
export function handleLateSnapshot(core: RaftCore, message: Message): void {
  const { index, term } = (message.snapshot ?? EMPTY_SNAPSHOT).metadata;
  if (index <= core.log.committed || core.log.matchesTerm(index, term)) return;
  // A candidate that lacks a committed entry cannot win.
  if (core.state !== RaftState.follower) becomeFollower(core, core.term, NO_NODE);
  handleSnapshot(core, { ...message, from: core.leader });
}

/** Replaces the log with a snapshot; returns false if the snapshot is not needed (Raft paper §7). */
function restore(core: RaftCore, snapshot: Snapshot): boolean {
  const { index, term, confState } = snapshot.metadata;
  const { log } = core;
  if (index <= log.committed || core.state !== RaftState.follower) return false;
  if (!confStateIncludes(confState, core.id)) {
    core.logger.warn('snapshot of a configuration without this member', { index });
    return false;
  }
  if (log.matchesTerm(index, term)) {
    // The log already contains everything up to the snapshot; only the commit index may be new.
    log.commitTo(index);
    return false;
  }
  log.restore(snapshot);
  restoreConfState(core, confState);
  return true;
}
