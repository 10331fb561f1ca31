import { ErrorCode } from '../../../transport/http2/protocol.js';

/** gRPC status codes with Go's names, ordered by number. */
const CODE_NAMES = [
  ...['OK', 'Canceled', 'Unknown', 'InvalidArgument', 'DeadlineExceeded', 'NotFound'],
  ...['AlreadyExists', 'PermissionDenied', 'ResourceExhausted', 'FailedPrecondition', 'Aborted'],
  ...['OutOfRange', 'Unimplemented', 'Internal', 'Unavailable', 'DataLoss', 'Unauthenticated'],
] as const;

/** The status codes that this program handles separately. */
export const RPC_CODE = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  deadlineExceeded: 4,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** An RPC failed; the message is what etcdctl prints. */
export class RpcError extends Error {
  readonly code: number;
  /** The server's original message. */
  readonly details: string;
  /** The server has done nothing of the call: it may be repeated, whatever it is. */
  readonly isUntouched: boolean;

  constructor(code: number, details: string, isUntouched = false) {
    super(describe(code, details));
    this.name = 'RpcError';
    this.code = code;
    this.details = details;
    this.isUntouched = isUntouched;
  }

  /** Whether the same call may succeed on another stream. Etcd's client decides it in the same way. */
  get isTransient(): boolean {
    return this.code === RPC_CODE.unavailable || this.code === RPC_CODE.internal;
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
  if (code === RPC_CODE.deadlineExceeded) return 'context deadline exceeded';
  return `rpc error: code = ${CODE_NAMES[code] ?? `Code(${code})`} desc = ${details}`;
}

/** What the trailers of an answer say; undefined if all went well. */
export function errorOfTrailers(fields: ReadonlyMap<string, string>): RpcError | undefined {
  const status = fields.get('grpc-status') ?? '';
  if (!/^\d+$/.test(status)) {
    const problem = `parsing ${JSON.stringify(status)}: invalid syntax`;
    const text = `transport: malformed grpc-status: strconv.ParseInt: ${problem}`;
    return new RpcError(RPC_CODE.unknown, text);
  }
  const details = decodeStatusMessage(fields.get('grpc-message') ?? '');
  return Number(status) === RPC_CODE.ok ? undefined : new RpcError(Number(status), details);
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
  if (code === ErrorCode.refusedStream) return RPC_CODE.unavailable;
  if (code === ErrorCode.cancel) return RPC_CODE.canceled;
  if (code === ErrorCode.flowControlError) return RPC_CODE.resourceExhausted;
  if (code === ErrorCode.enhanceYourCalm) return RPC_CODE.resourceExhausted;
  return code > ErrorCode.enhanceYourCalm ? RPC_CODE.unknown : RPC_CODE.internal;
}
