import { toExactText } from './bytes.js';
import { CborError, isCbor, readCbor } from './cbor.js';
import { isCompressed, openFrame } from './compression.js';
import { MessageDecoder } from './decode.js';
import { readJson } from './json.js';
import { MessageError, readFields } from './message-reader.js';
import { messageType } from './message-types.js';
import { type Fields, isFields, type Value } from './yaml.js';

/** A decoded value of the store. */
export type StoredValue =
  | {
      readonly is: 'object';
      readonly encoding: 'protobuf' | 'json' | 'cbor';
      /** `apiVersion`, `kind`, `metadata` and all other fields. */
      readonly object: Fields;
      /** Fields written by a newer Kubernetes; they are missing in the object. */
      readonly unknownFields: readonly string[];
      /** Whether its JSON or CBOR gives a name twice; the object has the last value. */
      readonly repeatsName?: boolean;
    }
  | { readonly is: 'json'; readonly json: Value; readonly repeatsName: boolean }
  | { readonly is: 'text'; readonly text: string }
  /** `how` is the API server's prefix before the encrypted bytes: `aescbc:v1:key1`. */
  | { readonly is: 'encrypted'; readonly how: string }
  /** An object that cannot be shown, with the reason. `undefined`: not even its kind can be read. */
  | {
      readonly is: 'unreadable';
      readonly what: string;
      readonly kind: string | undefined;
      readonly reason: string;
    }
  | { readonly is: 'binary' };

const ENCRYPTED = 'k8s:enc:';
/** `k8s` and a zero byte: an object in protobuf follows. */
export const PROTOBUF = 'k8s\0';
/** The API server's prefix before encrypted bytes is shorter than this. */
const MAX_PREFIX_LENGTH = 1024;
const COLON = 0x3a;
const AES_BLOCK_BYTES = 16;

/** Determines what a value is. Works for any bytes. */
export function readStoredValue(value: Uint8Array): StoredValue {
  if (!isCompressed(value)) return readPlain(value);
  const content = openFrame(value);
  if ('problem' in content) return unreadableFrame(content.problem);
  const stored = readPlain(content);
  if (stored.is === 'object' || stored.is === 'unreadable') return stored;
  return unreadableFrame('its compressed data is not an object');
}

/** An empty kind may be that of a Secret, so the value is masked under any key. */
function unreadableFrame(reason: string): StoredValue {
  return { is: 'unreadable', what: 'an object', kind: '', reason };
}

function readPlain(value: Uint8Array): StoredValue {
  const beginning = String.fromCharCode(...value.subarray(0, ENCRYPTED.length));
  if (beginning.startsWith(ENCRYPTED))
    return { is: 'encrypted', how: providerAndKey(value.subarray(ENCRYPTED.length)) };
  if (beginning.startsWith(PROTOBUF)) return readProtobuf(value.subarray(PROTOBUF.length));
  if (isCbor(value)) return readAsCbor(value);
  const text = toExactText(value);
  if (text === undefined) return { is: 'binary' };
  return (/^\s*[{[]/.test(text) ? readAsJson(text) : undefined) ?? { is: 'text', text };
}

/**
 * A key's name may have colons, and only another colon ends it. So it reaches to the last one after which the cipher's
 * bytes can begin. That is exact for aescbc and a KMS; for the others, see `mayBeSameKey`.
 */
function providerAndKey(rest: Uint8Array): string {
  let how = '';
  for (let end = 0, parts = 0; end < Math.min(rest.length, MAX_PREFIX_LENGTH); end++) {
    if (rest[end] !== COLON) continue;
    const text = toExactText(rest.subarray(0, end));
    if (text === undefined || /[\p{C}\p{Zl}\p{Zp}]/u.test(text)) break;
    const fits = text.startsWith('aescbc:')
      ? (rest.length - end - 1) % AES_BLOCK_BYTES === 0
      : !text.endsWith(':');
    // The provider, its version, and the first part of the name.
    if (++parts <= 3 || fits) how = text;
  }
  return how;
}

function readProtobuf(envelope: Uint8Array): StoredValue {
  let what = 'an object';
  let kind: string | undefined;
  try {
    const { apiVersion, raw, ...names } = openEnvelope(envelope);
    kind = names.kind;
    what = `${apiVersion} ${kind}`;
    const type = messageOf(apiVersion, kind);
    if (type === undefined) {
      return { is: 'unreadable', what, kind, reason: 'the fields of this kind are unknown' };
    }
    const decoder = new MessageDecoder();
    const fields = decoder.decode(type, raw);
    const object = { apiVersion, kind, ...(isFields(fields) ? fields : {}) };
    return { is: 'object', encoding: 'protobuf', object, unknownFields: decoder.unknownFields };
  } catch (error) {
    if (!(error instanceof MessageError)) throw error;
    return { is: 'unreadable', what, kind, reason: error.message };
  }
}

/** Kubernetes wraps each object in a message `Unknown`. Returns the object's type and bytes. */
function openEnvelope(envelope: Uint8Array) {
  const nothing: Uint8Array = new Uint8Array();
  let typeMeta = nothing;
  let raw = nothing;
  for (const { number, bytes = nothing } of readFields(envelope)) {
    if (number === 1) typeMeta = bytes;
    if (number === 2) raw = bytes;
  }
  const names = [...readFields(typeMeta)].map(
    ({ number, bytes = nothing }) => [number, toExactText(bytes) ?? ''] as const,
  );
  const { 1: apiVersion = '', 2: kind = '' } = Object.fromEntries(names);
  return { apiVersion, kind, raw };
}

/** API groups whose protobuf package is not named after the first part of the group. */
const PACKAGES: Readonly<Record<string, string>> = {
  'internal.apiserver.k8s.io': 'apiserverinternal',
};

/** The message type of a kind, such as `core.v1.Pod` or `rbac.v1.Role`. */
export function messageOf(apiVersion: string, kind: string): string | undefined {
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  const name = group === '' ? 'core' : (PACKAGES[group] ?? group.split('.')[0]);
  const message = `${name}.${version}.${kind}`;
  return messageType(message) === undefined ? undefined : message;
}

function readAsCbor(bytes: Uint8Array): StoredValue {
  try {
    const { value: object, repeatsName, exceedsJson } = readCbor(bytes);
    // Other programs store CBOR too.
    if (!isObject(object)) return { is: 'binary' };
    if (!exceedsJson)
      return { is: 'object', encoding: 'cbor', object, unknownFields: [], repeatsName };
    const kind = String(object.kind);
    const reason = 'it has a value that JSON cannot express';
    return { is: 'unreadable', what: `${object.apiVersion} ${kind}`, kind, reason };
  } catch (error) {
    if (!(error instanceof CborError)) throw error;
    return { is: 'unreadable', what: 'an object in CBOR', kind: undefined, reason: error.message };
  }
}

function readAsJson(text: string): StoredValue | undefined {
  let repeatsName = false;
  try {
    const json = readJson(text, () => {
      repeatsName = true;
    });
    if (isObject(json))
      return { is: 'object', encoding: 'json', object: json, unknownFields: [], repeatsName };
    return { is: 'json', json, repeatsName };
  } catch (error) {
    // Valid, but too long to split into tokens. It is not plain text: it may be a Secret.
    if (!(error instanceof RangeError)) return undefined;
    const json = JSON.parse(text) as Value;
    if (isObject(json)) return { is: 'object', encoding: 'json', object: json, unknownFields: [] };
    return { is: 'json', json, repeatsName };
  }
}

function isObject(value: Value): value is Fields {
  return isFields(value) && typeof value.apiVersion === 'string' && typeof value.kind === 'string';
}
