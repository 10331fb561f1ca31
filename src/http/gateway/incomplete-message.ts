import type { Clock } from '../../base/clock.js';
import { EtcdError } from '../../base/errors.js';
import { type MemoryBudget, MemoryShare } from '../../transport/index.js';
import { BODY_TIMEOUT_MS } from '../request-body.js';

/** Smaller messages are not counted: most arrive in one piece. */
const SMALL_BYTES = 64 * 1024;

export interface IncompleteMessageDependencies {
  readonly clock: Clock;
  /** The memory limit for unread data of all connections. */
  readonly memory: MemoryBudget;
}

/** Limits the time that a message from a client takes to arrive, and the memory that all such messages use. */
export class IncompleteMessage {
  readonly #dependencies: IncompleteMessageDependencies;
  readonly #onLate: () => void;
  #share: MemoryShare | undefined;
  #cancelTimeout: (() => void) | undefined;

  constructor(dependencies: IncompleteMessageDependencies, onLate: () => void) {
    this.#dependencies = dependencies;
    this.#onLate = onLate;
  }

  /**
   * Sets how much has arrived. The time runs from the first call.
   *
   * @throws EtcdError RequestTooManyRequests when clients use too much memory, and this one more than others
   */
  reserve(sizeBytes: number): void {
    const { clock, memory } = this.#dependencies;
    this.#cancelTimeout ??= clock.setTimeout(() => {
      this.#cancelTimeout = undefined;
      this.#onLate();
    }, BODY_TIMEOUT_MS);
    if (this.#share === undefined && sizeBytes <= SMALL_BYTES) return;
    this.#share ??= new MemoryShare(memory);
    this.#share.set(sizeBytes);
    if (this.#share.isExceeded()) throw new EtcdError('RequestTooManyRequests');
  }

  /** The message is complete, or given up. */
  release(): void {
    this.#cancelTimeout?.();
    this.#cancelTimeout = undefined;
    this.#share?.leave();
    this.#share = undefined;
  }
}
