/**
 * A follower names the snapshot that it is receiving in the responses that could make a leader send another. It uses
 * their field `snapshot`, which Raft and etcd do not read there.
 */
import { createMessage } from './messages.js';
import { EMPTY_SNAPSHOT, type Message, MessageType } from './types.js';

/** Whether a message of this kind names the snapshot that its sender expects, if there is one. */
export const namesExpectedSnapshot = ({ type, reject }: Message): boolean =>
  type === MessageType.heartbeatResponse || (type === MessageType.appendResponse && reject);

/** The index of that snapshot; 0 if there is none. */
export const expectedIndexOf = ({ snapshot }: Message): number => snapshot?.metadata.index ?? 0;

export function withExpectedIndex(response: Message, index: number): Message {
  const snapshot = { ...EMPTY_SNAPSHOT, metadata: { ...EMPTY_SNAPSHOT.metadata, index } };
  return createMessage({ ...response, snapshot });
}
