import { type Clock, nextTurn } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { Scope } from '../../base/scope.js';
import type { SpaceRegion } from '../../storage/backend/index.js';
import { KeyEntry } from '../key-index/key-entry.js';
import type { KeySpace } from '../key-space.js';
import { sizeOf } from '../sized-code.js';
import type { StoreSpace } from '../types.js';

/** What a record takes in a table beside its value: its key, its checksum, a sequence number and three lengths. */
const RECORD_OVERHEAD_BYTES = 28;
/** Each snapshot ends a table, however small. Counting this much for each limits their number. */
const TABLE_OVERHEAD_BYTES = 64 << 10;
/** Nothing happens until the tables take this much more than is in use. */
const TOLERATED_SHARE = 0.3;
/** A region is rewritten only if this frees at least a fifth of it. That is enough to get below the limit. */
const MIN_DEAD_SHARE = 0.2;
/** Such a region frees more than its rewrite costs, so it is rewritten also below the limit. */
const CHEAP_DEAD_SHARE = 0.5;
const VERSIONS_PER_TURN = 16_384;
/** Without compactions, the tables are looked at this often while clients write. */
const CHECK_INTERVAL_MS = 60_000;
const REVISIONS_PER_CLOCK_READ = 64;

export interface SpaceReclaimerDependencies {
  readonly space: KeySpace;
  readonly store: StoreSpace;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Region extends SpaceRegion {
  /** On disk, with the overhead of its tables. */
  readonly usedBytes: number;
  deadBytes: number;
}

/**
 * Gives back the disk space of compacted records, which stay in their tables until those are rewritten. The
 * later that happens, the more of a table is dead, and the less has to be written:
 *
 * 1. Do nothing while the disk is below its limit.
 * 2. Count from the index what lives in each region. Nothing is stored for this, so a restart loses nothing.
 * 3. Rewrite the regions with the greatest dead share until the disk is below the limit, and rest as long as
 *    each one took.
 */
export class SpaceReclaimer {
  readonly #toleratedBytes: number;
  readonly #dependencies: SpaceReclaimerDependencies;
  #checkedMs = 0;
  #running: Promise<void> | undefined;
  #isWanted = false;
  #scope: Scope;
  /** For metrics. */
  reclaimedBytes = 0;

  /** The limit is 1.3 times the live data, plus `toleratedBytes`. */
  constructor(toleratedBytes: number, dependencies: SpaceReclaimerDependencies) {
    this.#toleratedBytes = toleratedBytes;
    this.#dependencies = dependencies;
    this.#scope = new Scope(dependencies.clock);
  }

  /** Call it when records have been removed. */
  check(): void {
    this.#isWanted = true;
    this.#checkedMs = this.#dependencies.clock.nowMs();
    if (!this.#scope.isClosed) this.#running ??= this.#run();
  }

  /** Call it for each new revision. */
  written(revision: number): void {
    if (revision % REVISIONS_PER_CLOCK_READ > 0) return;
    if (this.#dependencies.clock.nowMs() - this.#checkedMs >= CHECK_INTERVAL_MS) this.check();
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
    await store.finishMigration();
    const end = space.revision + 1;
    const regions = (await store.regions(end)).map((region): Region => {
      const usedBytes =
        region.diskBytes + Math.max(0, region.tableCount - 1) * TABLE_OVERHEAD_BYTES;
      return { ...region, usedBytes, deadBytes: usedBytes };
    });
    const limitBytes = store.liveBytes * (1 + TOLERATED_SHARE) + this.#toleratedBytes;
    let excessBytes = regions.reduce((sum, { usedBytes }) => sum + usedBytes, -limitBytes);
    if (excessBytes <= 0) return;
    await this.#subtractLive(regions, end);
    const shareOf = ({ deadBytes, usedBytes }: Region): number =>
      deadBytes / Math.max(1, usedBytes);
    let hasRewritten = false;
    for (const region of regions.toSorted((a, b) => shareOf(b) - shareOf(a))) {
      if (this.#scope.isClosed) return;
      if (shareOf(region) < (excessBytes > 0 ? MIN_DEAD_SHARE : CHEAP_DEAD_SHARE)) break;
      const startMs = clock.nowMs();
      await store.rewrite(region.first, region.end);
      excessBytes -= region.deadBytes;
      hasRewritten = true;
      await this.#scope.sleep(clock.nowMs() - startMs);
    }
    if (!hasRewritten) return;
    const freedBytes = Math.max(0, diskBytesOf(regions) - diskBytesOf(await store.regions(end)));
    this.reclaimedBytes += freedBytes;
    logger.info('freed the disk space of removed revisions', { 'freed-bytes': freedBytes });
  }

  /** Writes and compactions go on meanwhile, so the result is approximate. */
  async #subtractLive(regions: readonly Region[], end: number): Promise<void> {
    const { space, clock } = this.#dependencies;
    const { rows } = space.tree;
    let work = 0;
    for (let row = 0; row < rows.length; row++) {
      const entry = new KeyEntry(rows, row);
      for (let at = 0; at <= entry.olderCount; at++) {
        const main = entry.mainAt(at);
        if (main > 0 && main < end) {
          regionOf(regions, main).deadBytes -= sizeOf(entry.sizedAt(at)) + RECORD_OVERHEAD_BYTES;
        }
        if (++work % VERSIONS_PER_TURN > 0) continue;
        await nextTurn(clock);
        if (this.#scope.isClosed) return;
      }
    }
  }
}

const diskBytesOf = (regions: readonly SpaceRegion[]): number =>
  regions.reduce((sum, { diskBytes }) => sum + diskBytes, 0);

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
