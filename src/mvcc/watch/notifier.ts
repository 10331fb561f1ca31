import { type Clock, nextTurn } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { knob, relate } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import type { ChangeList, KeyChange } from '../key-change.js';
import { type KeySpan, overlaps } from '../key-range.js';
import type { KeySpace } from '../key-space.js';
import { FETCH_COST } from '../slice.js';
import { ChangeEvent } from './change-events.js';
import type { Watcher } from './watcher.js';
import type { WatcherGroup } from './watcher-group.js';

/** Watchers and changes processed per turn of the event loop: some milliseconds. */
const WORK_PER_TURN = knob('notifier.WORK_PER_TURN', 2048, [1, 2, 5]);
/**
 * A turn may do {@link WORK_PER_TURN} for each waiting revision, up to this many revisions. So queued revisions are
 * sent as fast as if each had been sent at once.
 */
const MAX_REVISIONS_AT_WORK = knob('notifier.MAX_REVISIONS_AT_WORK', 16, [1, 2]);
/**
 * When this many changes wait to be sent, writers wait until the queue is empty. Otherwise writers that are faster than
 * the watchers would keep the queue full, and every event would be late.
 */
const DRAIN_AT_CHANGES = knob('notifier.DRAIN_AT_CHANGES', 256, [1, 4]);
/**
 * Writers wait for an empty queue for at most this many turns: some tenths of a second. Without this limit, writes
 * would time out when a key has tens of thousands of watchers.
 */
const MAX_DRAIN_TURNS = knob('notifier.MAX_DRAIN_TURNS', 48, [0, 3]);
/** After {@link MAX_DRAIN_TURNS}, writers wait only while this many changes are queued. */
const MAX_WAITING_CHANGES = knob('notifier.MAX_WAITING_CHANGES', 10_000, [1, 4]);

/**
 * Limit of events collected for the watchers of one transaction. If thousands of watchers saw a deletion of
 * 100,000 keys, the events would take gigabytes, and writers would wait. Watchers beyond the limit catch up
 * later.
 */
const MAX_GATHERED_EVENTS = knob('notifier.MAX_GATHERED_EVENTS', 100_000, [1, 3, 8]);
/** Limit of their size. With old values, the events of a deletion can be as large as the store. */
const MAX_GATHERED_BYTES = knob('notifier.MAX_GATHERED_BYTES', 64 << 20, [1, 100]);
/** Limit of old values read from disk for them, which takes a tenth of a second. */
const MAX_FETCHES = knob('notifier.MAX_FETCHES', 2000, [1, 2]);

relate('a turn notifies a watcher', () => WORK_PER_TURN.value * MAX_REVISIONS_AT_WORK.value >= 1);
relate(
  'writers go on when no change waits for watchers',
  () => Math.min(DRAIN_AT_CHANGES.value, MAX_WAITING_CHANGES.value) >= 1,
);

export interface NotifierDependencies {
  readonly space: KeySpace;
  readonly synced: WatcherGroup;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called with a watcher that must catch up from this revision on. */
  readonly fellBehind: (watcher: Watcher, revision: number) => void;
  /** Called with a watcher to which events cannot be sent. */
  readonly failed: (watcher: Watcher) => void;
  /** Called when the last waiting revision has been sent. */
  readonly drained: () => void;
}

/** What a transaction has changed. */
export interface RevisionChanges {
  readonly revision: number;
  /** Undefined if there are too many to be listed. */
  readonly listedChanges: ChangeList | undefined;
  /** The changed keys are in this span; known only if they are not listed. */
  readonly changedSpan: KeySpan | undefined;
}

/** The change of a list that has just one. */
function onlyOf(changes: ChangeList | undefined): KeyChange | undefined {
  if (changes?.length !== 1) return undefined;
  const [change] = changes;
  return change;
}

/**
 * Sends the changes of a transaction to all watchers that are up to date, usually at once. With thousands of
 * watchers or changes this takes several turns. Later changes wait meanwhile, so that each watcher gets its
 * events in order.
 */
export class Notifier {
  readonly #dependencies: NotifierDependencies;
  /** The revisions that are being sent or wait for it. */
  #waiting: RevisionChanges[] = [];
  #waitingChanges = 0;
  /** For how many turns writers have waited since the queue was last empty. */
  #drainTurns = 0;
  /** The revision that {@link notify} is sending synchronously. A sink may call into the hub meanwhile. */
  #immediateRevision: number | undefined;
  #workLeft = 0;
  #gatheredEvents = 0;
  #gatheredBytes = 0;
  #fetches = 0;
  #backlogWaiters: (() => void)[] = [];
  /** Incremented by {@link clear}, which ends the work in progress. */
  #epoch = 0;

  constructor(dependencies: NotifierDependencies) {
    this.#dependencies = dependencies;
  }

  /** The first revision that some watchers have not received yet; undefined if there is none. */
  get unsentRevision(): number | undefined {
    return this.#immediateRevision ?? this.#waiting[0]?.revision;
  }

  /** A promise if so many changes are waiting that no more should be made until it resolves. */
  get backpressure(): Promise<void> | undefined {
    const limit = this.#isDraining ? DRAIN_AT_CHANGES : MAX_WAITING_CHANGES;
    if (this.#waitingChanges < Math.min(limit.value, MAX_WAITING_CHANGES.value)) return undefined;
    return new Promise((resolve) => this.#backlogWaiters.push(resolve));
  }

  get #isDraining(): boolean {
    return this.#drainTurns < MAX_DRAIN_TURNS.value;
  }

  notify(changes: RevisionChanges): void {
    if (this.#waiting.length > 0) {
      this.#enqueue(changes);
      return;
    }
    if (this.#dependencies.synced.size === 0) return;
    this.#immediateRevision = changes.revision;
    try {
      this.#sendFirstTurn(changes);
    } finally {
      this.#immediateRevision = undefined;
    }
  }

  #sendFirstTurn({ revision, listedChanges, changedSpan }: RevisionChanges): void {
    const { synced } = this.#dependencies;
    const first = onlyOf(listedChanges);
    if (first !== undefined) {
      const matches: Watcher[] = [];
      synced.collect(first.key, matches);
      if (matches.length === 0) return;
      if (matches.length <= WORK_PER_TURN.value) {
        this.#sendEvent(revision, this.#eventOf(first), matches);
        return;
      }
    }
    this.#workLeft = WORK_PER_TURN.value;
    // A copy, because the transaction itself may be large.
    const changes = { revision, listedChanges, changedSpan };
    const steps = this.#stepsOf(changes);
    if (steps.next().done === true) return;
    this.#enqueue(changes);
    void this.#sendRest(steps, this.#epoch);
  }

  /** Removes all waiting changes. Read {@link unsentRevision} first to know where they start. */
  clear(): void {
    this.#epoch++;
    this.#waiting = [];
    this.#waitingChanges = 0;
    this.#drainTurns = 0;
    this.#release();
  }

  #enqueue({ revision, listedChanges, changedSpan }: RevisionChanges): void {
    // A copy, because the transaction itself may be large.
    this.#waiting.push({ revision, listedChanges, changedSpan });
    this.#waitingChanges += listedChanges?.length ?? 1;
  }

  #release(): void {
    const waiting = this.#backlogWaiters;
    this.#backlogWaiters = [];
    for (const resolve of waiting) resolve();
  }

  async #sendRest(begun: Generator<void, void>, epoch: number): Promise<void> {
    const { clock, drained } = this.#dependencies;
    const steps = this.#stepsOfQueue(begun);
    do {
      if (this.#backlogWaiters.length > 0) this.#drainTurns++;
      if (!this.#isDraining && this.#waitingChanges < MAX_WAITING_CHANGES.value) this.#release();
      await nextTurn(clock);
      if (this.#epoch !== epoch) return;
      const revisions = Math.min(this.#waiting.length, MAX_REVISIONS_AT_WORK.value);
      this.#workLeft = revisions * WORK_PER_TURN.value;
    } while (steps.next().done !== true);
    this.#drainTurns = 0;
    this.#release();
    drained();
  }

  *#stepsOfQueue(begun: Generator<void, void>): Generator<void, void> {
    for (let steps = begun; ;) {
      yield* steps;
      this.#waitingChanges -= this.#waiting.shift()?.listedChanges?.length ?? 1;
      const [next] = this.#waiting;
      if (next === undefined) return;
      if (this.#takeWork()) yield;
      steps = this.#stepsOf(next);
    }
  }

  *#stepsOf({ revision, listedChanges, changedSpan }: RevisionChanges): Generator<void, void> {
    try {
      const first = onlyOf(listedChanges);
      if (listedChanges === undefined) yield* this.#leaveBehind(revision, changedSpan);
      else if (first !== undefined) yield* this.#sendEventInTurns(revision, first);
      else yield* this.#sendBatches(revision, listedChanges);
    } catch (error) {
      const { logger } = this.#dependencies;
      logger.error('cannot send a change to watchers', { error: errorText(error) });
      // Make the watchers that were not reached catch up, or they would miss this revision.
      yield* this.#leaveBehind(revision, undefined);
    }
  }

  /**
   * The changes of a revision are not listed, so watchers have to read them from the store. That may take minutes, so it
   * must not concern those of other keys.
   */
  *#leaveBehind(revision: number, span: KeySpan | undefined): Generator<void, void> {
    const { synced, fellBehind } = this.#dependencies;
    for (const watcher of synced) {
      if (this.#takeWork()) yield;
      // Between two turns, the watcher may have been cancelled, been created, or caught up. It may also start at a
      // later revision.
      if (watcher.state !== 'synced' || watcher.nextRevision > revision) continue;
      if (span !== undefined && !overlaps(watcher.range, span)) continue;
      watcher.batch.clear();
      fellBehind(watcher, revision);
    }
  }

  /** Sends one change, perhaps to more watchers than one turn allows. */
  *#sendEventInTurns(revision: number, change: KeyChange): Generator<void, void> {
    const watchers: Watcher[] = [];
    this.#dependencies.synced.collect(change.key, watchers);
    const event = this.#eventOf(change);
    for (let at = 0; at < watchers.length;) {
      if (this.#workLeft <= 0) yield;
      const some = watchers.slice(at, at + this.#workLeft);
      at += some.length;
      this.#workLeft -= some.length;
      this.#sendEvent(revision, event, some);
    }
  }

  /** The usual case: sends the same single event to each of the watchers. */
  #sendEvent(revision: number, event: ChangeEvent, watchers: readonly Watcher[]): void {
    for (const watcher of watchers) {
      if (watcher.state !== 'synced' || !watcher.wants(revision, event.code)) continue;
      if (watcher.owner.isPaused || !event.isReadable(watcher.prevKv)) {
        this.#dependencies.fellBehind(watcher, revision);
        continue;
      }
      // Then, if the store is replaced before all watchers are notified, this one does not get the event
      // twice.
      watcher.nextRevision = revision + 1;
      try {
        const events = event.asList(watcher.prevKv);
        watcher.send(revision, events, (events[0] as Buffer).length);
      } catch (error) {
        this.#fail(watcher, error);
      }
    }
  }

  /** Ends one watcher, so that what went wrong with it does not cost the others their events. */
  #fail(watcher: Watcher, error: unknown): void {
    const { logger, failed } = this.#dependencies;
    logger.error('cannot send events to a watcher', { error: errorText(error) });
    watcher.batch.clear();
    if (watcher.state === 'synced') failed(watcher);
  }

  /** Collects the events of each watcher and sends them as one response; yields at the end of a turn. */
  *#sendBatches(revision: number, changes: ChangeList): Generator<void, void> {
    const { records } = this.#dependencies.space;
    const touched: Watcher[] = [];
    this.#gatheredEvents = 0;
    this.#gatheredBytes = 0;
    this.#fetches = 0;
    for (const change of changes) {
      const matches: Watcher[] = [];
      this.#dependencies.synced.collect(change.key, matches);
      if (this.#takeWork()) yield;
      if (matches.length === 0) continue;
      const event = this.#eventOf(change);
      for (const watcher of matches) {
        if (this.#takeWork()) yield;
        const fetchesBefore = records.fetches;
        try {
          this.#gather(watcher, revision, change.code, event, touched);
        } catch (error) {
          this.#fail(watcher, error);
        }
        const fetches = records.fetches - fetchesBefore;
        this.#fetches += fetches;
        this.#workLeft -= fetches * FETCH_COST;
      }
      this.#gatheredBytes += event.sizeBytes;
    }
    for (const watcher of touched) {
      if (this.#takeWork()) yield;
      // Earlier responses may have closed this watcher's stream. If the watcher has fallen behind and is
      // catching up, its batch contains events of that process.
      if (watcher.state !== 'synced') continue;
      const { events, sizeBytes } = watcher.batch;
      watcher.batch.clear();
      if (events.length === 0) continue;
      if (watcher.owner.isPaused) this.#dependencies.fellBehind(watcher, revision);
      else {
        watcher.nextRevision = revision + 1;
        try {
          watcher.send(revision, events, sizeBytes);
        } catch (error) {
          this.#fail(watcher, error);
        }
      }
    }
  }

  #gather(
    watcher: Watcher,
    revision: number,
    code: number,
    event: ChangeEvent,
    touched: Watcher[],
  ): void {
    if (watcher.state !== 'synced' || !watcher.wants(revision, code)) return;
    if (watcher.owner.isPaused || this.#isBatchFull || !event.isReadable(watcher.prevKv)) {
      watcher.batch.clear();
      this.#dependencies.fellBehind(watcher, revision);
      return;
    }
    this.#gatheredEvents++;
    if (watcher.batch.isEmpty) touched.push(watcher);
    watcher.batch.add(revision, event.encoded(watcher.prevKv));
  }

  get #isBatchFull(): boolean {
    return (
      this.#gatheredEvents >= MAX_GATHERED_EVENTS.value ||
      this.#gatheredBytes >= MAX_GATHERED_BYTES.value ||
      this.#fetches >= MAX_FETCHES.value
    );
  }

  /** Returns true if the turn is over. */
  #takeWork(): boolean {
    return this.#workLeft-- <= 0;
  }

  #eventOf(change: KeyChange): ChangeEvent {
    return new ChangeEvent(this.#dependencies.space, change, change.entry, change.previousAddress);
  }
}
