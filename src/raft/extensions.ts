/**
 * Fields that etcd neither sets nor reads in these messages, and what they mean between members of kvorum. An empty
 * field always means that the sender does not know the extension. docs/internals-raft.md explains each.
 *
 * | message | field | meaning |
 * |---|---|---|
 * | proposal | `term` | It may enter the log only in this term: its *stamp* |
 * | proposal, read request, heartbeat response | `index` | The sender's durable index. So it understands announcements |
 * | read request | `logTerm` | The sender's term. An etcd panics if it has to forward one with a `term` |
 * | heartbeat | `logTerm` | The term in which the leader honours stamps |
 * | heartbeat | `index` | The leader's commit index, which may be beyond the follower's log |
 * | heartbeat response | `commit` | A receipt |
 * | heartbeat and its response | `entries` | One entry with a report, which Raft does not read |
 * | append response of the leader | all | An announcement |
 * | second read response | `index` | A lower index for the same read |
 */
import { createMessage, type MessageFields } from './messages.js';
import { EntryType, type Message, MessageType, type NodeId } from './types.js';

export const durableIndexOf = ({ index }: Message): number => index;
export const readerTermOf = ({ logTerm }: Message): number => logTerm;
export const stampTermOf = ({ logTerm }: Message): number => logTerm;
export const leaderCommitOf = ({ index }: Message): number => index;
export const receiptOf = ({ commit }: Message): number => commit;
export const reportOf = ({ entries }: Message): Uint8Array | undefined => entries[0]?.data;

export function heartbeat(
  { to, commit, context }: Pick<MessageFields, 'to' | 'commit' | 'context'>,
  stampTerm: number,
  leaderCommit: number,
): MessageFields {
  const type = MessageType.heartbeat;
  return { type, to, commit, context, logTerm: stampTerm, index: leaderCommit };
}

export function heartbeatResponse(
  { from: to, context }: Message,
  durableIndex: number,
  receipt: number,
): MessageFields {
  return { type: MessageType.heartbeatResponse, to, context, index: durableIndex, commit: receipt };
}

/** A proposal or read request on its way to the leader. */
export function forwarded(
  request: Message,
  { from, to }: { readonly from: NodeId; readonly to: NodeId },
  durableIndex: number,
  readerTerm: number,
): MessageFields {
  return { ...request, from, to, index: durableIndex, logTerm: readerTerm };
}

export function withReport(message: Message, data: Uint8Array): Message {
  const entries = [{ type: EntryType.normal, term: 0, index: 0, data }];
  return createMessage({ ...message, entries });
}
