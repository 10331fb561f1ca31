import { readStoredValue } from './stored-value.js';
import { isFields, type Value } from './yaml.js';

/** What decides whether Kubernetes' controllers let a stored object live. */
export interface Lifecycle {
  readonly kind: string;
  /** The garbage collector deletes an object whose owners are missing. */
  readonly ownerKinds: readonly string[];
  readonly isBeingDeleted: boolean;
}

/** Undefined if the value is no object, or is encrypted. */
export function lifecycleOf(value: Uint8Array): Lifecycle | undefined {
  const stored = readStoredValue(value);
  if (stored.is !== 'object') return undefined;
  const { kind, metadata = {} } = stored.object;
  const { ownerReferences, deletionTimestamp } = isFields(metadata) ? metadata : {};
  const owners: readonly Value[] = Array.isArray(ownerReferences) ? ownerReferences : [];
  const kinds = owners.filter(isFields).map((owner) => owner.kind);
  return {
    kind: String(kind),
    ownerKinds: [...new Set(kinds.filter((each) => typeof each === 'string'))].sort(),
    isBeingDeleted: typeof deletionTimestamp === 'string',
  };
}
