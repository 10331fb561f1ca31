interface Interval {
  readonly start: string;
  readonly end: string;
}

/**
 * The union of key ranges, which can be asked whether it contains a key. Ranges are merged on the first
 * question after an addition, so n additions and m questions cost O((n + m) log n).
 */
export class IntervalSet {
  #pending: Interval[] = [];
  /** Ascending and without overlaps. */
  #merged: Interval[] = [];

  /**
   * Adds [start, end), or the single key `start` if `end` is empty. A range that ends before it starts is
   * empty. In etcd this includes ranges without an upper bound (end "\0").
   */
  add(start: string, end: string): void {
    const realEnd = end === '' ? `${start}\0` : end;
    if (start < realEnd) this.#pending.push({ start, end: realEnd });
  }

  contains(key: string): boolean {
    if (this.#pending.length > 0) {
      this.#merged = mergeIntervals([...this.#merged, ...this.#pending]);
      this.#pending = [];
    }
    return intervalWith(this.#merged, key) !== undefined;
  }
}

/** The union of intervals: ascending, and neither overlapping nor adjacent. */
export function mergeIntervals(intervals: readonly Interval[]): Interval[] {
  const sorted = intervals.toSorted((a, b) =>
    a.start === b.start ? 0 : a.start < b.start ? -1 : 1,
  );
  const merged: Interval[] = [];
  for (const interval of sorted) {
    const last = merged.at(-1);
    if (last === undefined || interval.start > last.end) merged.push(interval);
    else if (interval.end > last.end) merged[merged.length - 1] = { ...last, end: interval.end };
  }
  return merged;
}

/** The one of the merged intervals that contains the key. */
export function intervalWith(merged: readonly Interval[], key: string): Interval | undefined {
  let low = 0;
  let high = merged.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((merged[middle] as Interval).start <= key) low = middle + 1;
    else high = middle;
  }
  const candidate = merged[low - 1];
  return candidate !== undefined && key < candidate.end ? candidate : undefined;
}
