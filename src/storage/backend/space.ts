/** The disk space of the key bucket, and the list of its deleted records, by regions that can be rewritten one by one. */

import { type Clock, sleep } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { Semaphore } from '../../base/semaphore.js';
import type { Work } from '../space-budget.js';
import { DELETED_PREFIX } from './buckets.js';
import {
  assertFree,
  NoSpaceError,
  type Region,
  regionsOf,
  rewriteMetadata,
  rewriteRegion,
} from './defragment.js';
import { BackendError } from './errors.js';
import type { StoreRange } from './key-value-store.js';
import type { SplitDatabase } from './split-database.js';

const DELETED_KEYS = { gte: Buffer.from([DELETED_PREFIX]), lt: Buffer.from([DELETED_PREFIX + 1]) };
/** The tables of the list may have this much, besides twice the list. */
export const TOLERATED_LIST_TABLE_BYTES = knob('space.TOLERATED_LIST_TABLE_BYTES', 8 << 20, [1000]);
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
  isKept(firstKey: Buffer): boolean;
  whenWritten(): Promise<void>;
  flush(): Promise<void>;
  checkTables(range: StoreRange): AsyncIterable<unknown>;
}

export class KeyBucketSpace {
  /** The list is shortened when it takes more memory than this. */
  readonly listLimitBytes: number;
  /** What the owner has accepted and not written yet. No rewrite takes that. */
  promisedBytes = 0;
  /** What the owner waits for beyond the usual space. */
  wantedBytes = 0;
  /** The owner is about to go out of service for lack of space, so clients must not keep tables any longer. */
  isNeededBack = false;
  #rewritingBytes = 0;
  /** The budget allows one rewrite at a time. */
  readonly #rewriter = new Semaphore(1);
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

  /** The most that the running rewrite will write. */
  get rewritingBytes(): number {
    return this.#rewritingBytes;
  }

  isKept(region: Region): boolean {
    return this.#backend.isKept(region.firstKey);
  }

  async freeSpaceFor(work: Work): Promise<number> {
    return await this.#database().revisions.freeSpaceFor(work);
  }

  /** Gives the newest revisions a region, if there is space for that. */
  async writeTables(): Promise<void> {
    await this.#backend.whenWritten();
    if ((await this.freeSpaceFor('table')) >= 0) await this.#database().writeTables();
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
   * @throws NoSpaceError
   */
  async rewrite(region: StoreRange): Promise<number> {
    const database = this.#database();
    await this.#backend.flush();
    // LevelDB verifies nothing in a merge, and would drop the records of a damaged block.
    for await (const _ of this.#backend.checkTables(region));
    return await this.#rewriteAlone(database, region);
  }

  async #rewriteAlone(database: SplitDatabase, region: StoreRange): Promise<number> {
    await this.#rewriter.take();
    try {
      this.#rewritingBytes = await database.revisions.tableBytes(region);
      await rewriteRegion(database, region, this.promisedBytes);
      return Math.max(0, this.#rewritingBytes - (await database.revisions.tableBytes(region)));
    } finally {
      this.#rewritingBytes = 0;
      this.#rewriter.release();
    }
  }

  /**
   * Rewrites all tables without deleted data. A region that does not fit comes last, because the others may free space.
   * @throws NoSpaceError, or BackendError if a reader does not end
   */
  async defragment(clock: Clock): Promise<void> {
    const database = this.#database();
    await assertFree(database.revisions, 0);
    await database.writeTables();
    const regions = await regionsOf(database);
    const steps: (() => Promise<unknown>)[] = [
      ...regions.map((region) => () => this.#rewriteAlone(database, region)),
      () => rewriteMetadata(database),
    ];
    const bytesPerRegion = this.liveBytes / Math.max(1, regions.length);
    let regionsLeft = regions.length;
    const take = async (step: () => Promise<unknown>): Promise<void> => {
      await this.#waitForReaders(clock, regionsLeft * bytesPerRegion);
      await step();
      regionsLeft = Math.max(0, regionsLeft - 1);
    };
    const later: typeof steps = [];
    for (const step of steps) if (!(await hadSpace(take(step)))) later.push(step);
    for (const step of later) await take(step);
  }

  /** A reader keeps the old tables, so all that is left to write must fit beside them. */
  async #waitForReaders(clock: Clock, leftBytes: number): Promise<void> {
    const endMs = clock.nowMs() + READER_PATIENCE_MS;
    while (
      this.#backend.openViewCount > 0 &&
      (await this.freeSpaceFor('besideReader')) < leftBytes
    ) {
      if (clock.nowMs() >= endMs) {
        throw new BackendError(
          'backend: not enough free disk space to defragment while a snapshot or backup is being read',
        );
      }
      await sleep(clock, READER_CHECK_MS);
    }
  }

  /**
   * Frees the space of those parts of the list that are gone.
   * @throws NoSpaceError
   */
  async freeMetadata(): Promise<void> {
    const database = this.#database();
    const listTableBytes = await database.metadata.tableBytes(DELETED_KEYS);
    if (listTableBytes > 2 * this.listBytes + TOLERATED_LIST_TABLE_BYTES.value) {
      await rewriteMetadata(database, DELETED_KEYS);
    }
  }
}

/** Resolves to false if the work was refused for lack of free space. */
export function hadSpace(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    (error: unknown) => (error instanceof NoSpaceError ? false : Promise.reject(error)),
  );
}
