import { knob } from './knob.js';

/** How long other work may wait at a time. That is enough for about a hundred connections, or seven with TLS. */
const HOLD_MS = knob('accept-hold.HOLD_MS', 10, [0]);
/** After a long turn, a hold may last this many times as long as that turn, so that handshakes keep their share. */
const HOLD_PER_TURN = 3;
/** Raft's messages wait too, so a hold stays below the usual heartbeat interval of 100 ms. */
const MAX_HOLD_MS = knob('accept-hold.MAX_HOLD_MS', 60, [0]);

export interface AcceptHoldDependencies {
  readonly nowMs: () => number;
  /** Node's own. */
  readonly setImmediate: (callback: () => void) => void;
}

/**
 * Node.js accepts one connection in each turn of the event loop, so a busy process would accept a few dozen a second.
 * After a new connection, work that can wait is therefore held back, and the next turns do little but accept. The hold
 * ends with the first turn that brings no connection, or when its time is up; then all that has waited runs.
 *
 * A call takes several turns, and each would wait for a whole hold if connections kept coming. So after a hold whose time
 * was up, none begins for as long as it has lasted.
 */
export class AcceptHold {
  readonly #dependencies: AcceptHoldDependencies;
  #held: (() => void)[] | undefined;
  #hasAccepted = false;
  #startMs = 0;
  #endMs: number | undefined;
  #nextStartMs = Number.NEGATIVE_INFINITY;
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
    if (this.#dependencies.nowMs() < this.#nextStartMs) return;
    this.#hasAccepted = true;
    this.#hasTooFew = ++this.#count < minCount;
    if (this.#held !== undefined) return;
    this.#held = [];
    this.#startMs = this.#dependencies.nowMs();
    this.#endMs = undefined;
    this.#dependencies.setImmediate(this.#turnEnds);
  }

  /** Call it for each member of the process, whose heartbeat interval may be shorter than the usual one. */
  keepBelow(heartbeatMs: number): void {
    this.#heartbeatMs = Math.min(this.#heartbeatMs, heartbeatMs);
  }

  #holdMsAfter(turnMs: number): number {
    const holdMs = Math.max(HOLD_MS.value, Math.min(HOLD_PER_TURN * turnMs, MAX_HOLD_MS.value));
    return Math.min(holdMs, this.#heartbeatMs);
  }

  readonly #turnEnds = (): void => {
    const { nowMs, setImmediate } = this.#dependencies;
    // The first turn does not count: it has run the work that waited for the last hold.
    if (this.#endMs === undefined) {
      this.#endMs = nowMs() + this.#holdMsAfter(nowMs() - this.#startMs);
      this.#startMs = nowMs();
    }
    if (this.#hasAccepted && (this.#hasTooFew || nowMs() < this.#endMs)) {
      this.#hasAccepted = false;
      setImmediate(this.#turnEnds);
      return;
    }
    if (this.#hasAccepted) this.#nextStartMs = 2 * nowMs() - this.#startMs;
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#count = 0;
    for (const callback of held) setImmediate(callback);
  };
}
