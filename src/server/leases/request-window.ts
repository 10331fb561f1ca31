import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { forwardingConnections, maxOpenFiles } from '../../base/process-limits.js';

/** The size of a new window. It is also the largest size if the round trip to the leader takes no time. */
const FIRST_SIZE = knob('request-window.FIRST_SIZE', 128, [1, 2]);
/**
 * About how many requests one thread can send in a millisecond. A window larger than this rate needs would only add
 * delay.
 */
const REQUESTS_PER_MS = 6;
/**
 * After this many requests, the next waits for another turn. Otherwise one turn reads a whole window of responses and
 * sends the next window, which can take 0.3 s. The member then misses heartbeats, and takes its own delay for the round
 * trip. With 32, a member whose other work makes turns of 50 ms would fall behind.
 */
const MAX_PER_TURN = knob('request-window.MAX_PER_TURN', 128, [1, 2]);
/** A request is overdue after this time plus four round trips: it then waits for something at the leader. */
const OVERDUE_MS = knob('request-window.OVERDUE_MS', 100, [1]);
/** Each request needs a connection, whether it is overdue or not. */
const MAX_CONNECTIONS = knob(
  'request-window.MAX_CONNECTIONS',
  forwardingConnections(maxOpenFiles()),
  [2, 4],
);

/**
 * Decides how many requests for single leases may be in flight to one leader. The window grows with each response, up
 * to what the round trip needs, and shrinks with each failure. An overdue request gives up its place: an etcd answers
 * for an expired lease only after the revocation.
 */
export class RequestWindow {
  readonly #clock: Clock;
  readonly #widened: () => void;
  #size = FIRST_SIZE.value;
  #inFlight = 0;
  #overdue = 0;
  #sentSincePause = 0;
  /** The shortest round trip so far. Longer ones include waiting under load. */
  #roundTripMs: number | undefined;

  /** `widened` is called when a request has become overdue, or when a turn has passed. */
  constructor(clock: Clock, widened: () => void) {
    this.#clock = clock;
    this.#widened = widened;
  }

  get hasCapacity(): boolean {
    if (this.#sentSincePause >= MAX_PER_TURN.value) return false;
    return this.#inFlight - this.#overdue < this.#size && this.#inFlight < MAX_CONNECTIONS.value;
  }

  /** Counts a request, until the returned function is called. It takes `weight` of the places in this turn. */
  enter(weight = 1): (isAnswered: boolean) => void {
    const sentAtMs = this.#clock.nowMs();
    let isOverdue = false;
    this.#inFlight++;
    this.#sentSincePause += weight;
    if (this.#sentSincePause >= MAX_PER_TURN.value) this.#pauseForTurn();
    const cancel = this.#clock.setTimeout(
      () => {
        isOverdue = true;
        this.#overdue++;
        this.#widened();
      },
      OVERDUE_MS.value + 4 * (this.#roundTripMs ?? OVERDUE_MS.value),
    );
    return (isAnswered) => {
      cancel();
      this.#inFlight--;
      if (isOverdue) this.#overdue--;
      if (isAnswered) this.#grow(this.#clock.nowMs() - sentAtMs);
      else this.#size = Math.max(1, this.#size - 1);
    };
  }

  #pauseForTurn(): void {
    this.#clock.setImmediate(() => {
      this.#sentSincePause = 0;
      this.#widened();
    });
  }

  #grow(tookMs: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs ?? tookMs, tookMs);
    this.#size = Math.min(this.#size + 1, FIRST_SIZE.value + REQUESTS_PER_MS * this.#roundTripMs);
  }
}
