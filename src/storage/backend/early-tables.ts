import type { Clock } from '../../base/clock.js';

/** A step has between this many bytes and half as many more. */
export const LEAST_STEP_BYTES = 2 << 20;
/** Writes are light if a step takes longer. */
const LIGHT_STEP_MS = 1000;

/**
 * Has LevelDB write its memtable early while writes are light. A memtable that is always so small saves 6 MB at
 * 200 transactions a second and has shorter merges, but costs saturated transactions 14 %.
 */
export class EarlyTables {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #writeMemtable: () => Promise<void>;
  readonly #stepBytes: number;
  #beganMs: number;
  #writtenBytes = 0;
  #isWriting = false;

  constructor(clock: Pick<Clock, 'nowMs'>, writeMemtable: () => Promise<void>) {
    this.#clock = clock;
    this.#writeMemtable = writeMemtable;
    this.#beganMs = clock.nowMs();
    // Members write the same bytes. With equal steps, all would merge at the same moment, and no quorum be fast.
    this.#stepBytes = LEAST_STEP_BYTES * (1 + (this.#beganMs % 1) / 2);
  }

  /** Call it after each batch. */
  written(sizeBytes: number): void {
    this.#writtenBytes += sizeBytes;
    if (this.#writtenBytes < this.#stepBytes) return;
    const nowMs = this.#clock.nowMs();
    const isLight = nowMs - this.#beganMs > LIGHT_STEP_MS;
    this.#beganMs = nowMs;
    this.#writtenBytes = 0;
    if (isLight && !this.#isWriting) void this.#write();
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    // The store may have closed. LevelDB reports any other failure to the next batch.
    await this.#writeMemtable().catch(() => {});
    this.#isWriting = false;
  }
}
