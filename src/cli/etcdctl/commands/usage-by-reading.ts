import { Largest } from '../../../base/largest.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import { childPrefixOf } from '../../../base/prefix-of.js';
import { addUsage, emptyUsage } from '../../../base/usage.js';
import {
  KV,
  type RangeRequest,
  type RangeResponse,
} from '../../../proto/generated/etcdserverpb.js';
import {
  type FolderUsage,
  UsageRequest_Order as Order,
  UsageResponse,
} from '../../../proto/generated/kvorumpb.js';
import type { KeyValue } from '../../../proto/generated/mvccpb.js';
import type { Init } from '../../../proto/wire.js';
import { ProgressBar } from '../../framework/progress-bar.js';
import type { Connection } from '../connection.js';
import type { UsageQuery } from '../inspect-queries.js';
import type { Session } from '../session.js';

/** The desired size of a response, and the limit of keys in it. */
const PAGE_BYTES = 4 * 1024 * 1024;
const MAX_PAGE_KEYS = 10_000;
const FIRST_PAGE_KEYS = 100;
/** Limit of nested prefixes that are opened automatically. */
const MAX_OPENED = 16;
/**
 * If a prefix contains at least this share of all keys, it is opened: otherwise it would be the only line.
 */
const OPENED_SHARE = 0.99;
const ZERO = Buffer.from([0]);

/**
 * Determines what uses the space by reading the whole store, page by page. With etcd there is no other way,
 * and old versions and write rates are not available.
 */
export async function readUsage(
  session: Session,
  connection: Connection,
  query: UsageQuery,
): Promise<UsageResponse> {
  const reader = new UsageReader(session, connection, query);
  await reader.open();
  return reader.read();
}

const startOf = (prefix: Buffer): Buffer => (prefix.length === 0 ? ZERO : prefix);

class UsageReader {
  readonly #session: Session;
  readonly #connection: Connection;
  readonly #query: UsageQuery;
  readonly #total = emptyUsage(Buffer.alloc(0), false);
  readonly #rest = emptyUsage(Buffer.alloc(0), false);
  readonly #largest: Largest<FolderUsage>;
  readonly #delimiter: string;
  #restCount = 0;
  #prefix: Buffer;
  #current: FolderUsage | undefined;

  constructor(session: Session, connection: Connection, query: UsageQuery) {
    this.#session = session;
    this.#connection = connection;
    this.#query = query;
    this.#prefix = query.prefix;
    this.#delimiter = query.delimiter.toString('latin1') || '/';
    const measure = query.order === Order.KEYS ? keysOf : bytesOf;
    const largestFirst = (a: FolderUsage, b: FolderUsage): number => measure(b) - measure(a);
    this.#largest = new Largest(query.limit, largestFirst, (usage) => {
      this.#restCount++;
      addUsage(this.#rest, usage);
    });
  }

  /** Descends into child prefixes as long as the first one contains nearly all keys. */
  async open(): Promise<void> {
    for (let opened = 0; opened < MAX_OPENED; opened++) {
      const prefix = this.#prefix;
      const { count, kvs } = await this.#range(prefix, prefix, { limit: 1, keysOnly: true });
      const first = kvs[0]?.key.toString('latin1') ?? '';
      const name = childPrefixOf(first, prefix.toString('latin1'), this.#delimiter);
      if (name === undefined) return;
      const child = Buffer.from(name, 'latin1');
      const inside = await this.#range(child, child, { countOnly: true });
      if (inside.count < count * OPENED_SHARE) return;
      this.#prefix = child;
    }
  }

  async read(): Promise<UsageResponse> {
    using progress = new ProgressBar(this.#session.terminal, 'Reading keys and values');
    let from = this.#prefix;
    let limit = FIRST_PAGE_KEYS;
    let header: RangeResponse['header'];
    for (;;) {
      const page = await this.#range(from, this.#prefix, { limit });
      header = page.header;
      for (const pair of page.kvs) this.#add(pair);
      progress.show(this.#keys, this.#keys + page.count - page.kvs.length);
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) break;
      from = Buffer.concat([last.key, ZERO]);
      const pageBytes = page.kvs.reduce((sum, pair) => sum + sizeOf(pair), 0);
      const fitting = Math.floor((PAGE_BYTES * page.kvs.length) / pageBytes);
      limit = Math.min(Math.max(fitting, 1), MAX_PAGE_KEYS);
    }
    this.#close();
    return {
      ...UsageResponse.decode(Buffer.alloc(0)),
      header,
      prefix: this.#prefix,
      folders: this.#largest.take(),
      total: this.#total,
      rest: this.#rest,
      restFolders: this.#restCount,
    };
  }

  get #keys(): number {
    return this.#total.keys + (this.#current?.keys ?? 0);
  }

  /** Keys from `from` on that start with `prefix`. */
  #range(from: Buffer, prefix: Buffer, more: Init<RangeRequest>): Promise<RangeResponse> {
    const { serializable } = this.#query;
    const request = { key: startOf(from), rangeEnd: prefixEnd(prefix), serializable, ...more };
    return this.#connection.unary(KV.methods.range, request, this.#session.commandTimeoutMs);
  }

  #add(pair: KeyValue): void {
    const key = pair.key.toString('latin1');
    const child = childPrefixOf(key, this.#prefix.toString('latin1'), this.#delimiter);
    const name = Buffer.from(child ?? key, 'latin1');
    if (this.#current?.name.equals(name) !== true) {
      this.#close();
      this.#current = emptyUsage(name, child === undefined);
    }
    const usage = this.#current as FolderUsage;
    usage.keys++;
    usage.liveBytes += sizeOf(pair);
    usage.newestRevision = Math.max(usage.newestRevision, pair.modRevision);
  }

  #close(): void {
    if (this.#current === undefined) return;
    addUsage(this.#total, this.#current);
    this.#largest.add(this.#current);
    this.#current = undefined;
  }
}

const sizeOf = ({ key, value }: KeyValue): number => key.length + value.length;
const bytesOf = ({ liveBytes }: FolderUsage): number => liveBytes;
const keysOf = ({ keys }: FolderUsage): number => keys;
