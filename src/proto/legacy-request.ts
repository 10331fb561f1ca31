/**
 * Log entries in the format that etcd used before 3.5 for member names and the cluster version: a request to
 * the old v2 store, etcdserverpb.Request, without the later envelope.
 */
import { encodeVarint64 } from '../base/varint.js';
import { ProtoReader, WIRE_BYTES, WIRE_VARINT, WireError } from './wire.js';

export interface LegacyRequest {
  readonly method: string;
  readonly path: string;
  readonly value: string;
  readonly isDirectory: boolean;
  readonly isRecursive: boolean;
  /** It changes only the time of expiry. */
  readonly isRefresh: boolean;
  /** Whether the key must exist, or must not; undefined if either will do. */
  readonly needsKey: boolean | undefined;
  /** The value that the key must have; '' for any. */
  readonly previousValue: string;
  /** The key must have been changed at a certain index. */
  readonly needsIndex: boolean;
  /** 0: never. */
  readonly expiresUnixMs: number;
  /** The upper 16 and the lower 48 bits of the request id. */
  readonly idPrefix: number;
  readonly idSuffix: number;
}

const ID_TAG = 1 * 8 + WIRE_VARINT;
const METHOD_TAG = 2 * 8 + WIRE_BYTES;
const PATH_TAG = 3 * 8 + WIRE_BYTES;
const VALUE_TAG = 4 * 8 + WIRE_BYTES;
const DIRECTORY_TAG = 5 * 8 + WIRE_VARINT;
const PREVIOUS_VALUE_TAG = 6 * 8 + WIRE_BYTES;
const PREVIOUS_INDEX_TAG = 7 * 8 + WIRE_VARINT;
const PREVIOUS_EXISTS_TAG = 8 * 8 + WIRE_VARINT;
const EXPIRATION_TAG = 9 * 8 + WIRE_VARINT;
const RECURSIVE_TAG = 12 * 8 + WIRE_VARINT;
const REFRESH_TAG = 17 * 8 + WIRE_VARINT;
const ENVELOPE_V2_TAG = 2 * 8 + WIRE_BYTES;
const METHODS: ReadonlySet<string> = new Set(['PUT', 'POST', 'DELETE', 'QGET', 'SYNC']);
/** The remaining fields. All of them are written, with empty values. */
const OTHER_FIELDS = Buffer.from('2800320038004800500058006000680070007800800100', 'hex');

const EMPTY_REQUEST: LegacyRequest = {
  method: '',
  path: '',
  value: '',
  isDirectory: false,
  isRecursive: false,
  isRefresh: false,
  needsKey: undefined,
  previousValue: '',
  needsIndex: false,
  expiresUnixMs: 0,
  idPrefix: 0,
  idSuffix: 0,
};

/** A quick check: other log entries start with neither an id nor a method. */
export function mayBeLegacyRequest(entry: Uint8Array): boolean {
  return entry[0] === ID_TAG || entry[0] === METHOD_TAG;
}

/**
 * Decodes a legacy request; undefined if the entry is of another type. Later versions of etcd may also put
 * such a request into the newer envelope.
 */
export function decodeLegacyRequest(entry: Uint8Array): LegacyRequest | undefined {
  try {
    return decode(entry);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function decode(entry: Uint8Array): LegacyRequest | undefined {
  const reader = new ProtoReader(entry);
  const request = { ...EMPTY_REQUEST };
  const number = (): number => {
    reader.varint64();
    return (reader.high >>> 0) * 2 ** 32 + (reader.low >>> 0);
  };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === ID_TAG) {
      reader.varint64();
      request.idPrefix = reader.high >>> 16;
      request.idSuffix = (reader.high & 0xffff) * 2 ** 32 + (reader.low >>> 0);
    } else if (tag === METHOD_TAG) {
      const bytes = reader.bytes();
      request.method = bytes.toString('latin1');
      // In the newer envelope, this field contains the whole request.
      if (!METHODS.has(request.method)) {
        return mayBeLegacyRequest(bytes) ? decode(bytes) : undefined;
      }
    } else if (tag === PATH_TAG) request.path = reader.bytes().toString();
    else if (tag === VALUE_TAG) request.value = reader.bytes().toString();
    else if (tag === DIRECTORY_TAG) request.isDirectory = number() !== 0;
    else if (tag === PREVIOUS_VALUE_TAG) request.previousValue = reader.bytes().toString();
    else if (tag === PREVIOUS_INDEX_TAG) request.needsIndex = number() !== 0;
    else if (tag === PREVIOUS_EXISTS_TAG) request.needsKey = number() !== 0;
    else if (tag === EXPIRATION_TAG) request.expiresUnixMs = number() / 1e6;
    else if (tag === RECURSIVE_TAG) request.isRecursive = number() !== 0;
    else if (tag === REFRESH_TAG) request.isRefresh = number() !== 0;
    else reader.skip(tag);
  }
  return METHODS.has(request.method) ? request : undefined;
}

/** Encodes the entry that stores a value at a path, byte for byte like etcd 3.4. */
export function encodeLegacyPut(
  path: string,
  value: string,
  idPrefix: number,
  idSuffix: number,
): Buffer {
  const id = (BigInt(idPrefix) << 48n) | BigInt(idSuffix);
  return Buffer.concat([
    Buffer.from([ID_TAG]),
    encodeVarint64(id),
    text(METHOD_TAG, 'PUT'),
    text(PATH_TAG, path),
    text(VALUE_TAG, value),
    OTHER_FIELDS,
  ]);
}

/** Adds a legacy request to an entry in the newer envelope, as its field `v2`. */
export function appendLegacyRequest(entry: Buffer, legacy: Buffer): Buffer {
  return Buffer.concat([entry, text(ENVELOPE_V2_TAG, legacy)]);
}

function text(tag: number, content: string | Buffer): Buffer {
  const bytes = Buffer.from(content);
  return Buffer.concat([Buffer.from([tag]), encodeVarint64(BigInt(bytes.length)), bytes]);
}
