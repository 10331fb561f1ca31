import { toText } from './bytes.js';
import { isCompressed } from './compression.js';
import { MessageError, readFields } from './message-reader.js';
import { readStoredValue } from './stored-value.js';
import { type Fields, isFields, type Value } from './yaml.js';

/** What an API server must know to decode a stored object. */
export interface StoredForm {
  /** The provider and its key, such as `aescbc:v1:key1`; empty if the object is not encrypted. */
  readonly encryption: string;
  /** A KMS changes its key under the same name, and usually goes on reading the earlier ones. */
  readonly kmsKeyId?: string | undefined;
  /** Encryption hides the rest. */
  readonly encoding?: 'protobuf' | 'json' | 'cbor';
  /** Whatever its algorithm, a frame needs Kubernetes 1.38. */
  readonly compression?: 'framed';
  readonly apiVersion?: string;
  /** Of a CustomResourceDefinition: the versions that it defines, and those that its objects may have. */
  readonly definition?: {
    readonly versions: string[];
    readonly storedVersions: string[];
    readonly hasStatusSubresource: boolean;
  };
}

const KMS_V2 = 'kms:v2:';
/** In Kubernetes' message `EncryptedObject`. */
const KEY_ID_FIELD = 2;
/** Kubernetes allows no longer id. */
const MAX_KEY_ID_BYTES = 1024;

/** Undefined if the value is not an object, or a broken one. */
export function storedFormOf(value: Uint8Array): StoredForm | undefined {
  const stored = readStoredValue(value);
  if (stored.is === 'encrypted')
    return {
      encryption: stored.how || 'an unknown provider',
      kmsKeyId: kmsKeyIdOf(stored.how, value),
    };
  const outer: StoredForm = {
    encryption: '',
    ...(isCompressed(value) && { compression: 'framed' }),
  };
  if (stored.is === 'unreadable') {
    const [apiVersion] = stored.what.split(' ');
    return stored.kind && apiVersion ? { ...outer, apiVersion } : undefined;
  }
  if (stored.is !== 'object') return undefined;
  const { object } = stored;
  const isDefinition = object.kind === 'CustomResourceDefinition';
  return {
    ...outer,
    encoding: stored.encoding,
    apiVersion: String(object.apiVersion),
    ...(isDefinition && { definition: definitionOf(object) }),
  };
}

/** AES-GCM, which KMS uses too, authenticates the key of the store together with the value. */
export const isBoundToKey = ({ encryption }: StoredForm): boolean =>
  /^(?:aesgcm|kms):/.test(encryption);

/** With these two providers, random bytes follow the key's name, and a few of them may look like a part of it. */
export function mayBeSameKey(one: string, other: string): boolean {
  if (one === other) return true;
  return (
    /^(?:aesgcm|secretbox):/.test(one) &&
    (one.startsWith(`${other}:`) || other.startsWith(`${one}:`))
  );
}

function kmsKeyIdOf(how: string, value: Uint8Array): string | undefined {
  if (!how.startsWith(KMS_V2)) return undefined;
  const prefixBytes = new TextEncoder().encode(`k8s:enc:${how}:`).length;
  try {
    for (const { number, bytes } of readFields(value.subarray(prefixBytes))) {
      if (number === KEY_ID_FIELD && bytes !== undefined)
        return toText(bytes.subarray(0, MAX_KEY_ID_BYTES));
    }
  } catch (error) {
    if (!(error instanceof MessageError)) throw error;
  }
  return undefined;
}

function definitionOf({ spec, status }: Fields): NonNullable<StoredForm['definition']> {
  const fieldOf = (parent: Value | undefined, name: string): Value | undefined =>
    parent !== undefined && isFields(parent) ? parent[name] : undefined;
  const listOf = (value: Value | undefined): readonly Value[] =>
    Array.isArray(value) ? value : [];
  return {
    versions: listOf(fieldOf(spec, 'versions')).map((one) => String(fieldOf(one, 'name'))),
    storedVersions: listOf(fieldOf(status, 'storedVersions')).map(String),
    hasStatusSubresource: [spec, ...listOf(fieldOf(spec, 'versions'))].some((one) =>
      fieldOf(fieldOf(one, 'subresources'), 'status'),
    ),
  };
}
