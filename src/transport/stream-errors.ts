import { errorText, GrpcCode, RpcError } from '../base/errors.js';

/** How long the responses of a stream may wait for a client that does not read them. */
export const SLOW_STREAM_TIMEOUT_MS = 60_000;

/** The error for such a client. etcd's clients then continue a watch where it ended. */
export function slowStreamError(): RpcError {
  return new RpcError(
    GrpcCode.unavailable,
    'the client does not read the responses of this stream',
  );
}

/** The error for a response that has failed after its call was processed. */
export function unreadableResponseError(failure: unknown): RpcError {
  return new RpcError(GrpcCode.unavailable, `the response is incomplete: ${errorText(failure)}`);
}

/** Handlers convert their errors themselves, so an exception is a bug in this program. */
export function unexpected(error: unknown): RpcError {
  return error instanceof RpcError ? error : new RpcError(GrpcCode.internal, errorText(error));
}

/** The error for a message that is too large, with the text of Go's gRPC library. */
export function sizeError(sizeBytes: number, maxBytes: number): RpcError {
  const text = `grpc: received message larger than max (${sizeBytes} vs. ${maxBytes})`;
  return new RpcError(GrpcCode.resourceExhausted, text);
}
