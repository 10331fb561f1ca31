/** Determines the size of the store on disk. */

import type { Clock } from '../../base/clock.js';
import type { Database } from './database.js';
import { regionsOf, rewriteRegion, separateRevisions } from './defragment.js';
import type { StoreRange } from './key-value-store.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { prefixedRange } from './scan.js';
import type { SplitDatabase } from './split-database.js';

const PAGE_BYTES = 4096;
/** A bbolt file has at least four pages. */
const MIN_PAGES = 4;
const STALE_AFTER_MS = 1000;

/**
 * The size reported by the database. It is measured at most once a second, and never during a request. In
 * between, new records are added at once, so that the quota is respected.
 */
export class SizeEstimate {
  readonly #database: Pick<Database, 'sizeBytes'>;
  readonly #clock: Clock;
  #measuredBytes = 0;
  #addedBytes = 0;
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  #measuring: Promise<void> | undefined;

  constructor(database: Pick<Database, 'sizeBytes'>, clock: Clock) {
    this.#database = database;
    this.#clock = clock;
  }

  /** Counts a record that was put. */
  add(sizeBytes: number): void {
    this.#addedBytes += sizeBytes;
  }

  get sizeBytes(): number {
    const pages = Math.ceil((this.#measuredBytes + this.#addedBytes) / PAGE_BYTES);
    return Math.max(pages, MIN_PAGES) * PAGE_BYTES;
  }

  /** Measures the size unless that was done within the last second. `unflushedBytes` are not on disk yet. */
  refreshIfStale(unflushedBytes: number): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#measuredAtMs < STALE_AFTER_MS) return;
    // A failed measurement can be ignored: the next one follows soon, and a broken store shows in its writes.
    this.refresh(unflushedBytes).catch(() => {});
  }

  /** Measures now, or waits for the measurement in progress. */
  refresh(unflushedBytes: number): Promise<void> {
    this.#measuring ??= this.#measure(unflushedBytes).finally(() => {
      this.#measuring = undefined;
    });
    return this.#measuring;
  }

  async #measure(unflushedBytes: number): Promise<void> {
    this.#measuredAtMs = this.#clock.nowMs();
    const addedBefore = this.#addedBytes;
    this.#measuredBytes = await this.#database.sizeBytes();
    this.#addedBytes += unflushedBytes - addedBefore;
  }
}

/** The revisions `[first, end)` on disk. */
export interface SpaceRegion {
  readonly first: number;
  readonly end: number;
  readonly diskBytes: number;
  readonly tableCount: number;
}

interface SpaceOwner {
  readonly liveBytes: number;
  flush(): Promise<void>;
  checkTables(range: StoreRange): AsyncIterable<unknown>;
}

/** The disk space of the key bucket, by ranges `[first, end)` of the revisions that begin its keys. */
export class KeyBucketSpace {
  readonly #backend: SpaceOwner;
  readonly #database: () => SplitDatabase;

  /** `database` gives the current one, which a snapshot may have replaced. */
  constructor(backend: SpaceOwner, database: () => SplitDatabase) {
    this.#backend = backend;
    this.#database = database;
  }

  get liveBytes(): number {
    return this.#backend.liveBytes;
  }

  /** Neighbouring ranges that can be rewritten one by one. They cover the tables up to `end`. */
  async regions(end: number): Promise<SpaceRegion[]> {
    const database = this.#database();
    const regions: SpaceRegion[] = [];
    const found = await regionsOf(database);
    for (const [at, { gte, lt, tableCount }] of found.entries()) {
      const first = decodeNumber(gte.subarray(1));
      const last = at === found.length - 1 ? Math.max(first, end) : decodeNumber(lt.subarray(1));
      const diskBytes = await database.revisions.tableBytes(revisionRange(first, last));
      regions.push({ first, end: last, diskBytes, tableCount });
    }
    return regions;
  }

  async rewrite(first: number, end: number): Promise<void> {
    const database = this.#database();
    await this.#backend.flush();
    // A merge would hide the damage of records that have no checksum of their own yet.
    for await (const _ of this.#backend.checkTables(revisionRange(first, end)));
    await rewriteRegion(database, revisionRange(first, end));
  }

  /** Rewrites the tables that an earlier format has shared between revisions and other records, if there are any. */
  async finishMigration(): Promise<void> {
    await separateRevisions(this.#database());
  }
}

function revisionRange(first: number, end: number): StoreRange {
  return prefixedRange('key', { gte: encodeNumber(first), lt: encodeNumber(end) });
}
