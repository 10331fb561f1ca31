import { knob } from '../base/knob.js';
import type { Scope } from '../base/scope.js';
import { type Message, MessageType } from '../raft/index.js';

/** At most this many messages are passed on together. */
const MAX_BATCH_LENGTH = knob('inbox.MAX_BATCH_LENGTH', 4096, [1, 3]);

export interface InboxDependencies {
  readonly scope: Scope;
  receive(messages: readonly Message[]): void;
}

/**
 * Collects the messages of all streams in one turn of the event loop, so that Raft processes them as one
 * batch and responds once. etcd 3.7.1 sends the messages of a batch in reverse order; a follower that
 * processed them one by one would reject most of them.
 */
export class Inbox {
  readonly #dependencies: InboxDependencies;
  #messages: Message[] = [];
  #isScheduled = false;

  constructor(dependencies: InboxDependencies) {
    this.#dependencies = dependencies;
  }

  add(message: Message): void {
    this.#messages.push(message);
    if (this.#messages.length >= MAX_BATCH_LENGTH.value) {
      this.#deliver();
    } else if (!this.#isScheduled) {
      this.#isScheduled = true;
      // This runs after all readable sockets were read, and before the event loop waits again.
      this.#dependencies.scope.setImmediate(() => {
        this.#isScheduled = false;
        this.#deliver();
      });
    }
  }

  #deliver(): void {
    const batch = this.#messages;
    this.#messages = [];
    if (batch.length === 0 || this.#dependencies.scope.isClosed) return;
    orderAppends(batch);
    this.#dependencies.receive(batch);
  }
}

/** Sorts the appends in `batch` by term and index; other messages keep their positions. */
export function orderAppends(batch: Message[]): void {
  const places: number[] = [];
  let isListed = true;
  let last: Message | undefined;
  batch.forEach((message, place) => {
    if (message.type !== MessageType.append) return;
    if (last !== undefined && compareAppends(last, message) > 0) isListed = false;
    last = message;
    places.push(place);
  });
  if (isListed) return;
  const appends = places.map((place) => batch[place] as Message).sort(compareAppends);
  places.forEach((place, rank) => {
    batch[place] = appends[rank] as Message;
  });
}

function compareAppends(left: Message, right: Message): number {
  return left.term - right.term || left.index - right.index;
}
