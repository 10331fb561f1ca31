/**
 * A follower names the snapshot that it is receiving in the responses that could make a leader send another. The leader
 * names it in its heartbeats to the other followers, which keep their logs after it. Both use the field `snapshot`, which
 * Raft and etcd do not read in these messages.
 */
import { createMessage } from './messages.js';
import { EMPTY_SNAPSHOT, type Message, MessageType } from './types.js';

/** Whether this is a response that names the snapshot that its sender expects, if there is one. */
export const namesExpectedSnapshot = ({ type, reject }: Message): boolean =>
  type === MessageType.heartbeatResponse || (type === MessageType.appendResponse && reject);

/** The index of that snapshot; 0 if there is none. */
export const expectedIndexOf = ({ snapshot }: Message): number => snapshot?.metadata.index ?? 0;

export function withExpectedIndex(message: Message, index: number): Message {
  const snapshot = { ...EMPTY_SNAPSHOT, metadata: { ...EMPTY_SNAPSHOT.metadata, index } };
  return createMessage({ ...message, snapshot });
}
