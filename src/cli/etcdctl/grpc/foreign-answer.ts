import { GrpcCode } from '../../../base/errors.js';
import { goQuote } from '../../../base/go/text.js';
import { CallError } from './status.js';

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
export class ForeignAnswer {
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
