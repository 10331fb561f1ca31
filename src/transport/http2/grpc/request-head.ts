import { GrpcCode, type RpcError } from '../../../base/errors.js';
import { quoteLatin1 } from '../../../base/go/text.js';
import type { CallContext, ClientIdentity, RpcMethod } from '../../handler.js';
import { type HeaderField, HeaderKind, LAST_PSEUDO_KIND } from '../hpack/header-field.js';
import { encodingError } from './compression.js';
import type { MethodTable } from './method-table.js';

/** The response to a request that is refused before its method is determined. */
export interface Refusal {
  readonly httpStatus: number;
  readonly code: number;
  readonly message: string;
}

/**
 * The parsed headers of a request. The object never changes and is independent of the stream, so requests
 * with the same headers share it.
 */
export interface RequestHead extends CallContext {
  readonly method: RpcMethod | undefined;
  /** The error as a gRPC status, for example for an unknown method or encoding. */
  readonly error: RpcError | undefined;
  readonly refusal: Refusal | undefined;
  /** The request violates HTTP, so the stream is reset (RFC 9113 §8.1.1). */
  readonly isMalformed: boolean;
  /** Infinity: no timeout. */
  readonly timeoutMs: number;
  /** `grpc-encoding`; '' for none. */
  readonly encoding: string;
  /** -1: not set. */
  readonly contentLength: number;
  readonly contentSubtype: string;
  /** The size of the header list (RFC 9113 §6.5.2). */
  readonly sizeBytes: number;
}

const GRPC_CONTENT_TYPE = 'application/grpc';

/** The only implementation of {@link RequestHead}; its fields are set during parsing. */
class ParsedHead implements RequestHead {
  method: RpcMethod | undefined;
  error: RpcError | undefined;
  refusal: Refusal | undefined;
  isMalformed = false;
  timeoutMs = Number.POSITIVE_INFINITY;
  encoding = '';
  contentLength = -1;
  contentSubtype = '';
  sizeBytes = 0;
  readonly client: ClientIdentity | undefined;
  recognised: unknown = undefined;
  readonly #fields: readonly HeaderField[];

  constructor(fields: readonly HeaderField[], client: ClientIdentity | undefined) {
    this.#fields = fields;
    this.client = client;
  }

  metadata(name: string): string | undefined {
    for (const field of this.#fields) if (field.name === name) return field.value;
    return undefined;
  }
}

/** Parses the headers of a request (RFC 9113 §8.3.1; gRPC over HTTP/2, "Requests"). */
export function parseRequestHead(
  fields: readonly HeaderField[],
  methods: MethodTable,
  client: ClientIdentity | undefined,
): RequestHead {
  const head = new ParsedHead(fields, client);
  let method = '';
  let path = '';
  let pseudoSeen = 0;
  let hasRegular = false;
  let hosts = 0;
  let contentType: string | undefined;
  let isGrpc = false;
  let headerError: string | undefined;
  for (const field of fields) {
    const kind = field.kind;
    head.sizeBytes += field.sizeBytes;
    if (!field.isValid) head.isMalformed = true;
    if (kind === HeaderKind.other) {
      hasRegular = true;
      continue;
    }
    if (kind <= LAST_PSEUDO_KIND) {
      // Pseudo-headers must be known, occur only once, and come before all other headers (§8.3).
      const bit = 1 << kind;
      if (hasRegular || kind === HeaderKind.badPseudo || (pseudoSeen & bit) !== 0) {
        head.isMalformed = true;
      }
      pseudoSeen |= bit;
      if (kind === HeaderKind.method) method = field.value;
      else if (kind === HeaderKind.path) path = field.value;
      continue;
    }
    hasRegular = true;
    const value = field.value;
    switch (kind) {
      case HeaderKind.contentType: {
        const subtype = contentSubtype(value);
        if (subtype === undefined) contentType = value;
        else {
          isGrpc = true;
          head.contentSubtype = subtype;
        }
        break;
      }
      case HeaderKind.grpcTimeout: {
        const timeout = parseTimeout(value, quoteLatin1);
        if (typeof timeout === 'string') headerError = `malformed grpc-timeout: ${timeout}`;
        else head.timeoutMs = timeout;
        break;
      }
      case HeaderKind.grpcEncoding:
        head.encoding = value;
        break;
      case HeaderKind.contentLength:
        if (!readContentLength(head, value)) head.isMalformed = true;
        break;
      case HeaderKind.connectionSpecific:
        head.isMalformed = true;
        break;
      case HeaderKind.te:
        // The only allowed value (RFC 9113 §8.2.2).
        if (value !== 'trailers') head.isMalformed = true;
        break;
      case HeaderKind.host:
        hosts += 1;
        break;
      default: {
        const at = badBase64At(value);
        if (at !== undefined) {
          headerError = `malformed binary metadata ${quoteLatin1(value)} in header ${quoteLatin1(field.name)}: illegal base64 data at input byte ${at}`;
        }
      }
    }
  }
  if ((pseudoSeen & MANDATORY_PSEUDO) !== MANDATORY_PSEUDO || path === '') head.isMalformed = true;
  if (head.isMalformed) return head;
  head.refusal = refusalOf(method, isGrpc, contentType, headerError, hosts, pseudoSeen);
  if (head.refusal !== undefined) return head;
  head.method = methods.get(path);
  if (head.method === undefined) head.error = methods.unknown(path);
  else head.error = encodingError(head.encoding);
  return head;
}

const MANDATORY_PSEUDO =
  (1 << HeaderKind.method) | (1 << HeaderKind.path) | (1 << HeaderKind.scheme);

/** The errors of Go's gRPC server, checked in the same order. */
function refusalOf(
  method: string,
  isGrpc: boolean,
  contentType: string | undefined,
  headerError: string | undefined,
  hosts: number,
  pseudoSeen: number,
): Refusal | undefined {
  if (hosts > 1) {
    const authorities = (pseudoSeen >> HeaderKind.authority) & 1;
    const message = `num values of :authority: ${authorities}, num values of host: ${hosts}, both must only have 1 value as per HTTP/2 spec`;
    return { httpStatus: 400, code: GrpcCode.internal, message };
  }
  if (!isGrpc) {
    const message = `invalid gRPC request content-type ${quoteLatin1(contentType ?? '')}`;
    return { httpStatus: 415, code: GrpcCode.invalidArgument, message };
  }
  if (headerError !== undefined) {
    return { httpStatus: 400, code: GrpcCode.internal, message: headerError };
  }
  if (method !== 'POST') {
    const message = `Received a HEADERS frame with :method ${quoteLatin1(method)} which should be POST`;
    return { httpStatus: 405, code: GrpcCode.internal, message };
  }
  return undefined;
}

/** The text after `application/grpc+` or `;`; '' if there is none, undefined for another content type. */
function contentSubtype(contentType: string): string | undefined {
  if (contentType === GRPC_CONTENT_TYPE) return '';
  if (!contentType.startsWith(GRPC_CONTENT_TYPE)) return undefined;
  const separator = contentType[GRPC_CONTENT_TYPE.length];
  if (separator !== '+' && separator !== ';') return undefined;
  return contentType.slice(GRPC_CONTENT_TYPE.length + 1);
}

function readContentLength(head: ParsedHead, value: string): boolean {
  if (!/^[0-9]{1,15}$/.test(value)) return false;
  const length = Number(value);
  if (head.contentLength >= 0 && head.contentLength !== length) return false;
  head.contentLength = length;
  return true;
}

/**
 * The position at which a value stops being valid base64, with or without padding, as Go's decoder reports
 * it.
 */
function badBase64At(value: string): number | undefined {
  const valid = /^[A-Za-z0-9+/]*/.exec(value)?.[0].length ?? 0;
  if (value.length % 4 === 0 && valid >= value.length - 2 && /^={0,2}$/.test(value.slice(valid))) {
    return undefined;
  }
  if (valid < value.length) return valid;
  // If one character remains, it is the invalid one.
  return value.length % 4 === 1 ? value.length - 1 : undefined;
}

/** Milliseconds of each unit of a grpc-timeout, by character code. */
const UNIT_MS: readonly number[] = unitTable([
  ['H', 3_600_000],
  ['M', 60_000],
  ['S', 1000],
  ['m', 1],
  ['u', 1e-3],
  ['n', 1e-6],
]);

function unitTable(units: readonly (readonly [unit: string, ms: number])[]): number[] {
  const table = new Array<number>(128).fill(0);
  for (const [unit, ms] of units) table[unit.charCodeAt(0)] = ms;
  return table;
}

/** Eight digits and a unit. */
const MAX_LENGTH = 9;

/**
 * Parses a `grpc-timeout` header. Returns milliseconds, or the error text of Go's gRPC. `quote` is Go's %q.
 */
function parseTimeout(text: string, quote: (text: string) => string): number | string {
  const last = text.length - 1;
  if (last < 1) return `transport: timeout string is too short: ${quote(text)}`;
  if (last >= MAX_LENGTH) return `transport: timeout string is too long: ${quote(text)}`;
  const unitMs = UNIT_MS[text.charCodeAt(last)] ?? 0;
  if (unitMs === 0) return `transport: timeout unit is not recognized: ${quote(text)}`;
  let value = 0;
  for (let at = 0; at < last; at++) {
    const digit = text.charCodeAt(at) - 0x30;
    if (digit < 0 || digit > 9) {
      return `strconv.ParseUint: parsing ${quote(text.slice(0, last))}: invalid syntax`;
    }
    value = value * 10 + digit;
  }
  return value * unitMs;
}
