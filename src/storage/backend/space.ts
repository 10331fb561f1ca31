/** The disk space of the key bucket, and the list of its deleted records, by regions that can be rewritten one by one. */
import { type Clock, sleep } from '../../base/clock.js';
import { DELETED_PREFIX } from './buckets.js';
import {
  assertFree,
  NoRoomError,
  type Region,
  regionsOf,
  rewriteMetadata,
  rewriteRegion,
} from './defragment.js';
import { BackendError } from './errors.js';
import type { StoreRange } from './key-value-store.js';
import { removeOldMetadata } from './old-metadata.js';
import type { SplitDatabase } from './split-database.js';

const DELETED_KEYS = { gte: Buffer.from([DELETED_PREFIX]), lt: Buffer.from([DELETED_PREFIX + 1]) };
/** The tables of the list may have this much, besides twice the list. */
export const TOLERATED_LIST_TABLE_BYTES = 8 << 20;
/** A reader keeps the old tables. Beside one, a defragmentation leaves this much free, or waits. */
const READER_RESERVE_BYTES = 128 << 20;
/** Enough for the sweep of a few million records. */
const READER_PATIENCE_MS = 120_000;
const READER_CHECK_MS = 100;

export interface SpaceRegion extends Region {
  readonly diskBytes: number;
  /** By how much its rewrite shortens the list of deleted records. */
  readonly listBytes: number;
}

interface SpaceOwner {
  readonly liveBytes: number;
  readonly openViewCount: number;
  whenWritten(): Promise<void>;
  flush(): Promise<void>;
  checkTables(range: StoreRange): AsyncIterable<unknown>;
}

export class KeyBucketSpace {
  /** The list is shortened when it takes more memory than this. */
  readonly listLimitBytes: number;
  readonly #backend: SpaceOwner;
  readonly #database: () => SplitDatabase;

  /** `database` gives the current one, which a snapshot may have replaced. */
  constructor(listLimitBytes: number, backend: SpaceOwner, database: () => SplitDatabase) {
    this.listLimitBytes = listLimitBytes;
    this.#backend = backend;
    this.#database = database;
  }

  get liveBytes(): number {
    return this.#backend.liveBytes;
  }

  get listBytes(): number {
    return this.#database().deleted.sizeBytes;
  }

  get isBeingRead(): boolean {
    return this.#backend.openViewCount > 0;
  }

  freeBytes(): Promise<number> {
    return this.#database().revisions.freeBytes();
  }

  /** Without those that a start has counted as deleted as a whole: the WAL brings them back. */
  async regions(): Promise<SpaceRegion[]> {
    // The last deletions of a compaction are not in the list before.
    await this.#backend.whenWritten();
    const database = this.#database();
    const regions: SpaceRegion[] = [];
    for (const region of await regionsOf(database)) {
      if (region.firstKey.compare(database.lastKey.subarray(1)) > 0) break;
      const diskBytes = await database.revisions.tableBytes(region);
      regions.push({ ...region, diskBytes, listBytes: database.purgeableBytes(region) });
    }
    return regions;
  }

  /**
   * Resolves to the bytes that it has freed.
   * @throws NoRoomError
   */
  async rewrite(region: StoreRange): Promise<number> {
    const database = this.#database();
    await this.#backend.flush();
    // A merge would hide the damage of records that have no checksum of their own yet.
    for await (const _ of this.#backend.checkTables(region));
    const beforeBytes = await database.revisions.tableBytes(region);
    await rewriteRegion(database, region);
    return Math.max(0, beforeBytes - (await database.revisions.tableBytes(region)));
  }

  /**
   * Rewrites all tables without deleted data. A region that has no room comes last, because the others may make some.
   * @throws NoRoomError, or BackendError if a reader does not end
   */
  async defragment(clock: Clock): Promise<void> {
    const database = this.#database();
    await assertFree(database.revisions, 0);
    await database.writeTables();
    const steps = [
      ...(await regionsOf(database)).map((region) => () => rewriteRegion(database, region)),
      () => removeOldMetadata(database),
      () => rewriteMetadata(database),
    ];
    const later: typeof steps = [];
    const take = (step: () => Promise<void>): Promise<void> =>
      this.#waitForReaders(clock, database).then(step);
    for (const step of steps) if (!(await hadRoom(take(step)))) later.push(step);
    for (const step of later) await take(step);
  }

  async #waitForReaders(clock: Clock, database: SplitDatabase): Promise<void> {
    const endMs = clock.nowMs() + READER_PATIENCE_MS;
    while (this.isBeingRead && !(await database.revisions.hasRoom(READER_RESERVE_BYTES))) {
      if (clock.nowMs() >= endMs) {
        throw new BackendError(
          'backend: not enough free disk space to defragment while a snapshot or backup is being read',
        );
      }
      await sleep(clock, READER_CHECK_MS);
    }
  }

  /** Rewrites regions, the most worthwhile first, until the list has at most this size or no region has room. */
  async shortenList(targetBytes: number): Promise<void> {
    for (const region of byListShare(await this.regions())) {
      if (this.listBytes <= targetBytes) return;
      await hadRoom(this.rewrite(region));
    }
  }

  /**
   * Frees the space of metadata: the originals that a migration has copied, and the parts of the list that are gone.
   * @throws NoRoomError
   */
  async freeMetadata(): Promise<void> {
    const database = this.#database();
    const listTableBytes = await database.metadata.tableBytes(DELETED_KEYS);
    if (listTableBytes > 2 * this.listBytes + TOLERATED_LIST_TABLE_BYTES) {
      await rewriteMetadata(database, DELETED_KEYS);
    }
    await removeOldMetadata(database);
  }
}

/** The regions with listed records: those first that shorten the list most for what has to be written. */
export function byListShare<T extends SpaceRegion>(regions: readonly T[]): T[] {
  const shareOf = ({ listBytes, diskBytes }: T): number => listBytes / Math.max(1, diskBytes);
  return regions.filter(({ listBytes }) => listBytes > 0).sort((a, b) => shareOf(b) - shareOf(a));
}

/** Resolves to false if the work was refused for lack of free space. */
export function hadRoom(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    (error: unknown) => (error instanceof NoRoomError ? false : Promise.reject(error)),
  );
}
