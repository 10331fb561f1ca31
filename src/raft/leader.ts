import { announce, noteBeat, noteFollower, noteProposal } from './announcements.js';
import type { RaftCore } from './core.js';
import { ProposalDroppedError } from './errors.js';
import { logAsEtcd } from './etcd-lines.js';
import { durableIndexOf } from './extensions.js';
import { confChangeRefusal } from './membership.js';
import {
  handleReadIndex,
  lowerProvisionalReads,
  releaseConfirmedReads,
  releaseReadsAfterCommit,
} from './reads.js';
import { handleReceipt } from './receipts.js';
import {
  broadcastAppend,
  broadcastCommit,
  broadcastHeartbeat,
  maybeCommit,
  maybeSendAppend,
  sendAppend,
} from './replication.js';
import { type Progress, ProgressState } from './tracker/progress.js';
import { appendEntries, becomeFollower } from './transitions.js';
import {
  EMPTY_BYTES,
  type Entry,
  EntryType,
  formatNodeId,
  type Message,
  MessageType,
  NO_NODE,
} from './types.js';

/** Handles a message as the leader. Throws {@link ProposalDroppedError}. */
export function stepLeader(core: RaftCore, message: Message): void {
  switch (message.type) {
    case MessageType.beat:
      noteBeat(core);
      broadcastHeartbeat(core);
      return;
    case MessageType.checkQuorum:
      checkQuorum(core);
      return;
    case MessageType.propose:
      propose(core, message.entries);
      noteProposal(core, message);
      return;
    case MessageType.readIndex:
      handleReadIndex(core, message);
      return;
  }
  const progress = core.tracker.get(message.from);
  if (progress === undefined) {
    core.logger.debug('no progress available', { from: formatNodeId(message.from) });
    return;
  }
  switch (message.type) {
    case MessageType.appendResponse:
      handleAppendResponse(core, progress, message);
      break;
    case MessageType.heartbeatResponse:
      handleHeartbeatResponse(core, progress, message);
      break;
    case MessageType.snapshotStatus:
      handleSnapshotStatus(core, progress, message.reject);
      break;
    case MessageType.unreachable:
      // Appends that are on their way are probably lost, so find out what has arrived.
      if (progress.state === ProgressState.replicate) progress.becomeProbe();
      core.logger.debug('follower is unreachable', { id: formatNodeId(progress.id) });
      break;
    case MessageType.transferLeader:
      transferLeader(core, progress);
      break;
  }
}

function checkQuorum(core: RaftCore): void {
  if (!core.tracker.quorumActive() && !countsOnWitness(core)) {
    core.logger.warn(
      `${formatNodeId(core.id)} stepped down to follower since quorum is not active`,
    );
    becomeFollower(core, core.term, NO_NODE);
  }
  for (const progress of core.tracker.ordered) {
    if (progress.id !== core.id) progress.recentActive = false;
  }
}

/** A leader that has lost its partner gets another election timeout to ask the witness. */
function countsOnWitness({ witness, options }: RaftCore): boolean {
  if (witness === undefined) return false;
  return witness.isAlone || witness.waitedTicks < 2 * options.electionTicks;
}

function propose(core: RaftCore, proposed: readonly Entry[]): void {
  if (proposed.length === 0) throw new ProposalDroppedError('invalid');
  // This member was removed from the configuration while leading, so it must not accept proposals.
  if (core.tracker.get(core.id) === undefined) throw new ProposalDroppedError('not-a-member');
  if (core.leadTransferee !== NO_NODE) throw new ProposalDroppedError('leader-transferring');
  if (proposed.some(({ type }) => type < EntryType.normal || type > EntryType.confChangeV2)) {
    throw new ProposalDroppedError('invalid');
  }
  const pendingConfIndex = core.pendingConfIndex;
  if (!appendEntries(core, admitConfChanges(core, proposed))) {
    core.pendingConfIndex = pendingConfIndex;
    core.logger.warn('proposal dropped: too much uncommitted data', { id: formatNodeId(core.id) });
    throw new ProposalDroppedError('uncommitted-size-limit');
  }
  broadcastAppend(core);
}

/** Replaces refused configuration changes in a proposal with entries that have no effect. */
function admitConfChanges(core: RaftCore, proposed: readonly Entry[]): readonly Entry[] {
  if (proposed.every(({ type }) => type === EntryType.normal)) return proposed;
  return proposed.map((entry, position) => {
    if (entry.type === EntryType.normal) return entry;
    const refusal = confChangeRefusal(core, entry);
    if (refusal === undefined) {
      core.pendingConfIndex = core.log.lastIndex() + position + 1;
      return entry;
    }
    core.logger.info('ignoring configuration change', { id: formatNodeId(core.id), refusal });
    return { type: EntryType.normal, term: 0, index: 0, data: EMPTY_BYTES };
  });
}

function heardFrom({ witness }: RaftCore, progress: Progress): void {
  progress.recentActive = true;
  progress.isSilent = false;
  if (witness?.partner === progress.id) witness.hasHeard = true;
}

function handleAppendResponse(core: RaftCore, progress: Progress, response: Message): void {
  heardFrom(core, progress);
  if (response.reject) {
    handleAppendRejection(core, progress, response);
    return;
  }
  const { index } = response;
  if (index > core.log.lastIndex()) {
    core.logger.warn('ack beyond the log ignored', { from: formatNodeId(progress.id), index });
    return;
  }
  // An acknowledgement without new information still ends a probe: it shows that the follower's log matches.
  const endsProbe = progress.state === ProgressState.probe && progress.match === index;
  if (!progress.maybeUpdate(index) && !endsProbe) return;
  resumeReplication(core, progress, index);

  const isSelf = progress.id === core.id;
  if (maybeCommit(core)) {
    releaseReadsAfterCommit(core);
    broadcastCommit(core);
  } else if (!isSelf && progress.canBumpCommit(core.log.committed)) {
    // The follower may have been behind when the current commit index was sent to all.
    sendAppend(core, progress);
  }
  if (isSelf) {
    announce(core, index);
    return;
  }
  // The window allows more messages, so fill it. The loop ends, because every message uses some of the window
  // or of the log.
  while (maybeSendAppend(core, progress, false)) {}
  if (progress.id === core.leadTransferee && progress.match === core.log.lastIndex()) {
    sendTimeoutNow(core, progress);
  }
}

/** Updates the follower's progress after it has acknowledged `index`. */
function resumeReplication(core: RaftCore, progress: Progress, index: number): void {
  if (progress.state === ProgressState.probe) {
    progress.becomeReplicate();
  } else if (progress.state === ProgressState.replicate) {
    progress.inflights.freeUpTo(index);
  } else if (progress.match + 1 >= core.log.oldestIndex()) {
    // The follower can continue with this log again, because of this snapshot or for another reason.
    progress.becomeProbe();
    progress.becomeReplicate();
  }
}

/**
 * The follower's log does not match after `index`, and it suggests where it may match. Both sides skip all
 * entries whose terms cannot agree, so one or two messages per differing term are enough to find the
 * position.
 */
function handleAppendRejection(core: RaftCore, progress: Progress, response: Message): void {
  const { index, logTerm, rejectHint } = response;
  const nextProbe =
    logTerm > 0 ? core.log.findConflictByTerm(rejectHint, logTerm).index : rejectHint;
  if (!progress.maybeDecreaseTo(index, nextProbe)) return;
  core.logger.debug('append rejected', {
    from: formatNodeId(progress.id),
    index,
    rejectHint,
    next: progress.next,
  });
  if (progress.state === ProgressState.replicate) progress.becomeProbe();
  sendAppend(core, progress);
}

function handleHeartbeatResponse(core: RaftCore, progress: Progress, response: Message): void {
  heardFrom(core, progress);
  noteFollower(core, response);
  handleReceipt(core, progress, response);
  progress.appendPaused = false;
  // A probed follower gets an append even if it lacks no entries: its response ends the probe.
  if (progress.match < core.log.lastIndex() || progress.state === ProgressState.probe) {
    sendAppend(core, progress);
  }
  // A follower whose disk hangs sends no acknowledgement that would do this.
  if (progress.received > progress.match) while (maybeSendAppend(core, progress, false)) {}
  core.readOnly.acknowledge(progress.id, response.context, durableIndexOf(response));
  releaseConfirmedReads(core);
  lowerProvisionalReads(core);
}

function handleSnapshotStatus(core: RaftCore, progress: Progress, failed: boolean): void {
  if (progress.state !== ProgressState.snapshot) return;
  if (failed) progress.pendingSnapshot = 0;
  progress.becomeProbe();
  core.logger.debug('snapshot done', { id: formatNodeId(progress.id), failed });
  // If the snapshot was delivered, wait for its acknowledgement before the next append. If it failed, wait
  // for a heartbeat response.
  progress.appendPaused = true;
}

/** Transfers the leadership once the target has the complete log (Raft thesis §3.10). */
function transferLeader(core: RaftCore, target: Progress): void {
  const to = formatNodeId(target.id);
  if (target.isLearner) {
    core.logger.debug('no transfer to a learner', { to });
    return;
  }
  if (core.witness?.isAlone === true) {
    core.logger.info('no transfer to a member that the witness does not list', { to });
    return;
  }
  if (core.leadTransferee === target.id) {
    core.logger.info('transfer is in progress already', { to });
    return;
  }
  core.leadTransferee = NO_NODE;
  if (target.id === core.id) {
    core.logger.debug('no transfer to itself', { to });
    return;
  }
  logAsEtcd(core, `[term ${core.term}] starts to transfer leadership to ${to}`, {
    to,
    term: core.term,
  });
  // The target has one election timeout; after that, this leader continues.
  core.electionElapsed = 0;
  core.leadTransferee = target.id;
  if (target.match === core.log.lastIndex()) {
    sendTimeoutNow(core, target);
    logAsEtcd(core, `sends MsgTimeoutNow to ${to} immediately as ${to} already has up-to-date log`);
  } else sendAppend(core, target);
}

/**
 * Lets the transferee campaign although it lacks the end of the log. That is as safe as any other election.
 */
export function forceTransfer(core: RaftCore): void {
  const target = core.tracker.get(core.leadTransferee);
  if (target !== undefined && target.match < core.log.lastIndex()) sendTimeoutNow(core, target);
}

function sendTimeoutNow(core: RaftCore, target: Progress): void {
  core.logger.info('sends timeout-now', { to: formatNodeId(target.id), term: core.term });
  core.send({ type: MessageType.timeoutNow, to: target.id });
}
