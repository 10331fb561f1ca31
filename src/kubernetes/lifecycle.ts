import { readStoredValue } from './stored-value.js';
import { type Fields, isFields, type Value } from './yaml.js';

export interface Owner {
  readonly id: string;
  readonly kind: string;
  readonly name: string;
  /** Only for the claim of a volume. Other owners are in the object's namespace, or in none. */
  readonly namespace?: string;
}

/** The numbers of a StatefulSet's pods. */
interface Ordinals {
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
  readonly deletesOtherClaims: boolean;
}

/** What decides how Kubernetes' controllers treat a stored object. */
export interface Lifecycle {
  /** Its UID. */
  readonly id: string;
  /** With its API group, unless that is the core group: `Pod`, `apps/Deployment`. */
  readonly kind: string;
  /** A controller deletes an object whose owners are missing. So a claim owns its volume, unless that is retained. */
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
  /** The UID of the claim to which a volume is bound. */
  readonly claimId: string | undefined;
  readonly ordinals: Ordinals | undefined;
}

/** They name the ServiceAccount of a token. */
const ACCOUNT_UID = 'kubernetes.io/service-account.uid';
const ACCOUNT_NAME = 'kubernetes.io/service-account.name';

const fieldsOf = (value: Value | undefined): Fields =>
  value !== undefined && isFields(value) ? value : {};
const listOf = (value: Value | undefined): readonly Value[] => (Array.isArray(value) ? value : []);
const textOf = (value: Value | undefined): string => (typeof value === 'string' ? value : '');
const textsOf = (value: Value | undefined): string[] =>
  listOf(value).filter((each) => typeof each === 'string');

/** An API server gives every object a UID. One that was written by hand may have only a name. */
const idOf = (kind: Value | undefined, { uid, name }: Fields): string =>
  typeof uid === 'string' && uid !== '' ? uid : JSON.stringify([kind, name]);

/** `opaque`: an object that is encrypted, or of an unknown kind. Undefined: the value is not an object. */
export function lifecycleOf(value: Uint8Array): Lifecycle | 'opaque' | undefined {
  const stored = readStoredValue(value);
  if (stored.is === 'encrypted' || stored.is === 'unreadable') return 'opaque';
  if (stored.is !== 'object') return undefined;
  const { object } = stored;
  const metadata = fieldsOf(object.metadata);
  const kind = String(object.apiVersion).replace(/[^/]*$/, '') + String(object.kind);
  const spec = fieldsOf(object.spec);
  const owners = listOf(metadata.ownerReferences).filter(isFields).map(ownerOf);
  const { [ACCOUNT_UID]: account, [ACCOUNT_NAME]: accountName } = fieldsOf(metadata.annotations);
  if (kind === 'Secret' && typeof account === 'string')
    owners.push({ id: account, kind: 'ServiceAccount', name: textOf(accountName) });
  const claim = kind === 'PersistentVolume' ? claimOf(fieldsOf(spec.claimRef)) : undefined;
  if (claim && spec.persistentVolumeReclaimPolicy !== 'Retain') owners.push(claim);
  const [deletionTimestamp] = textsOf([metadata.deletionTimestamp ?? null]);
  return {
    id: idOf(object.kind, metadata),
    kind,
    owners,
    hasController: hasController(kind, metadata),
    isRolloutRecord:
      kind === 'apps/ControllerRevision' || (kind === 'apps/ReplicaSet' && spec.replicas === 0),
    finalizers: textsOf(metadata.finalizers),
    isBeingDeleted: deletionTimestamp !== undefined,
    deletionTimestamp,
    addresses: kind === 'Service' ? addressesOf(spec) : [],
    claimId: claim?.id,
    ordinals: kind === 'apps/StatefulSet' ? ordinalsOf(spec) : undefined,
  };
}

function ownerOf(reference: Fields): Owner {
  const { kind, name } = reference;
  return { id: idOf(kind, reference), kind: textOf(kind), name: textOf(name) };
}

/** Without a UID, the volume is only reserved. */
function claimOf(reference: Fields): Owner | undefined {
  if (textOf(reference.uid) === '') return undefined;
  const namespace = textOf(reference.namespace);
  return { ...ownerOf(reference), kind: 'PersistentVolumeClaim', namespace };
}

function ordinalsOf(spec: Fields): Ordinals {
  const numberOf = (value: Value): number =>
    isFields(value) || Array.isArray(value) ? 0 : Number(value);
  const start = numberOf(fieldsOf(spec.ordinals).start ?? 0);
  return {
    start,
    end: start + numberOf(spec.replicas ?? 1),
    deletesOtherClaims:
      listOf(spec.volumeClaimTemplates).length > 0 &&
      fieldsOf(spec.persistentVolumeClaimRetentionPolicy).whenScaled === 'Delete',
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
