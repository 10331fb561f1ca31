import { type Clock, nextTurn } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import type { KeySpace } from '../key-space.js';
import type { RevisionPins } from '../revision-pins.js';
import type { CheckpointStore, StoreSpace } from '../types.js';
import { encodeHeader, encodeIndex } from './format.js';

/** At a start, a record takes as long as this many of its bytes do. */
export const RECORD_COST_BYTES = 512;
/** After a checkpoint, rest twenty times as long as it takes, which is at most 0.5 µs a version. */
const REST_MS_PER_VERSION = 0.01;
/** Each checkpoint syncs the store. So rest at least this long, unless four times as much is due. */
const MIN_REST_MS = knob('checkpointer.MIN_REST_MS', 10_000, [100]);
const URGENT_FACTOR = 4;
const RETRY_MS = 60_000;
/** A checkpoint pauses for long work that all writes wait for; but it must also come to an end. */
const MAX_PAUSES = knob('checkpointer.MAX_PAUSES', 4, [1]);

export interface CheckpointerOptions {
  /** A checkpoint is due when a start would have to read this much. */
  readonly dueBytes: number;
}

export interface CheckpointerDependencies {
  readonly space: KeySpace;
  readonly file: CheckpointStore;
  readonly store: Pick<StoreSpace, 'liveBytes'>;
  readonly marks: { readonly finished: number | undefined };
  readonly pins: RevisionPins;
  readonly compactor: { readonly isTrimming: boolean };
  readonly longReads: { readonly hasUrgentWork: boolean };
  readonly clock: Clock;
  readonly logger: Logger;
}

class Abandoned extends Error {}

/**
 * Writes checkpoints of the index, so that a start reads only the records after the last one.
 * Nothing depends on them: see `CheckpointLoader` for when one is trusted.
 *
 * A checkpoint is written in turns while clients write. It never overlaps with the trimming of the
 * index, which could drop a deletion between two of its blocks and leave the put before it.
 *
 * A compaction beyond the checkpoint makes it stale when it removes its first record. So it asks
 * for a new one before that ({@link cover}), and a start finds a usable one at every moment.
 */
export class Checkpointer {
  readonly #options: CheckpointerOptions;
  readonly #dependencies: CheckpointerDependencies;
  /** The revision of the checkpoint on disk; undefined if there is none. */
  #revision: number | undefined;
  /** The last compaction that has begun to remove records since {@link start}. */
  #removalRevision = -1;
  /** What a start would read, with {@link RECORD_COST_BYTES} for each record. */
  #tailBytes = 0;
  /** {@link written} does nothing below this. */
  #wakeBytes = Number.POSITIVE_INFINITY;
  #restsSinceMs = Number.NEGATIVE_INFINITY;
  /** When the last checkpoint ended for which a compaction has waited. */
  #coveredMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #endPause: (() => void) | undefined;
  #isStopped = true;
  /** For metrics. */
  readonly counts = { written: 0, failed: 0 };

  constructor(options: CheckpointerOptions, dependencies: CheckpointerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** The store is loaded: from the checkpoint of `revision`, if any, and `tailBytes` of records. */
  start(revision: number | undefined, tailBytes: number): void {
    this.#revision = revision;
    this.#removalRevision = -1;
    this.#tailBytes = tailBytes;
    this.#restsSinceMs = Number.NEGATIVE_INFINITY;
    this.#isStopped = false;
    this.check();
  }

  /** Counts the records of a transaction. */
  written(costBytes: number): void {
    this.#tailBytes += costBytes;
    if (this.#tailBytes >= this.#wakeBytes) this.check();
  }

  /** Call it at the end of each transaction, and of urgent work. */
  resume(): void {
    this.#endPause?.();
    this.#endPause = undefined;
  }

  /** Starts or plans a checkpoint if one is due. */
  check(): void {
    const { compactor, clock } = this.#dependencies;
    const { dueBytes } = this.#options;
    this.#cancelTimer?.();
    this.#wakeBytes = Number.POSITIVE_INFINITY;
    if (this.#isStopped || this.#running !== undefined || compactor.isTrimming) return;
    const isStale = this.#revision !== undefined && this.#revision < this.#removalRevision;
    if (isStale) {
      // No start can use it, and the next one may need its space.
      this.#run(() => this.#remove());
      return;
    }
    if (this.#revision === undefined) this.#tailBytes = this.#wholeBytes;
    if (this.#tailBytes < dueBytes) {
      this.#wakeBytes = dueBytes;
      return;
    }
    const isUrgent = this.#tailBytes >= dueBytes * URGENT_FACTOR;
    if (!isUrgent) this.#wakeBytes = dueBytes * URGENT_FACTOR;
    const restMs = this.#restMs(isUrgent);
    const waitMs = this.#restsSinceMs + restMs - clock.nowMs();
    if (waitMs > 0) this.#cancelTimer = clock.setTimeout(() => this.check(), Math.ceil(waitMs));
    else this.#run(() => this.#write());
  }

  /**
   * Writes a checkpoint that a compaction at `revision` leaves usable, unless there is one or the
   * store is small. If compactions come faster than the rest between checkpoints allows, or the
   * disk is full, the compaction goes on without. Afterwards no older one is being written.
   */
  async cover(revision: number): Promise<void> {
    const { clock } = this.#dependencies;
    const isCovered = (): boolean => (this.#revision ?? -1) >= revision;
    while (this.#running !== undefined && !isCovered()) await this.#running;
    if (this.#isStopped || isCovered() || this.#wholeBytes < this.#options.dueBytes) return;
    const hasFailed = clock.nowMs() < this.#restsSinceMs;
    if (hasFailed || clock.nowMs() < this.#coveredMs + this.#restMs(false)) return;
    this.#cancelTimer?.();
    this.#run(() => this.#write());
    await this.#running;
    this.#coveredMs = clock.nowMs();
  }

  /** A compaction at `revision` begins to remove records, in the next group of writes or later. */
  noteRemoval(revision: number): void {
    this.#dependencies.file.noteRemoval(revision);
    this.#removalRevision = revision;
    this.check();
  }

  get #versions(): number {
    const { rows, olderVersions } = this.#dependencies.space.tree.rows.totals;
    return rows + olderVersions;
  }

  /** What a start without a checkpoint would read. */
  get #wholeBytes(): number {
    return this.#dependencies.store.liveBytes + this.#versions * RECORD_COST_BYTES;
  }

  #restMs(isUrgent: boolean): number {
    return Math.max(this.#versions * REST_MS_PER_VERSION, isUrgent ? 0 : MIN_REST_MS.value);
  }

  /** Resolves when the file is no longer used. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.resume();
    this.check();
    await this.#running;
  }

  #run(work: () => Promise<void>): void {
    const { clock, logger } = this.#dependencies;
    this.#wakeBytes = Number.POSITIVE_INFINITY;
    this.#running = nextTurn(clock)
      .then(work)
      .catch((error: unknown) => {
        if (error instanceof Abandoned || this.#isStopped) return;
        this.counts.failed++;
        this.#restsSinceMs = clock.nowMs() + RETRY_MS;
        logger.warn('failed to write a checkpoint of the index', { error: errorText(error) });
      })
      .then(() => {
        this.#running = undefined;
        this.check();
      });
  }

  async #remove(): Promise<void> {
    this.#revision = undefined;
    await this.#dependencies.file.remove();
  }

  async #write(): Promise<void> {
    const { space, file, pins, compactor, clock, logger } = this.#dependencies;
    if (this.#isStopped || compactor.isTrimming) return;
    const { revision } = space;
    const previous = this.#revision ?? 0;
    invariant(revision >= previous, 'checkpoints never go back', revision, previous);
    const coveredBytes = this.#tailBytes;
    const startMs = clock.nowMs();
    const release = pins.pin(Number.NEGATIVE_INFINITY);
    try {
      await file.write(this.#blocks(revision, release));
    } finally {
      release();
      this.#restsSinceMs = clock.nowMs();
    }
    this.#revision = revision;
    this.#tailBytes -= coveredBytes;
    this.counts.written++;
    const tookMs = Math.round(clock.nowMs() - startMs);
    logger.info('wrote a checkpoint of the index', { revision, 'took-ms': tookMs });
  }

  async *#blocks(revision: number, encoded: () => void): AsyncGenerator<Buffer, void> {
    const { space, marks, compactor, longReads, clock } = this.#dependencies;
    const { tree } = space;
    yield encodeHeader({ revision, finishedCompaction: marks.finished ?? -1 });
    const doWritesWait = (): boolean => space.isChanging || longReads.hasUrgentWork;
    let pauses = 0;
    for (const block of encodeIndex(tree, revision)) {
      invariant(!compactor.isTrimming, 'the index is not trimmed during a checkpoint');
      yield block;
      await nextTurn(clock);
      while (doWritesWait() && !this.#isStopped && pauses++ < MAX_PAUSES.value) {
        await new Promise<void>((resolve) => (this.#endPause = resolve));
        await nextTurn(clock);
      }
      if (this.#isStopped || space.tree !== tree) throw new Abandoned();
    }
    encoded();
  }
}
