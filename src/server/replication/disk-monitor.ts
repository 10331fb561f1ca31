import type { Clock } from '../../base/clock.js';
import type { Logger } from '../../base/logger.js';
import type { Lessor } from '../../lease/index.js';
import { type MemberHealth, WalSpeed } from '../../proto/generated/healthpb.js';
import type { Wal } from '../../storage/wal/index.js';
import type { MemberMetrics } from '../metrics.js';
import type { RaftDriver } from './raft-driver.js';

/** LevelDB itself holds writes back for a second or two when its merges are behind. */
const MIN_STORE_HUNG_MS = 5000;
/** In election timeouts: for how long a slow write is remembered, and the shortest pause between two tests. */
const STALL_MEMORY = 10;
const TEST_PAUSE = 1 / 4;
/**
 * The pause between tests grows by this many times the duration of the last test. Otherwise votes would wait behind
 * tests on a slow disk.
 */
const PAUSE_PER_TEST_TIME = 3;
/** When the member stops, how long it waits for a pending write to the WAL, and how often it checks. */
const LAST_WRITE_MS = 5000;
const LAST_WRITE_CHECK_MS = 250;

/** The WAL or the store. */
interface Writer {
  /** When the write in progress began; undefined if there is none. */
  readonly writingSinceMs: number | undefined;
}

export interface DiskMonitorOptions {
  readonly tickMs: number;
  readonly electionTicks: number;
}

export interface DiskMonitorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly wal: Writer & Pick<Wal, 'probe'>;
  readonly backend: Writer;
  readonly lessor: Pick<Lessor, 'pauseExpiry' | 'resumeExpiry'>;
  readonly metrics: Pick<MemberMetrics, 'logHungMs' | 'storeHungMs'>;
  readonly driver: Pick<RaftDriver, 'allowCampaigns'>;
}

/**
 * Counts the ticks for which one write has been in progress. Milliseconds would mislead: after a pause of the
 * process, a write may be finished although its callback has not run yet.
 */
class Stall {
  ticks = 0;
  /** The longest recent write. */
  peakTicks = 0;
  readonly #name: string;
  readonly #writer: Writer;
  readonly #limitTicks: number;
  #sinceMs: number | undefined;
  #peakAgeTicks = 0;

  constructor(name: string, writer: Writer, limitTicks: number) {
    this.#name = name;
    this.#writer = writer;
    this.#limitTicks = limitTicks;
  }

  get hangs(): boolean {
    return this.ticks >= this.#limitTicks;
  }

  /** Returns for how long the write has hung; 0 if none does. */
  tick(nowMs: number, memoryTicks: number, logger: Logger): number {
    const sinceMs = this.#writer.writingSinceMs;
    const tookMs = nowMs - (this.#sinceMs ?? nowMs);
    const isSame = sinceMs !== undefined && sinceMs === this.#sinceMs;
    if (!isSame && this.hangs) {
      const fields = { tookMs: Math.round(tookMs) };
      logger.warn(`the disk accepts writes to the ${this.#name} again`, fields);
    }
    this.ticks = isSame ? this.ticks + 1 : 0;
    this.#sinceMs = sinceMs;
    if (this.ticks >= this.peakTicks || ++this.#peakAgeTicks > memoryTicks) {
      this.peakTicks = this.ticks;
      this.#peakAgeTicks = 0;
    }
    if (this.ticks === this.#limitTicks) {
      const fields = { tookMs: Math.round(tookMs) };
      logger.error(`the disk hangs: a write to the ${this.#name} does not finish`, fields);
    }
    return this.hangs ? tookMs : 0;
  }
}

/**
 * Measures how long writes to the WAL and the store take. Raft alone would not notice one that hangs, because heartbeats do
 * not wait for the disk. Meanwhile the member does not campaign, and while the WAL hangs, the time of its leases stands still.
 */
export class DiskMonitor {
  readonly #options: DiskMonitorOptions;
  readonly #dependencies: DiskMonitorDependencies;
  readonly #log: Stall;
  readonly #store: Stall;
  /**
   * Set when a write to the WAL hangs, and cleared by a test in which none does. Otherwise a disk that is always slow
   * would look healthy between its writes.
   */
  #isWalTooSlow = false;
  #isTesting = false;
  #ticks = 0;
  #hungTick = -1;
  #nextTestTick = 0;
  #provenUntilTick = -1;

  constructor(options: DiskMonitorOptions, dependencies: DiskMonitorDependencies) {
    const { tickMs, electionTicks } = options;
    const storeTicks = Math.max(electionTicks, Math.ceil(MIN_STORE_HUNG_MS / tickMs));
    this.#options = options;
    this.#dependencies = dependencies;
    this.#log = new Stall('WAL', dependencies.wal, electionTicks);
    this.#store = new Stall('store', dependencies.backend, storeTicks);
  }

  get hangs(): boolean {
    return this.#log.hangs || this.#store.hangs;
  }

  /** A write has lasted since the last tick. */
  get isBusy(): boolean {
    return this.#log.ticks + this.#store.ticks > 0;
  }

  get health(): Pick<MemberHealth, 'wal' | 'diskHangs' | 'walStallMs' | 'storeStallMs'> {
    const { tickMs } = this.#options;
    const speed = this.#ticks <= this.#provenUntilTick ? WalSpeed.QUICK : WalSpeed.UNTESTED;
    return {
      wal: this.#isWalTooSlow ? WalSpeed.TOO_SLOW : speed,
      diskHangs: this.#isWalTooSlow || this.#store.hangs,
      walStallMs: this.#log.peakTicks * tickMs,
      storeStallMs: this.#store.peakTicks * tickMs,
    };
  }

  /**
   * Measures the WAL with a test write, because an idle disk shows nothing. Does nothing if the last test was too
   * recent.
   */
  testWal(): void {
    if (this.#isTesting || this.#ticks < this.#nextTestTick) return;
    const { electionTicks } = this.#options;
    const startTick = this.#ticks;
    this.#isTesting = true;
    this.#dependencies.wal.probe((error) => {
      const tookTicks = this.#ticks - startTick;
      const leastTicks = TEST_PAUSE * electionTicks;
      this.#isTesting = false;
      this.#isWalTooSlow = this.#hungTick > startTick || error !== null;
      // A disk that has hung may be well again, so it is tested again at once.
      const hasHung = tookTicks > 2 * electionTicks;
      this.#nextTestTick =
        this.#ticks + (hasHung ? 0 : leastTicks + PAUSE_PER_TEST_TIME * tookTicks);
      // The result expires when the next test is overdue. So if all disks hang together, none looks better because of
      // an old result.
      this.#provenUntilTick = this.#nextTestTick + tookTicks + leastTicks;
    });
  }

  tick(): void {
    const { clock, logger, metrics, driver, lessor } = this.#dependencies;
    const memoryTicks = STALL_MEMORY * this.#options.electionTicks;
    const [logHung, hung] = [this.#log.hangs, this.hangs];
    metrics.logHungMs = this.#log.tick(clock.nowMs(), memoryTicks, logger);
    metrics.storeHungMs = this.#store.tick(clock.nowMs(), memoryTicks, logger);
    const logHangs = this.#log.hangs;
    if (this.hangs !== hung) driver.allowCampaigns(!this.hangs, 'disk hangs');
    if (logHangs && !logHung) lessor.pauseExpiry();
    if (logHung && !logHangs) lessor.resumeExpiry();
    this.#ticks++;
    this.#isWalTooSlow ||= logHangs;
    if (logHangs) this.#hungTick = this.#ticks;
  }
}

/**
 * Runs a step of stopping the member, but does not wait forever for a blocked disk. Data that is not written
 * by then was never acknowledged, or is on a quorum of other disks.
 */
export async function unlessDiskHangs(
  step: Promise<void>,
  writers: readonly Writer[],
  clock: Clock,
): Promise<void> {
  let cancel: (() => void) | undefined;
  const hangs = new Promise<void>((resolve) => {
    cancel = clock.setInterval(() => {
      const nowMs = clock.nowMs();
      if (writers.some(({ writingSinceMs = nowMs }) => nowMs - writingSinceMs > LAST_WRITE_MS))
        resolve();
    }, LAST_WRITE_CHECK_MS);
  });
  await Promise.race([step, hangs]).finally(cancel);
}
