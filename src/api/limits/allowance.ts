import { EtcdError, type EtcdErrorName, GrpcCode, RpcError } from '../../base/errors.js';
import type { LimitedLog } from '../../base/limited-log.js';

/** The value of a flag, where 0 means no limit, and its name. */
export type Limit = readonly [value: number, flag: string];

export interface AllowanceOptions {
  /** The beginning of the text that explains a refusal. */
  readonly refusal: string;
  /** etcd's error for it, if there is one. Otherwise the explanation is the error's text. */
  readonly error?: EtcdErrorName;
  readonly count: Limit;
  readonly bytes: Limit;
  /** The share that one client may take; 0: all. */
  readonly clientPercent: number;
}

interface Usage {
  count: number;
  bytes: number;
}

const UNUSED: Readonly<Usage> = { count: 0, bytes: 0 };

/** Counts what clients hold on this member, by number and by size, for each client and for all. */
export class Allowance<Client> {
  readonly #options: AllowanceOptions;
  readonly #log: LimitedLog | undefined;
  readonly #total: Usage = { ...UNUSED };
  /** Only clients that hold something. */
  readonly #byClient = new Map<Client, Usage>();

  constructor(options: AllowanceOptions, log?: LimitedLog) {
    this.#log = log;
    this.#options = options;
  }

  /** Why the client may not have one more of this size; undefined if it may. */
  refusalOf(client: Client, sizeBytes: number): string | undefined {
    const { refusal, clientPercent } = this.#options;
    const reached = this.#exceeded(this.#total, sizeBytes, 100);
    if (reached !== undefined) return `${refusal}: this member is at its limit (${reached})`;
    const own = this.#byClient.get(client) ?? UNUSED;
    const shared = this.#exceeded(own, sizeBytes, clientPercent || 100);
    if (shared === undefined) return undefined;
    return `${refusal}: one client may take ${clientPercent}% of the limit (${shared})`;
  }

  /** Counts one more, which {@link refusalOf} has allowed. */
  add(client: Client, sizeBytes: number): void {
    this.#change(client, 1, sizeBytes);
  }

  remove(client: Client, sizeBytes: number): void {
    this.#change(client, -1, -sizeBytes);
  }

  /**
   * Counts one more until the returned function is called.
   * @throws RpcError at a limit
   */
  take(client: Client, sizeBytes: number): () => void {
    const refusal = this.refusalOf(client, sizeBytes);
    if (refusal !== undefined) {
      const { error } = this.#options;
      if (error === undefined) throw new RpcError(GrpcCode.resourceExhausted, refusal);
      this.#log?.warn('refused a request', { reason: refusal });
      throw new EtcdError(error, refusal);
    }
    this.add(client, sizeBytes);
    return () => this.remove(client, sizeBytes);
  }

  #exceeded(usage: Usage, sizeBytes: number, percent: number): string | undefined {
    const exceeded = (wanted: number, [value, flag]: Limit): string | undefined =>
      value > 0 && wanted > Math.ceil((value * percent) / 100) ? `${flag}=${value}` : undefined;
    const { count, bytes } = this.#options;
    return exceeded(usage.count + 1, count) ?? exceeded(usage.bytes + sizeBytes, bytes);
  }

  #change(client: Client, count: number, bytes: number): void {
    const own = this.#byClient.get(client) ?? { ...UNUSED };
    for (const usage of [own, this.#total]) {
      usage.count += count;
      usage.bytes += bytes;
    }
    if (own.count === 0) this.#byClient.delete(client);
    else this.#byClient.set(client, own);
  }
}
