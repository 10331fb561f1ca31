import { errorText } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import { knob, relate } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import type { KeySpace } from '../key-space.js';
import { readRecordKey } from '../record.js';
import { FETCH_COST } from '../slice.js';
import { ChangeEvent } from './change-events.js';
import type { Watcher } from './watcher.js';
import { WatcherGroup } from './watcher-group.js';

/** When a response has this many bytes of events, no further revision is added to it. */
export const MAX_BATCH_BYTES = knob('pass.MAX_BATCH_BYTES', 1 << 20, [1, 200]);
const WORK_PER_RECORD = 1;
const WORK_PER_EVENT = 0.25;
/** Limits a turn to reading about a megabyte from the store, including records that nobody watches. */
const WORK_PER_STORED_BYTE = 1 / 256;
/**
 * Bytes of events collected per turn before they are sent. Twice this value makes 5,000 watchers a sixth
 * faster, but raises p99.9 of the event loop's delay from 16 to 20 ms (measured with 1,000 watchers).
 */
const MAX_TURN_BYTES = knob('pass.MAX_TURN_BYTES', 512 << 10, [1, 200]);
/** Responses and events sent per turn: some milliseconds. */
const RESPONSES_PER_TURN = knob('pass.RESPONSES_PER_TURN', 2048, [1, 2]);
const EVENTS_PER_TURN = knob('pass.EVENTS_PER_TURN', 50_000, [1, 5]);
/**
 * A watcher ends if one response would need more events than this. Each different event takes 100 bytes of V8's heap,
 * whatever its size.
 */
export const MAX_WATCHER_EVENTS = 2_000_000;
/**
 * Limits for all watchers of a pass together. One revision can have 100,000 events for each of thousands of watchers,
 * 8 bytes each. Beyond these limits, or `maxRevisionBytes`, some watchers wait for the next pass.
 */
const MAX_GATHERED_EVENTS = knob('pass.MAX_GATHERED_EVENTS', MAX_WATCHER_EVENTS, [2, 20]);
const MAX_GATHERED_BYTES = knob('pass.MAX_GATHERED_BYTES', Number.POSITIVE_INFINITY, [50, 1000]);
/**
 * Limit of the events collected for several watchers of one stream. They are all sent at once, and wait in memory if
 * the client is slow.
 */
const MAX_STREAM_BYTES = knob('pass.MAX_STREAM_BYTES', 16 << 20, [1, 200]);

relate(
  'a pass gathers no more events than one watcher may',
  () => MAX_GATHERED_EVENTS.value <= MAX_WATCHER_EVENTS,
);
relate('an empty response is not full', () => MAX_BATCH_BYTES.value >= 1);
relate(
  'each turn of a pass reads a change or sends a response',
  () => Math.min(MAX_TURN_BYTES.value, RESPONSES_PER_TURN.value, EVENTS_PER_TURN.value) >= 1,
);

export interface PassOptions {
  /** Work per turn, in changes. */
  sliceWork: number;
  /** Maximum number of revisions in one response (etcd: 1000). */
  maxBatchRevisions: number;
  /** Like {@link MAX_WATCHER_EVENTS}, in bytes; see `MvccOptions.watchRevisionBytes`. */
  maxRevisionBytes: number;
}

export interface PassDependencies {
  readonly space: KeySpace;
  readonly logger: Logger;
  /** Called with a watcher for whose events this pass has no memory left. */
  readonly onPostponed: (watcher: Watcher) => void;
  /** Called with a watcher whose events cannot be sent. */
  readonly onFailed: (watcher: Watcher) => void;
}

/**
 * The watchers that catch up together. It is fed changes in order, collects each watcher's events,
 * and sends them in responses of whole revisions.
 */
export class Pass {
  readonly group = new WatcherGroup();
  /** Every watcher's events below this revision are sent, or wait in its batch to be sent. */
  cursor = 0;
  /** The newest revision of which changes have been fed, perhaps not all. */
  reached = 0;
  /** How far the cursor has moved by reading, in all passes. */
  readRevisions = 0;
  readonly #options: PassOptions;
  readonly #dependencies: PassDependencies;
  /** The watchers of the current event; empty between two changes, unless feeding one threw. */
  readonly #matches: Watcher[] = [];
  /** Has every watcher whose batch is not empty. */
  #pending: Watcher[] = [];
  #gatheredEvents = 0;
  /** Size of the collected events. Each counts once, because watchers share it. */
  #gatheredBytes = 0;
  /** Size of the records that were read for the collected events, and for those before them. */
  #readBytes = 0;
  #lastReadBytes = 0;
  #work = 0;
  #turnBytes = 0;

  constructor(options: PassOptions, dependencies: PassDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Whether collected events wait for {@link sendCollected}. */
  get hasUnsent(): boolean {
    return this.#pending.length > 0;
  }

  /** After {@link feed} has thrown: the watchers that wanted that change. */
  takeReceivers(): Watcher[] {
    return this.#matches.splice(0).filter(({ nextRevision }) => nextRevision <= this.reached);
  }

  /** Removes all watchers from the pass and records how far each of them has come. */
  end(): Watcher[] {
    const watchers = [...this.group];
    for (const watcher of watchers) {
      const { batch } = watcher;
      const revision = batch.isEmpty ? this.cursor : batch.firstRevision;
      batch.clear();
      this.leave(watcher, revision);
    }
    for (const { owner } of this.#pending) owner.gatheredBytes = 0;
    this.#pending = [];
    this.#beginCollection();
    this.renewTurn();
    return watchers;
  }

  /** Removes a watcher from the pass; it has received everything below `revision`. */
  leave(watcher: Watcher, revision: number): void {
    if (!this.group.remove(watcher)) return;
    watcher.nextRevision = Math.max(watcher.nextRevision, revision);
  }

  /**
   * Moves the cursor to the first revision that a watcher can take now. Watchers whose streams are full leave, so that
   * nothing is read for them. Call it between two revisions, when nothing is unsent.
   */
  skipUnneeded(): void {
    let first = Number.POSITIVE_INFINITY;
    for (const watcher of this.group) {
      if (watcher.owner.isPaused) this.leave(watcher, this.cursor);
      else if (watcher.nextRevision <= this.cursor) return;
      else first = Math.min(first, watcher.nextRevision);
    }
    if (this.group.size > 0) this.cursor = first;
  }

  /** Counts a record that was read from the store. */
  countStored(sizeBytes: number): void {
    this.#work += sizeBytes * WORK_PER_STORED_BYTE;
  }

  /** Whether `part` of a turn's work is done. */
  isTurnOver(part: number): boolean {
    return (
      this.#work >= this.#options.sliceWork * part || this.#turnBytes >= MAX_TURN_BYTES.value * part
    );
  }

  renewTurn(): void {
    this.#work = 0;
    this.#turnBytes = 0;
  }

  /** Adds the event of a change to all watchers that want it. */
  feed(main: number, code: number, record: Buffer): void {
    const matches = this.#matches;
    this.reached = main;
    const key = readRecordKey(record);
    this.group.collect(key, matches);
    this.#readBytes += record.length;
    this.#work += WORK_PER_RECORD + matches.length * WORK_PER_EVENT;
    if (matches.length === 0) return;
    const { space } = this.#dependencies;
    const { fetches } = space.records;
    const event = new ChangeEvent(space, { key, main, code, record }, undefined, 0);
    for (const watcher of matches) {
      if (watcher.wants(main, code)) this.#gather(watcher, main, event);
    }
    this.#gatheredBytes += event.sizeBytes;
    // The old values that some watchers want may be on disk.
    this.#work += (space.records.fetches - fetches) * FETCH_COST;
    matches.length = 0;
  }

  #gather(watcher: Watcher, main: number, event: ChangeEvent): void {
    // The sink of an earlier watcher may have cancelled it.
    if (watcher.state !== 'unsynced') return;
    const { batch } = watcher;
    const mustBeSent = batch.lastRevision !== main && this.#isFull(batch);
    if (mustBeSent && !watcher.owner.isPaused) this.#deliver(watcher);
    if (watcher.owner.isPaused) {
      this.#drop(watcher, main);
      return;
    }
    // The watcher's own sink may have cancelled it too.
    if (watcher.state !== 'unsynced') return;
    if (
      batch.events.length >= MAX_WATCHER_EVENTS ||
      batch.sizeBytes >= this.#options.maxRevisionBytes
    ) {
      this.#drop(watcher, main);
      this.#fail(watcher, 'a revision has more events than fit into memory');
      return;
    }
    const isAlone = batch.events.length === this.#gatheredEvents;
    if ((!isAlone && this.#hasGatheredTooMuch) || this.#overfillsStream(watcher)) {
      this.#drop(watcher, main);
      this.#dependencies.onPostponed(watcher);
      return;
    }
    this.#gatheredEvents++;
    const bytes = event.encoded(watcher.prevKv);
    if (batch.isEmpty) this.#pending.push(watcher);
    batch.add(main, bytes);
    watcher.owner.gatheredBytes += bytes.length;
    this.#turnBytes += bytes.length;
  }

  /**
   * Whether the watcher's stream has collected too much. Everything collected for a stream is sent, even if the stream
   * fills meanwhile: otherwise a large revision would be read again for every few watchers. To bound that memory, a
   * stream's watchers together may collect only about as much as is read for them.
   */
  #overfillsStream({ owner, batch }: Watcher): boolean {
    if (owner.gatheredBytes <= MAX_TURN_BYTES.value || owner.gatheredBytes === batch.sizeBytes)
      return false;
    const readBytes = Math.max(this.#readBytes, this.#lastReadBytes, this.#gatheredBytes);
    return owner.gatheredBytes > Math.min(readBytes + MAX_TURN_BYTES.value, MAX_STREAM_BYTES.value);
  }

  get #hasGatheredTooMuch(): boolean {
    const limitBytes = Math.min(MAX_GATHERED_BYTES.value, this.#options.maxRevisionBytes);
    return this.#gatheredEvents >= MAX_GATHERED_EVENTS.value || this.#gatheredBytes >= limitBytes;
  }

  /** Discards the collected events. They will be collected again later, unless the watcher ends. */
  #drop(watcher: Watcher, main: number): void {
    const { batch } = watcher;
    const revision = batch.isEmpty ? main : batch.firstRevision;
    this.#gatheredEvents -= batch.events.length;
    watcher.owner.gatheredBytes -= batch.sizeBytes;
    batch.clear();
    this.leave(watcher, revision);
  }

  #deliver(watcher: Watcher): void {
    const { batch } = watcher;
    const { events, sizeBytes, lastRevision } = batch;
    this.#gatheredEvents -= events.length;
    batch.clear();
    watcher.nextRevision = lastRevision + 1;
    try {
      watcher.send(this.#dependencies.space.revision, events, sizeBytes);
    } catch (error) {
      this.#fail(watcher, errorText(error));
    }
  }

  /** Ends one watcher that would miss events. The others go on. */
  #fail(watcher: Watcher, reason: string): void {
    const { logger, onFailed } = this.#dependencies;
    logger.error('cannot send past events to a watcher', { error: reason });
    this.group.remove(watcher);
    // The failure may have closed its stream.
    if (watcher.state === 'unsynced') onFailed(watcher);
  }

  /** Ends a turn at the end of a revision: everything below `next` has been processed. */
  finishTurn(next: number): void {
    invariant(next >= this.cursor, 'a pass only moves forward', next, this.cursor);
    this.readRevisions += next - this.cursor;
    this.cursor = next;
    this.reached = next - 1;
    this.renewTurn();
    this.sendCollected();
  }

  /** Sends the collected events. If there are very many, the rest is sent in later turns. */
  sendCollected(): void {
    const pending = this.#pending;
    let responses = 0;
    let events = 0;
    for (const watcher of pending) {
      if (responses === RESPONSES_PER_TURN.value || events >= EVENTS_PER_TURN.value) break;
      responses++;
      const { batch } = watcher;
      watcher.owner.gatheredBytes = 0;
      if (batch.isEmpty) continue;
      if (watcher.state !== 'unsynced') batch.clear();
      else {
        events += batch.events.length;
        this.#deliver(watcher);
      }
    }
    this.#pending = responses === pending.length ? [] : pending.slice(responses);
    if (this.#pending.length === 0) this.#beginCollection();
  }

  #beginCollection(): void {
    this.#gatheredEvents = 0;
    this.#gatheredBytes = 0;
    this.#lastReadBytes = this.#readBytes;
    this.#readBytes = 0;
  }

  #isFull(batch: { revisions: number; sizeBytes: number }): boolean {
    return (
      batch.revisions >= this.#options.maxBatchRevisions || batch.sizeBytes >= MAX_BATCH_BYTES.value
    );
  }
}
