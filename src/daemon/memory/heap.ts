import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** V8 begins a full collection when buffers have grown by more than 64 MiB. */
const PRESSURE_BYTES = 65 << 20;

/**
 * One small buffer that lives keeps its whole pool, which has 64 KiB in Node.js 26. Under an API server, this size
 * takes 15 MB less.
 */
const SMALL_POOL_BYTES = 4096;

export interface HeapSizes {
  /** Both halves of the young generation, used or not. */
  readonly youngBytes: number;
  /** Objects of the old generation, dead or alive. */
  readonly oldBytes: number;
  /** The same for buffers. */
  readonly bufferBytes: number;
  /** An estimate of all that has passed through the young generation. */
  readonly allocatedBytes: number;
}

/** Whether V8 has collected the young generation because it was full. */
function isOfFullYoung(entry: PerformanceEntry & { detail?: unknown }): boolean {
  const { kind, flags } = entry.detail as { kind: number; flags: number };
  const isForced = (flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) !== 0;
  return kind === constants.NODE_PERFORMANCE_GC_MINOR && !isForced;
}

type Collector = (options: { type: 'minor' }) => void;

/** V8 gives `gc` only to contexts that are made while the flag is set. */
function exposeCollector(): Collector {
  if ('gc' in globalThis) return runInNewContext('gc');
  setFlagsFromString('--expose-gc');
  const collector = runInNewContext('gc');
  setFlagsFromString('--no-expose-gc');
  return collector;
}

function youngSpace(): { space_size: number; space_used_size: number } {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
  return space ?? { space_size: 0, space_used_size: 0 };
}

/**
 * When many requests have waited together, V8 concludes that their objects live long, and allocates later ones in the old
 * generation. With 500 clients of the JSON gateway, each request then took 1.5 times the CPU time.
 */
export function allocateAllYoung(userFlags: string): void {
  if (!userFlags.includes('pretenuring')) setFlagsFromString('--no-allocation-site-pretenuring');
}

/** V8's heap, steered by flags that V8 reads whenever it decides. The user's own flags win. */
export class Heap {
  #collectedBytes = 0;
  /** Made when first needed: a member under light load does not pay for its context. */
  #collector: Collector | undefined;
  readonly #usualPoolBytes = Buffer.poolSize;
  readonly #userFlags: string;
  readonly #flags = new Map<string, number>();

  constructor(userFlags: string) {
    this.#userFlags = userFlags.replaceAll('_', '-');
  }

  /** Calls `collected` after each turn of the event loop with a collection. */
  observe(collected: () => void): void {
    new PerformanceObserver((list) => {
      // V8 collects the young generation when one of its halves is at least 80 % full.
      const count = list.getEntries().filter(isOfFullYoung).length;
      this.#collectedBytes += count * youngSpace().space_size * 0.4;
      collected();
    }).observe({ type: 'gc' });
  }

  sizes(): HeapSizes {
    const young = youngSpace();
    const all = getHeapStatistics();
    return {
      youngBytes: young.space_size,
      oldBytes: all.used_heap_size - young.space_used_size,
      bufferBytes: all.external_memory,
      allocatedBytes: this.#collectedBytes + young.space_used_size,
    };
  }

  allowGrowth(mayYoungGrow: boolean, oldPercent: number): void {
    if (this.#ownsYoung) this.#set('--semi-space-growth-factor', mayYoungGrow ? 2 : 1);
    this.#set('--heap-growing-percent', oldPercent);
  }

  allowLargePools(isAllowed: boolean): void {
    Buffer.poolSize = isAllowed ? this.#usualPoolBytes : SMALL_POOL_BYTES;
  }

  /**
   * Begins a full collection that marks beside the program; `gc()` would stop it for all that time. One that `shrinks`
   * also compacts the old generation and resets the young one, with a longer pause.
   */
  collect(shrinks: boolean): void {
    const setsFlag = shrinks && this.#ownsYoung && !this.#userFlags.includes('optimize-for-size');
    if (setsFlag) setFlagsFromString('--optimize-for-size');
    try {
      // Never touched, so it takes only addresses.
      Buffer.allocUnsafeSlow(PRESSURE_BYTES);
    } catch {
      // Addresses are limited. V8 has collected before it gave up.
    }
    if (setsFlag) setFlagsFromString('--no-optimize-for-size');
  }

  /** Collects the young generation now, which takes a few milliseconds. */
  scavenge(): void {
    this.#collectedBytes += youngSpace().space_used_size;
    this.#collector ??= exposeCollector();
    this.#collector({ type: 'minor' });
  }

  get #ownsYoung(): boolean {
    return !this.#userFlags.includes('semi-space');
  }

  #set(flag: string, value: number): void {
    if (this.#flags.get(flag) === value || this.#userFlags.includes(flag)) return;
    this.#flags.set(flag, value);
    setFlagsFromString(`${flag}=${value}`);
  }
}
