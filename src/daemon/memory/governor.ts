import type { Clock } from '../../base/clock.js';
import type { Allocator } from './allocator.js';
import type { Heap, HeapSizes } from './heap.js';

const CHECK_MS = 1000;
/**
 * The load is heavy while more than this is allocated in a second: a small heap would be collected twenty times. The
 * duration of collections tells less, since it also grows when other processes take the processor.
 */
const HEAVY_BYTES_PER_SECOND = 32 << 20;
/** It is also heavy if the event loop rests less than this in a second: a slow or throttled processor is saturated sooner. */
const HEAVY_IDLE_MS = 100;
/** Memory is returned after this time without heavy load, and at most this often. */
const CALM_MS = 5000;
/** The time that V8 gets to finish a collection and free its buffers. */
const SWEEP_MS = 1000;
/** The young generation grows no further under light load. */
const LIGHT_YOUNG_BYTES = 3 << 20;
/** Growth that is worth a collection under light load: this much, or a third of the old generation. */
const LIGHT_GARBAGE_BYTES = 6 << 20;
/** Growth counts from the lowest use in this time, so what survives one collection is looked at again. */
const WINDOW_MS = 30_000;
/** What was in use for longer dies without any sign, so there is a collection at least this often. */
const MAX_INTERVAL_MS = 120_000;
/** Under any load, the shares of a container at which the young generation stops growing, and new buffers are collected. */
const YOUNG_SHARE = 1 / 24;
const BUFFER_SHARE = 1 / 10;

/**
 * How much the old generation may grow before V8 collects by itself, in percent; its default is up to 300. With
 * 1,000,000 puts, 100 saves 86 MB for 3 % more CPU time. A small heap may grow by 56 MiB: at 100 % it was collected
 * four times a second, which took an eighth of the CPU time.
 */
export function growthPercent(heapBytes: number): number {
  return Math.min(Math.max(Math.round((100 * (56 << 20)) / heapBytes), 100), 200);
}

export interface GovernorDependencies {
  readonly clock: Pick<Clock, 'nowMs' | 'idleMs' | 'setTimeout' | 'setInterval'>;
  readonly heap: Pick<Heap, keyof Heap>;
  readonly allocator: Pick<Allocator, 'malloc_trim'> | undefined;
}

/**
 * Lets the memory of the process follow its work. Under heavy load V8's heap may grow, since a tight heap costs up to a
 * quarter of the throughput. Under light load there is time to keep the young generation small, to collect early, and
 * to return what malloc keeps.
 */
export class MemoryGovernor {
  readonly #availableBytes: number;
  readonly #dependencies: GovernorDependencies;
  readonly #scavenger: BufferScavenger;
  /** The sizes at the last check. */
  #checked: HeapSizes;
  #idleMs: number;
  #heavyAtMs: number;
  #collectedAtMs: number;
  /** The bytes in use at each check within {@link WINDOW_MS}. */
  readonly #uses: number[] = [];
  #oldBytes = Number.POSITIVE_INFINITY;
  #leastBufferBytes = Number.POSITIVE_INFINITY;
  #percent = 0;

  constructor(availableBytes: number, dependencies: GovernorDependencies) {
    this.#availableBytes = availableBytes;
    this.#dependencies = dependencies;
    this.#scavenger = new BufferScavenger(dependencies.clock, dependencies.heap);
    this.#checked = dependencies.heap.sizes();
    this.#idleMs = dependencies.clock.idleMs();
    // A start is heavy work.
    this.#heavyAtMs = dependencies.clock.nowMs();
    this.#collectedAtMs = this.#heavyAtMs;
  }

  start(): void {
    this.#limitGrowth();
    this.#dependencies.heap.observe(() => this.#limitGrowth());
    this.#dependencies.clock.setInterval(() => this.#check(), CHECK_MS);
  }

  /** Runs after each collection, so a burst gets its memory at once. */
  #limitGrowth(): void {
    const { heap, allocator, clock } = this.#dependencies;
    const { youngBytes, oldBytes, bufferBytes, allocatedBytes } = heap.sizes();
    if (allocatedBytes - this.#checked.allocatedBytes > HEAVY_BYTES_PER_SECOND) {
      this.#heavyAtMs = clock.nowMs();
    }
    // Only after a full collection is the size that of the living objects.
    if (oldBytes < this.#oldBytes) this.#percent = growthPercent(oldBytes);
    this.#oldBytes = oldBytes;
    const isHeavy = clock.nowMs() - this.#heavyAtMs < CALM_MS;
    const limitBytes = isHeavy ? this.#availableBytes * YOUNG_SHARE : LIGHT_YOUNG_BYTES;
    heap.allowGrowth(youngBytes < limitBytes, this.#percent);
    heap.allowLargePools(isHeavy);
    this.#leastBufferBytes = Math.min(this.#leastBufferBytes, bufferBytes);
    if (bufferBytes - this.#leastBufferBytes > this.#availableBytes * BUFFER_SHARE) {
      // The holes that the last ones have left count against the limit, too.
      allocator?.malloc_trim(0n);
      this.#collect(false);
    } else if (isHeavy) this.#scavenger.notice(bufferBytes);
  }

  #check(): void {
    const { heap, allocator, clock } = this.#dependencies;
    if (clock.idleMs() - this.#idleMs < HEAVY_IDLE_MS) this.#heavyAtMs = clock.nowMs();
    this.#idleMs = clock.idleMs();
    this.#limitGrowth();
    this.#checked = heap.sizes();
    const { youngBytes, oldBytes, bufferBytes } = this.#checked;
    if (this.#uses.push(oldBytes + bufferBytes) > WINDOW_MS / CHECK_MS) this.#uses.shift();
    const calmMs = clock.nowMs() - Math.max(this.#collectedAtMs, this.#heavyAtMs);
    if (calmMs < CALM_MS) return;
    const grownBytes = oldBytes + bufferBytes - Math.min(...this.#uses);
    const hasGrown = grownBytes > Math.max(LIGHT_GARBAGE_BYTES, oldBytes / 3);
    const wasHeavy = this.#heavyAtMs >= this.#collectedAtMs;
    if (!wasHeavy && !hasGrown && calmMs < MAX_INTERVAL_MS) return;
    this.#collectedAtMs = clock.nowMs();
    // A request to shrink is lost if V8 is already collecting.
    this.#collect(wasHeavy || youngBytes > 4 * LIGHT_YOUNG_BYTES);
    clock.setTimeout(() => allocator?.malloc_trim(0n), SWEEP_MS);
  }

  #collect(shrinks: boolean): void {
    this.#leastBufferBytes = Number.POSITIVE_INFINITY;
    this.#dependencies.heap.collect(shrinks);
  }
}

/** A buffer must die within two such steps, and what survives counts towards V8's 64 MiB. */
const STEP_BYTES = 16 << 20;
/** At 100 MB of puts a second, buffers grow by 6 MB in this time. */
const POLL_MS = 20;
/** Polling ends after this time without a step. */
const MAX_QUIET_MS = 1000;

/**
 * Collects the young generation when buffers have grown. V8 does so only when objects have filled it, but begins a
 * full collection after 64 MiB of buffers, dead or not. With large values, that limit comes first.
 */
class BufferScavenger {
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
