import { MAX_CLOCK_DIFFERENCE_MS, type Position } from './file-names.js';

/**
 * Enough for 25 minutes at ten marks per second. If the storage is unavailable for longer, marks
 * are removed evenly.
 */
export const MAX_MARKS = 16_384;
/**
 * After a day, the remaining marks are about 6 seconds apart, after a week 50: at most 1/7000 of
 * that time.
 */
const KEPT_MARKS = MAX_MARKS * 0.9;
/** The shortest period of which only one mark is kept. */
const MIN_PERIOD_MS = 200;

/** A position of the store, with the monotonic time at which it was recorded. */
interface Mark extends Position {
  readonly notedMs: number;
}

/** The times at which unsaved entries were applied. */
export class ApplyTimes {
  #marks: Mark[] = [];
  #last: Position | undefined;
  #timedFrom = Number.POSITIVE_INFINITY;

  /** The last entry that was recorded; -1 before the first. */
  get lastIndex(): number {
    return this.#last?.index ?? -1;
  }

  /** The monotonic time of the oldest unsaved position. */
  get oldestMs(): number | undefined {
    return this.#marks[0]?.notedMs;
  }

  /**
   * Entries after this one were recorded when they were written. Earlier ones may have been written
   * before the member started, or while it was cut off or catching up. Infinite until it has caught
   * up.
   */
  get timedFrom(): number {
    return this.#timedFrom;
  }

  /** The last entry, from `first` on, before the clock was set back; undefined if it was not. */
  lastBeforeSetBack(first: number): number | undefined {
    const isFollowedByEarlier = (mark: Mark, slot: number, marks: readonly Mark[]): boolean =>
      mark.index >= first &&
      mark.unixMs - (marks[slot + 1] ?? mark).unixMs > MAX_CLOCK_DIFFERENCE_MS;
    return this.#marks.find(isFollowedByEarlier)?.index;
  }

  /** The member has caught up with its cluster, up to this entry. */
  caughtUp(index: number): void {
    this.#timedFrom = index;
  }

  /** The member may have missed entries, which it will apply later than they were written. */
  fellBehind(): void {
    this.#timedFrom = Number.POSITIVE_INFINITY;
  }

  /** Records the current position of the store. */
  add(position: Position, nowMs: number): void {
    if (position.index <= this.lastIndex) return;
    this.#last = position;
    this.#marks.push({ ...position, notedMs: nowMs });
    if (this.#marks.length > MAX_MARKS) this.#thin();
  }

  /** Corrects the time of a position. */
  retime(index: number, unixMs: number): void {
    this.#marks = this.#marks.map((mark) => (mark.index === index ? { ...mark, unixMs } : mark));
  }

  /** The positions up to an entry. */
  upTo(index: number): Position[] {
    return this.#marks.filter((mark) => mark.index <= index);
  }

  /** The earliest recorded time at which an entry was applied. */
  timeOf(index: number): number | undefined {
    return this.#marks.find((mark) => mark.index >= index)?.unixMs;
  }

  /** Removes the positions up to an entry, because they are saved now. */
  saved(index: number): void {
    this.#marks = this.#marks.filter((mark) => mark.index > index);
  }

  /**
   * Keeps the newest mark, and the first one of each period. A longer period consists of two
   * shorter ones, so however often this runs, old marks do not become rarer than new ones.
   */
  #thin(): void {
    for (let periodMs = MIN_PERIOD_MS; this.#marks.length > KEPT_MARKS; periodMs *= 2) {
      const periodOf = ({ notedMs }: Mark): number => Math.floor(notedMs / periodMs);
      this.#marks = this.#marks.filter((mark, slot, marks) => {
        const before = marks[slot - 1];
        const isNewest = slot === marks.length - 1;
        return before === undefined || isNewest || periodOf(mark) !== periodOf(before);
      });
    }
  }
}
