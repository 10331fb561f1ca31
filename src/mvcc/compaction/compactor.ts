import { type Clock, nextTurn } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import { exponentialBounds, Histogram } from '../../base/metrics.js';
import { Bucket } from '../../storage/backend/index.js';
import { CompactedError, FutureRevisionError } from '../errors.js';
import type { Hashes } from '../hashes.js';
import { Kept, type LocatedRevision } from '../key-index/key-entry.js';
import type { LeafNode } from '../key-index/key-tree-nodes.js';
import type { KeySpace } from '../key-space.js';
import type { CompactionMarks } from '../restore.js';
import type { RevisionPins } from '../revision-pins.js';
import type { CompactionCounts, CompactionOutcome, KeyValueHash, RecordStore } from '../types.js';
import { RevisionCollector, type RevisionLists } from './kept-revisions.js';
import { sweepInMainThread } from './local-sweep.js';
import type { SweepOwner } from './sweep.js';
import { SweepPacer } from './sweep-pacer.js';
import { sweepInThread } from './thread-sweep.js';

/** Index entries processed per turn of the event loop. */
const ENTRIES_PER_TURN = 8192;

export interface CompactorOptions {
  batchLimit: number;
  sleepIntervalMs: number;
  /** From this many records on, a separate thread does the work, if the store supports it. */
  threadFromRecords: number;
}

export interface CompactorDependencies {
  space: KeySpace;
  store: RecordStore;
  marks: CompactionMarks;
  pins: RevisionPins;
  hashes: Hashes;
  clock: Clock;
  logger: Logger;
}

interface Job {
  readonly revision: number;
  readonly previous: number;
  /** Whether to store the hash. */
  readonly hashed: boolean;
  /** Time since the previous compaction; infinite for the first one. */
  readonly intervalMs: number;
  readonly mayUseThread: boolean;
  readonly resolve: (outcome: CompactionOutcome) => void;
}

/** A failed compaction is retried after this time; the delay doubles with each further failure. */
const FIRST_RETRY_MS = 10_000;
const MAX_RETRY_MS = 10 * 60_000;

class Interrupted extends Error {}

/**
 * Removes old revisions. A compaction takes effect at once: older reads are refused. The data is then removed
 * in slices in the background, one compaction at a time.
 */
export class Compactor {
  private readonly options: CompactorOptions;
  private readonly dependencies: CompactorDependencies;
  private readonly jobs: Job[] = [];
  private running: Promise<void> = Promise.resolve();
  private isRunning = false;
  private isStopped = false;
  /** Counters for metrics. */
  readonly counts: CompactionCounts = {
    removedRecords: 0,
    finishedAtUnixMs: 0,
    durationsMs: new Histogram(exponentialBounds(100, 2, 14)),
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
    if (this.scheduled === undefined || this.scheduled <= (this.finished ?? -1)) return;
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
    return new Promise((resolve) => {
      this.jobs.push({ revision, previous, hashed, intervalMs, mayUseThread: true, resolve });
      if (this.isRunning) {
        // It replaces a failed compaction that waits to be tried again.
        this.wakeResting?.();
        return;
      }
      this.isRunning = true;
      this.running = this.runAll();
    });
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
    for (let waitMs = FIRST_RETRY_MS; ; waitMs = Math.min(waitMs * 2, MAX_RETRY_MS)) {
      if (this.jobs.length === 0) await this.rest(waitMs);
      if (this.isStopped || this.jobs.length > 0) return;
      // Some records may be removed already, so the hash would differ from those of other members. A thread may be what the
      // system has refused, for example at a container's limit of processes.
      const again = { ...job, hashed: false, mayUseThread: false };
      if ((await this.run(again)) !== 'failed') return;
    }
  }

  private async run(job: Job): Promise<CompactionOutcome> {
    const { logger, marks, hashes, clock } = this.dependencies;
    const startMs = clock.nowMs();
    try {
      await this.waitForPins(job.revision);
      const anyKept = await hashes.anyKept(job.revision);
      const kept = await this.compactIndex(job.revision);
      const hash = await this.sweep(job, kept);
      await this.write(() => marks.markFinished(job.revision));
      this.finished = job.revision;
      if (job.hashed) hashes.remember(hash, anyKept);
      this.counts.durationsMs.observe(clock.nowMs() - startMs);
      this.counts.finishedAtUnixMs = clock.unixMs();
      logger.info('finished scheduled compaction', { revision: job.revision });
      return 'finished';
    } catch (failure) {
      this.removals = [];
      if (failure instanceof Interrupted) return 'interrupted';
      logger.error('compaction failed', { revision: job.revision, error: String(failure) });
      return 'failed';
    }
  }

  private checkStopped(): void {
    if (this.isStopped) throw new Interrupted();
  }

  private async waitForPins(revision: number): Promise<void> {
    this.checkStopped();
    while (this.dependencies.pins.hasBelow(revision)) {
      await new Promise<void>((resolve) => {
        this.wakeWaiting = resolve;
      });
      this.wakeWaiting = undefined;
      this.checkStopped();
    }
  }

  /** Removes old revisions from the index; resolves to the changes up to `revision` that are kept. */
  private async compactIndex(revision: number): Promise<RevisionLists> {
    const { space, clock } = this.dependencies;
    const kept = new RevisionCollector();
    const located: LocatedRevision = { main: 0, code: 0 };
    let resumeAt: string | undefined = '';
    while (resumeAt !== undefined) {
      const dead: string[] = [];
      let leaf: LeafNode | undefined = space.tree.seek(resumeAt).leaf;
      for (let seen = 0; leaf !== undefined && seen < ENTRIES_PER_TURN; leaf = leaf.next) {
        for (let index = 0; index < leaf.length; index++) {
          const entry = leaf.entryAt(index);
          const left = entry.compact(revision);
          if (left === Kept.nothingAndDead) dead.push(entry.key);
          else if (left !== Kept.nothing && entry.locate(revision, located)) {
            kept.add(located.main, located.code);
          }
        }
        seen += leaf.length;
      }
      resumeAt = leaf?.keys[0];
      for (const key of dead) space.tree.remove(key);
      await nextTurn(clock);
      this.checkStopped();
    }
    return kept.take();
  }

  private async sweep(job: Job, kept: RevisionLists): Promise<KeyValueHash> {
    const { store, space, clock } = this.dependencies;
    const { threadFromRecords } = this.options;
    const keptCount = kept.firstPuts.length + kept.others.length / 2;
    const records = job.revision - job.previous + keptCount;
    const pacer = new SweepPacer(
      { records, intervalMs: job.intervalMs },
      { clock, revision: () => space.revision, isAwaited: () => this.jobs.length > 0 },
    );
    const owner: SweepOwner = {
      remove: (key, recordBytes) => void this.removals.push({ key, recordBytes }),
      sliceEnded: (pauseMs) => this.sliceEnded(pauseMs),
      waitMs: (records) => pacer.waitMs(records),
    };
    const isForThread = job.mayUseThread && records >= threadFromRecords;
    if (store.writeTables === undefined || !isForThread) {
      return sweepInMainThread(job, kept, this.options, store, owner);
    }
    const folder = await store.writeTables();
    this.checkStopped();
    return sweepInThread(job, kept, this.options, folder, owner);
  }

  /** See {@link SweepOwner.sliceEnded}. */
  private async sliceEnded(pauseMs: number): Promise<void> {
    const { store, clock } = this.dependencies;
    await this.write(() => {
      for (const { key, recordBytes } of this.removals) store.delete(Bucket.key, key, recordBytes);
    });
    this.counts.removedRecords += this.removals.length;
    this.removals = [];
    await (pauseMs > 0 ? this.rest(pauseMs) : nextTurn(clock));
    this.checkStopped();
  }

  /**
   * Makes changes to the store as soon as it has room and no entry is being applied. They are made in the step of the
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
