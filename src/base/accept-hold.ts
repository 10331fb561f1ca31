import { knob } from './knob.js';

/** How long other work may wait at a time. That is enough for about a hundred connections, or seven with TLS. */
const HOLD_MS = knob('accept-hold.HOLD_MS', 10, [0]);
/** After a long turn, a hold may last this many times as long as that turn, so that handshakes keep their share. */
const HOLD_PER_TURN = 3;
/** Raft's messages wait too, so a hold stays below the usual heartbeat interval of 100 ms. */
const MAX_HOLD_MS = knob('accept-hold.MAX_HOLD_MS', 60, [0]);

const holdMsAfter = (turnMs: number): number =>
  Math.max(HOLD_MS.value, Math.min(HOLD_PER_TURN * turnMs, MAX_HOLD_MS.value));

export interface AcceptHoldDependencies {
  readonly nowMs: () => number;
  /** Node's own. */
  readonly setImmediate: (callback: () => void) => void;
}

/**
 * Node.js accepts one connection in each turn of the event loop, so a busy process would accept a few dozen a second.
 * After a new connection, work that can wait is therefore held back, and the next turns do little but accept. The hold
 * ends with the first turn that brings no connection, or when its time is up; then all that has waited runs.
 */
export class AcceptHold {
  readonly #dependencies: AcceptHoldDependencies;
  #held: (() => void)[] | undefined;
  #hasAccepted = false;
  #startMs = 0;
  #endMs: number | undefined;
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
    this.#hasAccepted = true;
    this.#hasTooFew = ++this.#count < minCount;
    if (this.#held !== undefined) return;
    this.#held = [];
    this.#startMs = this.#dependencies.nowMs();
    this.#endMs = undefined;
    this.#dependencies.setImmediate(this.#turnEnds);
  }

  readonly #turnEnds = (): void => {
    const { nowMs, setImmediate } = this.#dependencies;
    // The first turn does not count: it has run the work that waited for the last hold.
    this.#endMs ??= nowMs() + holdMsAfter(nowMs() - this.#startMs);
    if (this.#hasAccepted && (this.#hasTooFew || nowMs() < this.#endMs)) {
      this.#hasAccepted = false;
      setImmediate(this.#turnEnds);
      return;
    }
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#count = 0;
    for (const callback of held) setImmediate(callback);
  };
}
