import { DETAILS_TRAILER, type RpcError } from '../../../base/errors.js';
import { encodeLiteral, STATUS_200 } from '../hpack/encoder.js';
import { UnknownEncodingError } from './compression.js';

/**
 * The header blocks of responses. They refer only to the static table, so they are the same bytes on every
 * connection. They have the same content as those of Go's gRPC, including an empty `grpc-message` for OK.
 */

const CONTENT_TYPE = encodeLiteral('content-type', 'application/grpc');
const HEAD = Buffer.concat([STATUS_200, CONTENT_TYPE]);

/**
 * Limit of cached subtypes. Clients use only a few, such as `proto`; for others the block is created each
 * time.
 */
const MAX_KNOWN_SUBTYPES = 16;
const heads = new Map<string, Buffer>([['', HEAD]]);

/** The headers of a response. They contain the content subtype of the request. */
export function headBlock(contentSubtype: string): Buffer {
  const known = heads.get(contentSubtype);
  if (known !== undefined) return known;
  const block = Buffer.concat([STATUS_200, contentType(contentSubtype)]);
  if (heads.size < MAX_KNOWN_SUBTYPES) heads.set(contentSubtype, block);
  return block;
}

/** Follows {@link headBlock} if messages may be compressed. */
export const GZIP_ENCODING = encodeLiteral('grpc-encoding', 'gzip');

/** The trailers of a successful call. */
export const OK_TRAILERS = Buffer.concat([
  encodeLiteral('grpc-status', '0'),
  encodeLiteral('grpc-message', ''),
]);

/** The trailers of a call; null means success. */
export function trailersBlock(error: RpcError | null): Buffer {
  if (error === null) return OK_TRAILERS;
  const status = statusFields(error.code, error.message);
  if (error.explanation === undefined) return status;
  return Buffer.concat([status, encodeLiteral(DETAILS_TRAILER, error.explanation)]);
}

/** A response that consists only of trailers: headers and status in one block. */
export function trailersOnlyBlock(contentSubtype: string, error: RpcError | null): Buffer {
  const head = headBlock(contentSubtype);
  const isUnknownEncoding = error instanceof UnknownEncodingError;
  const extra = isUnknownEncoding ? [encodeLiteral('grpc-accept-encoding', 'identity,gzip')] : [];
  return Buffer.concat([head, ...extra, trailersBlock(error)]);
}

/** The response to a request that is not a valid gRPC call. */
export function refusalBlock(
  httpStatus: number,
  contentSubtype: string,
  code: number,
  message: string,
): Buffer {
  return Buffer.concat([
    encodeLiteral(':status', String(httpStatus)),
    contentType(contentSubtype),
    statusFields(code, message),
  ]);
}

function contentType(subtype: string): Buffer {
  if (subtype === '') return CONTENT_TYPE;
  return encodeLiteral('content-type', `application/grpc+${subtype}`);
}

function statusFields(code: number, message: string): Buffer {
  return Buffer.concat([
    encodeLiteral('grpc-status', String(code)),
    encodeLiteral('grpc-message', percentEncode(message)),
  ]);
}

/** Printable ASCII except the percent sign is kept; all other bytes are encoded. */
function percentEncode(message: string): string {
  if (/^[ -$&-~]*$/.test(message)) return message;
  let text = '';
  for (const byte of Buffer.from(message, 'utf8')) {
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    text += isPlain
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return text;
}
