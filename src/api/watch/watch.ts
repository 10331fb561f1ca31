import { WATCH_BYTES } from '../../base/client-limits.js';
import type { Clock } from '../../base/clock.js';
import { EtcdError, errorText, GrpcCode, RpcError } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { WatchSink, WatchStream } from '../../mvcc/index.js';
import {
  WatchCreateRequest_FilterType as FilterType,
  Watch,
  type WatchCreateRequest,
  WatchRequest,
} from '../../proto/generated/etcdserverpb.js';
import type { Requester } from '../../proto/internal-request.js';
import type { KvorumServer } from '../../server/index.js';
import type {
  CallContext,
  Message,
  RpcMethod,
  StreamCall,
  StreamReceiver,
} from '../../transport/index.js';
import type { Limits } from '../limits/limits.js';
import type { ResponseHeaders } from '../response-header.js';
import { toStreamError } from '../rpc.js';
import { EventBatcher, WatchOutbox } from './watch-outbox.js';
import { encodeWatchResponse, type WatchResponseFields } from './watch-responses.js';

/** Fragments may exceed the maximum request size by this much. */
const FRAGMENT_MARGIN_BYTES = 512 * 1024;
/**
 * Lets tests make fragments smaller. Any size works, because a client that asks for fragments reassembles
 * them.
 */
const MAX_FRAGMENT_BYTES = knob('watch.MAX_FRAGMENT_BYTES', Number.POSITIVE_INFINITY, [1, 100]);
/** The id in a progress notification for the whole stream. */
const ALL_WATCHES = -1n;

/** The Watch service. */
export function watchMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  clock: Clock,
  allowance: Limits['watches'],
): RpcMethod[] {
  const turn = new EventBatcher(clock);
  const open = new Set<WatchCall>();
  const closed = (call: WatchCall): void => void open.delete(call);
  server.auth.observe({
    changed() {
      for (const call of open) call.recheckRights();
    },
  });
  return [
    {
      kind: 'bidi',
      path: Watch.methods.watch.path,
      accessLevel: 'byKey',
      open(call) {
        const receiver = new WatchCall(server, headers, turn, allowance, call, closed);
        open.add(receiver);
        return receiver;
      },
    },
  ];
}

/** One Watch stream of a client. Passes its requests to the watch hub, and the hub's events to the client. */
class WatchCall implements StreamReceiver, WatchSink {
  readonly connection: object;
  readonly requiresLeader: boolean;
  isFull = false;
  readonly #server: KvorumServer;
  readonly #headers: ResponseHeaders;
  readonly #call: StreamCall;
  readonly #stream: WatchStream;
  readonly #outbox: WatchOutbox;
  readonly #rights: WatchRights;
  readonly #allowance: Limits['watches'];
  /** What each watch takes of the allowance, until it is cancelled. */
  readonly #sizesBytes = new Map<bigint, number>();
  readonly #onClosed: (call: WatchCall) => void;
  #isClosed = false;

  constructor(
    server: KvorumServer,
    headers: ResponseHeaders,
    turn: EventBatcher,
    allowance: Limits['watches'],
    call: StreamCall,
    onClosed: (call: WatchCall) => void,
  ) {
    this.#server = server;
    this.#rights = new WatchRights(server, call);
    this.#allowance = allowance;
    this.connection = call.client ?? call;
    this.requiresLeader = call.metadata('hasleader') === 'true';
    this.#onClosed = onClosed;
    this.#headers = headers;
    this.#call = call;
    const fragmentLimitBytes = Math.min(
      server.options.maxRequestBytes + FRAGMENT_MARGIN_BYTES,
      MAX_FRAGMENT_BYTES.value,
    );
    const write = (message: Message): boolean => this.#isClosed || call.write(message);
    const failed = (watchId: bigint): void => this.#sendingFailed(watchId);
    this.#outbox = new WatchOutbox({ fragmentLimitBytes }, { headers, turn, write, failed });
    this.#stream = server.store.openWatchStream(this);
  }

  message(bytes: Buffer): void {
    if (this.#isClosed) return;
    try {
      const request = WatchRequest.decode(bytes);
      if (request.createRequest !== undefined) this.#create(request.createRequest);
      else if (request.cancelRequest !== undefined) this.#cancel(request.cancelRequest.watchId);
      else if (request.progressRequest !== undefined) this.#stream.requestProgress();
    } catch (error) {
      this.#end(error);
    }
  }

  #end(error: unknown): void {
    // Stop writing now: the transport may report the end of the call only later.
    this.closed();
    this.#call.end(toStreamError(error));
  }

  /** The watches continue: a client may close its sending side and still read. */
  halfClosed(): void {}

  drained(): void {
    this.isFull = false;
    this.#outbox.drained();
    this.#stream.resume();
  }

  closed(): void {
    this.#isClosed = true;
    this.#onClosed(this);
    this.#stream.close();
    for (const size of this.#sizesBytes.values()) this.#allowance.remove(this.connection, size);
    this.#sizesBytes.clear();
  }

  #create(request: WatchCreateRequest): void {
    if (request.startRevision < 0) {
      this.#respond({
        watchId: -1n,
        revision: this.#server.store.revision,
        created: true,
        canceled: true,
        cancelReason: new EtcdError('Compacted').message,
      });
      return;
    }
    // An empty key stands for the first possible key.
    const start = request.key.length === 0 ? '\0' : request.key.toString('latin1');
    const end = request.rangeEnd.toString('latin1');
    const sizeBytes = WATCH_BYTES + start.length + end.length;
    const refusal =
      this.#rights.refusalOf(start, end) ?? this.#allowance.refusalOf(this.connection, sizeBytes);
    if (refusal !== undefined) {
      const { revision } = this.#server.store;
      const answer = { watchId: -1n, revision, created: true, canceled: true };
      this.#respond({ ...answer, cancelReason: refusal });
      return;
    }
    const { watchId, revision, cancelReason } = this.#stream.create({
      id: request.watchId,
      start,
      end,
      startRevision: request.startRevision,
      noPut: request.filters.includes(FilterType.NOPUT),
      noDelete: request.filters.includes(FilterType.NODELETE),
      prevKv: request.prevKv,
      progressNotify: request.progressNotify,
      fragment: request.fragment,
    });
    const canceled = cancelReason !== '';
    if (!canceled) {
      this.#sizesBytes.set(watchId, sizeBytes);
      this.#allowance.add(this.connection, sizeBytes);
    }
    this.#respond({ watchId, revision, created: true, canceled, cancelReason });
  }

  /** Ends the watches on keys that the client may no longer read. */
  recheckRights(): void {
    if (this.#isClosed || this.#rights.coversAllKeys) return;
    for (const { id, start, end } of [...this.#stream.watched()]) {
      const cancelReason = this.#rights.refusalToContinue(start, end);
      if (cancelReason === undefined || !this.#remove(id)) continue;
      this.#outbox.forget(id);
      const { revision } = this.#server.store;
      this.#respond({ watchId: id, revision, canceled: true, cancelReason });
    }
  }

  #cancel(watchId: bigint): void {
    if (!this.#remove(watchId)) return;
    this.#outbox.forget(watchId);
    this.#respond({ watchId, revision: this.#server.store.revision, canceled: true });
  }

  /** Returns false if there is no such watch. */
  #remove(watchId: bigint): boolean {
    const sizeBytes = this.#sizesBytes.get(watchId);
    if (sizeBytes === undefined) return false;
    this.#sizesBytes.delete(watchId);
    this.#allowance.remove(this.connection, sizeBytes);
    return this.#stream.cancel(watchId);
  }

  events(
    watchId: bigint,
    revision: number,
    events: readonly Buffer[],
    totalSizeBytes: number,
    fragment: boolean,
  ): boolean {
    if (this.#isClosed) return true;
    return this.#outbox.add(watchId, revision, events, totalSizeBytes, fragment);
  }

  progress(watchId: bigint, revision: number): void {
    if (watchId === ALL_WATCHES || this.#survivesDelivery(watchId))
      this.#respond({ watchId, revision });
  }

  compacted(watchId: bigint, compactRevision: number): void {
    if (!this.#survivesDelivery(watchId)) return;
    this.#respond({ watchId, revision: 0, canceled: true, compactRevision });
  }

  /** Sends the pending events. Returns false if sending failed for this watch, which has then ended. */
  #survivesDelivery(watchId: bigint): boolean {
    this.#outbox.deliver();
    return this.#sizesBytes.has(watchId);
  }

  /** The watch ends: it would go on without these events. */
  #sendingFailed(watchId: bigint): void {
    if (this.#remove(watchId)) this.failed(watchId);
  }

  failed(watchId: bigint): void {
    this.#outbox.forget(watchId);
    const cancelReason = 'etcdserver: this member cannot deliver the events';
    this.#respond({ watchId, revision: 0, canceled: true, cancelReason });
  }

  /** Sends a response without events, after all earlier events. */
  #respond(response: WatchResponseFields): void {
    if (this.#isClosed) return;
    this.#outbox.deliver();
    if (this.#isClosed) return;
    try {
      if (!this.#call.write(encodeWatchResponse(this.#headers, response))) this.isFull = true;
    } catch (error) {
      // End the whole stream, or the client could keep waiting for a watch that has ended.
      this.#end(error);
    }
  }
}

/** Go's names of the status codes with which a watch can be refused. */
const CODE_NAMES: Readonly<Partial<Record<GrpcCode, string>>> = {
  [GrpcCode.invalidArgument]: 'InvalidArgument',
  [GrpcCode.permissionDenied]: 'PermissionDenied',
  [GrpcCode.unauthenticated]: 'Unauthenticated',
};

/**
 * Checks what the client of one stream may watch. The error texts are etcd's: by these texts, clients decide
 * whether to log in again and retry, or to give up.
 */
class WatchRights {
  readonly #server: Pick<KvorumServer, 'auth' | 'callers'>;
  readonly #call: CallContext;
  /** The user's name at the last check; undefined if there was none. */
  #userName: string | undefined;

  constructor(server: Pick<KvorumServer, 'auth' | 'callers'>, call: CallContext) {
    this.#server = server;
    this.#call = call;
  }

  /** Returns why the client may not start a watch on a range; undefined if it may. */
  refusalOf(start: string, end: string): string | undefined {
    if (!this.#server.auth.isEnabled) return undefined;
    return this.#refusalOf(start, end, () => {
      const caller = this.#server.callers.of(this.#call);
      this.#userName = caller.userName;
      return caller;
    });
  }

  /**
   * Returns why the client may not continue to watch a range; undefined if it may. The token may have expired
   * meanwhile; only the permissions of the user count.
   */
  refusalToContinue(start: string, end: string): string | undefined {
    return this.#refusalOf(start, end, () => this.#currentRequester());
  }

  /** True if the client may watch every key, so its watches need no check. */
  get coversAllKeys(): boolean {
    const { auth } = this.#server;
    return (
      !auth.isEnabled || (this.#userName !== undefined && auth.isAdmin(this.#currentRequester()))
    );
  }

  #currentRequester(): Requester {
    const { auth, callers } = this.#server;
    if (this.#userName === undefined) return callers.of(this.#call);
    return { userName: this.#userName, authRevision: auth.revision };
  }

  #refusalOf(start: string, end: string, who: () => Requester): string | undefined {
    try {
      this.#server.auth.checkKeys(who(), 'read', start, end);
      return undefined;
    } catch (error) {
      if (!(error instanceof RpcError)) return errorText(error);
      return `rpc error: code = ${CODE_NAMES[error.code] ?? 'Unknown'} desc = ${error.message}`;
    }
  }
}
