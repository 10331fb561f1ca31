import { readStoredValue } from './stored-value.js';
import { type Fields, isFields, type Value } from './yaml.js';

export interface Owner {
  readonly id: string;
  readonly kind: string;
}

/** What decides how Kubernetes' controllers treat a stored object. */
export interface Lifecycle {
  /** Its UID. */
  readonly id: string;
  /** With its API group, unless that is the core group: `Pod`, `apps/Deployment`. */
  readonly kind: string;
  /** A controller deletes an object whose owners are missing. */
  readonly owners: readonly Owner[];
  /** A controller writes it, not people. */
  readonly hasController: boolean;
  /** It runs nothing, and only keeps the template of a rollout. */
  readonly isRolloutRecord: boolean;
  readonly finalizers: readonly string[];
  readonly isBeingDeleted: boolean;
  readonly deletionTimestamp: string | undefined;
  /** The node ports and cluster IPs of a Service, which the API server reserves in other keys. */
  readonly addresses: readonly string[];
}

/** Names the ServiceAccount of a token. */
const ACCOUNT_UID = 'kubernetes.io/service-account.uid';

const fieldsOf = (value: Value | undefined): Fields =>
  value !== undefined && isFields(value) ? value : {};
const listOf = (value: Value | undefined): readonly Value[] => (Array.isArray(value) ? value : []);
const textsOf = (value: Value | undefined): string[] =>
  listOf(value).filter((each) => typeof each === 'string');

/** An API server gives every object a UID. One that was written by hand may have only a name. */
const idOf = (kind: Value | undefined, { uid, name }: Fields): string =>
  typeof uid === 'string' && uid !== '' ? uid : JSON.stringify([kind, name]);

/** `opaque`: an object that is encrypted, or of an unknown kind. Undefined: the value is no object. */
export function lifecycleOf(value: Uint8Array): Lifecycle | 'opaque' | undefined {
  const stored = readStoredValue(value);
  if (stored.is === 'encrypted' || stored.is === 'unreadable') return 'opaque';
  if (stored.is !== 'object') return undefined;
  const { object } = stored;
  const metadata = fieldsOf(object.metadata);
  const kind = String(object.apiVersion).replace(/[^/]*$/, '') + String(object.kind);
  const owners = listOf(metadata.ownerReferences)
    .filter(isFields)
    .map((owner) => ({
      id: idOf(owner.kind, owner),
      kind: typeof owner.kind === 'string' ? owner.kind : '',
    }));
  const account = fieldsOf(metadata.annotations)[ACCOUNT_UID];
  if (kind === 'Secret' && typeof account === 'string')
    owners.push({ id: account, kind: 'ServiceAccount' });
  const [deletionTimestamp] = textsOf([metadata.deletionTimestamp ?? null]);
  return {
    id: idOf(object.kind, metadata),
    kind,
    owners,
    hasController: hasController(kind, metadata),
    isRolloutRecord:
      kind === 'apps/ControllerRevision' ||
      (kind === 'apps/ReplicaSet' && fieldsOf(object.spec).replicas === 0),
    finalizers: textsOf(metadata.finalizers),
    isBeingDeleted: deletionTimestamp !== undefined,
    deletionTimestamp,
    addresses: kind === 'Service' ? addressesOf(fieldsOf(object.spec)) : [],
  };
}

function hasController(kind: string, metadata: Fields): boolean {
  if (kind === 'coordination.k8s.io/Lease') return true;
  if (kind !== 'Endpoints')
    return listOf(metadata.ownerReferences).some((owner) => fieldsOf(owner).controller === true);
  // Endpoints have no owner. The label exists since Kubernetes 1.33, and the annotation is missing after a pod's deletion.
  return (
    'endpoints.kubernetes.io/managed-by' in fieldsOf(metadata.labels) ||
    'endpoints.kubernetes.io/last-change-trigger-time' in fieldsOf(metadata.annotations) ||
    listOf(metadata.managedFields).some(
      (one) => fieldsOf(one).manager === 'kube-controller-manager',
    )
  );
}

function addressesOf({ ports, healthCheckNodePort, clusterIP = '', clusterIPs }: Fields): string[] {
  const nodePorts = [...listOf(ports).map((port) => fieldsOf(port).nodePort), healthCheckNodePort];
  return [
    ...nodePorts.flatMap((port) => (port ? JSON.stringify(port) : [])),
    ...textsOf([clusterIP, ...listOf(clusterIPs)]).filter((ip) => ip !== '' && ip !== 'None'),
  ];
}
