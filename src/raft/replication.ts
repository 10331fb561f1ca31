import type { RaftCore } from './core.js';
import { payloadsSizeBytes } from './entry-size.js';
import { heartbeat } from './extensions.js';
import { confStateIncludes } from './tracker/configuration.js';
import { type Progress, ProgressState } from './tracker/progress.js';
import { type Entry, formatNodeId, isEmptySnapshot, MessageType } from './types.js';
import { committableAlone } from './witness/quorum.js';

/** The messages that a leader sends: appends, snapshots, heartbeats (Raft paper §5.3, §7). */

const NO_ENTRIES: readonly Entry[] = [];

/** Sends the next entries and the commit index, unless the follower is paused. */
export function sendAppend(core: RaftCore, progress: Progress): void {
  maybeSendAppend(core, progress, true);
}

/**
 * Sends an append with the next entries, or a snapshot if these are compacted; returns whether anything was
 * sent. With `sendIfEmpty`, sends an append even if it contains only the commit index.
 */
export function maybeSendAppend(core: RaftCore, progress: Progress, sendIfEmpty: boolean): boolean {
  if (progress.isPaused) return false;
  const previousIndex = progress.next - 1;
  const previousTerm = core.log.term(previousIndex);
  if (previousTerm === undefined) return maybeSendSnapshot(core, progress);

  // If the window is full, send only an empty append. Should all earlier appends be lost, the follower's
  // rejection restarts the flow.
  const full = progress.state === ProgressState.replicate && progress.inflights.full;
  const entries = full ? NO_ENTRIES : nextEntries(core, progress);
  if (!sendIfEmpty && (entries === undefined || entries.length === 0)) return false;
  if (entries === undefined) return maybeSendSnapshot(core, progress);

  const commit = core.log.committed;
  core.send({
    type: MessageType.append,
    to: progress.id,
    index: previousIndex,
    logTerm: previousTerm,
    entries,
    commit,
  });
  progress.sentEntries(entries.length, payloadsSizeBytes(entries));
  progress.sentCommit(commit);
  return true;
}

/** Undefined if they are compacted. None while they are read from disk, or the position is not certain. */
function nextEntries({ log, options }: RaftCore, progress: Progress): readonly Entry[] | undefined {
  const entries = log.entriesFrom(progress.next, options.maxMessageSizeBytes);
  if (entries !== undefined || progress.next < log.oldestIndex()) return entries;
  if (progress.state !== ProgressState.replicate) return NO_ENTRIES;
  return log.evictedFrom(progress.next, options.maxMessageSizeBytes) ?? NO_ENTRIES;
}

/** Fills the windows of the followers that have waited for entries from disk. */
export function resumeAppends(core: RaftCore): void {
  for (const progress of core.tracker.ordered) {
    if (progress.id === core.id || progress.next >= core.log.firstIndex()) continue;
    while (maybeSendAppend(core, progress, false)) {}
  }
}

function maybeSendSnapshot(core: RaftCore, progress: Progress): boolean {
  const to = formatNodeId(progress.id);
  if (!progress.recentActive) {
    core.logger.debug('no snapshot for a follower that is not active', { to });
    return false;
  }
  const snapshot = core.log.snapshot();
  if (snapshot === undefined || isEmptySnapshot(snapshot)) {
    core.logger.debug('snapshot is not available now', { to });
    return false;
  }
  const { index, term, confState } = snapshot.metadata;
  if (!confStateIncludes(confState, progress.id)) {
    // The follower would refuse this snapshot again and again, so wait for one that was taken after it
    // joined.
    core.logger.info('snapshot is too old to know the follower', { to, index });
    return false;
  }
  progress.becomeSnapshot(index);
  core.logger.info('sending snapshot', { to, index, term, next: progress.next });
  core.send({ type: MessageType.snapshot, to: progress.id, snapshot });
  return true;
}

/** Sends appends to every follower that is not paused. */
export function broadcastAppend(core: RaftCore): void {
  for (const progress of core.tracker.ordered) {
    if (progress.id !== core.id) sendAppend(core, progress);
  }
}

/**
 * Sends a new commit index to the followers that may not reach it by an announcement: their disks may hang. One that keeps up
 * can wait for the next commit, if the log has uncommitted entries. At 200 writes a second and a round trip of 30 ms, this
 * saves a tenth of the messages.
 */
export function broadcastCommit(core: RaftCore): void {
  const { committed } = core.log;
  const isLast = committed === core.log.lastIndex();
  for (const progress of core.tracker.ordered) {
    if (progress.id === core.id) continue;
    const canWait = !isLast && !progress.lags && progress.announced >= committed;
    maybeSendAppend(core, progress, !canWait && !progress.commitsByItself(committed));
  }
}

/** Sends a heartbeat with the number of the newest waiting read to every follower. */
export function broadcastHeartbeat(core: RaftCore): void {
  const context = core.readOnly.heartbeatContext();
  const stampTerm = core.options.stampsProposals ? core.term : 0;
  // A follower that waits for a snapshot gets no append that would show how far behind it is.
  const leaderCommit = core.options.appliesAhead ? core.log.committed : 0;
  for (const progress of core.tracker.ordered) {
    if (progress.id === core.id) continue;
    // A follower must not commit beyond the index up to which its log is known to match.
    const commit = Math.min(progress.match, core.log.committed);
    core.send(heartbeat({ to: progress.id, commit, context }, stampTerm, leaderCommit));
    progress.sentCommit(commit);
  }
}

/**
 * Commits everything that a quorum has, if its last entry is of this term; returns whether the commit index
 * has increased.
 */
export function maybeCommit(core: RaftCore): boolean {
  const index = Math.max(core.tracker.committedIndex(), committableAlone(core));
  return core.log.maybeCommit(index, core.term);
}
