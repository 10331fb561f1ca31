import { type Clock, nextTurn } from '../../base/clock.js';
import { storeSizeFields } from '../../base/go/bytes.js';
import { formatDuration } from '../../base/go/duration.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { exponentialBounds, Histogram } from '../../base/metrics.js';
import { backOffMs } from '../../base/scope.js';
import { BackendCorruptError, Bucket } from '../../storage/backend/index.js';
import { CompactedError, FutureRevisionError } from '../errors.js';
import type { Hashes } from '../hashes.js';
import type { KeySpace } from '../key-space.js';
import type { CompactionMarks } from '../restore.js';
import type { RevisionPins } from '../revision-pins.js';
import type { CompactionCounts, CompactionOutcome, HashDemand, RecordStore } from '../types.js';
import { DroppedVersions } from './dropped-versions.js';
import { keptRevisions, trimIndex } from './index-trim.js';
import { KeptRevisions } from './kept-revisions.js';
import { type SweepOwner, sweepRecords } from './sweep.js';
import { SweepPacer } from './sweep-pacer.js';

/**
 * Removals wait for a flush when the store's write buffer is fuller than this, so that a slow disk leaves the rest to
 * clients. After each flush, removals may add this share again, however much clients have written. Waiting after every
 * slice removed only 1,000 records a second.
 */
const BUFFER_SHARE = 1 / 4;
/** Slices with no pause between them share one turn of the event loop, and each takes about a millisecond. */
const MAX_SKIPPED_PAUSES = 7;

export interface CompactorOptions {
  batchLimit: number;
  sleepIntervalMs: number;
}

export interface CompactionObserver {
  /** The old versions have left the index. Their records stay until this resolves. */
  trimmed(revision: number): Promise<void>;
  /** Their removal begins. Writes to the store become durable before the first removal does. */
  removing(revision: number): void;
  /** Their records are removed. */
  finished(): void;
}

export interface CompactorDependencies {
  space: KeySpace;
  store: RecordStore;
  marks: CompactionMarks;
  pins: RevisionPins;
  hashes: Hashes;
  hashDemand: HashDemand;
  observer: CompactionObserver;
  clock: Clock;
  logger: Logger;
}

interface Job {
  readonly revision: number;
  readonly previous: number;
  /** Whether its hash would be right, if anybody wants it. */
  readonly hashed: boolean;
  /** Time since the previous compaction; infinite for the first one. */
  readonly intervalMs: number;
  readonly outcome: Promise<CompactionOutcome>;
  readonly resolve: (outcome: CompactionOutcome) => void;
}

const RETRIES = { firstMs: 10_000, longestMs: 10 * 60_000 };

/** Clients may compact faster than records are removed. Further compactions are merged into the last one. */
export const MAX_WAITING_JOBS = knob('compactor.MAX_WAITING_JOBS', 16, [2]);

class Interrupted extends Error {}

/**
 * Removes old revisions, one compaction at a time:
 *
 * 1. It takes effect at once: older reads are refused, and the store notes it as scheduled.
 * 2. When no long read needs them any more, the old versions leave the index. A checkpoint of the
 *    index is written if step 3 would make the present one stale.
 * 3. Their records are removed, in slices. Usually the index has named them, and nothing is read.
 *    A **sweep** reads all records instead: for the hash, if somebody wants it, and after a crash or
 *    a failure, when the names are lost.
 * 4. The store notes it as finished. A start that finds it only scheduled continues at 2.
 */
export class Compactor {
  private readonly options: CompactorOptions;
  private readonly dependencies: CompactorDependencies;
  private readonly jobs: Job[] = [];
  private running: Promise<void> = Promise.resolve();
  isRunning = false;
  private isStopped = false;
  /** The store has records that the index has dropped, or may have. Only a sweep finds them. */
  private hasLeftovers = false;
  /** The share of the store's buffer that removals may still take before they wait for a flush. */
  private allowedShare = 0;
  /** How much longer than intended the last pause took, minus the pauses that were skipped to make up for it. */
  private overdueMs = 0;
  /** Step 2 is under way. */
  isTrimming = false;
  /** Counters for metrics. */
  readonly counts: CompactionCounts = {
    removedRecords: 0,
    finishedAtUnixMs: 0,
    durationsMs: new Histogram(exponentialBounds(100, 2, 14)),
    indexPausesMs: new Histogram(exponentialBounds(0.5, 2, 14)),
    storePausesMs: new Histogram(exponentialBounds(1, 2, 13)),
  };
  private scheduled: number | undefined;
  private finished: number | undefined;
  private wakeWaiting: (() => void) | undefined;
  private wakeResting: (() => void) | undefined;
  /** Records that the current slice removes. */
  private removals: { readonly key: Buffer; readonly recordBytes: number }[] = [];
  private enqueuedMs = Number.NEGATIVE_INFINITY;

  constructor(options: CompactorOptions, dependencies: CompactorDependencies) {
    this.options = options;
    this.dependencies = dependencies;
  }

  /** Call it after a restart. Resumes an interrupted compaction. */
  restored(): void {
    const { marks, space } = this.dependencies;
    this.finished = marks.finished;
    this.scheduled = marks.scheduled;
    this.hasLeftovers = (this.scheduled ?? -1) > (this.finished ?? -1);
    if (this.scheduled === undefined || !this.hasLeftovers) return;
    this.dependencies.logger.info('resume scheduled compaction', { revision: this.scheduled });
    const previous = space.compactedRevision;
    space.compactedRevision = this.scheduled;
    void this.enqueue(this.scheduled, previous, false);
  }

  /**
   * Schedules a compaction; from now on, reads below `revision` are refused. The promise resolves when the
   * old revisions are removed, and never rejects. Throws {@link CompactedError} and {@link
   * FutureRevisionError}.
   */
  schedule(revision: number): Promise<CompactionOutcome> {
    this.check(revision);
    const { space, marks } = this.dependencies;
    // After an interrupted compaction, the hash would not cover all revisions since the previous one. A hash
    // for revision 0 would be returned to every request for the newest revision.
    const hashed = this.scheduled === this.finished && revision > 0;
    const previous = space.compactedRevision;
    space.compactedRevision = revision;
    this.scheduled = revision;
    marks.markScheduled(revision);
    return this.enqueue(revision, previous, hashed);
  }

  /** Throws the same errors as {@link schedule}, but schedules nothing. */
  check(revision: number): void {
    const { space } = this.dependencies;
    if (revision <= space.compactedRevision) throw new CompactedError(space.compactedRevision);
    if (revision > space.revision) throw new FutureRevisionError(space.revision);
  }

  /** Resolves when no compaction is running. */
  whenIdle(): Promise<void> {
    return this.running;
  }

  /** Call it when a pin was released. */
  pinReleased(): void {
    this.wakeWaiting?.();
  }

  /** Cancels the current and all waiting compactions; resolves when none is running. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.wakeWaiting?.();
    this.wakeResting?.();
    await this.running;
    this.isStopped = false;
  }

  private enqueue(revision: number, previous: number, hashed: boolean): Promise<CompactionOutcome> {
    const nowMs = this.dependencies.clock.nowMs();
    const intervalMs = nowMs - this.enqueuedMs;
    this.enqueuedMs = nowMs;
    const last = this.jobs[MAX_WAITING_JOBS.value - 1];
    if (last !== undefined) {
      // It removes all that the earlier one would. Neither has a hash, since others are unfinished.
      this.jobs[MAX_WAITING_JOBS.value - 1] = { ...last, revision, intervalMs };
      return last.outcome;
    }
    let resolve!: Job['resolve'];
    const outcome = new Promise<CompactionOutcome>((settle) => {
      resolve = settle;
    });
    this.jobs.push({ revision, previous, hashed, intervalMs, outcome, resolve });
    if (this.isRunning) {
      // It replaces a failed compaction that waits to be tried again.
      this.wakeResting?.();
    } else {
      this.isRunning = true;
      this.running = this.runAll();
    }
    return outcome;
  }

  private async runAll(): Promise<void> {
    // First let the log entry that requested the compaction be answered.
    await nextTurn(this.dependencies.clock);
    for (let job = this.jobs.shift(); job !== undefined; job = this.jobs.shift()) {
      const outcome = await this.run(job);
      job.resolve(outcome);
      if (outcome === 'failed') await this.retry(job);
    }
    this.isRunning = false;
  }

  /**
   * Retry until it succeeds or a later compaction has replaced it: until then, the old revisions are still
   * there.
   */
  private async retry(job: Job): Promise<void> {
    for (let failures = 1; ; failures++) {
      if (this.jobs.length === 0) await this.rest(backOffMs(RETRIES, failures));
      if (this.isStopped || this.jobs.length > 0) return;
      // Some records may be removed already, so the hash would differ from those of other members.
      if ((await this.run({ ...job, hashed: false })) !== 'failed') return;
    }
  }

  private async run(given: Job): Promise<CompactionOutcome> {
    const { logger, marks, clock, observer, hashDemand, store } = this.dependencies;
    const job = { ...given, hashed: given.hashed && (await hashDemand.areHashesWanted()) };
    const startMs = clock.nowMs();
    const removedBefore = this.counts.removedRecords;
    logger.info('compact tree index', { revision: job.revision });
    try {
      const needsSweep = job.hashed || this.hasLeftovers;
      this.hasLeftovers = true;
      const remember = await (needsSweep ? this.sweep(job) : this.removeDropped(job));
      await this.write(() => marks.markFinished(job.revision));
      this.finished = job.revision;
      this.hasLeftovers = false;
      const hash = remember?.();
      this.counts.durationsMs.observe(clock.nowMs() - startMs);
      this.counts.finishedAtUnixMs = clock.unixMs();
      logger.info('finished scheduled compaction', {
        revision: job.revision,
        'compact-revision': job.revision,
        took: formatDuration(clock.nowMs() - startMs),
        'number-of-keys-compacted': this.counts.removedRecords - removedBefore,
        hash,
        ...storeSizeFields(store.knownSizeBytes ?? 0, store.sizeInUseBytes?.() ?? 0),
      });
      observer.finished();
      return 'finished';
    } catch (failure) {
      this.removals = [];
      if (failure instanceof Interrupted) return 'interrupted';
      if (failure instanceof BackendCorruptError) this.dependencies.store.reportDamage?.(failure);
      logger.error('compaction failed', { revision: job.revision, error: String(failure) });
      return 'failed';
    }
  }

  private checkStopped(): void {
    if (this.isStopped) throw new Interrupted();
  }

  /** Runs a generator, one step in each turn. */
  private async inTurns<T>(steps: Generator<void, T>): Promise<T> {
    for (;;) {
      const startMs = this.dependencies.clock.nowMs();
      const step = steps.next();
      this.counts.indexPausesMs.observe(this.dependencies.clock.nowMs() - startMs);
      if (step.done === true) return step.value;
      await nextTurn(this.dependencies.clock);
      this.checkStopped();
    }
  }

  private async trim(revision: number, dropped?: DroppedVersions): Promise<void> {
    const { space, pins, observer } = this.dependencies;
    this.checkStopped();
    // In one step with the last check, so that no checkpoint begins in between.
    while (pins.askBelow(revision)) {
      await new Promise<void>((resolve) => {
        this.wakeWaiting = resolve;
      });
      this.wakeWaiting = undefined;
      this.checkStopped();
    }
    this.isTrimming = true;
    try {
      await this.inTurns(trimIndex(space.tree, revision, dropped));
    } finally {
      this.isTrimming = false;
    }
    await observer.trimmed(revision);
    this.checkStopped();
    await this.write(() => observer.removing(revision));
  }

  private async removeDropped(job: Job): Promise<undefined> {
    const dropped = new DroppedVersions();
    await this.trim(job.revision, dropped);
    await dropped.removeRecords(this.options, this.ownerOf(job, dropped.count));
    return undefined;
  }

  /** Returns what stores the hash, if the job has one. */
  private async sweep(job: Job): Promise<(() => number) | undefined> {
    const { store, space, hashes } = this.dependencies;
    this.checkStopped();
    const anyKept = job.hashed && (await hashes.anyKept(job.revision));
    await this.trim(job.revision);
    const kept = await this.inTurns(keptRevisions(space.tree, job.revision));
    const records = job.revision - job.previous + kept.firstPuts.length + kept.others.length / 2;
    const owner = this.ownerOf(job, records);
    this.checkStopped();
    const hash = await sweepRecords(job, new KeptRevisions(kept), this.options, store, owner);
    if (!job.hashed) return undefined;
    return () => {
      const stored = hashes.remember(hash, anyKept).hash;
      this.dependencies.logger.info('storing new hash', {
        hash: stored,
        revision: job.revision,
        'compact-revision': job.previous,
      });
      return stored;
    };
  }

  private ownerOf({ intervalMs }: Job, records: number): SweepOwner {
    const { space, clock } = this.dependencies;
    const pacer = new SweepPacer(
      { records, intervalMs },
      { clock, revision: () => space.revision, isAwaited: () => this.jobs.length > 0 },
    );
    return {
      remove: (key, recordBytes) => void this.removals.push({ key, recordBytes }),
      sliceEnded: (pauseMs) => this.sliceEnded(pauseMs),
      waitMs: (count) => pacer.waitMs(count),
    };
  }

  /** See {@link SweepOwner.sliceEnded}. */
  private async sliceEnded(pauseMs: number): Promise<void> {
    const { store, clock } = this.dependencies;
    await this.write(() => {
      const startMs = clock.nowMs();
      const shareBefore = store.unflushedShare ?? 0;
      for (const { key, recordBytes } of this.removals) store.delete(Bucket.key, key, recordBytes);
      this.allowedShare -= (store.unflushedShare ?? 0) - shareBefore;
      this.counts.storePausesMs.observe(clock.nowMs() - startMs);
    });
    this.counts.removedRecords += this.removals.length;
    this.removals = [];
    if (this.allowedShare <= 0 && (store.unflushedShare ?? 0) > BUFFER_SHARE) {
      await store.whenWritten?.();
      this.allowedShare = BUFFER_SHARE;
    }
    await (pauseMs > 0 ? this.pause(pauseMs) : nextTurn(clock));
    this.checkStopped();
  }

  /**
   * On a busy member a pause ends late, and the excess counts toward the next pauses. Otherwise the compaction would
   * get only one slice in each long turn.
   */
  private async pause(pauseMs: number): Promise<void> {
    if (this.overdueMs >= pauseMs) {
      this.overdueMs -= pauseMs;
      return;
    }
    const { clock } = this.dependencies;
    const dueMs = clock.nowMs() + pauseMs;
    await this.rest(pauseMs);
    this.overdueMs = Math.min(
      clock.nowMs() - dueMs,
      MAX_SKIPPED_PAUSES * this.options.sleepIntervalMs,
    );
  }

  /**
   * Makes changes to the store as soon as it is not full and no entry is being applied. They are made in the step of the
   * last check: in the next one, an entry may have begun, and the changes would become part of it.
   */
  private async write(change: () => void): Promise<void> {
    const { store } = this.dependencies;
    while (store.isBusy) {
      await store.whenNotFull();
      this.checkStopped();
    }
    change();
    store.closeGroup();
  }

  /** Waits for the given time, or until the next compaction is requested or the compactor is stopped. */
  private rest(durationMs: number): Promise<void> {
    if (this.isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const cancel = this.dependencies.clock.setTimeout(() => wake(), durationMs);
      const wake = (): void => {
        cancel();
        this.wakeResting = undefined;
        resolve();
      };
      this.wakeResting = wake;
    });
  }
}
