/** Recognises the objects of Kubernetes by their values, so the API server may have any `--etcd-prefix`. */
import { type Lifecycle, lifecycleOf } from '../../kubernetes/index.js';
import type { Entry } from './state.js';

/** `opaque`: an object that cannot be read. Undefined: no object. */
export type StoredObject = Lifecycle | 'opaque' | undefined;

/** How protobuf and encrypted values begin. */
const PREFIX = 'k8s';

export function objectOf(entry: Entry | undefined): StoredObject {
  if (entry === undefined) return undefined;
  const { value } = entry;
  // Other values are not worth parsing.
  const mayBeObject =
    value.toString('latin1', 0, PREFIX.length) === PREFIX || value.includes('"apiVersion"');
  return mayBeObject ? lifecycleOf(value) : undefined;
}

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
