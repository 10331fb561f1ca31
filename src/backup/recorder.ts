import type { Clock } from '../base/clock.js';
import { MAX_CLOCK_DIFFERENCE_MS, type Position } from './pieces.js';
import type { BackupSource } from './source.js';
import { Timeline } from './timeline.js';

/** Interval at which a member confirms that it has applied all that its cluster has committed. */
const CONFIRM_INTERVAL_MS = 3000;
/**
 * If that fails for this long, its times are too late. Restores accept a state that is 10 s older.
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
  readonly timeline = new Timeline();
  readonly #dependencies: RecorderDependencies;
  /** Whether the member is being asked if it has caught up. */
  #isAsking = false;
  /** When it was last asked that and had. */
  #confirmedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: RecorderDependencies) {
    this.#dependencies = dependencies;
  }

  /** The age of the oldest unsaved entry, independent of changes to the system time. */
  get unsavedMs(): number {
    const nowMs = this.#dependencies.clock.nowMs();
    return nowMs - (this.timeline.oldestMs ?? nowMs);
  }

  /** Whether the member applies entries when they are written: not while cut off or catching up. */
  get isCaughtUp(): boolean {
    return this.timeline.timedFrom !== Number.POSITIVE_INFINITY;
  }

  /** Records that nothing has changed between the last write and the start. */
  start(): void {
    const { clock, source } = this.#dependencies;
    const { earlier, position } = source;
    if (earlier === undefined) return;
    // If the store is behind the log, the revision is not known yet.
    const revision = position.index === earlier.index ? position.revision : 0;
    this.timeline.add({ ...earlier, revision }, clock.nowMs());
    if (source.isAlone) this.timeline.caughtUp(earlier.index);
  }

  /**
   * A power failure can leave the file of the log with an old time. If what is saved shows that, its
   * last entries are only known to precede the start.
   */
  checkEarlier(saved: Position): void {
    const { clock, source } = this.#dependencies;
    const { earlier } = source;
    if (earlier === undefined || earlier.index <= saved.index) return;
    const startedUnixMs = clock.unixMs() - Math.ceil(this.unsavedMs);
    if (saved.unixMs - earlier.unixMs > MAX_CLOCK_DIFFERENCE_MS && saved.unixMs < startedUnixMs)
      this.timeline.retime(earlier.index, startedUnixMs);
  }

  /** Records the current position. */
  mark(): void {
    const { source, clock } = this.#dependencies;
    // The time of the entry itself, so that a time from `history` means the same here.
    const unixMs = source.appliedUnixMs ?? clock.unixMs();
    this.timeline.add({ ...source.position, unixMs }, clock.nowMs());
    this.#confirmIfDue();
  }

  #confirmIfDue(): void {
    const { source, clock } = this.#dependencies;
    const askedMs = clock.nowMs();
    // Nobody else writes anything.
    if (source.isAlone && this.isCaughtUp) this.#confirmedMs = askedMs;
    const sinceMs = askedMs - this.#confirmedMs;
    if (sinceMs > UNCONFIRMED_MS) this.timeline.fellBehind();
    if (this.#isAsking || (this.isCaughtUp && sinceMs < CONFIRM_INTERVAL_MS)) return;
    this.#isAsking = true;
    void source.isCurrent().then((isCurrent) => {
      this.#isAsking = false;
      // A late answer only tells what was committed when the member was asked.
      if (!isCurrent || clock.nowMs() - askedMs > UNCONFIRMED_MS) return;
      this.#confirmedMs = askedMs;
      if (!this.isCaughtUp) this.timeline.caughtUp(source.position.index);
    });
  }
}
