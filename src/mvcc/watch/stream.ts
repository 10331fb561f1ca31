import { errorText } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { rangeEnds } from '../key-range.js';
import type { WatchCreated, WatchedRange, WatchRequest, WatchSink, WatchStream } from '../types.js';
import type { Watcher, WatcherOwner } from './watcher.js';

const NO_ID = -1n;
const AUTOMATIC_ID = 0n;
const EMPTY_RANGE = 'mvcc: watcher range is empty';
const DUPLICATE_ID = 'mvcc: duplicate watch ID provided on the WatchStream';
const COMPACTED = 'etcdserver: mvcc: required revision has been compacted';
/**
 * Up to this many waiting progress requests of a stream get an answer each. Further ones share the last answer.
 */
const MAX_PROGRESS_REQUESTS = knob('stream.MAX_PROGRESS_REQUESTS', 64, [1, 2]);

/** The interface of the hub for streams. */
export interface StreamHub {
  readonly revision: number;
  readonly isNotifying: boolean;
  /** Number of events sent since the start. */
  sentEventCount: number;
  /** Number of calls of sinks that have not returned yet. */
  openSinkCalls: number;
  readonly logger: Logger;
  /** Creates a watcher; the request is already validated. Nothing is sent in this step. */
  register(stream: HubStream, id: bigint, request: WatchRequest): Watcher;
  unregister(watcher: Watcher): void;
  /** The stream can accept events again. */
  resumeStream(stream: HubStream): void;
  removeStream(stream: HubStream): void;
  /** Calls {@link HubStream.answerProgressRequests} when {@link isNotifying} has ended. */
  awaitNotifier(stream: HubStream): void;
}

/**
 * The result of checking which watchers have ended or start later, cached for one turn of the event loop. Checking
 * 100,000 watchers takes 2 ms, and a client can ask thousands of times per turn.
 */
interface ProgressCheck {
  readonly revision: number;
  /** Watchers that are not checked yet. */
  readonly unseen: Iterator<Watcher>;
  /** Watchers that are not up to date. Within one turn they cannot catch up, but they can be cancelled. */
  readonly behind: Watcher[];
}

/** See {@link WatchStream}. */
export class HubStream implements WatchStream, WatcherOwner {
  readonly sink: WatchSink;
  isPaused = false;
  /** Watchers that lag behind. While the stream is paused, they wait here for {@link resume}. */
  readonly unsynced = new Set<Watcher>();
  catchingUp = 0;
  gatheredBytes = 0;
  progressRevision = 0;
  private readonly hub: StreamHub;
  private readonly watchers = new Map<bigint, Watcher>();
  private nextId = 0n;
  private isClosed = false;
  private check: ProgressCheck | undefined;
  private progressRequests = 0;

  constructor(sink: WatchSink, hub: StreamHub) {
    this.sink = sink;
    this.hub = hub;
  }

  *watched(): Iterable<WatchedRange> {
    for (const { id, range } of this.watchers.values()) yield { id, ...rangeEnds(range) };
  }

  sendEvents(
    watcher: Watcher,
    revision: number,
    events: readonly Buffer[],
    sizeBytes: number,
  ): void {
    const { hub, sink } = this;
    hub.sentEventCount += events.length;
    hub.openSinkCalls++;
    try {
      if (!sink.events(watcher.id, revision, events, sizeBytes, watcher.fragment))
        this.isPaused = true;
    } finally {
      hub.openSinkCalls--;
    }
  }

  respond(call: () => void): void {
    const { hub } = this;
    hub.openSinkCalls++;
    try {
      call();
    } catch (error) {
      hub.logger.error('cannot send a response to a watcher', { error: errorText(error) });
    } finally {
      hub.openSinkCalls--;
    }
  }

  create(request: WatchRequest): WatchCreated {
    if (request.startRevision < 0) return this.answer(NO_ID, COMPACTED);
    if (this.isClosed || isEmptyRange(request)) return this.answer(NO_ID, EMPTY_RANGE);
    let { id } = request;
    if (id === AUTOMATIC_ID) {
      while (this.watchers.has(this.nextId)) this.nextId++;
      id = this.nextId++;
    } else if (this.watchers.has(id)) {
      return this.answer(NO_ID, DUPLICATE_ID);
    }
    const watcher = this.hub.register(this, id, request);
    this.watchers.set(id, watcher);
    if (watcher.state !== 'synced') this.progressRevision = 0;
    if (this.check !== undefined && isBehind(watcher, this.check.revision)) {
      this.check.behind.push(watcher);
    }
    return this.answer(id, '');
  }

  private answer(watchId: bigint, cancelReason: string): WatchCreated {
    return { watchId, revision: this.hub.revision, cancelReason };
  }

  cancel(watchId: bigint): boolean {
    const watcher = this.watchers.get(watchId);
    if (watcher === undefined) return false;
    this.watchers.delete(watchId);
    this.hub.unregister(watcher);
    // Progress requests may have waited for this watcher. Answer them after the caller has sent the cancel
    // response.
    if (this.progressRequests > 0) queueMicrotask(() => this.answerProgressRequests());
    return true;
  }

  requestProgress(): void {
    this.progressRequests = Math.min(this.progressRequests + 1, MAX_PROGRESS_REQUESTS.value);
    this.answerProgressRequests();
  }

  answerProgressRequests(): void {
    while (this.progressRequests > 0 && !this.isPaused && this.unsynced.size === 0) {
      if (this.hub.isNotifying) {
        this.hub.awaitNotifier(this);
        return;
      }
      this.progressRequests--;
      this.sendProgress();
    }
  }

  /**
   * As in etcd, a stream gets no progress notification if it has no watcher, or if one has ended or starts at a
   * future revision.
   */
  private sendProgress(): void {
    if (this.watchers.size === 0) return;
    const { revision } = this.hub;
    if (this.check?.revision !== revision) this.beginCheck(revision);
    if (this.check === undefined || !isPassed(this.check)) return;
    this.progressRevision = revision;
    this.respond(() => this.sink.progress(NO_ID, revision));
  }

  private beginCheck(revision: number): void {
    if (this.check === undefined) {
      queueMicrotask(() => {
        this.check = undefined;
      });
    }
    this.check = { revision, unseen: this.watchers.values(), behind: [] };
  }

  resume(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    if (this.isClosed) return;
    this.hub.resumeStream(this);
    this.answerProgressRequests();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.progressRequests = 0;
    for (const watcher of this.watchers.values()) this.hub.unregister(watcher);
    this.watchers.clear();
    this.hub.removeStream(this);
  }
}

function isBehind(watcher: Watcher, revision: number): boolean {
  return watcher.state !== 'synced' || watcher.startRevision > revision;
}

/** Whether no watcher lags behind; checks further watchers until it finds one that does. */
function isPassed({ revision, unseen, behind }: ProgressCheck): boolean {
  for (;;) {
    while (behind.at(-1)?.state === 'cancelled') behind.pop();
    if (behind.length > 0) return false;
    const { value, done } = unseen.next();
    if (done === true) return true;
    if (isBehind(value, revision)) behind.push(value);
  }
}

function isEmptyRange({ start, end }: WatchRequest): boolean {
  return end !== '' && end !== '\0' && start >= end;
}
