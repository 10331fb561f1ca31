import { invariant } from '../../base/invariant.js';

interface Waiter {
  readonly index: number;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** A write that Raft has asked for. When it ends, the log is durable up to `index`. */
export interface LogWrite {
  index: number;
}

/**
 * How far the present log is in the WAL. A member applies committed entries before that, so whatever writes their
 * effects to a file must ask here first.
 */
export class DurableLog {
  #index: number;
  /** Oldest first. */
  readonly #writes: LogWrite[] = [];
  #waiters: Waiter[] = [];
  #failure: Error | undefined;

  constructor(index: number) {
    this.#index = index;
  }

  /** It goes back only when a leader replaces uncommitted entries. */
  get index(): number {
    return this.#index;
  }

  /** The entries from `first` to `last` replace the end of the log. So what was written there does not count. */
  begin(first: number, last: number): void {
    this.#index = Math.min(this.#index, first - 1);
    for (let at = this.#writes.length - 1; at >= 0; at--) {
      const write = this.#writes[at] as LogWrite;
      if (write.index < first) break;
      write.index = first - 1;
    }
    this.#writes.push({ index: last });
  }

  /** The oldest write has ended. */
  end(): void {
    const write = this.#writes.shift();
    invariant(write !== undefined, 'a write to the log ends after it has begun');
    this.#index = write.index;
    if (this.#waiters.length === 0) return;
    for (const { index, resolve } of this.#waiters) if (index <= write.index) resolve();
    this.#waiters = this.#waiters.filter(({ index }) => index > write.index);
  }

  /** Nothing more becomes durable. */
  fail(error: Error): void {
    this.#failure = error;
    for (const { reject } of this.#waiters.splice(0)) reject(error);
  }

  /** Rejects if the WAL fails before. */
  reaches(index: number): Promise<void> {
    if (index <= this.#index) return Promise.resolve();
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => this.#waiters.push({ index, resolve, reject }));
  }
}
