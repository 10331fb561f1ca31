import type { ServiceError } from '@grpc/grpc-js';
import type { Clock } from '../../../base/clock.js';
import { EtcdError, errorText, GrpcCode, RpcError } from '../../../base/errors.js';
import {
  type ResponseHeader,
  Watch,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../../proto/generated/etcdserverpb.js';
import type { Event, KeyValue } from '../../../proto/generated/mvccpb.js';
import { type CallerHeaders, toRpcError, type Upstream, type UpstreamStream } from '../upstream.js';
import { Waiter } from '../waiter.js';
import type { ClientWatch, EventSource } from './client-watch.js';
import { EventBatch, FragmentJoiner } from './event-batch.js';
import type { EventKeeper, RecentEvents } from './recent-events.js';

/** The keys that a feed watches, and the clients' credentials for it. */
export interface FeedSubject {
  readonly request: Pick<WatchCreateRequest, 'key' | 'rangeEnd' | 'filters' | 'prevKv'>;
  readonly headers: CallerHeaders;
}

export interface FeedDependencies {
  readonly upstream: Pick<Upstream, 'stream' | 'endpoints'>;
  readonly clock: Clock;
  readonly recentEvents: RecentEvents;
  /** Converts a record to what clients may see of it. */
  readonly reveal: (record: KeyValue | undefined) => void;
}

/** Assigns watches to feeds. */
export interface FeedOwner {
  /** The feed has received more events, so its watches may now be able to join another feed. */
  advanced(feed: Feed): void;
  /** Finds a feed for a watch that has none, or whose feed no longer has the events that it needs. */
  place(watch: ClientWatch): void;
  closed(feed: Feed): void;
}

/**
 * Delays before the attempts to continue at another member. The first attempt is immediate, and the last
 * value repeats.
 */
const RETRY_PAUSES_MS = [0, 50, 200, 1000];
/** Limit of batches that a feed keeps, so that finding one is fast. */
const MAX_BATCHES = 1000;
/** Minimum interval between progress requests to a member, however many clients ask. */
const PROGRESS_INTERVAL_MS = 50;
/** How often a feed that begins in the past asks whether it has caught up. */
const CATCH_UP_CHECK_MS = 1000;
/** With these codes a member refuses the watch for good. After all others, another member is tried. */
const FINAL_CODES: ReadonlySet<number> = new Set([
  GrpcCode.invalidArgument,
  GrpcCode.notFound,
  GrpcCode.permissionDenied,
  GrpcCode.failedPrecondition,
  GrpcCode.unimplemented,
  GrpcCode.unauthenticated,
]);

/**
 * A member's responses to a token that is no longer valid. Clients log in again if their stream breaks or a
 * new watch is refused for this reason, but not if an existing watch ends.
 */
const LOGIN_REFUSALS = (['InvalidAuthToken', 'AuthOldRevision'] as const).map(
  (name) => new EtcdError(name).message,
);

const isNoLeader = (error: RpcError): boolean =>
  error.message === new EtcdError('NoLeader').message;

/**
 * One watch at a member, shared by any number of clients that watch the same keys. If the member fails, the
 * feed continues at another one after the last complete revision, so no event is lost or repeated. Clients
 * that read slowly fall behind and receive the missed events later, from memory or from a feed of their own.
 */
export class Feed implements EventSource, EventKeeper {
  readonly #subject: FeedSubject;
  readonly #upstream: FeedDependencies['upstream'];
  readonly #clock: Clock;
  readonly #recentEvents: RecentEvents;
  readonly #reveal: FeedDependencies['reveal'];
  readonly #owner: FeedOwner;
  readonly #waiter = new Waiter();
  readonly watches = new Set<ClientWatch>();
  /** The latest batches. They contain all events after `#floor`. */
  readonly #recent: EventBatch[] = [];
  #floor: number | undefined;
  /**
   * All events up to this revision have been received; undefined until a member has reported its current
   * revision.
   */
  #position: number | undefined;
  #isCaughtUp = false;
  #joiner = new FragmentJoiner();
  #stream: UpstreamStream | undefined;
  #header: ResponseHeader | undefined;
  #failures = 0;
  #cancelProgress: (() => void) | undefined;
  #progressAskedAtMs = Number.NEGATIVE_INFINITY;

  /** `position`: the watch starts after this revision; undefined: now. */
  constructor(
    subject: FeedSubject,
    position: number | undefined,
    { upstream, clock, recentEvents, reveal }: FeedDependencies,
    owner: FeedOwner,
  ) {
    this.#subject = subject;
    this.#position = position;
    this.#floor = position;
    this.#upstream = upstream;
    this.#clock = clock;
    this.#recentEvents = recentEvents;
    this.#reveal = reveal;
    this.#owner = owner;
    void this.#open();
  }

  get header(): ResponseHeader | undefined {
    return this.#header;
  }

  /** The revision that its member has last reported. */
  get revision(): number {
    return this.#header?.revision ?? 0;
  }

  /**
   * Whether it has received all events that had happened when its member accepted it. Until then,
   * new events wait behind past ones.
   */
  get isCaughtUp(): boolean {
    return this.#isCaughtUp;
  }

  /** Whether a client that has all events up to `position` can get the following ones here. */
  covers(position: number | undefined): boolean {
    return position !== undefined && this.#floor !== undefined && this.#floor <= position;
  }

  add(watch: ClientWatch): void {
    watch.source = this;
    this.watches.add(watch);
    if (this.#header !== undefined) watch.reportCreated(this.#header);
    this.catchUp(watch);
  }

  /** Removes a watch. Without watches, the feed closes. */
  remove(watch: ClientWatch): void {
    if (!this.watches.delete(watch) || this.#isClosed) return;
    if (this.watches.size === 0) this.#close();
    else this.adjustFlow();
  }

  catchUp(watch: ClientWatch): void {
    if (watch.position !== undefined && !this.covers(watch.position)) {
      this.#owner.place(watch);
      return;
    }
    for (const batch of this.#recent) {
      if (watch.stream.isBlocked) break;
      watch.send(batch);
    }
    this.adjustFlow();
  }

  /** Stops reading from the member while none of the clients reads. */
  adjustFlow(): void {
    for (const { stream } of this.watches) {
      if (stream.isBlocked) continue;
      this.#stream?.resume();
      return;
    }
    this.#stream?.pause();
  }

  requestProgress(): void {
    if (this.#cancelProgress !== undefined) return;
    const nextMs = this.#progressAskedAtMs + PROGRESS_INTERVAL_MS;
    const delayMs = Math.max(0, nextMs - this.#clock.nowMs());
    this.#cancelProgress = this.#clock.setTimeout(() => {
      this.#cancelProgress = undefined;
      this.#progressAskedAtMs = this.#clock.nowMs();
      this.#stream?.write(WatchRequest.encode({ progressRequest: {} }));
    }, delayMs);
  }

  forgetOldest(): void {
    const oldest = this.#recent.shift();
    if (oldest === undefined) return;
    this.#recentEvents.remove(oldest);
    this.#floor = oldest.lastRevision;
  }

  #close(): void {
    this.#waiter.leave();
    this.#cancelProgress?.();
    this.#stream?.cancel();
    for (const batch of this.#recent) this.#recentEvents.remove(batch);
    this.#owner.closed(this);
  }

  get #isClosed(): boolean {
    return this.#waiter.isGone;
  }

  async #open(): Promise<void> {
    const { request, headers } = this.#subject;
    let stream: UpstreamStream;
    try {
      stream = await this.#upstream.stream(
        Watch.methods.watch.path,
        headers,
        this.#waiter,
        Infinity,
      );
    } catch {
      // No client is left.
      return;
    }
    if (this.#isClosed) {
      stream.on('error', () => {});
      stream.cancel();
      return;
    }
    this.#stream = stream;
    this.#joiner = new FragmentJoiner();
    stream.on('data', (bytes: Buffer) => this.#read(stream, bytes));
    stream.on('error', (error) => this.#streamFailed(stream, toRpcError(error as ServiceError)));
    stream.on('end', () => this.#streamFailed(stream, new RpcError(GrpcCode.unavailable, 'EOF')));
    const startRevision = this.#position === undefined ? 0 : this.#position + 1;
    const createRequest = { ...request, startRevision, progressNotify: true, fragment: true };
    stream.write(WatchRequest.encode({ createRequest }));
  }

  #read(stream: UpstreamStream, bytes: Buffer): void {
    if (this.#stream !== stream) return;
    let response: WatchResponse;
    try {
      response = WatchResponse.decode(bytes);
    } catch (error) {
      // Treat a member that sends invalid data like one that has failed.
      stream.cancel();
      this.#streamFailed(stream, new RpcError(GrpcCode.internal, errorText(error)));
      return;
    }
    this.#take(response);
  }

  #streamFailed(stream: UpstreamStream, error: RpcError): void {
    if (this.#stream !== stream || this.#isClosed) return;
    this.#stream = undefined;
    this.#failures++;
    const isLeaderless = isNoLeader(error) && this.#failures > this.#upstream.endpoints.length;
    if (FINAL_CODES.has(error.code) || isLeaderless) {
      for (const watch of [...this.watches]) watch.stream.fail(error);
      return;
    }
    const pauseMs = RETRY_PAUSES_MS[Math.min(this.#failures, RETRY_PAUSES_MS.length) - 1] ?? 0;
    this.#clock.setTimeout(() => {
      if (!this.#isClosed) void this.#open();
    }, pauseMs);
  }

  #take(response: WatchResponse): void {
    const { header, events } = response;
    if (response.canceled) {
      this.#canceled(response);
      return;
    }
    if (header === undefined) return;
    if (response.watchId === -1n) {
      this.#isCaughtUp = true;
      // Some etcds may answer before they report that the watch was created.
      if (this.#header !== undefined) this.#header = header;
      for (const watch of this.watches) watch.stream.progressed(this, header);
      if (!this.#isClosed) this.#owner.advanced(this);
      return;
    }
    this.#failures = 0;
    this.#header = header;
    if (response.created) this.#created(header);
    else if (events.length > 0 || response.fragment)
      this.#handleEvents(header, events, response.fragment);
    else this.#progressed(header);
    if (!this.#isClosed) this.#owner.advanced(this);
  }

  #canceled(response: WatchResponse): void {
    const { header, compactRevision, cancelReason } = response;
    const wantsLogin = LOGIN_REFUSALS.some((text) => cancelReason.includes(text));
    this.#close();
    // Ending a watch lets its client's next request run, and that request may remove another watch from this
    // set.
    for (const watch of this.watches) {
      this.watches.delete(watch);
      // Often only the feed needed the compacted revisions: it has had no events for a long time, or other
      // clients than this one are behind.
      if (compactRevision > 0 && watch.skipCompacted(compactRevision)) this.#owner.place(watch);
      else if (wantsLogin && watch.isCreated) {
        watch.stream.fail(new RpcError(GrpcCode.unavailable, cancelReason));
      } else watch.refuse(header, response);
    }
  }

  #created(header: ResponseHeader): void {
    this.#position ??= header.revision;
    this.#floor ??= header.revision;
    this.#isCaughtUp = this.#position >= header.revision;
    for (const watch of this.watches) watch.reportCreated(header);
    this.#checkCatchUp();
    this.adjustFlow();
  }

  /** A member answers only when the watch has caught up. */
  #checkCatchUp(): void {
    if (this.#isCaughtUp || this.#isClosed) return;
    this.requestProgress();
    this.#clock.setTimeout(() => this.#checkCatchUp(), CATCH_UP_CHECK_MS);
  }

  #handleEvents(header: ResponseHeader, events: Event[], isFragment: boolean): void {
    for (const { kv, prevKv } of events) {
      this.#reveal(kv);
      this.#reveal(prevKv);
    }
    const complete = this.#joiner.take(events, isFragment);
    if (complete.length === 0) return;
    const batch = new EventBatch(WatchResponse.encode({ header }), complete);
    this.#position = Math.max(this.#position ?? 0, batch.lastRevision);
    for (const watch of this.watches) if (!watch.stream.isBlocked) watch.send(batch);
    if (this.#isClosed) return;
    this.#recent.push(batch);
    this.#recentEvents.add(this, batch);
    if (this.#recent.length > MAX_BATCHES) this.forgetOldest();
  }

  #progressed(header: ResponseHeader): void {
    this.#isCaughtUp = true;
    this.#position = Math.max(this.#position ?? 0, header.revision);
    for (const watch of this.watches) if (!watch.stream.isBlocked) watch.progress(header);
  }
}
