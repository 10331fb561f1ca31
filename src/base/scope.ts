import type { Clock } from './clock.js';
import { EtcdError } from './errors.js';

/** Pauses that double with each failure in a row. */
export interface BackOff {
  readonly firstMs: number;
  readonly longestMs: number;
}

/** The pause after so many failures in a row; none after none. */
export function backOffMs({ firstMs, longestMs }: BackOff, failures: number): number {
  return failures === 0 ? 0 : Math.min(firstMs * 2 ** (failures - 1), longestMs);
}

/**
 * A clock that ends with its owner. {@link close} cancels its timers, and later ones never fire, so
 * background work needs no `stop()` of its own. A scope that is made of another one closes with it.
 *
 * Wait with {@link sleep}: a promise that only a timer resolves would stay pending after the close.
 */
export class Scope implements Clock {
  readonly #clock: Clock;
  readonly #endings = new Set<() => void>();
  readonly #closing = new AbortController();
  #isClosed = false;

  constructor(parent: Clock) {
    this.#clock = parent instanceof Scope ? parent.#clock : parent;
    if (parent instanceof Scope) this.onClose(parent.onClose(() => this.close()));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Aborted when the scope closes, with EtcdError Stopped as its reason. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  nowMs(): number {
    return this.#clock.nowMs();
  }

  unixMs(): number {
    return this.#clock.unixMs();
  }

  idleMs(): number {
    return this.#clock.idleMs();
  }

  /** Also runs after the close: work in turns has to reach the step at which it ends. */
  setImmediate(callback: () => void): void {
    this.#clock.setImmediate(callback);
  }

  setTimeout(callback: () => void, delayMs: number): () => void {
    const cancel = this.#clock.setTimeout(() => {
      this.#endings.delete(cancel);
      callback();
    }, delayMs);
    return this.#own(cancel);
  }

  setInterval(callback: () => void, periodMs: number): () => void {
    return this.#own(this.#clock.setInterval(callback, periodMs));
  }

  /** @throws EtcdError Stopped as soon as the scope is closed. */
  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const forget = this.onClose(() => reject(this.signal.reason));
      this.setTimeout(() => {
        forget();
        resolve();
      }, durationMs);
    });
  }

  /** Lets `work` run by itself. It may fail once the scope is closed; a failure before that is unhandled. */
  spawn(work: Promise<unknown>): void {
    void work.catch((error: unknown) => {
      if (!this.#isClosed) throw error;
    });
  }

  /** Spawns `task` every `periodMs`, unless its last run is still under way. */
  every(periodMs: number, task: () => Promise<unknown>): void {
    let isRunning = false;
    const ended = (): void => {
      isRunning = false;
    };
    this.setInterval(() => {
      if (isRunning) return;
      isRunning = true;
      this.spawn(task().finally(ended));
    }, periodMs);
  }

  /**
   * Repeats `attempt` until it succeeds. `failed` is called for each failure, and gives up by
   * throwing.
   * @throws EtcdError Stopped when the scope is closed.
   */
  async retry<T>(
    backOff: BackOff,
    attempt: () => Promise<T>,
    failed: (error: unknown, pauseMs: number) => void,
  ): Promise<T> {
    for (let failures = 1; ; failures++) {
      const pauseMs = backOffMs(backOff, failures);
      try {
        this.signal.throwIfAborted();
        return await attempt();
      } catch (error) {
        this.signal.throwIfAborted();
        failed(error, pauseMs);
      }
      await this.sleep(pauseMs);
    }
  }

  /**
   * Calls `ending` when the scope closes, or at once if it is closed. The returned function cancels
   * that.
   */
  onClose(ending: () => void): () => void {
    if (this.#isClosed) ending();
    else this.#endings.add(ending);
    return () => void this.#endings.delete(ending);
  }

  /** Ends everything, in the order in which it was begun. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closing.abort(new EtcdError('Stopped'));
    for (const ending of this.#endings) ending();
    this.#endings.clear();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #own(cancel: () => void): () => void {
    const forget = this.onClose(cancel);
    return () => {
      forget();
      cancel();
    };
  }
}
