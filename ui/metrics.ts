/** Parses the server's metrics from Prometheus' text format. */

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The metrics at a moment, by name. */
export class Metrics {
  readonly atMs: number;
  readonly #samples = new Map<string, Sample[]>();

  constructor(text: string, atMs: number) {
    this.atMs = atMs;
    for (const line of text.split('\n')) {
      const [, name = '', labels = '', value = ''] = LINE.exec(line) ?? [];
      if (name === '') continue;
      const sample = { labels: labelsOf(labels), value: Number(value.replace('Inf', 'Infinity')) };
      const known = this.#samples.get(name);
      if (known === undefined) this.#samples.set(name, [sample]);
      else known.push(sample);
    }
  }

  samples(name: string): readonly Sample[] {
    return this.#samples.get(name) ?? [];
  }

  /** The sum of all samples of a name that `counts` accepts. */
  sum(name: string, counts: (labels: Sample['labels']) => boolean = () => true): number {
    return this.samples(name).reduce(
      (sum, { labels, value }) => (counts(labels) ? sum + value : sum),
      0,
    );
  }
}

const LINE = /^([a-z_]\w*)(?:\{(.*)\})? (\S+)$/;

function labelsOf(text: string): Record<string, string> {
  const labels = [...text.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)];
  return Object.fromEntries(labels.map(([, name = '', value = '']) => [name, value]));
}

/** The rate per second between two samples. */
export function perSecond(
  earlier: Metrics,
  later: Metrics,
  value: (metrics: Metrics) => number,
): number {
  const seconds = (later.atMs - earlier.atMs) / 1000;
  return seconds <= 0 ? 0 : Math.max(0, value(later) - value(earlier)) / seconds;
}

/** A quantile of a histogram's observations between two samples; undefined if there were none. */
export function quantile(
  earlier: Metrics,
  later: Metrics,
  name: string,
  share: number,
): number | undefined {
  const before = bucketsOf(earlier, name);
  const buckets = [...bucketsOf(later, name)]
    .map(([bound, count]) => ({ bound, count: count - (before.get(bound) ?? 0) }))
    .sort((a, b) => a.bound - b.bound);
  const wanted = (buckets.at(-1)?.count ?? 0) * share;
  // Negative if the server has restarted and reset its counters.
  if (wanted <= 0) return undefined;
  let lower = { bound: 0, count: 0 };
  for (const bucket of buckets) {
    if (bucket.count < wanted) {
      lower = bucket;
      continue;
    }
    if (bucket.bound === Number.POSITIVE_INFINITY) return lower.bound;
    const part = (wanted - lower.count) / (bucket.count - lower.count);
    return lower.bound + (bucket.bound - lower.bound) * part;
  }
  return lower.bound;
}

/** Counts by upper bound, those of all series together. */
function bucketsOf(metrics: Metrics, name: string): Map<number, number> {
  const buckets = new Map<number, number>();
  for (const { labels, value } of metrics.samples(`${name}_bucket`)) {
    const bound = Number((labels.le ?? '').replace('Inf', 'Infinity'));
    buckets.set(bound, (buckets.get(bound) ?? 0) + value);
  }
  return buckets;
}
