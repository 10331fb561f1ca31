import { EtcdError } from '../../../base/errors.js';
import {
  type ResponseHeader,
  Watch,
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../../proto/generated/etcdserverpb.js';
import type { Message, RpcMethod, StreamCall, StreamReceiver } from '../../../transport/index.js';
import type { Namespace } from '../namespace.js';
import { statusOf } from '../relay.js';
import { type CallerHeaders, callerHeaders } from '../upstream.js';
import { type ClientStream, ClientWatch, type EventSource } from './client-watch.js';
import type { FeedDependencies } from './feed.js';
import { RecentEvents } from './recent-events.js';
import { WatchGroup } from './watch-group.js';

export interface WatchCounts {
  /** Number of watches of clients. */
  readonly watches: number;
  /** Number of watches at members. */
  readonly feeds: number;
}

/** Limit of requests on one stream that wait until a watch is created. No ordinary client has this many. */
const MAX_WAITING_BYTES = 16 * 1024 * 1024;
/** Memory that a request takes in addition to its bytes. */
const REQUEST_BYTES = 100;
const FIRST_KEY = Buffer.from([0]);

/** The Watch service in front of a cluster. Clients that watch the same keys share one watch at a member. */
export class WatchProxy {
  readonly #dependencies: FeedDependencies;
  readonly #namespace: Namespace | undefined;
  readonly #groups = new Map<string, WatchGroup>();

  constructor(
    dependencies: Pick<FeedDependencies, 'upstream' | 'clock'>,
    namespace: Namespace | undefined,
  ) {
    this.#namespace = namespace;
    this.#dependencies = {
      ...dependencies,
      recentEvents: new RecentEvents(),
      reveal: (record) => namespace?.removeFrom(record),
    };
  }

  get counts(): WatchCounts {
    let [watches, feeds] = [0, 0];
    for (const group of this.#groups.values()) {
      watches += group.watchCount;
      feeds += group.feedCount;
    }
    return { watches, feeds };
  }

  method(): RpcMethod {
    const { path } = Watch.methods.watch;
    return { kind: 'bidi', path, open: (call) => new ClientWatches(call, this) };
  }

  /** The group for watches on the same keys with the same credentials. */
  groupOf(create: WatchCreateRequest, headers: CallerHeaders): WatchGroup {
    const range = {
      key: create.key.length === 0 ? FIRST_KEY : create.key,
      rangeEnd: create.rangeEnd,
    };
    this.#namespace?.addToRange(range);
    const request = { ...range, filters: create.filters, prevKv: create.prevKv };
    const { token = '', hasleader = '' } = headers;
    const subject = WatchCreateRequest.encode(request).toString('latin1');
    const name = JSON.stringify([subject, token, hasleader]);
    const known = this.#groups.get(name);
    if (known !== undefined) return known;
    return new WatchGroup({ request, headers }, this.#dependencies, (group) => {
      const current = this.#groups.get(name);
      if (group.feedCount > 0) this.#groups.set(name, current ?? group);
      else if (current === group) this.#groups.delete(name);
    });
  }
}

/** One Watch stream of a client. */
class ClientWatches implements StreamReceiver, ClientStream {
  readonly #call: StreamCall;
  readonly #proxy: WatchProxy;
  readonly #headers: CallerHeaders;
  readonly #watches = new Map<bigint, ClientWatch>();
  /**
   * The watch that must be answered before the next request is handled, because responses are sent in order.
   */
  #pendingWatch: ClientWatch | undefined;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #nextId = 0n;
  #isOver = false;
  isBlocked = false;
  /** Sources that have not answered the progress request yet. */
  readonly #asked = new Set<EventSource>();
  /** The answers of the others. */
  readonly #answers = new Map<EventSource, ResponseHeader>();

  constructor(call: StreamCall, proxy: WatchProxy) {
    this.#call = call;
    this.#proxy = proxy;
    this.#headers = callerHeaders(call);
  }

  message(bytes: Buffer): void {
    if (this.#isOver) return;
    if (this.#pendingWatch === undefined) {
      this.#handle(bytes);
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length + REQUEST_BYTES;
    if (this.#waitingBytes > MAX_WAITING_BYTES) this.fail(new EtcdError('RequestTooManyRequests'));
  }

  #handle(bytes: Buffer): void {
    try {
      const { createRequest, cancelRequest, progressRequest } = WatchRequest.decode(bytes);
      if (createRequest !== undefined) this.#create(createRequest);
      else if (cancelRequest !== undefined) this.#cancel(cancelRequest.watchId);
      else if (progressRequest !== undefined) this.#requestProgress();
    } catch (error) {
      this.fail(error);
    }
  }

  /** The watches continue: a client may close its sending side and still read. */
  halfClosed(): void {}

  drained(): void {
    this.isBlocked = false;
    for (const watch of [...this.#watches.values()]) {
      if (this.isBlocked) return;
      // Move the watch to the end of the map. Otherwise a busy watch would starve the client's other watches.
      if (this.#watches.delete(watch.id)) this.#watches.set(watch.id, watch);
      watch.source?.catchUp(watch);
    }
  }

  closed(): void {
    this.#isOver = true;
    for (const watch of this.#watches.values()) watch.source?.remove(watch);
    this.#watches.clear();
  }

  write(message: Message): void {
    if (this.#isOver || this.#call.write(message) || this.isBlocked) return;
    this.isBlocked = true;
    const sources = new Set([...this.#watches.values()].map(({ source }) => source));
    for (const source of sources) source?.adjustFlow();
  }

  fail(error: unknown): void {
    if (this.#isOver) return;
    this.closed();
    this.#call.end(statusOf(error));
  }

  watchCreated(watch: ClientWatch): void {
    if (watch.id === this.#nextId) this.#nextId++;
    if (watch.source !== undefined) this.#awaitProgressOf(watch.source);
    this.#handleWaiting(watch);
  }

  ended(watch: ClientWatch): void {
    if (this.#watches.get(watch.id) === watch) this.#watches.delete(watch.id);
    this.#stopWaitingFor(watch.source);
    this.#handleWaiting(watch);
  }

  #handleWaiting(watch: ClientWatch): void {
    if (this.#pendingWatch !== watch) return;
    this.#pendingWatch = undefined;
    while (this.#pendingWatch === undefined && !this.#isOver) {
      const bytes = this.#waiting.shift();
      if (bytes === undefined) return;
      this.#waitingBytes -= bytes.length + REQUEST_BYTES;
      this.#handle(bytes);
    }
  }

  moved(from: EventSource, to: EventSource): void {
    if (this.#isOver) return;
    this.#awaitProgressOf(to);
    this.#stopWaitingFor(from);
  }

  /** A watch has left this source. If it was the last one, the source's progress does not matter any more. */
  #stopWaitingFor(former: EventSource | undefined): void {
    if (former === undefined || this.#asked.size === 0) return;
    for (const { source } of this.#watches.values()) if (source === former) return;
    this.#answers.delete(former);
    if (this.#asked.delete(former) && this.#asked.size === 0) this.#tellProgress();
  }

  /**
   * A pending progress request must also wait for a source that one of the watches has just got: its past
   * events may still be on their way.
   */
  #awaitProgressOf(source: EventSource): void {
    if (this.#asked.size === 0) return;
    this.#asked.add(source);
    source.requestProgress();
  }

  progressed(source: EventSource, header: ResponseHeader): void {
    if (!this.#asked.delete(source)) return;
    this.#answers.set(source, header);
    if (this.#asked.size === 0) this.#tellProgress();
  }

  /** Answers the client's progress request, after all sources have answered. */
  #tellProgress(): void {
    const answers = new Map(this.#answers);
    this.#answers.clear();
    const [lowest] = [...answers.values()].sort((a, b) => a.revision - b.revision);
    const watches = [...this.#watches.values()];
    // As at a member, there is no progress response while a watch lags behind or starts in the future.
    if (lowest === undefined || this.isBlocked) return;
    if (watches.some(({ startRevision }) => startRevision > lowest.revision)) return;
    if (watches.every(({ position = 0 }) => position <= lowest.revision)) {
      for (const watch of watches) if (watch.isCreated) watch.progressTold(lowest.revision);
      this.write(WatchResponse.encode({ header: lowest, watchId: -1n }));
      return;
    }
    // Clients apply such a response to all their watches. Those with later events would get them again when
    // they reconnect.
    for (const watch of watches) {
      const header = watch.source && answers.get(watch.source);
      if (header !== undefined) watch.tellProgress(header);
    }
  }

  #create(request: WatchCreateRequest): void {
    const { startRevision, progressNotify } = request;
    if (request.watchId !== 0n && this.#watches.has(request.watchId)) {
      const cancelReason = 'mvcc: duplicate watch ID provided on the WatchStream';
      this.#refuse(cancelReason);
      return;
    }
    if (startRevision < 0) {
      this.#refuse('etcdserver: mvcc: required revision has been compacted');
      return;
    }
    const id = request.watchId === 0n ? this.#freeId() : request.watchId;
    const watch = new ClientWatch({ id, startRevision, progressNotify }, this);
    this.#watches.set(id, watch);
    this.#pendingWatch = watch;
    this.#proxy.groupOf(request, this.#headers).place(watch);
  }

  #freeId(): bigint {
    while (this.#watches.has(this.#nextId)) this.#nextId++;
    return this.#nextId;
  }

  #refuse(cancelReason: string): void {
    const header = {};
    const response = { header, watchId: -1n, created: true, canceled: true, cancelReason };
    this.write(WatchResponse.encode(response));
  }

  #cancel(id: bigint): void {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    const header = watch.source?.header ?? {};
    this.#watches.delete(id);
    watch.source?.remove(watch);
    this.write(WatchResponse.encode({ header, watchId: id, canceled: true }));
    this.#stopWaitingFor(watch.source);
  }

  #requestProgress(): void {
    // While an earlier request is not answered, ask only the sources that the answer waits for.
    if (this.#asked.size === 0) {
      for (const { source } of this.#watches.values()) {
        if (source !== undefined) this.#asked.add(source);
      }
    }
    for (const source of this.#asked) source.requestProgress();
  }
}
