import type { Clock } from '../base/clock.js';
import { ApplyTimes } from './apply-times.js';
import { MAX_CLOCK_DIFFERENCE_MS, type Position } from './file-names.js';
import type { BackupSource } from './source.js';

/** Interval at which a member confirms that it has applied all that its cluster has committed. */
const CONFIRM_INTERVAL_MS = 3000;
/**
 * If that fails for this long, the recorded times may be later than the writes. Restores accept a
 * state that is 10 s older than requested.
 */
const UNCONFIRMED_MS = 10_000;

export interface RecorderDependencies {
  readonly source: Pick<
    BackupSource,
    'position' | 'appliedUnixMs' | 'earlier' | 'isAlone' | 'isCurrent'
  >;
  readonly clock: Pick<Clock, 'nowMs' | 'unixMs'>;
}

/** Records when the member applies entries, and whether those are the times of their writes. */
export class Recorder {
  readonly applyTimes = new ApplyTimes();
  readonly #dependencies: RecorderDependencies;
  /** Whether the member is being asked if it has caught up. */
  #isAsking = false;
  /** When the member last confirmed that it had caught up. */
  #confirmedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: RecorderDependencies) {
    this.#dependencies = dependencies;
  }

  /** The age of the oldest unsaved entry, independent of changes to the system time. */
  get unsavedMs(): number {
    const nowMs = this.#dependencies.clock.nowMs();
    return nowMs - (this.applyTimes.oldestMs ?? nowMs);
  }

  /** Whether the member applies entries when they are written: not while cut off or catching up. */
  get isCaughtUp(): boolean {
    return this.applyTimes.timedFrom !== Number.POSITIVE_INFINITY;
  }

  /** Records that nothing has changed between the last write and the start. */
  start(): void {
    const { clock, source } = this.#dependencies;
    const { earlier, position } = source;
    if (earlier === undefined) return;
    // If the store is behind the log, the revision is not known yet.
    const revision = position.index === earlier.index ? position.revision : 0;
    this.applyTimes.add({ ...earlier, revision }, clock.nowMs());
    if (source.isAlone) this.applyTimes.caughtUp(earlier.index);
  }

  /**
   * After a power failure, the WAL file can have an outdated modification time. If the backup
   * already has a later time, we only know that the last entries were written before this start.
   */
  checkEarlier(saved: Position): void {
    const { clock, source } = this.#dependencies;
    const { earlier } = source;
    if (earlier === undefined || earlier.index <= saved.index) return;
    const startedUnixMs = clock.unixMs() - Math.ceil(this.unsavedMs);
    if (saved.unixMs - earlier.unixMs > MAX_CLOCK_DIFFERENCE_MS && saved.unixMs < startedUnixMs)
      this.applyTimes.retime(earlier.index, startedUnixMs);
  }

  /** Records the current position. */
  mark(): void {
    const { source, clock } = this.#dependencies;
    // Use the time of the entry itself, so that a time printed by `kvorum history` restores that
    // very write.
    const unixMs = source.appliedUnixMs ?? clock.unixMs();
    this.applyTimes.add({ ...source.position, unixMs }, clock.nowMs());
    this.#confirmIfDue();
  }

  #confirmIfDue(): void {
    const { source, clock } = this.#dependencies;
    const askedMs = clock.nowMs();
    // A single member is always current.
    if (source.isAlone && this.isCaughtUp) this.#confirmedMs = askedMs;
    const sinceMs = askedMs - this.#confirmedMs;
    if (sinceMs > UNCONFIRMED_MS) this.applyTimes.fellBehind();
    if (this.#isAsking || (this.isCaughtUp && sinceMs < CONFIRM_INTERVAL_MS)) return;
    this.#isAsking = true;
    void source.isCurrent().then((isCurrent) => {
      this.#isAsking = false;
      // A late answer is useless: it shows only what was committed when the member asked.
      if (!isCurrent || clock.nowMs() - askedMs > UNCONFIRMED_MS) return;
      this.#confirmedMs = askedMs;
      if (!this.isCaughtUp) this.applyTimes.caughtUp(source.position.index);
    });
  }
}
