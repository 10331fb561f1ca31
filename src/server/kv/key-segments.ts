import type { Compare, TxnRequest } from '../../proto/generated/etcdserverpb.js';

/** A range of keys in the form of requests. */
export interface Segment {
  readonly start: string;
  readonly end: string;
}

/**
 * The bounds of 128 comparisons, the limit of a transaction without nesting. With more, the ranges are not
 * split, because each could consist of very many pieces.
 */
const MAX_BOUNDS = 256;

/** As the end of a range: no upper bound. */
const NO_END = '\0';

/**
 * Splits the ranges that a transaction compares at every point where one of them starts or ends. The result
 * for a piece is used for all ranges that contain it, so each key is visited only once, however much the
 * ranges overlap.
 */
export class KeySegments {
  /** Ascending. */
  readonly #bounds: readonly string[];
  readonly #areShared: boolean;
  readonly #places: ReadonlyMap<string, number>;

  constructor(request: TxnRequest) {
    const bounds = new Set<string>();
    collectBounds(request, bounds);
    this.#areShared = bounds.size <= MAX_BOUNDS;
    this.#bounds = this.#areShared ? [...bounds].sort() : [];
    this.#places = new Map(this.#bounds.map((bound, place) => [bound, place]));
  }

  /** False if there are too many ranges to split; each of them is then read separately. */
  get areShared(): boolean {
    return this.#areShared;
  }

  /** The pieces of a comparison's range, in order. */
  of({ key, rangeEnd }: Compare): Segment[] {
    const whole = { start: key.toString('latin1'), end: rangeEnd.toString('latin1') };
    const first = this.#places.get(whole.start);
    if (whole.end === '' || first === undefined) return [whole];
    const segments: Segment[] = [];
    for (let index = first; index < this.#bounds.length; index++) {
      const start = this.#bounds[index] as string;
      if (whole.end !== NO_END && start >= whole.end) break;
      segments.push({ start, end: this.#bounds[index + 1] ?? NO_END });
    }
    return segments;
  }
}

function collectBounds({ compare, success, failure }: TxnRequest, bounds: Set<string>): void {
  for (const { key, rangeEnd } of compare) {
    if (rangeEnd.length === 0 || bounds.size > MAX_BOUNDS) continue;
    const end = rangeEnd.toString('latin1');
    bounds.add(key.toString('latin1'));
    if (end !== NO_END) bounds.add(end);
  }
  for (const branch of [success, failure]) {
    for (const { requestTxn } of branch) {
      if (requestTxn !== undefined) collectBounds(requestTxn, bounds);
    }
  }
}
