import { WATCH_BYTES } from '../../base/client-limits.js';
import type { WatchSink, WatchStream } from '../../mvcc/index.js';
import { Event, Event_EventType as EventType, KeyValue } from '../../proto/generated/mvccpb.js';
import { LeaderRequest, LeaderResponse } from '../../proto/generated/v3electionpb.js';
import type { KvorumServer } from '../../server/index.js';
import type { StreamCall, StreamReceiver } from '../../transport/index.js';
import type { Limits } from '../limits/limits.js';
import type { ResponseHeaders } from '../response-header.js';
import { toStreamError } from '../rpc.js';
import { CallerRequests } from './caller-requests.js';
import { Line } from './line.js';

const NO_WATCH = -1n;

/**
 * Election.Observe: sends the leader's key, each new value of it, then the next leader's key, and so on. It
 * has one watch at a time: on the leader's key or, without a leader, on all keys of the election.
 */
export class ObserveCall implements StreamReceiver, WatchSink {
  readonly #server: KvorumServer;
  readonly #headers: ResponseHeaders;
  readonly #call: StreamCall;
  readonly #stream: WatchStream;
  readonly #watches: Limits['watches'];
  #release: (() => void) | undefined;
  #requests: CallerRequests | undefined;
  #line: Line;
  #watchId = NO_WATCH;
  /** The current watch is on the leader's key. */
  #hasLeader = false;
  #isClosed = false;

  constructor(
    server: KvorumServer,
    headers: ResponseHeaders,
    watches: Limits['watches'],
    call: StreamCall,
  ) {
    this.#server = server;
    this.#headers = headers;
    this.#watches = watches;
    this.#call = call;
    this.#line = new Line(server.store, Buffer.alloc(0));
    this.#stream = server.store.openWatchStream(this);
  }

  message(bytes: Buffer): void {
    void this.#guarded(async () => {
      // The name is kept in the request and at both ends of the range.
      const sizeBytes = WATCH_BYTES + 3 * bytes.length;
      this.#release ??= this.#watches.take(this.#call.client ?? this.#call, sizeBytes);
      this.#line = new Line(this.#server.store, LeaderRequest.decode(bytes).name);
      this.#requests = new CallerRequests(this.#server, this.#call);
      await this.#requests.upToDate();
      await this.#findLeader();
    });
  }

  halfClosed(): void {}

  drained(): void {
    this.#stream.resume();
  }

  closed(): void {
    this.#isClosed = true;
    this.#stream.close();
    this.#release?.();
    this.#release = undefined;
  }

  // WatchSink: called while an entry is applied.

  events(watchId: bigint, revision: number, events: readonly Buffer[]): boolean {
    let hasCapacity = true;
    for (const bytes of events) {
      // An earlier event of this batch has ended the watch.
      if (watchId !== this.#watchId) break;
      const { type, kv } = Event.decode(bytes);
      if (kv === undefined) continue;
      if (type === EventType.DELETE) {
        this.#replaceWatch(() => this.#findLeader());
      } else if (this.#hasLeader) {
        hasCapacity = this.#sendLeader(kv, revision);
      } else {
        hasCapacity = this.#sendLeader(kv, kv.modRevision);
        this.#replaceWatch(() => this.#follow(kv.key.toString('latin1'), kv.modRevision));
      }
    }
    return hasCapacity;
  }

  progress(): void {}

  compacted(watchId: bigint): void {
    this.failed(watchId);
  }

  failed(watchId: bigint): void {
    // Ignore the failure of a watch that is being replaced: it is cancelled only after the current step.
    if (watchId === this.#watchId) this.#replaceWatch(() => this.#findLeader());
  }

  /** Ends the current watch, and calls `next` when the hub has finished the current step. */
  #replaceWatch(next: () => void | Promise<void>): void {
    const watchId = this.#watchId;
    this.#watchId = NO_WATCH;
    void this.#guarded(async () => {
      this.#stream.cancel(watchId);
      await next();
    });
  }

  /** Finds the current leader and watches for changes. */
  async #findLeader(): Promise<void> {
    const { store } = this.#server;
    const { revision } = store;
    const first = await this.#line.first(revision);
    if (this.#isClosed) return;
    const record = first === undefined ? undefined : store.recordOf(first.key, { revision });
    if (first === undefined || record === undefined) {
      this.#requests?.checkReader(this.#line);
      this.#hasLeader = false;
      this.#watch(this.#line.range, revision, true);
      return;
    }
    this.#sendLeader(KeyValue.decode(record), revision);
    this.#follow(first.key, revision);
  }

  #follow(key: string, revision: number): void {
    this.#hasLeader = true;
    this.#watch({ start: key, end: '' }, revision, false);
  }

  #watch(range: { start: string; end: string }, revision: number, noDelete: boolean): void {
    const { watchId } = this.#stream.create({
      id: 0n,
      ...range,
      startRevision: revision + 1,
      noPut: false,
      noDelete,
      prevKv: false,
      progressNotify: false,
      fragment: false,
    });
    this.#watchId = watchId;
  }

  #sendLeader(kv: KeyValue, revision: number): boolean {
    if (this.#isClosed) return true;
    try {
      // The caller may have lost its permission since the call started.
      this.#requests?.checkReader(this.#line);
    } catch (error) {
      void this.#guarded(() => Promise.reject(error));
      return true;
    }
    const header = this.#headers.message(revision);
    return this.#call.write(LeaderResponse.encode({ header, kv }));
  }

  /** Runs `act` asynchronously. If it fails, the call ends with the error. */
  async #guarded(act: () => Promise<void>): Promise<void> {
    try {
      await null;
      if (!this.#isClosed) await act();
    } catch (error) {
      if (!this.#isClosed) this.#call.end(toStreamError(error));
    }
  }
}
