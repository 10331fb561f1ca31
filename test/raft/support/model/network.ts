import { type Bounds, type Member, type Message, upTo } from './state.js';

/**
 * The network never consumes a message: whatever was sent may arrive at any time, any number of times, or
 * never. Within a term, the numbers in a sender's messages only grow. So an inbox holds only the newest message
 * of each type, sender and term, which stands for all earlier ones.
 */
export type Inbox = readonly Message[];

const slotOf = ({ type, from, term }: Message): string => `${type} ${from} ${term}`;

export function withMessage(inbox: Inbox, message: Message): Inbox {
  const known = inbox.find((each) => slotOf(each) === slotOf(message));
  if (known !== undefined && known.index > message.index) return inbox;
  const others = inbox.filter((each) => each !== known);
  return [...others, message].sort((a, b) => (slotOf(a) < slotOf(b) ? -1 : 1));
}

/** The message and all that its sender may have sent before it. */
export function versionsOf(message: Message): Message[] {
  const { type, index: newest, log } = message;
  if (type !== 'append') return upTo(newest).map((index) => ({ ...message, index }));
  const appends = upTo(log.length).flatMap((length) =>
    upTo(Math.min(newest, length)).flatMap((index): Message[] => {
      const append = { ...message, index, log: log.slice(0, length) };
      return [append, { ...append, type: 'commit' }];
    }),
  );
  // A heartbeat with a commit index does no more than one of these appends and then this heartbeat.
  return [...appends, { ...message, type: 'heartbeat', index: 0, log: '' }];
}

/** Versions of the leader's newest append, and mere requests for one. That append is always in the inbox. */
export function isImplied({ type, index }: Message): boolean {
  if (type === 'heartbeat' || type === 'heartbeatResponse') return index === 0;
  return type === 'commit' || type === 'rejection';
}

/** Whether a message can still have an effect. Dropping the others saves states. */
export function matters(
  { type, from, term, index }: Message,
  to: Member,
  { crashes }: Bounds,
): boolean {
  if (type === 'ack')
    return to.role === 'leader' && term === to.term && index > Math.max(to.match[from], to.commit);
  if (type === 'heartbeatResponse')
    return to.role === 'leader' && term === to.term && index > to.received[from];
  if (type === 'grant') return to.role === 'candidate' && term === to.term;
  if (type === 'vote' && term <= to.votedIn) return false;
  if (crashes?.includes(to.id)) return term >= to.disk.term;
  return (
    term >= to.term && (type !== 'announcement' || index > Math.max(to.commit, to.announcedIndex))
  );
}
