import { createHistogram } from 'node:perf_hooks';
import type { Clock } from '../../base/clock.js';
import { type Family, gauge } from './family.js';

/** Raft's usual tick, with which it shares a timer. prom-client's own would wake the process every 10 ms. */
const PERIOD_MS = 100;

/** How late the event loop has run a periodic timer since the last scrape, under prom-client's names. */
export function lagFamilies(clock: Pick<Clock, 'nowMs' | 'setInterval'>): Family[] {
  // In microseconds. It takes no zero.
  const lags = createHistogram({ figures: 2 });
  let latest = 1;
  let dueMs = Number.POSITIVE_INFINITY;
  let isScraped = true;
  lags.record(latest);
  clock.setInterval(() => {
    const nowMs = clock.nowMs();
    const lagMs = Math.max(0, nowMs - dueMs);
    // An interval keeps its rhythm, and skips the calls that it has missed.
    dueMs = nowMs + PERIOD_MS - (lagMs % PERIOD_MS);
    if (isScraped) lags.reset();
    isScraped = false;
    latest = Math.max(1, Math.round(lagMs * 1000));
    lags.record(latest);
  }, PERIOD_MS);
  const family = (suffix: string, what: string, read: () => number): Family =>
    gauge(`nodejs_eventloop_lag${suffix}_seconds`, `${what} of the event loop's delays.`, () => {
      isScraped = true;
      return read() / 1e6;
    });
  return [
    family('', 'The latest', () => latest),
    family('_min', 'The minimum', () => lags.min),
    family('_max', 'The maximum', () => lags.max),
    family('_mean', 'The mean', () => lags.mean),
    family('_stddev', 'The standard deviation', () => lags.stddev),
    ...[50, 90, 99].map((at) =>
      family(`_p${at}`, `The ${at}th percentile`, () => lags.percentile(at)),
    ),
  ];
}
