/** A place on a map, in shares of its width and height. */
export interface Area {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

/**
 * Divides an area in proportion to `weights`, largest first, into parts that are as square as can
 * be: rows are filled while that improves their worst aspect ratio (Bruls, Huizing, van Wijk:
 * Squarified Treemaps, 2000). `ratio` is the area's width divided by its height.
 */
export function divide(weights: readonly number[], ratio: number): Area[] {
  const areas: Area[] = [];
  let rest: Area = { left: 0, top: 0, width: ratio, height: 1 };
  let restWeight = weights.reduce((sum, weight) => sum + weight, 0);
  for (let at = 0; at < weights.length;) {
    const scale = (rest.width * rest.height) / restWeight;
    const side = Math.min(rest.width, rest.height);
    const count = rowLength(weights.slice(at), scale, side);
    const row = weights.slice(at, at + count);
    const weight = row.reduce((sum, one) => sum + one, 0);
    const depth = (weight * scale) / side;
    const isColumn = rest.width >= rest.height;
    let along = isColumn ? rest.top : rest.left;
    for (const one of row) {
      const length = (one / weight) * side;
      areas.push(
        isColumn
          ? { left: rest.left, top: along, width: depth, height: length }
          : { left: along, top: rest.top, width: length, height: depth },
      );
      along += length;
    }
    rest = isColumn
      ? { ...rest, left: rest.left + depth, width: rest.width - depth }
      : { ...rest, top: rest.top + depth, height: rest.height - depth };
    restWeight -= weight;
    at += count;
  }
  return areas.map(({ left, width, ...area }) => ({
    ...area,
    left: left / ratio,
    width: width / ratio,
  }));
}

/** How many of the next parts share a row. */
function rowLength(weights: readonly number[], scale: number, side: number): number {
  let sum = 0;
  let worst = Number.POSITIVE_INFINITY;
  for (const [index, weight] of weights.entries()) {
    sum += weight;
    const depth = (sum * scale) / side;
    // The first of a row is the largest, this one the smallest.
    const sides = [weights[0] ?? 0, weight].map((one) => (one * scale) / depth);
    const next = Math.max(...sides.map((length) => Math.max(length / depth, depth / length)));
    if (next > worst) return index;
    worst = next;
  }
  return weights.length;
}
