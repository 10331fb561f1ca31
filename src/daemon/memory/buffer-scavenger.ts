import type { Clock } from '../../base/clock.js';
import type { Heap } from './heap.js';

/** A buffer must die within two such steps, and what survives counts towards V8's 64 MiB. */
const STEP_BYTES = 16 << 20;
/** At 100 MB of puts a second, buffers grow by 6 MB in this time. */
const POLL_MS = 20;
/** Polling ends after so long without a step. */
const MAX_QUIET_MS = 1000;

/**
 * Collects the young generation when buffers have grown. V8 does so only when objects have filled it, but begins a
 * full collection after 64 MiB of buffers, dead or not. With large values, that limit comes first.
 */
export class BufferScavenger {
  readonly #clock: Pick<Clock, 'nowMs' | 'setTimeout'>;
  readonly #heap: Pick<Heap, 'sizes' | 'scavenge'>;
  /** Since the last step. V8 frees buffers some time after it has found them dead. */
  #leastBytes = Number.POSITIVE_INFINITY;
  #steppedAtMs = 0;
  #isPolling = false;

  constructor(clock: Pick<Clock, 'nowMs' | 'setTimeout'>, heap: Pick<Heap, 'sizes' | 'scavenge'>) {
    this.#clock = clock;
    this.#heap = heap;
  }

  /** Takes the present size of all buffers. If they grow fast, it goes on to watch them by itself. */
  notice(bufferBytes: number): void {
    this.#leastBytes = Math.min(this.#leastBytes, bufferBytes);
    if (bufferBytes - this.#leastBytes < STEP_BYTES) return;
    this.#leastBytes = bufferBytes;
    this.#steppedAtMs = this.#clock.nowMs();
    this.#heap.scavenge();
    if (!this.#isPolling) this.#pollLater();
  }

  #pollLater(): void {
    this.#isPolling = this.#clock.nowMs() - this.#steppedAtMs < MAX_QUIET_MS;
    if (!this.#isPolling) return;
    this.#clock.setTimeout(() => {
      this.notice(this.#heap.sizes().bufferBytes);
      this.#pollLater();
    }, POLL_MS);
  }
}
