/** Virtual time: what is to happen, in order. Nothing takes any time but what is scheduled. */

interface Happening {
  readonly atMs: number;
  /** Of two at the same time, the one that was scheduled first comes first. */
  readonly order: number;
  run: (() => void) | undefined;
}

/** The process itself has to live, too: signals, and whoever waits for its output. */
const HAPPENINGS_PER_TURN = 1000;

export class Scheduler {
  readonly #heap: Happening[] = [];
  #nowMs = 0;
  #scheduled = 0;
  #needsTurn = false;
  /** How much has happened so far. */
  happenings = 0;
  /** How many turns each process has asked for. Whoever reads it may clear it. */
  readonly turns = new Map<object, number>();

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Calls back after a delay; the returned function takes that back (idempotent). */
  after(delayMs: number, run: () => void): () => void {
    const happening: Happening = {
      atMs: this.#nowMs + Math.max(0, delayMs),
      order: this.#scheduled++,
      run,
    };
    this.#push(happening);
    return () => {
      happening.run = undefined;
    };
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** What happens now goes on in Node's streams: nothing else happens before they are done. */
  awaitStreams(): void {
    this.#needsTurn = true;
  }

  /** Lets time pass until a condition holds, for so long at most; whether it does. */
  async runUntil(isDone: () => boolean, longestMs: number): Promise<boolean> {
    const endMs = this.#nowMs + longestMs;
    while (!isDone()) {
      const next = this.#heap[0];
      if (next === undefined || next.atMs > endMs) {
        this.#nowMs = endMs;
        return isDone();
      }
      this.#pop();
      if (next.run === undefined) continue;
      this.#nowMs = next.atMs;
      this.happenings++;
      next.run();
      await promisesSettled();
      if (this.#needsTurn || this.happenings % HAPPENINGS_PER_TURN === 0) await turnEnded();
      this.#needsTurn = false;
    }
    return true;
  }

  async run(durationMs: number): Promise<void> {
    await this.runUntil(() => false, durationMs);
  }

  #push(happening: Happening): void {
    const heap = this.#heap;
    let at = heap.push(happening) - 1;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      const above = heap[parent] as Happening;
      if (isBefore(above, happening)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = happening;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= heap.length) break;
      const right = heap[child + 1];
      if (right !== undefined && isBefore(right, heap[child] as Happening)) child++;
      const below = heap[child] as Happening;
      if (isBefore(last, below)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(a: Happening, b: Happening): boolean {
  return a.atMs === b.atMs ? a.order < b.order : a.atMs < b.atMs;
}

/**
 * Everything that follows from what just happened, through any number of promises, is done: ticks come after them. A
 * turn of the event loop takes several times as long.
 */
function promisesSettled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

function turnEnded(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
