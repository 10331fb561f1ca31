import type { RaftCore } from './core.js';
import { createMessage } from './messages.js';
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type Entry,
  type HardState,
  type Message,
  MessageType,
  type ReadState,
  type Snapshot,
  type SoftState,
} from './types.js';

/** Work for the owner of a core. All of it must be done before or by `advance`. */
export interface Ready {
  /** Role and leader; undefined if unchanged. */
  readonly softState: SoftState | undefined;
  /** The hard state to persist before the messages are sent; undefined if unchanged. */
  readonly hardState: HardState | undefined;
  /** Reads that can be served once their index is applied. */
  readonly readStates: readonly ReadState[];
  /** Entries to persist before the messages are sent. */
  readonly entries: readonly Entry[];
  /** A snapshot from the leader to persist and apply. */
  readonly snapshot: Snapshot | undefined;
  /** Entries to apply. Without `appliesAhead` they are persisted, or in synchronous mode are persisted by this Ready. */
  readonly committedEntries: readonly Entry[];
  /**
   * Messages to send. With asynchronous storage writes, send them at once; they include the messages to the
   * append and apply threads, which contain the four fields above. Otherwise, send them after the writes.
   */
  readonly messages: readonly Message[];
  /** Whether the writes must be durable before the messages are sent. */
  readonly mustSync: boolean;
}

/** The parts of a Ready that have to be written. */
export interface StorageWrites {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | undefined;
}

/** Whether there is something to write, or a message that must wait for earlier writes. */
export function needsStorageAppend(core: RaftCore, writes: StorageWrites): boolean {
  return (
    writes.entries.length > 0 ||
    writes.hardState !== undefined ||
    writes.snapshot !== undefined ||
    core.messagesAfterAppend.length > 0
  );
}

/** The message that tells the append thread to persist the writes and then deliver the responses. */
export function storageAppend(core: RaftCore, writes: StorageWrites): Message {
  const { hardState, entries, snapshot } = writes;
  // This member's own acknowledgements must come before the response that shrinks the unstable log. While the
  // entries are still there, their terms can be found without reading the storage.
  const responses = core.messagesAfterAppend;
  const response = storageAppendResponse(core, snapshot);
  if (response !== undefined) responses.push(response);
  return createMessage({
    type: MessageType.storageAppend,
    to: APPEND_THREAD,
    from: core.id,
    term: hardState?.term ?? 0,
    vote: hardState?.vote,
    commit: hardState?.commit ?? 0,
    entries,
    snapshot,
    responses,
  });
}

/**
 * The response that tells this member which entries are stable now; undefined if it is not needed.
 *
 * It contains the last entry of the whole log, not of this write, and the current term. After a change of
 * term it is ignored: a write of the new term may still overwrite these entries, even with an entry of the
 * same index and term that was there before. To make sure that the unstable log is emptied nevertheless,
 * every write requests a response while the log contains entries, and every change of term causes a write.
 */
export function storageAppendResponse(
  core: RaftCore,
  snapshot: Snapshot | undefined,
): Message | undefined {
  const hasEntries = core.log.unstable.length > 0;
  if (!hasEntries && snapshot === undefined) return undefined;
  const last = hasEntries ? core.log.lastEntryId() : undefined;
  return createMessage({
    type: MessageType.storageAppendResponse,
    to: core.id,
    from: APPEND_THREAD,
    term: core.term,
    index: last?.index ?? 0,
    logTerm: last?.term ?? 0,
    snapshot,
  });
}

/** The message that tells the apply thread to apply the entries and then report it. */
export function storageApply(core: RaftCore, entries: readonly Entry[]): Message {
  return createMessage({
    type: MessageType.storageApply,
    to: APPLY_THREAD,
    from: core.id,
    entries,
    responses: [storageApplyResponse(core, entries)],
  });
}

/** The report that the entries are applied. It is valid in any term. */
export function storageApplyResponse(core: RaftCore, entries: readonly Entry[]): Message {
  return createMessage({
    type: MessageType.storageApplyResponse,
    to: core.id,
    from: APPLY_THREAD,
    entries,
  });
}
