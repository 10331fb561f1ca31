import { knob } from './knob.js';

/**
 * How long other work may wait at a time: enough for 600 connections, or 40 with TLS. Raft's messages wait too, so it is
 * below the usual heartbeat interval of 100 ms.
 */
const MAX_HOLD_MS = knob('accept-hold.MAX_HOLD_MS', 60, [0]);
/** The least time between two holds. */
const REST_MS = knob('accept-hold.REST_MS', 20, [0]);
/** With turns as short as this, connections are accepted fast enough without a hold. */
const SHORT_TURN_MS = 0.5;

export interface AcceptHoldDependencies {
  readonly nowMs: () => number;
  /** Node's own `setImmediate`, which no hold delays. */
  readonly setImmediate: (callback: () => void) => void;
}

/**
 * Node.js accepts one connection in each turn of the event loop, so a busy process would accept a few dozen a second.
 * After a new connection, work that can wait is therefore held back, and the next turns do little but accept. The hold
 * ends with the first turn that brings no connection, or when its time is up; then all that has waited runs.
 *
 * A call takes several turns, and each would wait for a whole hold if connections kept coming. So a rest follows each
 * hold, and lasts for as long as connections are accepted in short turns.
 */
export class AcceptHold {
  readonly #dependencies: AcceptHoldDependencies;
  #held: (() => void)[] | undefined;
  #hasAccepted = false;
  #endMs: number | undefined;
  #restEndMs = Number.NEGATIVE_INFINITY;
  #heartbeatMs = Number.POSITIVE_INFINITY;
  #count = 0;
  #hasTooFew = false;

  constructor(dependencies: AcceptHoldDependencies) {
    this.#dependencies = dependencies;
  }

  /** While this is true, pass the input of clients to {@link setImmediate} instead of processing it. */
  get isActive(): boolean {
    return this.#held !== undefined;
  }

  /** Calls `callback` in a later turn, after the hold. Callbacks keep their order. */
  setImmediate(callback: () => void): void {
    if (this.#held === undefined) this.#dependencies.setImmediate(callback);
    else this.#held.push(callback);
  }

  /** Call it for each new connection. The time limit does not end a hold that has accepted fewer than `minCount`. */
  accepted(minCount = 1): void {
    const nowMs = this.#dependencies.nowMs();
    if (nowMs < this.#restEndMs) {
      this.#restEndMs = Math.min(this.#restEndMs + SHORT_TURN_MS, nowMs + 3 * REST_MS.value);
      return;
    }
    this.#hasAccepted = true;
    this.#hasTooFew = ++this.#count < minCount;
    if (this.#held !== undefined) return;
    this.#held = [];
    this.#endMs = undefined;
    this.#dependencies.setImmediate(this.#turnEnds);
  }

  /**
   * Keeps holds within `heartbeatMs`. Call it for each member in the process, since its heartbeat interval may be
   * shorter than the usual one.
   */
  keepBelow(heartbeatMs: number): void {
    this.#heartbeatMs = Math.min(this.#heartbeatMs, heartbeatMs);
  }

  readonly #turnEnds = (): void => {
    const { nowMs, setImmediate } = this.#dependencies;
    // Start the time limit only now: the work of the first turn was not held back.
    this.#endMs ??= nowMs() + Math.min(MAX_HOLD_MS.value, this.#heartbeatMs);
    if (this.#hasAccepted && (this.#hasTooFew || nowMs() < this.#endMs)) {
      this.#hasAccepted = false;
      setImmediate(this.#turnEnds);
      return;
    }
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#count = 0;
    this.#restEndMs = nowMs() + REST_MS.value;
    for (const callback of held) setImmediate(callback);
  };
}
