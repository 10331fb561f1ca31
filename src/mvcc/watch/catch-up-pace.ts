import { type Clock, nextTurn } from '../../base/clock.js';
import { FairShare, type FairShareDependencies } from '../../base/fair-share.js';

/** The part of a turn's usual work that a pass does while it gives way: half a millisecond. */
const PART_WHILE_GIVING_WAY = 1 / 8;
/** A pass gives way only while it advances this many times as fast as the store; otherwise it might never end. */
const MIN_SPEED_RATIO = 4;

/** Where a pass of `CatchUp` stands. */
export interface PassProgress {
  /** The next revision to read. */
  readonly cursor: number;
  /** Those of the pass, and those that wait for it to end. One whose stream is full has left it for the moment. */
  readonly watchers: number;
}

/**
 * The pace at which watchers catch up. One that takes long, or starts again and again, gives way to writers ({@link FairShare}),
 * but only while it is alone: all lagging watchers wait for the same pass.
 */
export class CatchUpPace {
  readonly #clock: Clock;
  readonly #store: FairShareDependencies['store'];
  readonly #fairShare: FairShare;
  /** When the current turn began, and the cursor and the store's revision at the end of the last one. */
  #startMs = 0;
  #cursor = 0;
  #revision = 0;
  /** By how much the pass has fallen short of {@link MIN_SPEED_RATIO}. */
  #owedRevisions = 0;
  #isGivingWay = false;

  constructor(dependencies: FairShareDependencies) {
    this.#clock = dependencies.clock;
    this.#store = dependencies.store;
    this.#fairShare = new FairShare(dependencies);
  }

  /** The part of its usual work that the current turn may do. */
  get part(): number {
    return this.#isGivingWay ? PART_WHILE_GIVING_WAY : 1;
  }

  /** Call it when work begins after a time without any. */
  begin(): void {
    this.#startMs = this.#clock.nowMs();
    this.#revision = this.#store.revision;
    this.#owedRevisions = 0;
  }

  /** Ends a turn, and resolves when the next one may begin. */
  async nextTurn({ cursor, watchers }: PassProgress): Promise<void> {
    this.#fairShare.count(this.#clock.nowMs() - this.#startMs);
    this.#countProgress(cursor);
    this.#isGivingWay = watchers <= 1 && this.#owedRevisions === 0 && this.#fairShare.mustGiveWay;
    if (this.#isGivingWay)
      await new Promise<void>((resolve) => this.#fairShare.afterPause(resolve));
    else await nextTurn(this.#clock);
    this.#startMs = this.#clock.nowMs();
  }

  #countProgress(cursor: number): void {
    const written = this.#store.revision - this.#revision;
    // A new pass may begin at an earlier revision.
    const advanced = Math.max(0, cursor - this.#cursor);
    this.#owedRevisions = Math.max(0, this.#owedRevisions + written * MIN_SPEED_RATIO - advanced);
    this.#cursor = cursor;
    this.#revision = this.#store.revision;
  }
}
