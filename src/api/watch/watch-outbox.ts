import type { Clock } from '../../base/clock.js';
import { invariant } from '../../base/invariant.js';
import { knob, relate } from '../../base/knob.js';
import { varint64Size, writeVarint64 } from '../../base/varint.js';
import type { Message } from '../../transport/index.js';
import type { ResponseHeaders } from '../response-header.js';
import { EventRun } from './event-run.js';
import { WatchMessage } from './watch-message.js';
import { encodeWatchResponse, fragmentsOf, longWatchResponse } from './watch-responses.js';

/** Events of one stream that may wait for the end of the turn. With more, they are sent at once. */
const MAX_WAITING_BYTES = knob('watch-outbox.MAX_WAITING_BYTES', 256 * 1024, [1, 60]);
/**
 * More events at a time are copied only while they are sent. As one block they would take twice the memory, and
 * nothing else could run while it is assembled.
 */
const MAX_BLOCK_BYTES = knob('watch-outbox.MAX_BLOCK_BYTES', 8 * 1024 * 1024, [1, 60, 300]);
// Events that are too large for a block are written at once. All waiting events must have been sent by then.
relate(
  'a long response overtakes no waiting events',
  () => MAX_BLOCK_BYTES.value >= MAX_WAITING_BYTES.value,
);
const NO_ID = Buffer.alloc(0);
const NO_REENTRY = 'a write does not call its outbox';

/** Limit of responses per turn, some milliseconds of work. */
const RESPONSES_PER_TURN = knob('watch-outbox.RESPONSES_PER_TURN', 4096, [1, 2]);
relate('a turn sends a response to a watcher', () => RESPONSES_PER_TURN.value >= 1);

/** An object that has work to do at the end of the turn. */
export interface TurnMember {
  /** Returns how many responses it has sent. It must not throw, because other streams come after it. */
  turnEnds(): number;
}

/**
 * Collects the events of one turn of the event loop for all streams. Raft commits writes in
 * groups, and a watcher receives the events of a group in one response. With 1,000 watchers and 16
 * puts per turn, this sends a sixteenth of the responses and encodes each block of events once.
 *
 * With very many watchers, the streams are spread over several turns, so that writes can continue.
 * Events of these writes are added to the responses that are not sent yet.
 */
export class EventBatcher {
  #root = EventRun.empty();
  /** The streams being processed, from `#at` on, and those that were added since. */
  #members: TurnMember[] = [];
  #at = 0;
  #arriving: TurnMember[] = [];
  #isPlanned = false;
  readonly #clock: Pick<Clock, 'setImmediate'>;
  readonly #work = (): void => this.#processMembers();

  constructor(clock: Pick<Clock, 'setImmediate'>) {
    this.#clock = clock;
  }

  /** The empty run from which all runs of this turn are made. */
  get root(): EventRun {
    return this.#root;
  }

  /** Registers a stream that uses {@link root}. `turnEnds` is called on it once, at the end of the turn. */
  add(member: TurnMember): void {
    this.#arriving.push(member);
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    queueMicrotask(this.#work);
  }

  #processMembers(): void {
    let left = RESPONSES_PER_TURN.value;
    while (left > 0) {
      const member = this.#members[this.#at++];
      if (member !== undefined) left -= member.turnEnds();
      else if (!this.#takeArriving()) return;
    }
    this.#clock.setImmediate(this.#work);
  }

  /**
   * Takes over the streams that were added meanwhile. Returns false if there are none, so all work is done.
   */
  #takeArriving(): boolean {
    this.#root = EventRun.empty();
    this.#members = this.#arriving;
    this.#at = 0;
    this.#arriving = [];
    this.#isPlanned = this.#members.length > 0;
    return this.#isPlanned;
  }
}

export interface OutboxDependencies {
  readonly headers: ResponseHeaders;
  readonly turn: EventBatcher;
  /** Sends a message to the stream's client; returns false if the client reads too slowly. */
  readonly write: (message: Message) => boolean;
  /** Called with a watcher whose events could not be sent. It must not throw. */
  readonly failed: (watchId: bigint) => void;
}

/** The pending events of one watcher. */
class Waiting {
  /** Field 2 of a WatchResponse, watch_id. */
  readonly idField: Buffer;
  readonly id: bigint;
  run: EventRun | undefined = undefined;
  revision = 0;
  fragment = false;
  /** Bytes of the events alone. */
  sizeBytes = 0;
  /** Some of this watcher's events were lost, so it must get no later ones. */
  hasFailed = false;

  constructor(id: bigint) {
    this.id = id;
    this.idField = id === 0n ? NO_ID : encodeIdField(id);
  }
}

function encodeIdField(id: bigint): Buffer {
  const field = Buffer.allocUnsafe(1 + varint64Size(id));
  field[0] = 0x10;
  writeVarint64(field, 1, id);
  return field;
}

/**
 * Turns a watch id into a Map key. A lookup takes 15 ns with a number, this conversion included, and 22 ns with a
 * bigint. The difference is 4 % of the delivery of an event (`watch-1000` in bench/).
 */
function keyOf(id: bigint): number | bigint {
  const rounded = Number(id);
  return Number.isSafeInteger(rounded) ? rounded : id;
}

/** The events of one stream that are waiting to be sent. */
export class WatchOutbox implements TurnMember {
  readonly #fragmentLimitBytes: number;
  readonly #dependencies: OutboxDependencies;
  readonly #watchers = new Map<number | bigint, Waiting>();
  /** Watchers with pending events, in the order of their first event. */
  #filled: Waiting[] = [];
  #waitingBytes = 0;
  #isInTurn = false;
  #isFull = false;
  #isDelivering = false;

  constructor(options: { readonly fragmentLimitBytes: number }, dependencies: OutboxDependencies) {
    this.#fragmentLimitBytes = options.fragmentLimitBytes;
    this.#dependencies = dependencies;
  }

  /** Adds events for a watcher. The result has the same meaning as in WatchSink. */
  add(
    id: bigint,
    revision: number,
    events: readonly Buffer[],
    sizeBytes: number,
    fragment: boolean,
  ): boolean {
    invariant(!this.#isDelivering, NO_REENTRY);
    const waiting = this.#watchers.get(keyOf(id)) ?? this.#newWatcher(id);
    if (this.#waitingBytes > 0 && this.#waitingBytes + sizeBytes > MAX_WAITING_BYTES.value) {
      this.deliver();
    }
    if (waiting.hasFailed) return !this.#isFull;
    if (sizeBytes > MAX_BLOCK_BYTES.value) {
      this.#sendLong(id, revision, events, fragment);
      return !this.#isFull;
    }
    let { run } = waiting;
    if (run === undefined) {
      run = this.#dependencies.turn.root;
      this.#filled.push(waiting);
    }
    for (const event of events) run = run.append(event);
    waiting.run = run;
    waiting.revision = revision;
    waiting.fragment = fragment;
    waiting.sizeBytes += sizeBytes;
    this.#waitingBytes += sizeBytes;
    if (!this.#isInTurn) {
      this.#isInTurn = true;
      this.#dependencies.turn.add(this);
    }
    if (this.#waitingBytes > MAX_WAITING_BYTES.value) this.deliver();
    return !this.#isFull;
  }

  /** Removes a watcher that has ended, with its pending events. */
  forget(id: bigint): void {
    const waiting = this.#watchers.get(keyOf(id));
    if (waiting === undefined) return;
    this.#watchers.delete(keyOf(id));
    waiting.run = undefined;
  }

  /** Call it when the client has read and can take more. */
  drained(): void {
    this.#isFull = false;
  }

  turnEnds(): number {
    this.#isInTurn = false;
    return this.deliver();
  }

  /**
   * Sends the pending events; afterwards other responses may be sent. Returns the number of watchers that
   * received events.
   */
  deliver(): number {
    invariant(!this.#isDelivering, NO_REENTRY);
    const filled = this.#filled;
    if (filled.length === 0) return 0;
    this.#filled = [];
    this.#waitingBytes = 0;
    const failed: bigint[] = [];
    this.#isDelivering = true;
    for (const waiting of filled) {
      const { run } = waiting;
      if (run === undefined) continue;
      try {
        this.#send(waiting, run);
      } catch {
        // The others must still get their events.
        waiting.hasFailed = true;
        failed.push(waiting.id);
      }
      waiting.run = undefined;
      waiting.sizeBytes = 0;
    }
    this.#isDelivering = false;
    for (const id of failed) this.#dependencies.failed(id);
    return filled.length;
  }

  #newWatcher(id: bigint): Waiting {
    const waiting = new Waiting(id);
    this.#watchers.set(keyOf(id), waiting);
    return waiting;
  }

  #sendLong(watchId: bigint, revision: number, all: readonly Buffer[], fragment: boolean): void {
    const { headers, write } = this.#dependencies;
    const limitBytes = fragment ? this.#fragmentLimitBytes : Number.POSITIVE_INFINITY;
    for (const { events, isLast } of fragmentsOf(all, limitBytes)) {
      const piece = { watchId, revision, events, fragment: !isLast };
      if (!write(longWatchResponse(headers, piece))) this.#isFull = true;
    }
  }

  #send(waiting: Waiting, run: EventRun): void {
    const { headers, write } = this.#dependencies;
    const { revision } = waiting;
    if (!waiting.fragment || waiting.sizeBytes < this.#fragmentLimitBytes) {
      const message = new WatchMessage(headers.field(revision), waiting.idField, run.block);
      if (!write(message)) this.#isFull = true;
      return;
    }
    for (const { events, isLast } of fragmentsOf(run.events, this.#fragmentLimitBytes)) {
      const piece = { watchId: waiting.id, revision, events, fragment: !isLast };
      if (!write(encodeWatchResponse(headers, piece))) this.#isFull = true;
    }
  }
}
