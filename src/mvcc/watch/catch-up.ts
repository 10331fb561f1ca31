import { type Clock, sleep } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { Bucket } from '../../storage/backend/index.js';
import type { KeySpace } from '../key-space.js';
import { readRecordKey } from '../record.js';
import { codeOfRevisionKey, encodeMainRevision, mainOfRevisionKey } from '../revision-key.js';
import { FETCH_COST } from '../slice.js';
import type { RecordScanRange, RecordStore } from '../types.js';
import { CatchUpPace } from './catch-up-pace.js';
import { ChangeEvent } from './change-events.js';
import type { Watcher } from './watcher.js';
import { WatcherGroup } from './watcher-group.js';

/** When a response has this many bytes of events, no further revision is added to it. */
const MAX_BATCH_BYTES = 1 << 20;
const WORK_PER_RECORD = 1;
const WORK_PER_EVENT = 0.25;
/**
 * Bytes of events collected per turn before they are sent. Twice this value makes 5,000 watchers a sixth
 * faster, but raises p99.9 of the event loop's delay from 16 to 20 ms (measured with 1,000 watchers).
 */
const MAX_TURN_BYTES = 512 << 10;
/** The cost of moving a watcher between groups. */
const WORK_PER_WATCHER = 8;
/** Responses and events sent per turn: some milliseconds. */
const RESPONSES_PER_TURN = 2048;
const EVENTS_PER_TURN = 50_000;
/**
 * Limit of events collected for all watchers of a pass. One revision can have 100,000 events for each of thousands
 * of watchers, 8 bytes each. And each different event takes 100 bytes of V8's heap, whatever its size. Beyond the
 * limit, some watchers wait for the next pass; a watcher that needs more than that alone ends.
 */
const MAX_GATHERED_EVENTS = 2_000_000;
/**
 * Delay before a failed read is retried, and the number of retries. After that, the affected watchers are
 * ended.
 */
const RETRY_MS = 500;
const MAX_FAILURES = 10;

export interface CatchUpOptions {
  /** Work per turn, in changes. */
  sliceWork: number;
  /** Maximum number of revisions in one response (etcd: 1000). */
  maxBatchRevisions: number;
  /** Like {@link MAX_GATHERED_EVENTS}, in bytes; see `MvccOptions.watchRevisionBytes`. */
  maxRevisionBytes: number;
}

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
 * Brings lagging watchers up to date, all of them in one pass over the changes. The pass starts at the
 * smallest revision that one of them needs; others join when the pass reaches their next revision. Watchers
 * that arrive later and need earlier revisions wait for the next pass. Changes are read from memory if
 * possible, otherwise from the record store.
 *
 * Between two turns, every watcher of the pass has received all its events below the cursor. A revision with
 * very many changes takes several turns; none of its events are sent, and no watcher joins the pass, until
 * all of them are collected.
 */
export class CatchUp {
  private readonly options: CatchUpOptions;
  private readonly dependencies: CatchUpDependencies;
  private readonly watchersPerTurn: number;
  private readonly pace: CatchUpPace;
  /** Watchers of the pass. */
  private readonly group = new WatcherGroup();
  /** New watchers. They will join this pass or the next one. */
  private arriving = new Set<Watcher>();
  /** Watchers that need revisions before the cursor: they wait for the next pass. */
  private later = new Set<Watcher>();
  /** All changes below this revision have been sent. */
  private cursor = 0;
  /** The newest revision of which changes have been read, perhaps not all. */
  private reached = 0;
  /** Where to continue in a revision with more changes than one turn allows. */
  private middle: Middle | undefined;
  private gatheredEvents = 0;
  /** Size of the collected events. Each counts once, because watchers share it. */
  private gatheredBytes = 0;
  private isRunning = false;
  /** Number of failed reads since the cursor last moved. */
  private failures = 0;
  /** Incremented by {@link clear}, which ends the current pass. */
  private epoch = 0;

  /** The watchers of the current event. */
  private readonly matches: Watcher[] = [];
  private pending: Watcher[] = [];
  private work = 0;
  private turnBytes = 0;

  constructor(options: CatchUpOptions, dependencies: CatchUpDependencies) {
    this.options = options;
    this.watchersPerTurn = Math.max(1, options.sliceWork / WORK_PER_WATCHER);
    this.dependencies = dependencies;
    this.pace = new CatchUpPace({ clock: dependencies.clock, store: dependencies.space });
  }

  /**
   * Adds a lagging watcher, whose stream must not be paused. Does nothing if it was already added. Nothing is
   * sent in this turn.
   */
  add(watcher: Watcher): void {
    if (this.group.has(watcher) || this.later.has(watcher)) return;
    this.arriving.add(watcher);
    if (this.isRunning) return;
    this.isRunning = true;
    void this.run(this.epoch);
  }

  remove(watcher: Watcher): void {
    if (this.arriving.delete(watcher) || this.later.delete(watcher)) return;
    this.leave(watcher, this.cursor);
  }

  /** Ends the pass and removes all watchers; their next revisions are correct afterwards. */
  clear(): void {
    this.endPass();
    this.matches.length = 0;
    this.arriving.clear();
    this.later.clear();
    this.isRunning = false;
    this.epoch++;
  }

  /** Removes all watchers from the pass and records how far each of them has come. */
  private endPass(): Watcher[] {
    const watchers = [...this.group];
    for (const watcher of watchers) {
      const { batch } = watcher;
      const revision = batch.isEmpty ? this.cursor : batch.firstRevision;
      batch.clear();
      this.leave(watcher, revision);
    }
    this.pending = [];
    this.gatheredEvents = 0;
    this.gatheredBytes = 0;
    this.middle = undefined;
    this.renewTurn();
    return watchers;
  }

  /** Removes a watcher from the pass; it has received everything below `revision`. */
  private leave(watcher: Watcher, revision: number): void {
    if (!this.group.remove(watcher)) return;
    watcher.nextRevision = Math.max(watcher.nextRevision, revision);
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
      await sleep(clock, RETRY_MS);
    }
  }

  /** A read has failed, perhaps only temporarily. All watchers start again from where they are. */
  private async failed(epoch: number): Promise<void> {
    // If `feed` failed, `matches` still has the watchers of that event; only they need it.
    const { reached } = this;
    const receivers = this.matches.splice(0).filter(({ nextRevision }) => nextRevision <= reached);
    this.startAgain();
    if (++this.failures < MAX_FAILURES) return;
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
      if (await this.isReadableFrom(needed[middle] ?? 0)) high = middle;
      else low = middle + 1;
    }
    return needed[low] ?? Number.POSITIVE_INFINITY;
  }

  private async isReadableFrom(revision: number): Promise<boolean> {
    try {
      for await (const _batch of this.dependencies.store.scan(Bucket.key, this.rangeFrom(revision)))
        break;
      return true;
    } catch {
      return false;
    }
  }

  /** The changes from a revision on that are only in the record store. */
  private rangeFrom(revision: number): RecordScanRange {
    const { space } = this.dependencies;
    const end = Math.max(revision, Math.min(space.records.recent.completeFrom, space.revision + 1));
    return { gte: encodeMainRevision(revision), lt: encodeMainRevision(end), isChecked: true };
  }

  private async runPasses(epoch: number): Promise<void> {
    const { space } = this.dependencies;
    this.pace.begin();
    for (;;) {
      await this.nextTurn();
      if (this.epoch !== epoch) return;
      if (this.middle !== undefined) {
        this.continueRevision(this.middle);
        continue;
      }
      if (this.pending.length > 0) {
        this.sendCollected();
        continue;
      }
      if (!this.prepareTurn()) continue;
      if (this.group.size === 0) {
        if (this.arriving.size + this.later.size > 0) continue;
        return;
      }
      if (this.cursor > space.revision) this.releaseSynced();
      else if (space.records.recent.hasAllFrom(this.cursor)) this.scanRecent();
      else await this.scanStore(epoch);
      if (this.epoch !== epoch) return;
      if (this.cursor > space.revision && this.pending.length === 0) this.releaseSynced();
    }
  }

  /**
   * Adds new watchers to the pass. Returns false if more of them must be processed before the pass can
   * continue.
   */
  private prepareTurn(): boolean {
    if (this.group.size === 0) this.beginPass();
    let taken = 0;
    for (const watcher of this.arriving) {
      if (taken++ >= this.watchersPerTurn) return false;
      this.arriving.delete(watcher);
      if (this.isCompacted(watcher, watcher.nextRevision)) continue;
      if (watcher.nextRevision >= this.cursor) this.group.add(watcher);
      else this.later.add(watcher);
    }
    if (this.cursor < this.dependencies.space.compactedRevision) this.skipCompacted();
    return true;
  }

  private beginPass(): void {
    if (this.later.size > 0) {
      for (const watcher of this.arriving) this.later.add(watcher);
      this.arriving = this.later;
      this.later = new Set();
    }
    let first = Number.POSITIVE_INFINITY;
    for (const watcher of this.arriving) first = Math.min(first, watcher.nextRevision);
    if (first !== Number.POSITIVE_INFINITY) {
      this.cursor = Math.max(first, this.dependencies.space.compactedRevision);
    }
  }

  private isCompacted(watcher: Watcher, nextRevision: number): boolean {
    if (nextRevision >= this.dependencies.space.compactedRevision) return false;
    watcher.nextRevision = nextRevision;
    this.dependencies.onCompacted(watcher);
    return true;
  }

  /** A compaction has passed the cursor. Notifies the watchers that need removed revisions. */
  private skipCompacted(): void {
    for (const watcher of [...this.group]) {
      const next = Math.max(watcher.nextRevision, this.cursor);
      if (next >= this.dependencies.space.compactedRevision) continue;
      this.group.remove(watcher);
      this.isCompacted(watcher, next);
    }
    this.cursor = this.dependencies.space.compactedRevision;
  }

  /** Releases watchers that are up to date. Must run in the same step as the scan that has completed them. */
  private releaseSynced(): void {
    let released = 0;
    for (const watcher of this.group) {
      if (released++ >= this.watchersPerTurn) return;
      this.leave(watcher, this.cursor);
      this.dependencies.onSynced(watcher);
    }
  }

  /** Processes changes in memory for one turn, starting at the beginning of a revision. */
  private scanRecent(): void {
    const { recent } = this.dependencies.space.records;
    this.scanFrom(recent.lowerBound(this.cursor, 0), this.cursor);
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
    return space.compactedRevision !== compactedRevision && space.compactedRevision >= this.cursor;
  }

  /** All watchers start a new pass from where they are. */
  private startAgain(): void {
    for (const watcher of this.endPass()) this.arriving.add(watcher);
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
      if (this.isTurnOver()) {
        if (main >= next) break;
        this.middle = { changeNumber: number, next, compactedRevision };
        this.renewTurn();
        return;
      }
      next = main + 1;
      this.feed(main, recent.codeAt(number), records.recentRecord(number));
    }
    this.finishTurn(number === end ? revision + 1 : next);
  }

  /**
   * Processes changes that are only in the record store, in several turns, up to the oldest change in memory.
   */
  private async scanStore(epoch: number): Promise<void> {
    const { space, store } = this.dependencies;
    const end = Math.min(space.records.recent.completeFrom, space.revision + 1);
    let next = this.cursor;
    for await (const batch of store.scan(Bucket.key, this.rangeFrom(next))) {
      if (this.epoch !== epoch) return;
      for (const [key, record] of batch) {
        const main = mainOfRevisionKey(key);
        if (this.isTurnOver()) {
          const isInRevision = main < next;
          const canContinue = isInRevision ? this.pause(epoch) : this.sendAll(next, epoch);
          if (!(await canContinue)) return;
        }
        // The change belongs to the current revision, or is the first of a later one.
        next = main + 1;
        this.feed(main, codeOfRevisionKey(key), record);
      }
    }
    if (this.epoch === epoch) this.finishTurn(end);
  }

  /** Lets other work run in the middle of a revision. Returns whether the scan can continue. */
  private async pause(epoch: number): Promise<boolean> {
    const { space } = this.dependencies;
    const { compactedRevision } = space;
    this.renewTurn();
    await this.nextTurn();
    if (this.epoch !== epoch) return false;
    if (!this.isOvertaken(compactedRevision)) return true;
    this.startAgain();
    return false;
  }

  /** Sends all events below `next`, in one or more turns. Returns whether the scan can continue. */
  private async sendAll(next: number, epoch: number): Promise<boolean> {
    this.finishTurn(next);
    await this.nextTurn();
    while (this.epoch === epoch && this.pending.length > 0) {
      this.sendCollected();
      await this.nextTurn();
    }
    return this.epoch === epoch && this.canContinue();
  }

  /** Whether the scan can continue after other work has run. */
  private canContinue(): boolean {
    if (this.cursor < this.dependencies.space.compactedRevision) return false;
    // Without watchers, the next pass can start elsewhere.
    if (this.group.size === 0) return false;
    this.prepareTurn();
    return true;
  }

  private isTurnOver(): boolean {
    const { part } = this.pace;
    return this.work >= this.options.sliceWork * part || this.turnBytes >= MAX_TURN_BYTES * part;
  }

  private nextTurn(): Promise<void> {
    const watchers = this.group.size + this.arriving.size + this.later.size;
    return this.pace.nextTurn({ cursor: this.cursor, watchers });
  }

  private renewTurn(): void {
    this.work = 0;
    this.turnBytes = 0;
  }

  /** Adds the event of a change to all watchers that want it. */
  private feed(main: number, code: number, record: Buffer): void {
    const { matches } = this;
    this.reached = main;
    const key = readRecordKey(record);
    this.group.collect(key, matches);
    this.work += WORK_PER_RECORD + matches.length * WORK_PER_EVENT;
    if (matches.length === 0) return;
    const { space } = this.dependencies;
    const { fetches } = space.records;
    const event = new ChangeEvent(space, { key, main, code, record }, undefined, 0);
    for (const watcher of matches) {
      if (watcher.wants(main, code)) this.gather(watcher, main, event);
    }
    this.gatheredBytes += event.sizeBytes;
    // The old values that some watchers want may be on disk.
    this.work += (space.records.fetches - fetches) * FETCH_COST;
    matches.length = 0;
  }

  private gather(watcher: Watcher, main: number, event: ChangeEvent): void {
    const { batch } = watcher;
    const mustBeSent = batch.lastRevision !== main && this.isFull(batch);
    if (mustBeSent && !watcher.owner.isPaused) this.deliver(watcher);
    if (watcher.owner.isPaused) {
      this.drop(watcher, main);
      return;
    }
    // The previous responses may have closed its stream.
    if (watcher.state !== 'unsynced') return;
    if (this.isTooMuch(batch.events.length, batch.sizeBytes)) {
      this.drop(watcher, main);
      this.end(watcher, 'a revision has more events than fit into memory');
      return;
    }
    const isAlone = batch.events.length === this.gatheredEvents;
    if (!isAlone && this.isTooMuch(this.gatheredEvents, this.gatheredBytes)) {
      this.drop(watcher, main);
      this.later.add(watcher);
      return;
    }
    this.gatheredEvents++;
    const bytes = event.encoded(watcher.prevKv);
    if (batch.isEmpty) this.pending.push(watcher);
    batch.add(main, bytes);
    this.turnBytes += bytes.length;
  }

  private isTooMuch(events: number, sizeBytes: number): boolean {
    return events >= MAX_GATHERED_EVENTS || sizeBytes >= this.options.maxRevisionBytes;
  }

  /** Discards the collected events. They will be collected again later, unless the watcher ends. */
  private drop(watcher: Watcher, main: number): void {
    const { batch } = watcher;
    const revision = batch.isEmpty ? main : batch.firstRevision;
    this.gatheredEvents -= batch.events.length;
    batch.clear();
    this.leave(watcher, revision);
  }

  private deliver(watcher: Watcher): void {
    const { batch } = watcher;
    const { events, sizeBytes, lastRevision } = batch;
    this.gatheredEvents -= events.length;
    batch.clear();
    watcher.nextRevision = lastRevision + 1;
    try {
      watcher.send(this.dependencies.space.revision, events, sizeBytes);
    } catch (error) {
      this.end(watcher, errorText(error));
    }
  }

  /** Ends one watcher that would miss events. The others go on. */
  private end(watcher: Watcher, reason: string): void {
    const { logger, onFailed } = this.dependencies;
    logger.error('cannot send past events to a watcher', { error: reason });
    this.group.remove(watcher);
    // The failure may have closed its stream.
    if (watcher.state === 'unsynced') onFailed(watcher);
  }

  /** Ends a turn at the end of a revision: everything below `next` has been processed. */
  private finishTurn(next: number): void {
    this.cursor = next;
    this.reached = next - 1;
    this.renewTurn();
    this.failures = 0;
    this.sendCollected();
  }

  /** Sends the collected events. If there are very many, the rest is sent in later turns. */
  private sendCollected(): void {
    const { pending } = this;
    let responses = 0;
    let events = 0;
    for (const watcher of pending) {
      if (responses === RESPONSES_PER_TURN || events >= EVENTS_PER_TURN) break;
      responses++;
      const { batch } = watcher;
      if (batch.isEmpty) continue;
      if (watcher.state !== 'unsynced') batch.clear();
      else if (watcher.owner.isPaused) this.drop(watcher, this.cursor);
      else {
        events += batch.events.length;
        this.deliver(watcher);
      }
    }
    this.pending = responses === pending.length ? [] : pending.slice(responses);
    if (this.pending.length > 0) return;
    this.gatheredEvents = 0;
    this.gatheredBytes = 0;
  }

  private isFull(batch: { revisions: number; sizeBytes: number }): boolean {
    return batch.revisions >= this.options.maxBatchRevisions || batch.sizeBytes >= MAX_BATCH_BYTES;
  }
}
