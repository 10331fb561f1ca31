import { type Clock, nextTurn } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { Scope } from '../../base/scope.js';
import { KeyEntry } from '../key-index/key-entry.js';
import type { KeySpace } from '../key-space.js';
import { sizeOf } from '../sized-code.js';
import type { StoreSpace } from '../types.js';

/** Rewriting a region takes about half a second, in which LevelDB merges nothing else. */
const MAX_REGION_BYTES = 32 << 20;
/** What a record takes in a table beside its value: its key, a sequence number and three lengths. */
const RECORD_OVERHEAD_BYTES = 28;
/** Nothing happens until the tables take this much more than is in use. */
const TOLERATED_SHARE = 0.3;
const TOLERATED_BYTES = 16 << 20;
/** A region is rewritten if this frees at least a fifth of it. So one run gets below the limit. */
const MIN_DEAD_SHARE = 0.2;
const MIN_DEAD_BYTES = 256 << 10;
const VERSIONS_PER_TURN = 16_384;

export interface SpaceReclaimerDependencies {
  readonly space: KeySpace;
  readonly store: StoreSpace;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The records of the revisions `[first, end)`. */
interface Region {
  readonly first: number;
  readonly end: number;
  readonly diskBytes: number;
  liveBytes: number;
}

/**
 * Gives back the disk space of removed records. LevelDB does that only where it merges tables, and
 * it never merges those of old revisions. The work is bounded by what it frees:
 *
 * 1. Do nothing while little of the disk is dead.
 * 2. Divide the revisions into regions by their size on disk, and count from the index what lives
 *    in each. Nothing is stored for this, so a restart loses nothing.
 * 3. Rewrite the regions with much dead data, and rest as long as each one took.
 */
export class SpaceReclaimer {
  readonly #dependencies: SpaceReclaimerDependencies;
  #running: Promise<void> | undefined;
  #isWanted = false;
  #scope: Scope;
  /** For metrics. */
  reclaimedBytes = 0;

  constructor(dependencies: SpaceReclaimerDependencies) {
    this.#dependencies = dependencies;
    this.#scope = new Scope(dependencies.clock);
  }

  /** Call it when records have been removed. */
  check(): void {
    this.#isWanted = true;
    if (!this.#scope.isClosed) this.#running ??= this.#run();
  }

  /** Resolves when nothing is being rewritten. A later {@link check} starts again. */
  async stop(): Promise<void> {
    this.#scope.close();
    await this.#running;
    this.#scope = new Scope(this.#dependencies.clock);
  }

  async #run(): Promise<void> {
    const { clock, logger } = this.#dependencies;
    await nextTurn(clock);
    while (this.#isWanted && !this.#scope.isClosed) {
      this.#isWanted = false;
      await this.#reclaim().catch((error: unknown) => {
        if (!this.#scope.isClosed)
          logger.warn('failed to free disk space', { error: errorText(error) });
      });
    }
    this.#running = undefined;
  }

  async #reclaim(): Promise<void> {
    const { space, store, clock, logger } = this.#dependencies;
    const end = space.revision + 1;
    const diskBytes = await store.diskBytes(0, end);
    if (diskBytes <= store.liveBytes * (1 + TOLERATED_SHARE) + TOLERATED_BYTES) return;
    const regions = await this.#divide({ first: 0, end, diskBytes, liveBytes: 0 });
    await this.#countLive(regions, end);
    for (const region of regions) {
      const deadBytes = region.diskBytes - region.liveBytes;
      if (deadBytes < Math.max(MIN_DEAD_BYTES, region.diskBytes * MIN_DEAD_SHARE)) continue;
      if (this.#scope.isClosed) return;
      const startMs = clock.nowMs();
      await store.rewrite(region.first, region.end);
      await this.#scope.sleep(clock.nowMs() - startMs);
    }
    const freedBytes = Math.max(0, diskBytes - (await store.diskBytes(0, end)));
    this.reclaimedBytes += freedBytes;
    logger.info('freed the disk space of removed revisions', { 'freed-bytes': freedBytes });
  }

  /** Halves a region until its parts are small enough; returns them in order. */
  async #divide(region: Region): Promise<Region[]> {
    const { first, end, diskBytes } = region;
    if (diskBytes <= MAX_REGION_BYTES || end - first === 1 || this.#scope.isClosed) return [region];
    const middle = first + Math.floor((end - first) / 2);
    const lowerBytes = await this.#dependencies.store.diskBytes(first, middle);
    const lower = await this.#divide({ ...region, end: middle, diskBytes: lowerBytes });
    const upper = await this.#divide({
      ...region,
      first: middle,
      diskBytes: diskBytes - lowerBytes,
    });
    return [...lower, ...upper];
  }

  /** Writes and compactions go on meanwhile, so the result is approximate. */
  async #countLive(regions: readonly Region[], end: number): Promise<void> {
    const { space, clock } = this.#dependencies;
    const { rows } = space.tree;
    let work = 0;
    for (let row = 0; row < rows.length; row++) {
      const entry = new KeyEntry(rows, row);
      for (let at = 0; at <= entry.olderCount; at++) {
        const main = entry.mainAt(at);
        if (main > 0 && main < end) {
          regionOf(regions, main).liveBytes += sizeOf(entry.sizedAt(at)) + RECORD_OVERHEAD_BYTES;
        }
        if (++work % VERSIONS_PER_TURN > 0) continue;
        await nextTurn(clock);
        if (this.#scope.isClosed) return;
      }
    }
  }
}

function regionOf(regions: readonly Region[], main: number): Region {
  let low = 0;
  let high = regions.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((regions[middle] as Region).end <= main) low = middle + 1;
    else high = middle;
  }
  return regions[low] as Region;
}
