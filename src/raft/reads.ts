import { visibleIndex } from './announcements.js';
import type { RaftCore } from './core.js';
import { durableIndexOf, readerTermOf } from './extensions.js';
import type { PendingRead } from './read-only.js';
import { broadcastHeartbeat } from './replication.js';
import { ProgressState } from './tracker/progress.js';
import { EMPTY_BYTES, formatNodeId, type Message, MessageType, NO_NODE } from './types.js';
import { readVoters } from './witness/quorum.js';

/** Linearizable reads on the leader (Raft thesis §6.4). */

/**
 * Handles a read request of the leader itself or of a follower. The response is the {@link visibleIndex}. It
 * is sent as soon as no other member can have committed more: an entry of this term must be committed, and
 * the leadership confirmed.
 */
export function handleReadIndex(core: RaftCore, request: Message): void {
  if (request.entries.length !== 1) {
    core.logger.debug('read without its one entry ignored', { from: formatNodeId(request.from) });
    return;
  }
  if (core.committedInTerm) {
    startRead(core, request);
  } else if (core.readsBeforeFirstCommit.length < core.options.maxPendingReads) {
    core.readsBeforeFirstCommit.push(request);
  } else {
    core.logger.debug('read dropped: too many are waiting for the first commit of the term');
  }
}

/** Starts the reads that waited for the first commit of the term. */
export function releaseReadsAfterCommit(core: RaftCore): void {
  if (core.readsBeforeFirstCommit.length === 0 || !core.committedInTerm) return;
  const requests = core.readsBeforeFirstCommit;
  core.readsBeforeFirstCommit = [];
  for (const request of requests) startRead(core, request);
}

/** Answers the reads that a quorum has confirmed. */
export function releaseConfirmedReads(core: RaftCore): void {
  if (core.readOnly.length === 0) return;
  for (const read of core.readOnly.takeConfirmed(readVoters(core))) answerConfirmed(core, read);
}

/**
 * Answers reads again, with the commit index, once the followers have shown that they lack what was announced.
 * Otherwise reads would wait for a hung disk, or for a large value on a slow link.
 */
export function lowerProvisionalReads(core: RaftCore): void {
  const { readOnly, log } = core;
  let settledCount = 0;
  for (const read of readOnly.provisional) {
    if (read.index > log.committed) {
      if (visibleIndex(core, (id) => readOnly.durableSince(read, id)) > log.committed) break;
      answer(core, read.request, log.committed);
    }
    settledCount++;
  }
  if (settledCount > 0) readOnly.provisional.splice(0, settledCount);
}

function startRead(core: RaftCore, request: Message): void {
  const index = visibleIndex(core, (id) => (id === request.from ? durableIndexOf(request) : 0));
  const read = { request, index, number: core.readOnly.nextNumber() };
  // The only voter needs no confirmation, because no other member can be elected.
  if (core.tracker.isOnlyVoter(core.id) || confirmsItself(core, request)) {
    answerConfirmed(core, read);
    return;
  }
  if (core.readOnly.length >= core.options.maxPendingReads) {
    core.logger.debug('read dropped: too many are waiting for a quorum');
    return;
  }
  core.readOnly.add(read);
  core.readOnly.acknowledgeUpTo(core.id);
  broadcastHeartbeat(core);
  releaseConfirmedReads(core);
}

/**
 * A request that names this term shows what a heartbeat response would show: its sender was still
 * in this term after the read began. It says nothing about other reads, which may have begun later.
 */
function confirmsItself(core: RaftCore, request: Message): boolean {
  const { from } = request;
  if (readerTermOf(request) !== core.term || !core.options.fewerMessages) return false;
  // Any other follower may need the heartbeat to get the entries for which its read will wait.
  const isReplicating = core.tracker.get(from)?.state === ProgressState.replicate;
  return isReplicating && core.tracker.isQuorumOfTwo(core.id, from);
}

function answerConfirmed(core: RaftCore, read: PendingRead): void {
  const { request, index } = read;
  answer(core, request, index);
  const { provisional } = core.readOnly;
  if (index <= core.log.committed || provisional.length >= core.options.maxPendingReads) return;
  // An etcd has no use for a second answer.
  if (request.from === NO_NODE || durableIndexOf(request) > 0) provisional.push(read);
}

function answer(core: RaftCore, request: Message, index: number): void {
  if (request.from === NO_NODE || request.from === core.id) {
    const requestContext = request.entries[0]?.data ?? EMPTY_BYTES;
    core.readStates.push({ index, requestContext });
    return;
  }
  core.send({
    type: MessageType.readIndexResponse,
    to: request.from,
    index,
    entries: request.entries,
  });
}
