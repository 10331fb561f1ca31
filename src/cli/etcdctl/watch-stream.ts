import { GrpcCode } from '../../base/errors.js';
import {
  Watch,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from '../../proto/generated/etcdserverpb.js';
import type { Init } from '../../proto/wire.js';
import { CallError, type Connection, type DuplexCall } from './connection.js';

/** Receives everything that the server sends for one watcher, until it is cancelled. */
export interface WatchListener {
  onResponse(response: WatchResponse): Promise<void>;
}

interface Watcher {
  readonly request: Init<WatchCreateRequest>;
  readonly listener: WatchListener;
  readonly finish: (reason: string) => void;
  /** The revision at which to continue after a lost connection; 0 before the first response. */
  nextRevision: number;
}

const RECONNECT_PAUSE_MS = 100;

/**
 * Whether watchers can continue on another stream. Proxies and members also cancel streams that are idle, or read too
 * slowly, and nothing is lost by that. A server that ends a stream without an error does not know watches.
 */
function canContinue(failure: CallError | undefined): boolean {
  return failure !== undefined && (failure.isTransient || failure.code === GrpcCode.canceled);
}

/**
 * All watchers of the program on one stream. If the stream breaks, it is opened again, and every watcher
 * continues after its last revision, so that no event is missed or shown twice.
 */
export class WatchStream {
  readonly #connection: Connection;
  #stream: Promise<DuplexCall<WatchRequest, WatchResponse>> | undefined;
  /** Requests without a response yet. The server responds in the same order. */
  #pending: Watcher[] = [];
  readonly #watchers = new Map<bigint, Watcher>();
  #isClosed = false;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Starts a watcher; resolves when it is cancelled, to the reason. */
  watch(request: Init<WatchCreateRequest>, listener: WatchListener): Promise<string> {
    return new Promise((finish) => {
      this.#create({ request, listener, finish, nextRevision: request.startRevision ?? 0 });
    });
  }

  /** Requests the server's progress; every watcher gets the response. */
  requestProgress(): void {
    this.#send({ progressRequest: {} });
  }

  #create(watcher: Watcher): void {
    this.#pending.push(watcher);
    const request = { ...watcher.request, startRevision: watcher.nextRevision };
    this.#send({ createRequest: request });
  }

  /** Ends all watchers without calling their listeners. */
  close(): void {
    this.#isClosed = true;
    this.#stream?.then(
      (stream) => stream.cancel(),
      () => {},
    );
  }

  #send(request: Init<WatchRequest>): void {
    if (this.#stream === undefined) {
      const stream = this.#connection.duplexStream(Watch.methods.watch, true);
      this.#stream = stream;
      void this.#receive(stream);
    }
    this.#stream.then(
      (stream) => stream.write(request),
      () => {},
    );
  }

  /** Process responses one at a time, because a listener may run a command for every event. */
  async #receive(opening: Promise<DuplexCall<WatchRequest, WatchResponse>>): Promise<void> {
    let failure: CallError | undefined;
    try {
      for await (const response of await opening) await this.#deliver(response);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      failure = error;
    }
    this.#stream = undefined;
    if (!this.#isClosed) await this.#recover(failure);
  }

  async #deliver(response: WatchResponse): Promise<void> {
    if (response.created) {
      const watcher = this.#pending.shift();
      if (watcher === undefined) return;
      if (!response.canceled) {
        this.#watchers.set(response.watchId, watcher);
        if (watcher.nextRevision === 0) {
          watcher.nextRevision = (response.header?.revision ?? 0) + 1;
        }
        return;
      }
      await watcher.listener.onResponse(response);
      return watcher.finish(response.cancelReason);
    }
    // The response to a progress request has no watcher's id, because it is for all of them.
    const isBroadcast = response.watchId === -1n || response.watchId === 2n ** 64n - 1n;
    const targets = isBroadcast
      ? [...this.#watchers.values()]
      : [this.#watchers.get(response.watchId)].filter((watcher) => watcher !== undefined);
    for (const watcher of targets) {
      const last = response.events.at(-1)?.kv?.modRevision;
      if (last !== undefined) watcher.nextRevision = last + 1;
      else if (!response.canceled) {
        // Progress: there was nothing up to this revision, which may be compacted before the next event.
        const next = (response.header?.revision ?? 0) + 1;
        watcher.nextRevision = Math.max(watcher.nextRevision, next);
      }
      await watcher.listener.onResponse(response);
      if (response.canceled) watcher.finish(response.cancelReason);
    }
    if (response.canceled) this.#watchers.delete(response.watchId);
  }

  /** Opens the stream again. If that cannot help, ends the watchers. */
  async #recover(failure: CallError | undefined): Promise<void> {
    const again = [...this.#watchers.values(), ...this.#pending];
    this.#watchers.clear();
    this.#pending = [];
    if (!canContinue(failure)) {
      const cancelReason = failure?.message ?? 'EOF';
      const canceled = { header: undefined, watchId: 0n, created: false, canceled: true };
      const rest = { compactRevision: 0, fragment: false, events: [] };
      for (const watcher of again) {
        await watcher.listener.onResponse({ ...canceled, ...rest, cancelReason });
        watcher.finish(cancelReason);
      }
      return;
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_PAUSE_MS));
    for (const watcher of again) this.#create(watcher);
  }
}
