import { noteSynced } from './announcements.js';
import type { RaftCore } from './core.js';
import { Campaign, handleVoteRequest, isTransferVote, startElection } from './election.js';
import { entriesSizeBytes, payloadsSizeBytes } from './entry-size.js';
import { ProposalDroppedError } from './errors.js';
import { logAsEtcd, messageName } from './etcd-lines.js';
import { handleLateSnapshot, stepCandidate, stepFollower } from './follower.js';
import { stepLeader } from './leader.js';
import { createMessage } from './messages.js';
import { becomeFollower, reduceUncommittedBytes } from './transitions.js';
import {
  EMPTY_BYTES,
  EntryType,
  formatNodeId,
  type Message,
  MessageType,
  NO_NODE,
  RaftState,
} from './types.js';
import { decideAlone, tickWitness } from './witness/rules.js';

/** The entry point of all messages and ticks. */

/** Handles one message. Throws {@link ProposalDroppedError} if a proposal is dropped. */
export function step(core: RaftCore, message: Message): void {
  // Term 0 means that the rules for terms do not apply: the message is local, or forwarded as if it were.
  if (message.term > core.term) {
    if (!takeHigherTerm(core, message)) return;
  } else if (message.term < core.term && message.term !== 0) {
    handleLowerTerm(core, message);
    return;
  }
  switch (message.type) {
    case MessageType.hup:
      startElection(core, core.options.preVote ? Campaign.preElection : Campaign.election);
      break;
    case MessageType.storageAppendResponse:
      if (message.index !== 0) {
        const last = { term: message.logTerm, index: message.index };
        core.log.unstable.stableTo(last);
        noteSynced(core, last);
      }
      snapshotApplied(core, message);
      break;
    case MessageType.storageApplyResponse:
      entriesApplied(core, message);
      break;
    case MessageType.vote:
    case MessageType.preVote:
      handleVoteRequest(core, message);
      break;
    default:
      if (core.state === RaftState.leader) stepLeader(core, message);
      else if (core.state === RaftState.follower) stepFollower(core, message);
      else stepCandidate(core, message);
  }
}

/** Adopts a higher term if the message requires it; returns false if the message must be ignored. */
function takeHigherTerm(core: RaftCore, message: Message): boolean {
  const { type } = message;
  if (type === MessageType.vote || type === MessageType.preVote) {
    const inLease =
      core.options.checkQuorum &&
      core.leader !== NO_NODE &&
      core.electionElapsed < core.options.electionTicks;
    if (inLease && !isTransferVote(message)) {
      // A member that was disconnected for a while must not disturb a working leader (Raft paper §6).
      core.logger.info('ignored vote request: lease is not expired', {
        candidate: formatNodeId(message.from),
        remainingTicks: core.options.electionTicks - core.electionElapsed,
      });
      return false;
    }
  }
  // A pre-vote request never changes the term, and a granted response contains the requested term.
  if (type === MessageType.preVote) return true;
  if (type === MessageType.preVoteResponse && !message.reject) return true;
  const sender = `${formatNodeId(message.from)} [term: ${message.term}]`;
  logAsEtcd(
    core,
    `[term: ${core.term}] received a ${messageName(type)} message with higher term from ${sender}`,
  );
  const fromLeader =
    type === MessageType.append || type === MessageType.heartbeat || type === MessageType.snapshot;
  becomeFollower(core, message.term, fromLeader ? message.from : NO_NODE);
  return true;
}

function handleLowerTerm(core: RaftCore, message: Message): void {
  const { type, from } = message;
  const isFromLeader = type === MessageType.append || type === MessageType.heartbeat;
  const { checkQuorum, preVote } = core.options;
  if (isFromLeader && (checkQuorum || preVote || !core.promotable)) {
    // The message is late, or its sender is a leader that does not know the current term. A vote request
    // would tell it the term, but it ignores those while its lease is valid, and a learner never sends them.
    core.send({ type: MessageType.appendResponse, to: from });
  } else if (type === MessageType.preVote) {
    // Without a response, two members with different terms could wait for each other forever.
    core.send({ type: MessageType.preVoteResponse, to: from, term: core.term, reject: true });
  } else if (type === MessageType.vote && !(core.mayCampaign && core.promotable)) {
    // A member's own election usually spreads its term. This member may not campaign, so it must answer.
    core.send({ type: MessageType.voteResponse, to: from, term: core.term, reject: true });
  } else if (type === MessageType.storageAppendResponse) {
    // A pending write of the new term may still overwrite these entries, so ignore them. A snapshot contains
    // only committed entries, so it is valid in any term.
    snapshotApplied(core, message);
  } else if (type === MessageType.snapshot && core.options.usesLateSnapshots) {
    handleLateSnapshot(core, message);
  } else {
    core.logger.debug('ignored a message with lower term', {
      from: formatNodeId(from),
      type,
      term: message.term,
      ownTerm: core.term,
    });
  }
}

function snapshotApplied(core: RaftCore, { snapshot }: Message): void {
  if (snapshot === undefined) return;
  core.log.unstable.stableSnapshotTo(snapshot.metadata.index);
  appliedTo(core, snapshot.metadata.index, 0);
}

function entriesApplied(core: RaftCore, { entries }: Message): void {
  const last = entries[entries.length - 1];
  if (last === undefined) return;
  appliedTo(core, last.index, entriesSizeBytes(entries));
  reduceUncommittedBytes(core, payloadsSizeBytes(entries));
}

/** Records what is applied, and ends a joint configuration that should end automatically. */
function appliedTo(core: RaftCore, index: number, sizeBytes: number): void {
  core.log.appliedTo(Math.max(index, core.log.applied), sizeBytes);
  if (core.witness?.isAlone === true) decideAlone(core);
  const { autoLeave } = core.tracker.configuration;
  const due = autoLeave && core.log.applied >= core.pendingConfIndex;
  if (!due || core.state !== RaftState.leader) return;
  try {
    // An entry without data is the empty change, which no size limit can refuse.
    const leave = { type: EntryType.confChangeV2, term: 0, index: 0, data: EMPTY_BYTES };
    step(core, createMessage({ type: MessageType.propose, entries: [leave] }));
    core.logger.info('leaving the joint configuration');
  } catch (error) {
    // A leadership transfer is in progress. The next leader will do it, or this one later.
    if (!(error instanceof ProposalDroppedError)) throw error;
    core.logger.debug('not leaving the joint configuration yet', { reason: error.reason });
  }
}

/** Processes one tick of the clock. */
export function tick(core: RaftCore): void {
  if (core.witness !== undefined) tickWitness(core, core.witness);
  if (core.state === RaftState.leader) tickLeader(core);
  else tickElection(core);
}

function tickElection(core: RaftCore): void {
  core.electionElapsed++;
  if (!core.promotable || core.electionElapsed < core.randomizedElectionTicks) return;
  core.electionElapsed = 0;
  step(core, createMessage({ type: MessageType.hup, from: core.id }));
}

function tickLeader(core: RaftCore): void {
  core.heartbeatElapsed++;
  core.electionElapsed++;
  if (core.electionElapsed >= core.options.electionTicks) {
    core.electionElapsed = 0;
    if (core.options.checkQuorum) {
      step(core, createMessage({ type: MessageType.checkQuorum, from: core.id }));
    }
    // The transfer has not succeeded in time, so accept proposals again.
    core.leadTransferee = NO_NODE;
  }
  // The quorum check may have ended this member's leadership.
  if (core.state === RaftState.leader && core.heartbeatElapsed >= core.options.heartbeatTicks) {
    core.heartbeatElapsed = 0;
    step(core, createMessage({ type: MessageType.beat, from: core.id }));
  }
}
