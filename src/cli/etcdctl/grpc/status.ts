import { GrpcCode } from '../../../base/errors.js';
import { ErrorCode } from '../../../transport/http2/protocol.js';

/** Go's name of a status code, such as `DeadlineExceeded`. */
function nameOf(code: number): string {
  const name = Object.entries(GrpcCode).find(([, known]) => known === code)?.[0];
  if (name === undefined) return `Code(${code})`;
  return name === 'ok' ? 'OK' : name.charAt(0).toUpperCase() + name.slice(1);
}

/** A call failed; the message is what etcdctl prints. */
export class CallError extends Error {
  readonly code: number;
  /** The server's original message. */
  readonly details: string;
  /** The server has not processed the call, so it is safe to repeat. */
  readonly isSafeToRetry: boolean;

  constructor(code: number, details: string, isSafeToRetry = false) {
    super(describe(code, details));
    this.name = 'CallError';
    this.code = code;
    this.details = details;
    this.isSafeToRetry = isSafeToRetry;
  }

  /** Whether the same call may succeed on another stream. Etcd's client decides it in the same way. */
  get isTransient(): boolean {
    return this.code === GrpcCode.unavailable || this.code === GrpcCode.internal;
  }
}

/** Texts of members that etcd's client does not know: it shows them like those of any other server. */
const UNKNOWN_TO_CLIENT: ReadonlySet<string> = new Set([
  'etcdserver: context deadline exceeded',
  'etcdserver: invalid client api version',
  'etcdserver: permission not given',
  'etcdserver: request canceled',
  'etcdserver: request timed out, waiting for the applied index took too long',
  'etcdserver: watch canceled',
]);

function describe(code: number, details: string): string {
  if (details.startsWith('etcdserver: ') && !UNKNOWN_TO_CLIENT.has(details)) return details;
  if (code === GrpcCode.deadlineExceeded) return 'context deadline exceeded';
  return `rpc error: code = ${nameOf(code)} desc = ${details}`;
}

/** What the trailers of an answer say; undefined if all went well. */
export function errorOfTrailers(fields: ReadonlyMap<string, string>): CallError | undefined {
  const status = fields.get('grpc-status') ?? '';
  if (!/^\d+$/.test(status)) {
    const problem = `parsing ${JSON.stringify(status)}: invalid syntax`;
    const text = `transport: malformed grpc-status: strconv.ParseInt: ${problem}`;
    return new CallError(GrpcCode.unknown, text);
  }
  const details = decodeStatusMessage(fields.get('grpc-message') ?? '');
  return Number(status) === GrpcCode.ok ? undefined : new CallError(Number(status), details);
}

/** Decodes the percent-encoded `grpc-message`; invalid escapes are kept unchanged. */
function decodeStatusMessage(text: string): string {
  const bytes = text.replace(/%([0-9a-fA-F]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return Buffer.from(bytes, 'latin1').toString();
}

/** The status code for a stream that the server has reset, as Go's client has it. */
export function codeOfReset(code: number): number {
  if (code === ErrorCode.refusedStream) return GrpcCode.unavailable;
  if (code === ErrorCode.cancel) return GrpcCode.canceled;
  if (code === ErrorCode.flowControlError) return GrpcCode.resourceExhausted;
  if (code === ErrorCode.enhanceYourCalm) return GrpcCode.resourceExhausted;
  return code > ErrorCode.enhanceYourCalm ? GrpcCode.unknown : GrpcCode.internal;
}
