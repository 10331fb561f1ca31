import { type Clock, nextTurn } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { backOffMs, Scope } from '../../base/scope.js';
import { hadSpace, type SpaceRegion } from '../../storage/backend/index.js';
import { allowanceOf } from '../../storage/space-budget.js';
import type { KeySpace } from '../key-space.js';
import type { StoreSpace } from '../types.js';
import { type CountedRegion, subtractLive, uncounted } from './dead-bytes.js';

/** Nothing happens until the tables take this much more than is in use. */
export const TOLERATED_SHARE = 0.3;
/** A region is rewritten only if this frees at least a fifth of it. That is enough to get below the limit. */
const MIN_DEAD_SHARE = 0.2;
/** On a disk that is nearly full, this is worth a rewrite. */
const LEAST_DEAD_SHARE = 0.01;
/** Such a region frees more than its rewrite costs, so it is rewritten also below the limit. */
const CHEAP_DEAD_SHARE = 0.5;
/** Without compactions, the tables are looked at this often while clients write. */
const CHECK_INTERVAL_MS = 60_000;
/** And the free space this often. */
const LOOK_INTERVAL_MS = 250;
const RETRIES = { firstMs: 1000, longestMs: CHECK_INTERVAL_MS };

export interface SpaceReclaimerDependencies {
  readonly space: KeySpace;
  readonly store: StoreSpace;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Gives back the disk space of compacted records, which stay in their tables until those are rewritten. The
 * later that happens, the more of a table is dead, and the less has to be written. So it waits for one of three limits:
 *
 * - The dead records take three tenths of the live ones.
 * - They take more than the budget allows them.
 * - Their list in memory has reached its limit. Tiny records can do that long before the others.
 *
 * Then it rewrites the regions that gain most, and rests as long as each one took unless the need is urgent. A region
 * that does not fit is left for later, and holds up no other.
 */
export class SpaceReclaimer {
  readonly #toleratedBytes: number;
  readonly #dependencies: SpaceReclaimerDependencies;
  #checkedMs = 0;
  #lookedMs = 0;
  /** The dead records may reach their limit when there is less free space than this. */
  #checkBelowFreeBytes = -Infinity;
  #running: Promise<void> | undefined;
  #isWanted = false;
  /** In this pass. */
  #freedBytes = 0;
  /** Something was left for later in this pass, and in so many passes in a row. */
  #hasLeftWork = false;
  #incompletePasses = 0;
  #cancelRetry: (() => void) | undefined;
  #scope: Scope;
  /** For metrics. */
  reclaimedBytes = 0;

  /** Dead records may take `toleratedBytes` beyond their share of the live ones. */
  constructor(toleratedBytes: number, dependencies: SpaceReclaimerDependencies) {
    this.#toleratedBytes = toleratedBytes;
    this.#dependencies = dependencies;
    this.#scope = new Scope(dependencies.clock);
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Call it when records have been removed, or free space is needed. */
  check(): void {
    this.#isWanted = true;
    this.#checkedMs = this.#dependencies.clock.nowMs();
    if (!this.#scope.isClosed) this.#running ??= this.#run();
  }

  /** Call it for each new revision. */
  written(): void {
    const nowMs = this.#dependencies.clock.nowMs();
    if (nowMs - this.#lookedMs < LOOK_INTERVAL_MS) return;
    this.#lookedMs = nowMs;
    if (nowMs - this.#checkedMs >= CHECK_INTERVAL_MS) this.check();
    // A store that fails reports that itself.
    else if (this.#running === undefined) this.#checkIfFilling(this.#scope).catch(() => {});
  }

  async #checkIfFilling(scope: Scope): Promise<void> {
    const freeBytes = await this.#dependencies.store.freeSpaceFor('optional');
    if (freeBytes < this.#checkBelowFreeBytes && !scope.isClosed) this.check();
  }

  /** Resolves when nothing is being rewritten. A later {@link check} starts again. */
  async stop(): Promise<void> {
    this.#scope.close();
    await this.#running;
    this.#scope = new Scope(this.#dependencies.clock);
  }

  async #run(): Promise<void> {
    const { clock, logger } = this.#dependencies;
    this.#cancelRetry?.();
    await nextTurn(clock);
    while (this.#isWanted && !this.#scope.isClosed) {
      this.#isWanted = false;
      this.#hasLeftWork = false;
      await this.#reclaim().catch((error: unknown) => {
        if (!this.#scope.isClosed)
          logger.warn('failed to free disk space', { error: errorText(error) });
      });
    }
    this.#running = undefined;
    this.#incompletePasses = this.#hasLeftWork ? this.#incompletePasses + 1 : 0;
    if (!this.#hasLeftWork || this.#scope.isClosed) return;
    const pauseMs = backOffMs(RETRIES, this.#incompletePasses);
    this.#cancelRetry = this.#scope.setTimeout(() => this.check(), pauseMs);
  }

  async #reclaim(): Promise<void> {
    const { store, logger } = this.#dependencies;
    this.#freedBytes = 0;
    try {
      await this.#keepDiskLimits();
      await this.#keepListLimit();
    } finally {
      this.reclaimedBytes += this.#freedBytes;
    }
    if (this.#scope.isClosed) return;
    if (!(await hadSpace(store.freeMetadata()))) this.#hasLeftWork = true;
    if (this.#hasLeftWork && this.#incompletePasses === 1) {
      logger.warn(
        'too little free disk space to free more, or a snapshot that is being read keeps it',
      );
    }
    if (this.#freedBytes === 0) return;
    logger.info('freed the disk space of removed revisions', { 'freed-bytes': this.#freedBytes });
  }

  async #keepDiskLimits(): Promise<void> {
    const { space, store } = this.#dependencies;
    let freeBytes = (await store.freeSpaceFor('optional')) - store.wantedBytes;
    if (freeBytes <= 0) await store.writeTables();
    const regions = (await store.regions()).map(uncounted);
    let deadBytes = regions.reduce((sum, { usedBytes }) => sum + usedBytes, -store.liveBytes);
    // If they are over their allowance already, not before half of the free space has gone.
    const halfBytes = freeBytes > 0 ? freeBytes / 2 : -Infinity;
    this.#checkBelowFreeBytes = freeBytes > deadBytes ? deadBytes : halfBytes;
    const isCrowding = deadBytes > allowanceOf(deadBytes, freeBytes);
    const shareBytes = store.liveBytes * TOLERATED_SHARE + this.#toleratedBytes;
    const excess = (): number =>
      deadBytes - Math.min(allowanceOf(deadBytes, freeBytes), shareBytes);
    if (excess() <= 0) return;
    await subtractLive(regions, space, this.#scope);
    for (const region of regions.toSorted((a, b) => deadShareOf(b) - deadShareOf(a))) {
      const share = deadShareOf(region);
      if (this.#scope.isClosed) break;
      // A later compaction may have left cheaper work.
      const isOutdated = this.#isWanted && this.#freedBytes > 0;
      if (share < CHEAP_DEAD_SHARE && (excess() <= 0 || isOutdated)) break;
      if (share < MIN_DEAD_SHARE && !(isCrowding && isSurelyDead(region))) continue;
      // What it takes to free the rest of the excess at this rate.
      const leftBytes = (Math.max(excess(), region.deadBytes) * (1 - share)) / share;
      if (!(await this.#rewrite(region, leftBytes))) continue;
      deadBytes -= region.deadBytes;
      // The overhead of tables counts as dead, but it takes no disk space.
      freeBytes += region.deadBytes - (region.usedBytes - region.diskBytes);
    }
  }

  /** Halves the list if it is over its limit. */
  async #keepListLimit(): Promise<void> {
    const { store } = this.#dependencies;
    if (this.#scope.isClosed || store.listBytes <= store.listLimitBytes) return;
    for (const region of byListShare(await store.regions())) {
      if (this.#scope.isClosed || store.listBytes <= store.listLimitBytes / 2) break;
      await this.#rewrite(region, region.diskBytes);
    }
  }

  /** Resolves to false if the region is left for later. Beside a reader, the work must fit to its end: `leftBytes`. */
  async #rewrite(region: SpaceRegion, leftBytes: number): Promise<boolean> {
    const { store, clock } = this.#dependencies;
    const startMs = clock.nowMs();
    const freeBytes = await store.freeSpaceFor('besideReader');
    const wouldCrowd = store.isKept(region) && freeBytes < leftBytes;
    const rewrite = async (): Promise<void> => {
      this.#freedBytes += await store.rewrite(region);
    };
    if (wouldCrowd || !(await hadSpace(rewrite()))) {
      this.#hasLeftWork = true;
      return false;
    }
    const isUrgent = freeBytes < 0 || store.listBytes > 2 * store.listLimitBytes;
    if (!isUrgent) await this.#scope.sleep(clock.nowMs() - startMs);
    return true;
  }
}

const deadShareOf = ({ deadBytes, usedBytes }: CountedRegion): number =>
  Math.max(0, deadBytes) / Math.max(1, usedBytes);

/** A small share may be an error of the count, so the tables must show that something is dead. */
function isSurelyDead(region: CountedRegion): boolean {
  return (region.listBytes > 0 || region.hasOverlap) && deadShareOf(region) >= LEAST_DEAD_SHARE;
}

/** The regions with listed records: those first that shorten the list most for what has to be written. */
function byListShare(regions: readonly SpaceRegion[]): SpaceRegion[] {
  const shareOf = ({ listBytes, diskBytes }: SpaceRegion): number =>
    listBytes / Math.max(1, diskBytes);
  return regions.filter(({ listBytes }) => listBytes > 0).sort((a, b) => shareOf(b) - shareOf(a));
}
