import { createMessage, type Message, MessageType, NO_NODE } from '../raft/index.js';
import { StreamKind } from './stream-codec.js';

/**
 * A keep-alive that each stream sends every few seconds, so that neither end considers it dead. Unlike this
 * message, Raft's own heartbeats always have a sender and a receiver.
 */
export const LINK_HEARTBEAT: Message = createMessage({ type: MessageType.heartbeat });

/** Whether the message is a keep-alive of the stream, which Raft must not see. */
export function isLinkHeartbeat(message: Message): boolean {
  return (
    message.type === MessageType.heartbeat && message.from === NO_NODE && message.to === NO_NODE
  );
}

/**
 * What a member reports about the traffic that it receives. It travels in a keep-alive of the member's
 * message stream.
 */
export interface Feedback {
  /** The streams that the member has lost or could not open, and therefore does not read. */
  readonly unread: readonly StreamKind[];
  /** The number of a request that the member has answered or given up; 0 for none. */
  readonly endedRequest: number;
}

/** Bits of the field `commit`. A plain keep-alive has none. */
const IS_FEEDBACK = 1;
const IS_UNREAD = { [StreamKind.message]: 2, [StreamKind.append]: 4 } as const;

export function encodeFeedback({ unread, endedRequest }: Feedback): Message {
  const commit = unread.reduce((bits, kind) => bits | IS_UNREAD[kind], IS_FEEDBACK);
  return createMessage({ type: MessageType.heartbeat, commit, index: endedRequest });
}

/** The feedback in a keep-alive, if it has any. */
export function decodeFeedback({ commit, index }: Message): Feedback | undefined {
  if ((commit & IS_FEEDBACK) === 0) return undefined;
  const unread = Object.values(StreamKind).filter((kind) => (commit & IS_UNREAD[kind]) !== 0);
  return { unread, endedRequest: index };
}
