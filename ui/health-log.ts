import { type Metrics, perSecond, quantile, type Sample } from './metrics.js';

/** The metrics of one sample; null where nothing was measured. */
export interface Moment {
  readonly atSeconds: number;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  readonly writeSeconds: Percentiles;
  readonly fsyncSeconds: Percentiles;
}

export interface Percentiles {
  readonly p50: number | null;
  readonly p99: number | null;
}

/** Number of samples kept: a quarter of an hour. */
const MAX_MOMENTS = 180;
/** Latencies are computed over this many samples, since a single one may contain few requests. */
const WINDOW = 5;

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
    const percentiles = (name: string): Percentiles => ({
      p50: quantile(first, metrics, name, 0.5) ?? null,
      p99: quantile(first, metrics, name, 0.99) ?? null,
    });
    const moment = {
      atSeconds: metrics.atMs / 1000,
      readsPerSecond: perSecond(previous, metrics, callsOf(['Range', 'RangeStream'])),
      writesPerSecond: perSecond(previous, metrics, callsOf(WRITES)),
      writeSeconds: percentiles('etcd_server_request_duration_seconds'),
      fsyncSeconds: percentiles('etcd_disk_wal_fsync_duration_seconds'),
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
