/** Recognises the objects of Kubernetes by their values, so the API server may have any `--etcd-prefix`. */
import { isCompressed } from '../compression.js';
import { type Lifecycle, lifecycleOf } from '../lifecycle.js';

export interface StoredPair {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** `opaque`: an object that cannot be read. Undefined: no object. */
export type StoredObject = Lifecycle | 'opaque' | undefined;

/** How protobuf and encrypted values begin, and how CBOR does. */
const PREFIXES = ['k8s', '\xd9\xd9\xf7'];

/** Other values are not worth parsing. */
export const mayBeObject = (value: Buffer): boolean =>
  PREFIXES.includes(value.toString('latin1', 0, 3)) ||
  isCompressed(value) ||
  value.includes('"apiVersion"');

export const objectOf = (entry: Pick<StoredPair, 'value'> | undefined): StoredObject =>
  entry !== undefined && mayBeObject(entry.value) ? lifecycleOf(entry.value) : undefined;

export const readable = (object: StoredObject): Lifecycle | undefined =>
  object === 'opaque' ? undefined : object;

export const isNamespace = (key: Buffer, object: StoredObject): boolean =>
  object === 'opaque'
    ? /\/namespaces\/[^/]+$/.test(key.toString('latin1'))
    : object?.kind === 'Namespace';

/** A write of a plan, as Kubernetes sees it. */
export interface ObjectWrite {
  readonly key: Buffer;
  readonly deletes: boolean;
  /** What the key has now, and what it will have. */
  readonly current: StoredObject;
  readonly wanted: StoredObject;
}
