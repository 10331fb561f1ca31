import { gunzipSync } from 'node:zlib';
import { errorText, GrpcCode, RpcError } from '../../../base/errors.js';
import { quoteLatin1 } from '../../../base/go/text.js';

export class UnknownEncodingError extends RpcError {}

/** The error for an unsupported `grpc-encoding`; '' means no encoding. */
export function encodingError(encoding: string): RpcError | undefined {
  if (encoding === '' || encoding === 'identity' || encoding === 'gzip') return undefined;
  return new UnknownEncodingError(
    GrpcCode.unimplemented,
    `grpc: Decompressor is not installed for grpc-encoding ${quoteLatin1(encoding)}`,
  );
}

/** Checks the first byte of a message; undefined if it is valid. */
export function formatError(format: number, encoding: string): RpcError | undefined {
  if (format === 0) return undefined;
  if (format !== 1) {
    return new RpcError(GrpcCode.internal, `grpc: received unexpected payload format ${format}`);
  }
  if (encoding === '' || encoding === 'identity') {
    return new RpcError(
      GrpcCode.internal,
      'grpc: compressed flag set with identity or empty encoding',
    );
  }
  return undefined;
}

/**
 * Decompresses a gzip message of at most `limitBytes`, and stops when the output exceeds that. Throws
 * `RpcError`. It is synchronous, because messages have at most a few MiB, which is fast enough.
 */
export function gunzipMessage(message: Buffer, limitBytes: number): Buffer {
  try {
    return gunzipSync(message, { maxOutputLength: Math.max(1, limitBytes) });
  } catch (error) {
    if (error instanceof RangeError) {
      throw new RpcError(
        GrpcCode.resourceExhausted,
        `grpc: received message after decompression larger than max ${limitBytes}`,
      );
    }
    throw new RpcError(
      GrpcCode.internal,
      `grpc: failed to decompress the message: ${errorText(error)}`,
    );
  }
}
