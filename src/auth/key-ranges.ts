import { intervalWith, mergeIntervals } from '../base/interval-set.js';
import { type Interval, IntervalTree } from './interval-tree.js';

/** Greater than every key: keys are latin1 strings, one character per byte. */
const BEHIND_ALL_KEYS = '\u0100';

/** An interval whose ends are also available as bytes, because requests have keys as bytes. */
interface ByteInterval extends Interval {
  readonly startBytes: Buffer;
  readonly endBytes: Buffer;
}

/**
 * The end of a request's or permission's range: an empty `rangeEnd` means a single key, a zero byte means all
 * following keys.
 */
function endOf(key: string, rangeEnd: string): string {
  if (rangeEnd === '') return `${key}\0`;
  return rangeEnd === '\0' ? BEHIND_ALL_KEYS : rangeEnd;
}

/**
 * The union of the key ranges that a user may access. Adjacent ranges are merged: a user who may read [a, b)
 * and [b, c) may read [a, c).
 */
export class KeyRanges {
  /** Ascending; neither overlapping nor adjacent. */
  readonly #intervals: readonly ByteInterval[];
  /** The ranges before they were merged. */
  readonly #given: readonly Interval[];
  /** Created on first use, which is very rare. */
  #tree: IntervalTree | undefined;

  /** Takes ranges in the form of permissions, see {@link endOf}. */
  constructor(ranges: Iterable<{ readonly key: Buffer; readonly rangeEnd: Buffer }>) {
    const given = Array.from(ranges, ({ key, rangeEnd }) => {
      const start = key.toString('latin1');
      return { start, end: endOf(start, rangeEnd.toString('latin1')) };
    });
    this.#given = given;
    this.#intervals = mergeIntervals(given).map(({ start, end }) => ({
      start,
      end,
      startBytes: Buffer.from(start, 'latin1'),
      endBytes: Buffer.from(end === BEHIND_ALL_KEYS ? '' : end, 'latin1'),
    }));
  }

  /** Ascending; neither overlapping nor adjacent. */
  get intervals(): readonly Interval[] {
    return this.#intervals;
  }

  /** Whether [key, rangeEnd), in the form of requests, is completely covered. */
  covers(key: string, rangeEnd: string): boolean {
    const end = endOf(key, rangeEnd);
    if (end < key) {
      this.#tree ??= new IntervalTree(this.#given);
      return this.#tree.findsInverted(key, end);
    }
    const interval = intervalWith(this.#intervals, key);
    return interval !== undefined && end <= interval.end;
  }

  /**
   * Whether a single key is covered. Like {@link covers}, but without creating strings: a hot read takes only
   * 2 µs in total.
   */
  coversKey(key: Buffer): boolean {
    let low = 0;
    let high = this.#intervals.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#intervals[middle]?.startBytes ?? NONE, key) <= 0) low = middle + 1;
      else high = middle;
    }
    const endBytes = this.#intervals[low - 1]?.endBytes;
    // Keys are never empty, so an empty end can mean "no end".
    return endBytes !== undefined && (endBytes.length === 0 || compareBytes(key, endBytes) < 0);
  }
}

const NONE = Buffer.alloc(0);

/** For so few bytes, a plain loop is faster than a native call. */
function compareBytes(a: Buffer, b: Buffer): number {
  const length = Math.min(a.length, b.length);
  for (let index = 0; index < length; index++) {
    const difference = (a[index] as number) - (b[index] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}
