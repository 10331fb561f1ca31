/**
 * Encodes and decodes the envelope of a log entry, etcdserverpb.InternalRaftRequest. Hand-written, because
 * every write has one. The request inside is the client's request, byte for byte.
 */
import { isUtf8 } from 'node:buffer';
import { varintSize, writeVarint } from '../base/varint.js';
import { RequestHeader } from './generated/etcdserverpb.js';
import { EMPTY_BYTES, ProtoReader, WIRE_BYTES, WIRE_VARINT, WireError } from './wire.js';

/** Field numbers of the requests in a log entry. */
export const RequestKind = {
  range: 3,
  put: 4,
  deleteRange: 5,
  txn: 6,
  compaction: 7,
  leaseGrant: 8,
  leaseRevoke: 9,
  alarm: 10,
  leaseCheckpoint: 11,
  authEnable: 1000,
  authDisable: 1011,
  authenticate: 1012,
  authStatus: 1013,
  authUserAdd: 1100,
  authUserDelete: 1101,
  authUserGet: 1102,
  authUserChangePassword: 1103,
  authUserGrantRole: 1104,
  authUserRevokeRole: 1105,
  authUserList: 1106,
  authRoleList: 1107,
  authRoleAdd: 1200,
  authRoleDelete: 1201,
  authRoleGet: 1202,
  authRoleGrantPermission: 1203,
  authRoleRevokePermission: 1204,
  clusterVersionSet: 1300,
  clusterMemberAttrSet: 1301,
  downgradeInfoSet: 1302,
  downgradeVersionTest: 9900,
} as const;
export type RequestKind = (typeof RequestKind)[keyof typeof RequestKind];

const KINDS: ReadonlySet<number> = new Set(Object.values(RequestKind));
const HEADER_FIELD = 100;
/** Fields of the header, other than the id. */
const USER_NAME_TAG = 2 * 8 + WIRE_BYTES;
const AUTH_REVISION_TAG = 3 * 8 + WIRE_VARINT;

const isRequestKind = (field: number): field is RequestKind => KINDS.has(field);

/** The user who requested a log entry; {@link NOBODY} while authentication is disabled. */
export interface Requester {
  readonly userName: string;
  /** The revision of users and roles when the user was authenticated; 0 for nobody. */
  readonly authRevision: number;
}

export const NOBODY: Requester = { userName: '', authRevision: 0 };

/** The content of a log entry. */
export interface InternalRequest {
  readonly kind: RequestKind;
  /** The encoded request; a view into the entry. */
  readonly body: Buffer;
  /** The upper 16 bits of header.ID, which identify the member that waits for the result. */
  readonly idPrefix: number;
  /** The lower 48 bits of header.ID. */
  readonly idSuffix: number;
  readonly requester: Requester;
}

/** Writes a 64-bit request id, given in two parts, as a varint of nine or ten bytes. */
function writeRequestId(target: Buffer, offset: number, prefix: number, suffix: number): number {
  // If the prefix is zero, the varint consists only of the lower bits.
  if (prefix === 0) return writeVarint(target, offset, suffix);
  // Write seven bits at a time: six groups take 42 of the lower 48 bits, so 6 bits remain.
  let position = offset;
  let rest = suffix;
  for (let group = 0; group < 6; group++) {
    target[position++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  // `rest` contains these 6 bits. Together with the 16 bits of the prefix they are 22 bits, at most four more
  // groups.
  return writeVarint(target, position, rest + prefix * 64);
}

function requestIdSize(prefix: number, suffix: number): number {
  if (prefix === 0) return varintSize(suffix);
  return 6 + varintSize(Math.floor(suffix / 2 ** 42) + prefix * 64);
}

/**
 * Encodes the data of a log entry with the unchanged `body` of the request. The parts of the id come from
 * RequestIds.
 */
export function encodeInternalRequest(
  kind: RequestKind,
  body: Uint8Array,
  idPrefix: number,
  idSuffix: number,
  requester = NOBODY,
): Buffer {
  const bodyTag = kind * 8 + WIRE_BYTES;
  const headerTag = HEADER_FIELD * 8 + WIRE_BYTES;
  const identity = requester === NOBODY ? EMPTY_BYTES : encodeRequester(requester);
  const headerSize = 1 + requestIdSize(idPrefix, idSuffix) + identity.length;
  const headerHead = varintSize(headerTag) + varintSize(headerSize);
  const bodyHead = varintSize(bodyTag) + varintSize(body.length);
  const total = bodyHead + body.length + headerHead + headerSize;
  const entry = Buffer.allocUnsafe(total);
  // Fields are in ascending order, so requests with a higher field number than the header follow it.
  let position = 0;
  if (kind < HEADER_FIELD) position = writeBody(entry, position, bodyTag, body);
  position = writeVarint(entry, position, headerTag);
  position = writeVarint(entry, position, headerSize);
  entry[position++] = 8 + WIRE_VARINT;
  position = writeRequestId(entry, position, idPrefix, idSuffix);
  if (identity.length > 0) position += identity.copy(entry, position);
  if (kind > HEADER_FIELD) writeBody(entry, position, bodyTag, body);
  return entry;
}

/** Cached headers: a user's consecutive requests have the same Requester object. */
const encodedRequesters = new WeakMap<Requester, Buffer>();

function encodeRequester(requester: Requester): Buffer {
  const known = encodedRequesters.get(requester);
  if (known !== undefined) return known;
  const { userName, authRevision } = requester;
  const encoded = RequestHeader.encode({ username: userName, authRevision });
  encodedRequesters.set(requester, encoded);
  return encoded;
}

function writeBody(entry: Buffer, offset: number, tag: number, body: Uint8Array): number {
  let position = writeVarint(entry, offset, tag);
  position = writeVarint(entry, position, body.length);
  entry.set(body, position);
  return position + body.length;
}

/** The size of the result of {@link encodeInternalRequest} for a request without a user. */
export function internalRequestSize(
  kind: RequestKind,
  bodySize: number,
  idPrefix: number,
  idSuffix: number,
): number {
  const headerSize = 1 + requestIdSize(idPrefix, idSuffix);
  const bodyTag = kind * 8 + WIRE_BYTES;
  return varintSize(bodyTag) + varintSize(bodySize) + bodySize + 2 + 1 + headerSize;
}

/** The user of the previous entry. Consecutive entries often have the same user. */
let lastUserBytes = EMPTY_BYTES;
let lastUserName = '';

/** Like `reader.string()`, but three times as fast if the user is the same as in the previous entry. */
function readUserName(reader: ProtoReader): string {
  const bytes = reader.bytes();
  if (!isSame(bytes, lastUserBytes)) {
    if (!isUtf8(bytes)) throw new WireError('proto: field contains invalid UTF-8');
    lastUserBytes = Buffer.from(bytes);
    lastUserName = bytes.toString();
  }
  return lastUserName;
}

function isSame(a: Buffer, b: Buffer): boolean {
  if (a.length !== b.length) return false;
  for (let index = 0; index < a.length; index++) if (a[index] !== b[index]) return false;
  return true;
}

/**
 * Decodes the data of a log entry. Throws {@link WireError} if it is invalid or contains no known request.
 */
export function decodeInternalRequest(data: Uint8Array): InternalRequest {
  const reader = new ProtoReader(data);
  let kind: RequestKind | undefined;
  let body: Buffer | undefined;
  let idPrefix = 0;
  let idSuffix = 0;
  let userName = '';
  let authRevision = 0;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    const field = tag >>> 3;
    if (tag === HEADER_FIELD * 8 + WIRE_BYTES) {
      const outerEnd = reader.enter();
      for (let inner = reader.tag(); inner !== 0; inner = reader.tag()) {
        if (inner === 8 + WIRE_VARINT) {
          reader.varint64();
          idPrefix = reader.high >>> 16;
          idSuffix = (reader.high & 0xffff) * 2 ** 32 + (reader.low >>> 0);
        } else if (inner === USER_NAME_TAG) {
          userName = readUserName(reader);
        } else if (inner === AUTH_REVISION_TAG) {
          authRevision = reader.uint64Number();
        } else reader.skip(inner);
      }
      reader.leave(outerEnd);
    } else if ((tag & 7) === WIRE_BYTES && isRequestKind(field)) {
      kind = field;
      body = reader.bytes();
    } else reader.skip(tag);
  }
  if (kind === undefined || body === undefined)
    throw new WireError('an entry contains no known request');
  const isNobody = authRevision === 0 && userName === '';
  const requester = isNobody ? NOBODY : { userName, authRevision };
  return { kind, body, idPrefix, idSuffix, requester };
}

/** The first byte of an entry whose request has a higher field number than the header. */
const HEADER_FIRST_BYTE = ((HEADER_FIELD * 8 + WIRE_BYTES) & 0x7f) | 0x80;

/**
 * Decodes a request about users or the cluster. Undefined for any other entry, at the cost of one
 * comparison, so that a long log can be searched.
 */
export function requestAfterHeader(data: Uint8Array): InternalRequest | undefined {
  if (data[0] !== HEADER_FIRST_BYTE) return undefined;
  try {
    return decodeInternalRequest(data);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
