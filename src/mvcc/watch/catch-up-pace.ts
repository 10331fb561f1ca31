import { type Clock, nextTurn } from '../../base/clock.js';
import { FairShare, type FairShareDependencies } from '../../base/fair-share.js';
import { TimeShare } from '../../base/time-share.js';

/** The part of a turn's usual work that a pass does while it gives way: half a millisecond. */
const PART_WHILE_GIVING_WAY = 1 / 8;
/** Watchers should advance this many times as fast as the store; otherwise they might never catch up. */
const MIN_SPEED_RATIO = 4;

/** The progress of `CatchUp`. */
export interface PassProgress {
  /** The number of revisions that all passes have read. */
  readonly readRevisions: number;
  /** Those of the pass, and those that wait for it to end. One whose stream is full has left it for the moment. */
  readonly watchers: number;
}

/** The fields of a watcher that `CatchUpPace` reads and writes. */
export interface PacedWatcher {
  readonly nextRevision: number;
  /**
   * When the watcher last joined a pass, its lead over an imaginary watcher that advances at {@link MIN_SPEED_RATIO}.
   * Only the difference between two values has a meaning.
   */
  leadRevisions: number | undefined;
}

/**
 * The pace at which watchers catch up. Usually they get one step in each turn, and more while they are too slow for the
 * writers ({@link TimeShare}). A catch-up that takes long, or starts again and again, gives way to writers ({@link FairShare}).
 * It does so only while it serves a single watcher, because all lagging watchers wait for the same pass.
 */
export class CatchUpPace {
  readonly #clock: Clock;
  readonly #store: FairShareDependencies['store'];
  readonly #fairShare: FairShare;
  readonly #timeShare: TimeShare;
  /** When the current step began, and the progress and the store's revision at the end of the last one. */
  #startMs = 0;
  #readRevisions = 0;
  #revision = 0;
  /** By how many revisions the watchers have fallen short of {@link MIN_SPEED_RATIO}. */
  #owedRevisions = 0;
  #isGivingWay = false;

  constructor(dependencies: FairShareDependencies) {
    this.#clock = dependencies.clock;
    this.#store = dependencies.store;
    this.#fairShare = new FairShare(dependencies);
    this.#timeShare = new TimeShare(dependencies.clock);
  }

  /** The part of its usual work that the current step may do. */
  get part(): number {
    return this.#isGivingWay ? PART_WHILE_GIVING_WAY : 1;
  }

  /** Call it when work begins after a time without any. */
  begin(): void {
    this.#startMs = this.#clock.nowMs();
    this.#revision = this.#store.revision;
    this.#owedRevisions = 0;
  }

  /** Call it for each watcher that joins a pass. A watcher whose stream is often full falls behind between passes, and the pace makes up for that. */
  join(watcher: PacedWatcher): void {
    const lead = watcher.nextRevision - this.#store.revision * MIN_SPEED_RATIO;
    this.#owedRevisions = Math.max(this.#owedRevisions, (watcher.leadRevisions ?? lead) - lead);
    watcher.leadRevisions = lead;
  }

  /** Ends a step, and resolves when the next one may begin. */
  async nextTurn({ readRevisions, watchers }: PassProgress): Promise<void> {
    this.#fairShare.count(this.#clock.nowMs() - this.#startMs);
    this.#countProgress(readRevisions);
    const isTooSlow = this.#owedRevisions > 0;
    this.#isGivingWay = watchers <= 1 && !isTooSlow && this.#fairShare.mustGiveWay;
    if (isTooSlow) await new Promise<void>((resolve) => this.#timeShare.run(resolve));
    else if (this.#isGivingWay)
      await new Promise<void>((resolve) => this.#fairShare.afterPause(resolve));
    else await nextTurn(this.#clock);
    this.#startMs = this.#clock.nowMs();
  }

  #countProgress(readRevisions: number): void {
    const written = this.#store.revision - this.#revision;
    const advanced = readRevisions - this.#readRevisions;
    this.#owedRevisions = Math.max(0, this.#owedRevisions + written * MIN_SPEED_RATIO - advanced);
    this.#readRevisions = readRevisions;
    this.#revision = this.#store.revision;
  }
}
