import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { TokenBucket } from '../../base/token-bucket.js';

/** Below this write rate, a sweep at full speed disturbs nobody. */
const QUIET_REVISIONS_PER_SECOND = knob('sweep-pacer.QUIET_REVISIONS_PER_SECOND', 1000, [0]);
/** The minimum speed of a sweep under any write load: a million records in 40 s. */
const MIN_RECORDS_PER_SECOND = knob('sweep-pacer.MIN_RECORDS_PER_SECOND', 25_000, [500]);
/** A sweep must finish within this fraction of the interval between compactions, or they would pile up. */
const PART_OF_INTERVAL = 0.5;
/** Time over which the write rate is averaged. */
const SMOOTHING_MS = 1000;
/** Unused time is saved up for at most this long. */
const MAX_SAVED_MS = 100;

export interface SweepPacerOptions {
  /** The number of records that the sweep has to process. */
  readonly records: number;
  /** Time between the previous compaction and this one; infinite for the first one. */
  readonly intervalMs: number;
}

/** What the pacer looks at. */
export interface SweepPacerDependencies {
  readonly clock: Clock;
  /** Returns the store's newest revision. */
  readonly revision: () => number;
  /** Whether another compaction is waiting for this one. */
  readonly isAwaited: () => boolean;
}

/**
 * Slows a sweep down while clients write. With 16×4 puts on two cores, throughput drops to 0.75–0.88 next to
 * a sweep of 77,000 records per second, and to 0.83–0.97 next to one of 25,000 (the row `compaction`). Only two
 * callers wait for a sweep: the next compaction, which must not be delayed, and the client of a physical
 * compaction, which asked to wait.
 */
export class SweepPacer {
  private readonly pace: number;
  private readonly dependencies: SweepPacerDependencies;
  private writesPerSecond = 0;
  private lastMs: number;
  private lastRevision: number;
  /** The time by which the sweep is behind the chosen speed. */
  private readonly savedMs: TokenBucket;

  constructor(options: SweepPacerOptions, dependencies: SweepPacerDependencies) {
    const { records, intervalMs } = options;
    this.pace = Math.max(
      MIN_RECORDS_PER_SECOND.value,
      (records * 1000) / (intervalMs * PART_OF_INTERVAL),
    );
    this.dependencies = dependencies;
    this.lastMs = dependencies.clock.nowMs();
    this.lastRevision = dependencies.revision();
    this.savedMs = new TokenBucket(MAX_SAVED_MS, 1000, this.lastMs);
    this.savedMs.spend(MAX_SAVED_MS);
  }

  /** How long to wait after processing this many more records, in milliseconds; 0 while nobody writes. */
  waitMs(records: number): number {
    const nowMs = this.dependencies.clock.nowMs();
    this.observe(nowMs);
    const isFree =
      this.writesPerSecond < QUIET_REVISIONS_PER_SECOND.value || this.dependencies.isAwaited();
    this.savedMs.refill(nowMs);
    this.savedMs.spend(isFree ? this.savedMs.tokens : (records * 1000) / this.pace);
    return Math.max(0, -this.savedMs.tokens);
  }

  private observe(nowMs: number): void {
    const elapsedMs = nowMs - this.lastMs;
    if (elapsedMs <= 0) return;
    const revision = this.dependencies.revision();
    const rate = ((revision - this.lastRevision) * 1000) / elapsedMs;
    this.writesPerSecond += (rate - this.writesPerSecond) * Math.min(1, elapsedMs / SMOOTHING_MS);
    this.lastMs = nowMs;
    this.lastRevision = revision;
  }
}
