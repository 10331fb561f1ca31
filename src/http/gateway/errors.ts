import { GrpcCode, type RpcError } from '../../base/errors.js';
import { escapeHtml } from '../../base/go/json.js';
import type { Exchange } from './exchange.js';

/** Headers of all JSON responses of the gateway. */
export const JSON_HEADERS = { 'Content-Type': 'application/json' } as const;
/** The header that identifies gRPC responses, in the form in which the gateway passes it on. */
export const ANSWER_HEADERS = {
  ...JSON_HEADERS,
  'Grpc-Metadata-Content-Type': 'application/grpc',
} as const;

const BAD_REQUEST = 400;
const INTERNAL = 500;

/** The HTTP status for each gRPC code, as in grpc-gateway; 500 for all others. */
const STATUS_OF: ReadonlyMap<number, number> = new Map([
  [GrpcCode.canceled, 499],
  [GrpcCode.invalidArgument, BAD_REQUEST],
  [GrpcCode.deadlineExceeded, 504],
  [GrpcCode.notFound, 404],
  [GrpcCode.alreadyExists, 409],
  [GrpcCode.permissionDenied, 403],
  [GrpcCode.unauthenticated, 401],
  [GrpcCode.resourceExhausted, 429],
  [GrpcCode.failedPrecondition, BAD_REQUEST],
  [GrpcCode.aborted, 409],
  [GrpcCode.outOfRange, BAD_REQUEST],
  [GrpcCode.unimplemented, 501],
  [GrpcCode.unavailable, 503],
]);

export function httpStatusOf({ code }: RpcError): number {
  return STATUS_OF.get(code) ?? INTERNAL;
}

/** The last line of a failed stream. */
export function errorLine({ code, message }: RpcError): string {
  return `{"error":${escapeHtml(JSON.stringify({ code, message }))}}\n`;
}

/** Responds to a request with an error only. */
export function sendError(exchange: Exchange, error: RpcError): void {
  const isUnknownUser = error.code === GrpcCode.unauthenticated;
  const headers = isUnknownUser
    ? { ...JSON_HEADERS, 'Www-Authenticate': error.message }
    : JSON_HEADERS;
  const { code, message, explanation } = error;
  const details = explanation === undefined ? {} : { 'Kvorum-Details': explanation };
  exchange.send(httpStatusOf(error), { ...headers, ...details }, JSON.stringify({ code, message }));
}
