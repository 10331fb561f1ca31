import { type Metrics, perSecond, quantile, type Sample } from './metrics.js';

/** The metrics of one sample; null where nothing was measured. */
export interface Moment {
  readonly atSeconds: number;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  readonly writeSeconds: Spread;
  readonly syncSeconds: Spread;
}

/** Percentiles of a latency: the median and the tail. */
export interface Spread {
  readonly half: number | null;
  readonly most: number | null;
}

/** Number of samples kept: a quarter of an hour. */
const MAX_MOMENTS = 180;
/** Latencies are computed over this many samples, since a single one may contain few requests. */
const WINDOW = 5;
const MOST = 0.99;

const WRITES = ['Put', 'DeleteRange', 'Txn'];

/** What the server has counted since the web UI was opened. */
export class HealthLog {
  readonly #window: Metrics[] = [];
  #moments: readonly Moment[] = [];

  get moments(): readonly Moment[] {
    return this.#moments;
  }

  /** The newest metrics; undefined before there are any. */
  get latest(): Metrics | undefined {
    return this.#window.at(-1);
  }

  add(metrics: Metrics): void {
    const previous = this.#window.at(-1);
    this.#window.push(metrics);
    if (this.#window.length > WINDOW) this.#window.shift();
    const [first] = this.#window;
    if (previous === undefined || first === undefined) return;
    const spread = (name: string): Spread => ({
      half: quantile(first, metrics, name, 0.5) ?? null,
      most: quantile(first, metrics, name, MOST) ?? null,
    });
    const moment = {
      atSeconds: metrics.atMs / 1000,
      readsPerSecond: perSecond(previous, metrics, callsOf(['Range', 'RangeStream'])),
      writesPerSecond: perSecond(previous, metrics, callsOf(WRITES)),
      writeSeconds: spread('etcd_server_request_duration_seconds'),
      syncSeconds: spread('etcd_disk_wal_fsync_duration_seconds'),
    };
    this.#moments = [...this.#moments.slice(1 - MAX_MOMENTS), moment];
  }
}

const callsOf =
  (names: readonly string[]) =>
  (metrics: Metrics): number =>
    metrics.sum('grpc_server_started_total', ({ grpc_method = '' }: Sample['labels']) =>
      names.includes(grpc_method),
    );
