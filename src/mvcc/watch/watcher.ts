import { invariant } from '../../base/invariant.js';
import { type KeyRange, keyRange } from '../key-range.js';
import { isTombstoneCode } from '../revision-key.js';
import type { WatchRequest, WatchSink } from '../types.js';

/** The interface of a stream for its watchers. */
export interface WatcherOwner {
  /** Passes events to the sink, and pauses the stream if that is full. Throws what the sink throws. */
  sendEvents(
    watcher: Watcher,
    revision: number,
    events: readonly Buffer[],
    sizeBytes: number,
  ): void;
  /** Passes a response without events to the sink. If that throws, the error is only logged. */
  respond(call: () => void): void;
  /** Answers the progress requests that have waited, if the client has been sent all events by now. */
  answerProgressRequests(): void;
  readonly sink: WatchSink;
  /** The sink is full, so no more events may be collected for it. */
  isPaused: boolean;
  /** Size of the events that a pass has collected for all of the stream's watchers. */
  gatheredBytes: number;
  /** The stream's watchers that lag behind. */
  readonly unsynced: Set<Watcher>;
  /** The number of its watchers that are catching up. The next ones start when all of these have finished. */
  catchingUp: number;
  /** The revision of the last progress notification for all of its watchers; 0 if one has started in the past since. */
  readonly progressRevision: number;
}

/**
 * - synced: receives events as they happen;
 * - unsynced: still has to receive past events;
 * - compacted: was told that its events are compacted; only its id remains;
 * - failed: was told that its events cannot be read or sent, or do not fit into memory; only its id remains;
 * - cancelled: no longer exists.
 */
export type WatcherState = 'synced' | 'unsynced' | 'compacted' | 'failed' | 'cancelled';

/** One watcher. Only the hub and its parts change its state. */
export class Watcher {
  readonly id: bigint;
  readonly owner: WatcherOwner;
  readonly range: KeyRange;
  readonly startRevision: number;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  readonly fragment: boolean;
  private readonly noPut: boolean;
  private readonly noDelete: boolean;

  state: WatcherState = 'synced';
  #nextRevision: number;
  #knownRevision: number;
  /** Whether events were sent since the last tick of the progress timer. */
  sentSinceTick = false;
  /** See `PacedWatcher`. */
  leadRevisions: number | undefined = undefined;
  /** Collected events that are not sent yet. Used only within one synchronous step or slice. */
  readonly batch = new EventBatch();

  constructor(id: bigint, owner: WatcherOwner, request: WatchRequest, nextRevision: number) {
    this.id = id;
    this.owner = owner;
    this.range = keyRange(request.start, request.end);
    this.startRevision = request.startRevision;
    this.prevKv = request.prevKv;
    this.progressNotify = request.progressNotify;
    this.fragment = request.fragment;
    this.noPut = request.noPut;
    this.noDelete = request.noDelete;
    this.#nextRevision = nextRevision;
    this.#knownRevision = nextRevision - 1;
  }

  /** The client knows that it has all events up to this revision: from its last event, or from a notification. */
  get knownRevision(): number {
    return Math.max(this.#knownRevision, this.owner.progressRevision);
  }

  /**
   * Changes in earlier revisions are not sent, or have already been sent. It never goes back: that
   * is what gives a client each event once, and in order.
   */
  get nextRevision(): number {
    return this.#nextRevision;
  }

  set nextRevision(revision: number) {
    const before = this.#nextRevision;
    invariant(revision >= before, "a watcher's next revision never goes back", revision, before);
    this.#nextRevision = revision;
  }

  /** Whether the watcher should receive a change of a key in its range. */
  wants(main: number, code: number): boolean {
    if (main < this.#nextRevision) return false;
    return isTombstoneCode(code) ? !this.noDelete : !this.noPut;
  }

  /** Returns false, and sends nothing, if the watcher lags behind, starts later, or its client does not read. */
  sendProgress(revision: number): boolean {
    const { isPaused, sink } = this.owner;
    if (this.state !== 'synced' || this.startRevision > revision || isPaused || sink.isFull)
      return false;
    this.#knownRevision = revision;
    this.owner.respond(() => sink.progress(this.id, revision));
    return true;
  }

  /** Sends events, of which the last is just before {@link nextRevision}. Afterwards the stream may be paused, or the watcher removed. */
  send(revision: number, events: readonly Buffer[], sizeBytes: number): void {
    this.sentSinceTick = true;
    this.#knownRevision = this.#nextRevision - 1;
    invariant(
      this.state === 'synced' || this.state === 'unsynced',
      'a watcher that has ended gets no events',
    );
    this.owner.sendEvents(this, revision, events, sizeBytes);
  }
}

/** Events of one watcher that are sent as one response. */
class EventBatch {
  events: Buffer[] = [];
  sizeBytes = 0;
  revisions = 0;
  firstRevision = 0;
  lastRevision = 0;

  get isEmpty(): boolean {
    return this.events.length === 0;
  }

  add(main: number, event: Buffer): void {
    invariant(main >= this.lastRevision, 'events are in order', main, this.lastRevision);
    if (this.events.length === 0) this.firstRevision = main;
    if (main !== this.lastRevision) this.revisions++;
    this.lastRevision = main;
    this.events.push(event);
    this.sizeBytes += event.length;
  }

  clear(): void {
    this.events = [];
    this.sizeBytes = 0;
    this.revisions = 0;
    this.lastRevision = 0;
  }
}
