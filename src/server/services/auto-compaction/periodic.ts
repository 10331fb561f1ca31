import { runCompaction } from './compaction.js';
import type { AutoCompactionDependencies, AutoCompactor } from './types.js';

const HOUR_MS = 3_600_000;
/**
 * How often per period (or per hour, if the period is longer) the revision is recorded and a failed
 * compaction retried.
 */
const SAMPLES_PER_PERIOD = 10;

/**
 * Keeps the revisions of the last period. It records the newest revision ten times per period. After the
 * first period, it compacts at the revision that was the newest one period ago. It does so once per period,
 * or every hour if the period is longer.
 */
export class PeriodicCompactor implements AutoCompactor {
  readonly #dependencies: AutoCompactionDependencies;
  readonly #periodMs: number;
  readonly #intervalMs: number;
  readonly #sampleIntervalMs: number;
  readonly #maxSamples: number;
  /** The recorded revisions, oldest first. When the list is full, the first one is one period old. */
  readonly #samples: number[] = [];
  #compactedAtMs = 0;
  #compactedRevision = 0;
  #isFirst = true;

  constructor(periodMs: number, dependencies: AutoCompactionDependencies) {
    this.#dependencies = dependencies;
    this.#periodMs = periodMs;
    this.#intervalMs = Math.min(periodMs, HOUR_MS);
    this.#sampleIntervalMs = this.#intervalMs / SAMPLES_PER_PERIOD;
    this.#maxSamples = Math.floor(periodMs / this.#sampleIntervalMs) + 1;
  }

  start(): void {
    this.#compactedAtMs = this.#dependencies.clock.nowMs();
    this.#sample();
  }

  #sample(): void {
    const { clock, store } = this.#dependencies;
    this.#samples.push(store.revision);
    if (this.#samples.length > this.#maxSamples) this.#samples.shift();
    clock.setTimeout(() => void this.#check(), this.#sampleIntervalMs);
  }

  async #check(): Promise<void> {
    const revision = this.#samples[0] ?? 0;
    if (this.#isDue(revision)) await this.#compact(revision);
    this.#sample();
  }

  #isDue(revision: number): boolean {
    const { clock, driver } = this.#dependencies;
    if (!driver.isLeader || revision === this.#compactedRevision) return false;
    const waitMs = this.#isFirst ? this.#periodMs : this.#intervalMs;
    return clock.nowMs() - this.#compactedAtMs >= waitMs;
  }

  async #compact(revision: number): Promise<void> {
    this.#isFirst = false;
    const isDone = await runCompaction(
      {
        mode: 'periodic',
        revision,
        fields: { 'compact-period': `${this.#periodMs}ms` },
        retryIntervalMs: this.#sampleIntervalMs,
      },
      this.#dependencies,
    );
    if (!isDone) return;
    this.#compactedRevision = revision;
    this.#compactedAtMs = this.#dependencies.clock.nowMs();
  }
}
