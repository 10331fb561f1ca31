import type { Clock } from '../../base/clock.js';
import type { RaftTransport } from '../../peer/index.js';
import { type Message, MessageType, type NodeId } from '../../raft/index.js';

/** How long a message that contains only a new commit index may wait for entries. */
const HOLD_MS = 1;
/** If entries follow each other within this time, more are expected soon. */
const STREAM_MS = 4;
/** A member that has forwarded a client's write within this time is itself waiting for the commit index. */
const FORWARDING_MS = 500;

export interface CommitHoldDependencies {
  readonly clock: Clock;
  /** Sends messages that were held long enough. */
  readonly transport: Pick<RaftTransport, 'send'>;
}

/**
 * Sends commit indexes together with the entries of the next write. Normally, a leader reports each commit to
 * its followers at once, with an append without entries. With a client that writes one key after the other,
 * these are a third of all messages, and more if the followers answer them, as etcd does. So while writes follow each other
 * closely, such an append is held for a moment. It is dropped if an append with entries follows, which
 * contains the same information. (Raft tolerates lost messages, and the later append has at least the same
 * commit index.)
 *
 * The commit of a single write is reported at once. It is also reported at once to a member that waits for
 * its own clients' writes or requests a read index: any other message to a member first releases what is held
 * for it.
 */
export class CommitHold {
  readonly #dependencies: CommitHoldDependencies;
  readonly #held = new Map<NodeId, Message>();
  readonly #forwardedAtMs = new Map<NodeId, number>();
  #lastEntriesMs = Number.NEGATIVE_INFINITY;
  #isStream = false;
  #isReleaseDue = false;

  constructor(dependencies: CommitHoldDependencies) {
    this.#dependencies = dependencies;
  }

  /** Examines the messages of other members. */
  received(messages: readonly Message[]): void {
    for (const { type, from } of messages) {
      if (type === MessageType.propose) {
        this.#forwardedAtMs.set(from, this.#dependencies.clock.nowMs());
      }
    }
  }

  /**
   * The messages to send now: those of `messages` that are not held, and earlier held ones where necessary.
   */
  pass(messages: readonly Message[]): readonly Message[] {
    if (this.#held.size === 0 && !messages.some(({ type }) => type === MessageType.append)) {
      return messages;
    }
    const nowMs = this.#dependencies.clock.nowMs();
    if (messages.some(hasEntries)) {
      this.#isStream = nowMs - this.#lastEntriesMs < STREAM_MS;
      this.#lastEntriesMs = nowMs;
    }
    const passed: Message[] = [];
    for (const message of messages) this.#passOne(message, nowMs, passed);
    if (this.#held.size > 0 && !this.#isReleaseDue) {
      this.#isReleaseDue = true;
      this.#dependencies.clock.setTimeout(() => this.#release(), HOLD_MS);
    }
    return passed;
  }

  #passOne(message: Message, nowMs: number, passed: Message[]): void {
    const { to } = message;
    const held = this.#held.get(to);
    if (held !== undefined) {
      this.#held.delete(to);
      if (!supersedes(message, held)) passed.push(held);
    }
    if (this.#mayWait(message, nowMs)) this.#held.set(to, message);
    else passed.push(message);
  }

  #mayWait(message: Message, nowMs: number): boolean {
    if (message.type !== MessageType.append || message.entries.length > 0) return false;
    if (!this.#isStream || nowMs - this.#lastEntriesMs >= STREAM_MS) return false;
    return (
      nowMs - (this.#forwardedAtMs.get(message.to) ?? Number.NEGATIVE_INFINITY) > FORWARDING_MS
    );
  }

  #release(): void {
    this.#isReleaseDue = false;
    const held = [...this.#held.values()];
    this.#held.clear();
    if (held.length > 0) this.#dependencies.transport.send(held);
  }

  /** Removes a member that has left the cluster. */
  forget(id: NodeId): void {
    this.#held.delete(id);
    this.#forwardedAtMs.delete(id);
  }
}

function hasEntries({ type, entries }: Message): boolean {
  return type === MessageType.append && entries.length > 0;
}

/** Whether `message` makes `held`, an append without entries, unnecessary. */
function supersedes(message: Message, held: Message): boolean {
  return (
    message.type === MessageType.append &&
    message.term >= held.term &&
    message.index >= held.index &&
    message.commit >= held.commit
  );
}
