import { type Clock, sleep } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import type { KeySpace } from '../key-space.js';
import { RevisionGaps } from '../revision-gaps.js';
import { codeOfRevisionKey, mainOfRevisionKey } from '../revision-key.js';
import type { RecordStore } from '../types.js';
import { CatchUpPace } from './catch-up-pace.js';
import { Pass, type PassOptions } from './pass.js';
import { StoredChanges } from './stored-changes.js';
import type { Watcher } from './watcher.js';

/** The cost of moving a watcher between groups. */
const WORK_PER_WATCHER = 8;
/**
 * Delay before a failed read is retried, and the number of retries. After that, the affected watchers are
 * ended. Tests expect that end while a disk fails, so these can be knobs.
 */
const RETRY_MS = knob('catch-up.RETRY_MS', 500, [10, 50]);
const MAX_FAILURES = knob('catch-up.MAX_FAILURES', 10, [1, 3]);

export interface CatchUpDependencies {
  space: KeySpace;
  store: RecordStore;
  clock: Clock;
  logger: Logger;
  /** Called with a watcher that has received everything. */
  onSynced: (watcher: Watcher) => void;
  /** Called with a watcher whose next revision is compacted. */
  onCompacted: (watcher: Watcher) => void;
  /** Called with a watcher whose events cannot be read or sent. */
  onFailed: (watcher: Watcher) => void;
}

/** The next change to process. It belongs to a revision before `next`. */
interface Middle {
  /** Its number among the changes in memory. */
  readonly changeNumber: number;
  readonly next: number;
  readonly compactedRevision: number;
}

/**
 * Brings lagging watchers up to date, all of them in one {@link Pass} over the changes:
 *
 * 1. The pass starts at the smallest revision that a watcher needs, and skips what none needs.
 *    Watchers that arrive meanwhile join it, or wait for the next one if they need revisions that
 *    it has left behind. So does a watcher whose stream was full for a moment.
 * 2. Each turn feeds it some changes, from memory if possible, otherwise from the record store. A
 *    revision with very many changes takes several turns; until it is complete, none of its events
 *    is sent and nobody joins.
 * 3. When the pass reaches the newest revision, its watchers are synced in the same step.
 *
 * If all watchers have left a pass, the next pass serves the watchers that are further ahead, and only then does one
 * return to the oldest. So slow streams that are far behind delay no others.
 *
 * A failed read, or a compaction in the middle of a revision, ends the pass. Its watchers start a
 * new one from where they are.
 */
export class CatchUp {
  private readonly dependencies: CatchUpDependencies;
  private readonly watchersPerTurn: number;
  private readonly pace: CatchUpPace;
  private readonly stored: StoredChanges;
  /** A lagging watcher is in at most one of `pass`, `arriving` and `later`. */
  private readonly pass: Pass;
  /** New watchers. They will join this pass or the next one. */
  private arriving = new Set<Watcher>();
  /** Watchers that wait for the next pass. */
  private later = new Set<Watcher>();
  /** Where to continue in a revision with more changes than one turn allows. */
  private middle: Middle | undefined;
  /**
   * The store's revision when a pass last began at the oldest watcher. A pass that would begin beyond this revision
   * begins at the oldest watcher again.
   */
  private returnRevision = 0;
  private isRunning = false;
  /** Number of failed reads since the cursor last moved. */
  private failures = 0;
  /** Incremented by {@link clear}, which ends the current pass. */
  private epoch = 0;

  constructor(options: PassOptions, dependencies: CatchUpDependencies) {
    const { space, clock, logger, onFailed } = dependencies;
    this.watchersPerTurn = Math.max(1, options.sliceWork / WORK_PER_WATCHER);
    this.dependencies = dependencies;
    this.pace = new CatchUpPace({ clock, store: space });
    this.stored = new StoredChanges(dependencies);
    const onPostponed = (watcher: Watcher): void => void this.later.add(watcher);
    this.pass = new Pass(options, { space, logger, onFailed, onPostponed });
  }

  /**
   * Adds a lagging watcher, whose stream must not be paused. Does nothing if it was already added. Nothing is
   * sent during this call.
   */
  add(watcher: Watcher): void {
    if (this.pass.group.has(watcher) || this.later.has(watcher)) return;
    this.arriving.add(watcher);
    if (!this.isRunning) this.pace.begin();
    this.pace.join(watcher);
    if (this.isRunning) return;
    this.isRunning = true;
    void this.run(this.epoch);
  }

  remove(watcher: Watcher): void {
    if (this.arriving.delete(watcher) || this.later.delete(watcher)) return;
    this.pass.leave(watcher, this.pass.cursor);
  }

  /** Ends the pass and removes all watchers; their next revisions are correct afterwards. */
  clear(): void {
    this.middle = undefined;
    this.stored.close();
    this.pass.end();
    this.pass.takeReceivers();
    this.arriving.clear();
    this.later.clear();
    this.returnRevision = 0;
    this.isRunning = false;
    this.epoch++;
  }

  private async run(epoch: number): Promise<void> {
    const { clock, logger } = this.dependencies;
    while (this.epoch === epoch) {
      try {
        await this.runPasses(epoch);
        if (this.epoch !== epoch) return;
        // The last passes may have made a stream resume, just before this continues.
        if (this.arriving.size > 0) continue;
        this.isRunning = false;
        return;
      } catch (failure) {
        if (this.epoch !== epoch) return;
        logger.error('cannot read past events for watchers', { error: String(failure) });
        await this.failed(epoch);
      }
      // The close of the hub ends the pause.
      const isClosed = await sleep(clock, RETRY_MS.value).catch(() => true);
      if (isClosed) return;
      this.pace.begin();
    }
  }

  /** A read has failed, perhaps only temporarily. All watchers start again from where they are. */
  private async failed(epoch: number): Promise<void> {
    // If one change could not be fed, only its watchers need it.
    const { reached } = this.pass;
    const receivers = this.pass.takeReceivers();
    this.startAgain();
    if (++this.failures < MAX_FAILURES.value) return;
    this.failures = 0;
    if (receivers.length > 0) {
      const needValueBefore = receivers.filter(({ prevKv }) => prevKv);
      this.giveUp(needValueBefore.length > 0 ? needValueBefore : receivers);
      return;
    }
    const readable = Math.max(reached + 1, await this.firstReadableRevision());
    if (this.epoch !== epoch) return;
    this.giveUp([...this.arriving].filter(({ nextRevision }) => nextRevision < readable));
  }

  private giveUp(watchers: readonly Watcher[]): void {
    for (const watcher of watchers) {
      if (this.arriving.delete(watcher)) this.dependencies.onFailed(watcher);
    }
  }

  /**
   * The first revision needed by a waiting watcher from which the store can be read; infinite if there is none. Watchers
   * before it would all come to what cannot be read.
   */
  private async firstReadableRevision(): Promise<number> {
    const needed = [...new Set([...this.arriving].map(({ nextRevision }) => nextRevision))];
    needed.sort((one, other) => one - other);
    let low = 0;
    let high = needed.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (await this.stored.isReadableFrom(needed[middle] ?? 0)) high = middle;
      else low = middle + 1;
    }
    return needed[low] ?? Number.POSITIVE_INFINITY;
  }

  private async runPasses(epoch: number): Promise<void> {
    const { space } = this.dependencies;
    for (;;) {
      await this.nextTurn();
      if (this.epoch !== epoch) return;
      if (this.middle !== undefined) {
        this.continueRevision(this.middle);
        continue;
      }
      if (this.pass.hasUnsent) {
        this.pass.sendCollected();
        continue;
      }
      if (!this.prepareTurn()) continue;
      if (this.pass.group.size === 0) {
        if (this.arriving.size + this.later.size > 0) continue;
        return;
      }
      if (this.pass.cursor > space.revision) this.releaseSynced();
      else if (space.records.recent.hasAllFrom(this.pass.cursor)) this.scanRecent();
      else await this.scanStore(epoch);
      if (this.epoch !== epoch) return;
      if (this.pass.cursor > space.revision && !this.pass.hasUnsent) this.releaseSynced();
    }
  }

  /**
   * Adds new watchers to the pass. Returns false if more of them must be processed before the pass can
   * continue.
   */
  private prepareTurn(): boolean {
    if (this.pass.group.size === 0) this.beginPass();
    let taken = 0;
    for (const watcher of this.arriving) {
      if (taken++ >= this.watchersPerTurn) return false;
      this.arriving.delete(watcher);
      if (this.endIfCompacted(watcher, watcher.nextRevision)) continue;
      if (watcher.nextRevision >= this.pass.cursor) this.pass.group.add(watcher);
      else this.later.add(watcher);
    }
    if (this.pass.cursor < this.dependencies.space.compactedRevision) this.skipCompacted();
    this.pass.skipUnneeded();
    return true;
  }

  private beginPass(): void {
    if (this.later.size > 0) {
      for (const watcher of this.arriving) this.later.add(watcher);
      this.arriving = this.later;
      this.later = new Set();
    }
    if (this.arriving.size === 0) return;
    const { revision, compactedRevision } = this.dependencies.space;
    let first = this.firstNeededAfter(this.pass.cursor);
    if (first > this.returnRevision) {
      first = this.firstNeededAfter(0);
      this.returnRevision = revision;
    }
    this.pass.cursor = Math.max(first, compactedRevision);
  }

  /** The first revision after the given one at which a new watcher begins; infinite if there is none. */
  private firstNeededAfter(revision: number): number {
    let first = Number.POSITIVE_INFINITY;
    for (const { nextRevision } of this.arriving) {
      if (nextRevision > revision) first = Math.min(first, nextRevision);
    }
    return first;
  }

  /** Ends a watcher that needs a compacted revision; returns whether it has. */
  private endIfCompacted(watcher: Watcher, nextRevision: number): boolean {
    if (nextRevision >= this.dependencies.space.compactedRevision) return false;
    watcher.nextRevision = nextRevision;
    this.dependencies.onCompacted(watcher);
    return true;
  }

  /** A compaction has passed the cursor. Notifies the watchers that need removed revisions. */
  private skipCompacted(): void {
    for (const watcher of [...this.pass.group]) {
      const next = Math.max(watcher.nextRevision, this.pass.cursor);
      if (next >= this.dependencies.space.compactedRevision) continue;
      // The sink of an earlier watcher may have cancelled this one.
      if (this.pass.group.remove(watcher)) this.endIfCompacted(watcher, next);
    }
    this.pass.cursor = this.dependencies.space.compactedRevision;
  }

  /** Releases watchers that are up to date. Must run in the same step as the scan that has completed them. */
  private releaseSynced(): void {
    let released = 0;
    for (const watcher of this.pass.group) {
      if (released++ >= this.watchersPerTurn) return;
      this.pass.leave(watcher, this.pass.cursor);
      this.dependencies.onSynced(watcher);
    }
  }

  /** Processes changes in memory for one turn, starting at the beginning of a revision. */
  private scanRecent(): void {
    const { recent } = this.dependencies.space.records;
    this.scanFrom(recent.lowerBound(this.pass.cursor, 0), this.pass.cursor);
  }

  /** Continues a revision that takes several turns. */
  private continueRevision({ changeNumber, next, compactedRevision }: Middle): void {
    this.middle = undefined;
    const isInMemory = changeNumber >= this.dependencies.space.records.recent.first;
    if (isInMemory && !this.isOvertaken(compactedRevision)) this.scanFrom(changeNumber, next);
    else this.startAgain();
  }

  /** Whether a compaction has passed the cursor since `compactedRevision` was the compacted revision. */
  private isOvertaken(compactedRevision: number): boolean {
    const { space } = this.dependencies;
    return (
      space.compactedRevision !== compactedRevision && space.compactedRevision >= this.pass.cursor
    );
  }

  /** All watchers start a new pass from where they are. */
  private startAgain(): void {
    this.middle = undefined;
    this.returnRevision = 0;
    this.stored.close();
    for (const watcher of this.pass.end()) this.arriving.add(watcher);
  }

  /** Processes changes in memory from number `first` on. Those before `firstNext` belong to one revision. */
  private scanFrom(first: number, firstNext: number): void {
    const { records, revision, compactedRevision } = this.dependencies.space;
    const { recent } = records;
    let next = firstNext;
    let number = first;
    // Later changes belong to a transaction that is still being applied; watchers must not see them yet.
    const end = recent.lowerBound(revision + 1, 0);
    for (; number < end; number++) {
      const main = recent.mainAt(number);
      if (this.pass.isTurnOver(this.pace.part)) {
        if (main >= next) break;
        this.middle = { changeNumber: number, next, compactedRevision };
        this.pass.renewTurn();
        return;
      }
      next = main + 1;
      this.pass.feed(main, recent.codeAt(number), records.recentRecord(number));
    }
    this.finishTurn(number === end ? revision + 1 : next);
  }

  /**
   * Processes changes that are only in the record store, in several turns, up to the oldest change in memory.
   */
  private async scanStore(epoch: number): Promise<void> {
    const { space, store } = this.dependencies;
    let next = this.pass.cursor;
    const { batches, end } = this.stored.from(next);
    const gaps = new RevisionGaps(next);
    // A compaction may come before the store opens its view, or between two batches of one revision.
    let { compactedRevision } = space;
    for await (const batch of batches) {
      if (!this.survivesWait(epoch, compactedRevision)) return;
      if (gaps.isIn(batch, space.compactedRevision)) await store.checkComplete?.();
      if (!this.survivesWait(epoch, compactedRevision)) return;
      for (const [key, record] of batch) {
        const main = mainOfRevisionKey(key);
        if (this.pass.isTurnOver(this.pace.part)) {
          const isInRevision = main < next;
          const canContinue = isInRevision ? this.pause(epoch) : this.sendAll(next, epoch);
          if (!(await canContinue)) return;
        }
        // The change belongs to the current revision, or is the first of a later one.
        next = main + 1;
        // Count it twice, because its write has shrunk the cache by the same amount. Watchers that
        // often lag this far then read from memory.
        space.records.budget.earn(2 * record.length);
        this.pass.countStored(record.length);
        this.pass.feed(main, codeOfRevisionKey(key), record);
      }
      compactedRevision = space.compactedRevision;
    }
    if (!this.survivesWait(epoch, compactedRevision)) return;
    if (gaps.isAtEnd(end, space.compactedRevision)) await store.checkComplete?.();
    if (this.epoch === epoch) this.finishTurn(end);
  }

  /** Lets other work run in the middle of a revision. Returns whether the scan can continue. */
  private async pause(epoch: number): Promise<boolean> {
    const { space } = this.dependencies;
    const { compactedRevision } = space;
    this.pass.renewTurn();
    await this.nextTurn();
    return this.survivesWait(epoch, compactedRevision);
  }

  /** Call it after a wait, with the compacted revision from before. Ends a pass that a compaction has overtaken. */
  private survivesWait(epoch: number, compactedRevision: number): boolean {
    if (this.epoch !== epoch) return false;
    if (!this.isOvertaken(compactedRevision)) return true;
    this.startAgain();
    return false;
  }

  /** Sends all events below `next`, in one or more turns. Returns whether the scan can continue. */
  private async sendAll(next: number, epoch: number): Promise<boolean> {
    this.finishTurn(next);
    await this.nextTurn();
    while (this.epoch === epoch && this.pass.hasUnsent) {
      this.pass.sendCollected();
      await this.nextTurn();
    }
    return this.epoch === epoch && this.canContinue(next);
  }

  /** Whether the scan can continue at `next` after other work has run. */
  private canContinue(next: number): boolean {
    if (this.pass.cursor < this.dependencies.space.compactedRevision) return false;
    // Without watchers, the next pass can start elsewhere.
    if (this.pass.group.size === 0) return false;
    this.prepareTurn();
    return this.pass.group.size > 0 && this.pass.cursor === next;
  }

  /** Ends a turn at the end of a revision: everything below `next` has been fed. */
  private finishTurn(next: number): void {
    this.failures = 0;
    this.pass.finishTurn(next);
  }

  private nextTurn(): Promise<void> {
    const watchers = this.pass.group.size + this.arriving.size + this.later.size;
    return this.pace.nextTurn({ readRevisions: this.pass.readRevisions, watchers });
  }
}
