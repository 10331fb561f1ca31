import { GrpcCode } from '../../../base/errors.js';
import { goQuote } from '../../../base/go/text.js';
import { ErrorCode } from '../../../transport/http2/protocol.js';
import { frameMessage, MessageReader } from './frames.js';
import type { Http2Client } from './http2-client.js';
import type { ClientStream, StreamEvents, StreamFailure } from './http2-stream.js';
import { CallError, codeOfReset, errorOfTrailers } from './status.js';
import { MAX_TIMER_MS } from './timeouts.js';

export interface RpcOptions {
  readonly headers: Readonly<Record<string, string>>;
  /** On the monotonic clock (`performance.now()`); infinity for none. */
  readonly deadlineMs: number;
  readonly limits: MessageLimits;
}

export interface MessageLimits {
  readonly maxRequestBytes: number;
  readonly maxReceiveBytes: number;
}

/** Limit of responses that wait for the reader. Beyond it, the stream is paused. */
const MAX_WAITING = 64;

/** One call: requests go in, answers come out as an iteration that ends with the call. */
export class RpcStream implements AsyncIterable<Buffer>, StreamEvents {
  /** Called when the call fails. */
  onFailure: (error: CallError) => void = () => {};
  readonly #stream: ClientStream;
  readonly #reader: MessageReader;
  readonly #limits: MessageLimits;
  readonly #waiting: Buffer[] = [];
  readonly #timer: NodeJS.Timeout | undefined;
  #foreign: ForeignAnswer | undefined;
  #wake: () => void = () => {};
  /** How the call ended; undefined while it goes on. */
  #end: { readonly error: CallError | undefined } | undefined;

  constructor(client: Http2Client, { headers, deadlineMs, limits }: RpcOptions) {
    this.#limits = limits;
    this.#reader = new MessageReader(limits.maxReceiveBytes);
    this.#stream = client.request(headers, this);
    const remainingMs = deadlineMs - performance.now();
    if (remainingMs < MAX_TIMER_MS) {
      const expire = (): void => this.#fail(new CallError(GrpcCode.deadlineExceeded, ''));
      this.#timer = setTimeout(expire, Math.max(remainingMs, 0));
    }
  }

  /** Sends a request. Throws CallError for one that is too large. */
  write(message: Uint8Array): void {
    const { maxRequestBytes } = this.#limits;
    if (message.length > maxRequestBytes) {
      const sizes = `(${message.length} vs. ${maxRequestBytes})`;
      const text = `trying to send message larger than max ${sizes}`;
      const error = new CallError(GrpcCode.resourceExhausted, text);
      this.#fail(error);
      throw error;
    }
    if (this.#end === undefined) this.#stream.write(frameMessage(message));
  }

  /** No further request will come. */
  halfClose(): void {
    if (this.#end === undefined) this.#stream.end();
  }

  /** Ends the call without an error. */
  cancel(): void {
    this.#fail(undefined);
  }

  /** The answers. Throws CallError. Leaving it early ends the call. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    try {
      for (;;) {
        const message = this.#waiting.shift();
        if (message !== undefined) {
          if (this.#waiting.length === 0) this.#stream.resume();
          yield message;
        } else if (this.#end !== undefined) {
          if (this.#end.error !== undefined) throw this.#end.error;
          return;
        } else {
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
      }
    } finally {
      this.cancel();
    }
  }

  headers(fields: ReadonlyMap<string, string>): void {
    if (fields.has('grpc-status')) {
      const isCut = this.#reader.isMidway;
      const cut = isCut ? new CallError(GrpcCode.internal, 'unexpected EOF') : undefined;
      this.#finish(errorOfTrailers(fields) ?? cut);
      return;
    }
    // These precede an answer that is still to come.
    if (fields.get(':status')?.startsWith('1')) return;
    this.#foreign ??= ForeignAnswer.of(fields);
    this.#reader.encoding = fields.get('grpc-encoding') ?? 'identity';
  }

  data(chunk: Buffer): void {
    if (this.#foreign !== undefined) {
      if (!this.#foreign.add(chunk)) this.#fail(this.#foreign.toError());
      return;
    }
    try {
      this.#waiting.push(...this.#reader.push(chunk));
    } catch (error) {
      this.#fail(error instanceof CallError ? error : new CallError(GrpcCode.internal, `${error}`));
    }
    if (this.#waiting.length > MAX_WAITING) this.#stream.pause();
    this.#wake();
  }

  closed(failure: StreamFailure | undefined): void {
    this.#finish(this.#foreign?.toError() ?? errorOfEnd(failure));
  }

  #fail(error: CallError | undefined): void {
    if (this.#end === undefined) this.#stream.reset(ErrorCode.cancel);
    this.#finish(error);
  }

  #finish(error: CallError | undefined): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    clearTimeout(this.#timer);
    if (error !== undefined) this.onFailure(error);
    this.#wake();
  }
}

/** The error of a call whose stream has ended without a status. */
function errorOfEnd(failure: StreamFailure | undefined): CallError {
  if (failure === undefined) {
    const text = 'server closed the stream without sending trailers';
    return new CallError(GrpcCode.internal, text);
  }
  const { reason, resetCode, isSafeToRetry } = failure;
  const code = resetCode === undefined ? GrpcCode.unavailable : codeOfReset(resetCode);
  return new CallError(code, reason, isSafeToRetry);
}

/** The HTTP status of all answers to gRPC. */
const OK = 200;
/** How much of the body an error shows. */
const MAX_SHOWN_BYTES = 1024;

/** What proxies and web servers answer; the others are shown without a name. */
const STATUS_NAMES: Readonly<Record<number, string>> = {
  200: 'OK',
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  413: 'Request Entity Too Large',
  415: 'Unsupported Media Type',
  429: 'Too Many Requests',
  500: 'Internal Server Error',
  502: 'Bad Gateway',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
};

/** An answer that is not gRPC: that of a proxy whose server is down, or of something else than etcd. */
class ForeignAnswer {
  readonly #status: number;
  readonly #contentType: string | undefined;
  readonly #body: Buffer[] = [];
  #bodyBytes = 0;

  private constructor(status: number, contentType: string | undefined) {
    this.#status = status;
    this.#contentType = contentType;
  }

  /** Undefined if the head is one of gRPC. */
  static of(head: ReadonlyMap<string, string>): ForeignAnswer | undefined {
    const status = Number(head.get(':status') ?? OK);
    const contentType = head.get('content-type');
    const isGrpc = contentType === undefined || contentType.startsWith('application/grpc');
    return status === OK && isGrpc ? undefined : new ForeignAnswer(status, contentType);
  }

  /** Whether more of the body is wanted. */
  add(chunk: Buffer): boolean {
    this.#body.push(chunk.subarray(0, MAX_SHOWN_BYTES - this.#bodyBytes));
    this.#bodyBytes += chunk.length;
    return this.#bodyBytes < MAX_SHOWN_BYTES;
  }

  /** The error as Go words it. */
  toError(): CallError {
    const name = STATUS_NAMES[this.#status];
    const status = name === undefined ? `${this.#status}` : `${this.#status} (${name})`;
    const type =
      this.#contentType === undefined
        ? 'malformed header: missing HTTP content-type'
        : `transport: received unexpected content-type ${goQuote(this.#contentType)}`;
    const body = Buffer.concat(this.#body);
    const data = body.length === 0 ? '' : `\ndata: ${goQuote(body.toString())}`;
    const text = `unexpected HTTP status code received from server: ${status}; ${type}${data}`;
    return new CallError(codeOfHttpStatus(this.#status), text);
  }
}

/** The status code for a response that is not gRPC, derived from its HTTP status by gRPC's specification. */
function codeOfHttpStatus(status: number): number {
  if (status === 400) return GrpcCode.internal;
  if (status === 401) return GrpcCode.unauthenticated;
  if (status === 403) return GrpcCode.permissionDenied;
  if (status === 404) return GrpcCode.unimplemented;
  return [429, 502, 503, 504].includes(status) ? GrpcCode.unavailable : GrpcCode.unknown;
}
