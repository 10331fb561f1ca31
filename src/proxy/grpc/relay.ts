import { errorText, GrpcCode, RpcError } from '../../base/errors.js';
import { WireError } from '../../proto/wire.js';
import { declaredMethod } from '../../transport/grpc-js-services.js';
import type { RpcMethod, StreamCall, StreamReceiver } from '../../transport/index.js';
import { callerHeaders, toRpcError, type Upstream, type UpstreamStream } from './upstream.js';
import { Waiter } from './waiter.js';

/** Changes the messages of a method on their way. Messages without a rewriting are not decoded. */
export interface Rewriting {
  request?(bytes: Buffer): Buffer;
  response?(bytes: Buffer): Buffer;
}

/**
 * Limit of requests on a stream that no member has accepted yet; beyond it, nothing is read from the client.
 * Such requests are small, except for the one that starts a `RangeStream`.
 */
const MAX_WAITING_BYTES = 1024 * 1024;
/** Memory that a request takes in addition to its bytes. */
const REQUEST_BYTES = 1024;

/** Methods that only read: see `Upstream.unary`. */
const REPEATABLE =
  /\/(?:Range|LeaseTimeToLive|LeaseLeases|MemberList|Status|HashKV|AuthStatus|(?:User|Role)(?:Get|List)|Usage|History|Revisions|Browse|Search)$/;

/** Passes the calls of a method on to the members of the cluster. */
export function relay(
  path: string,
  upstream: Pick<Upstream, 'unary' | 'stream'>,
  rewriting: Rewriting = {},
): RpcMethod {
  const { requestStream, responseStream } = declaredMethod(path);
  if (requestStream || responseStream) {
    const kind = requestStream ? 'bidi' : 'server';
    return { kind, path, open: (call) => new StreamRelay(call, path, upstream, rewriting) };
  }
  const isRepeatable = REPEATABLE.test(path);
  return cancellableUnary(path, async (bytes, call, waiter) => {
    const request = rewriting.request?.(bytes) ?? bytes;
    const answer = await upstream.unary(path, request, callerHeaders(call), {
      isRepeatable,
      waiter,
      timeoutMs: call.timeoutMs,
    });
    return rewriting.response?.(answer) ?? answer;
  });
}

/**
 * Returns the response. An error that it throws becomes the call's status. `waiter` represents the waiting
 * client.
 */
export type Answer = (request: Buffer, call: StreamCall, waiter: Waiter) => Promise<Buffer>;

/** A unary method that is stopped when its client gives up. */
export function cancellableUnary(path: string, answer: Answer): RpcMethod {
  return {
    kind: 'server',
    isUnaryForClients: true,
    path,
    open(call) {
      const waiter = new Waiter();
      return {
        message(bytes) {
          answer(bytes, call, waiter).then(
            (response) => {
              if (waiter.isGone) return;
              call.write(response);
              call.end(null);
            },
            (error: unknown) => {
              if (!waiter.isGone) call.end(statusOf(error, 'unary'));
            },
          );
        },
        halfClosed() {},
        drained() {},
        closed: () => waiter.leave(),
      };
    },
  };
}

/**
 * Converts anything thrown to the client's status. Go uses different texts for malformed messages in unary
 * calls and streams.
 */
export function statusOf(error: unknown, kind: 'unary' | 'stream' = 'stream'): RpcError {
  if (error instanceof RpcError) return error;
  if (!(error instanceof WireError)) return new RpcError(GrpcCode.internal, errorText(error));
  const what =
    kind === 'unary' ? 'error unmarshalling request' : 'failed to unmarshal the received message';
  return new RpcError(GrpcCode.internal, `grpc: ${what}: ${error.message}`);
}

/** Connects a client's stream with a stream to a member. */
class StreamRelay implements StreamReceiver {
  readonly #call: StreamCall;
  readonly #rewriting: Rewriting;
  readonly #waiter = new Waiter();
  /** Messages that wait until a member is found. */
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #stream: UpstreamStream | undefined;
  #hasEnded = false;
  #isOver = false;

  constructor(
    call: StreamCall,
    path: string,
    upstream: Pick<Upstream, 'stream'>,
    rewriting: Rewriting,
  ) {
    this.#call = call;
    this.#rewriting = rewriting;
    upstream.stream(path, callerHeaders(call), this.#waiter).then(
      (stream) => this.#join(stream),
      (error: unknown) => this.#end(statusOf(error)),
    );
  }

  message(bytes: Buffer): void {
    if (this.#isOver) return;
    try {
      const request = this.#rewriting.request?.(bytes) ?? bytes;
      this.#countWaiting(request.length + REQUEST_BYTES);
      if (this.#stream === undefined) this.#waiting.push(request);
      else this.#send(this.#stream, request);
    } catch (error) {
      this.#end(statusOf(error));
    }
  }

  #send(stream: UpstreamStream, request: Buffer): void {
    stream.write(request, () => this.#countWaiting(-request.length - REQUEST_BYTES));
  }

  #countWaiting(deltaBytes: number): void {
    this.#waitingBytes += deltaBytes;
    this.#call.setPaused(this.#waitingBytes > MAX_WAITING_BYTES);
  }

  halfClosed(): void {
    this.#hasEnded = true;
    this.#stream?.end();
  }

  drained(): void {
    this.#stream?.resume();
  }

  closed(): void {
    this.#isOver = true;
    this.#waiter.leave();
    this.#stream?.cancel();
  }

  #join(stream: UpstreamStream): void {
    if (this.#isOver) {
      stream.on('error', () => {});
      stream.cancel();
      return;
    }
    this.#stream = stream;
    stream.on('error', (error) => this.#end(toRpcError(error as Parameters<typeof toRpcError>[0])));
    stream.on('end', () => this.#end(null));
    stream.on('data', (bytes: Buffer) => this.#answer(stream, bytes));
    for (const request of this.#waiting) this.#send(stream, request);
    this.#waiting = [];
    if (this.#hasEnded) stream.end();
  }

  #answer(stream: UpstreamStream, bytes: Buffer): void {
    if (this.#isOver) return;
    try {
      const response = this.#rewriting.response?.(bytes) ?? bytes;
      if (!this.#call.write(response)) stream.pause();
    } catch (error) {
      this.#end(statusOf(error));
    }
  }

  #end(error: RpcError | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#call.end(error);
    this.#stream?.cancel();
  }
}
