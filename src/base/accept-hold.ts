import { knob } from './knob.js';

/** How long other work may wait at a time. That is enough to accept about a hundred connections. */
const MAX_HOLD_MS = knob('accept-hold.MAX_HOLD_MS', 10, [0]);

export interface AcceptHoldDependencies {
  readonly nowMs: () => number;
  /** Node's own. */
  readonly setImmediate: (callback: () => void) => void;
}

/**
 * Node.js accepts one connection in each turn of the event loop, so a busy process would accept a few dozen a second.
 * After a new connection, work that can wait is therefore held back, and the next turns do little but accept. The hold
 * ends with the first turn that brings no connection, or after {@link MAX_HOLD_MS}; then all that has waited runs.
 */
export class AcceptHold {
  readonly #dependencies: AcceptHoldDependencies;
  #held: (() => void)[] | undefined;
  #hasAccepted = false;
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
    this.#endMs = undefined;
    this.#dependencies.setImmediate(this.#turnEnds);
  }

  readonly #turnEnds = (): void => {
    const { nowMs, setImmediate } = this.#dependencies;
    // The first turn does not count: it has run the work that waited for the last hold.
    this.#endMs ??= nowMs() + MAX_HOLD_MS.value;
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
