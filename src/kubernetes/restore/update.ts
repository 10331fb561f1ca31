/**
 * An object that exists goes back as if somebody had applied its old manifest. With its old status, a finished Job
 * would run again. With its old generation, a controller would take the change for done, or its own cache for stale.
 */
import { uncompressed } from '../compression.js';
import { EditedObject, type Path, toJson } from './edited-object.js';
import { objectOf, readable } from './objects.js';

const STATUS = ['status'];
const GENERATION = ['metadata', 'generation'];
/** A DaemonSet takes each pod with this number for up to date, so no number may come twice. */
const TEMPLATE_GENERATION = ['metadata', 'annotations', 'deprecated.daemonset.template.generation'];
/** They change with other fields, and say nothing by themselves. */
const BOOKKEEPING = [GENERATION, TEMPLATE_GENERATION, ['metadata', 'managedFields']];
const IDENTITY = ['uid', 'creationTimestamp'].map((name) => ['metadata', name]);

/** What controllers write outside the status, and what the API server lets nobody take back. */
const RUNNING_FIELDS: ReadonlyMap<string, readonly Path[]> = new Map([
  ['Pod', ['nodeName', 'schedulingGates', 'ephemeralContainers'].map((name) => ['spec', name])],
  ['PersistentVolumeClaim', [['spec', 'volumeName']]],
  ['Event', ['count', 'lastTimestamp', 'series'].map((name) => [name])],
  ['apps/Deployment', [['metadata', 'annotations', 'deployment.kubernetes.io/revision']]],
]);

const WORKLOAD = /^(?:apps\/|batch\/|ReplicationController$)/;
const UID = /^[\da-f-]{36}$/;
const SELECTOR = ['spec', 'selector'];

/** The value that takes `current` back to `wanted`. It is `current` itself if only controllers have written since. */
export function asUpdate(wanted: Buffer, current: Buffer, keepsStatus: boolean): Buffer {
  const [then, now] = [wanted, current].map((value) => readable(objectOf({ value })));
  if (then === undefined || then.kind !== now?.kind) return wanted;
  if (Buffer.compare(uncompressed(wanted), uncompressed(current)) === 0) return current;
  const [next, running] = [new EditedObject(wanted), new EditedObject(current)];
  const agreeOn = (path: Path): boolean => toJson(next.get(path)) === toJson(running.get(path));
  // A workload that was recreated keeps its UID, and so its pods. The garbage collector would not notice a change of it.
  const isSameWorkload =
    WORKLOAD.test(now.kind) && agreeOn(SELECTOR) && UID.test(then.id) && UID.test(now.id);
  if (then.id !== now.id && !isSameWorkload) return wanted;

  const kept = next.hasFormOf(running) ? [...IDENTITY, ...runningPaths(now.kind, keepsStatus)] : [];
  const generations = [GENERATION, TEMPLATE_GENERATION].filter((path) =>
    /^\d{1,15}$/.test(String(running.get(path))),
  );
  if (generations.length === 0 && kept.every(agreeOn)) return wanted;
  if (differOnlyIn(wanted, current, kept)) return current;

  for (const path of kept) next.copy(path, running);
  for (const path of generations) {
    const raised = Number(running.get(path)) + 1;
    next.set(path, path === GENERATION ? raised : String(raised));
  }
  return next.toBytes();
}

/** Whether `current` is the object `wanted`, apart from its bookkeeping and what controllers write. */
export function isAsWanted(wanted: Buffer, current: Buffer, keepsStatus: boolean): boolean {
  const [then, now] = [wanted, current].map((value) => readable(objectOf({ value })));
  if (then === undefined || then.id !== now?.id || then.kind !== now.kind) return false;
  return differOnlyIn(wanted, current, runningPaths(now.kind, keepsStatus));
}

/** `successors` maps the old UID of a workload to the one that it keeps. Under the old one, its claims would be deleted. */
export function withOwners(value: Buffer, successors: ReadonlyMap<string, string>): Buffer {
  if (successors.size === 0) return value;
  let object: EditedObject | undefined;
  for (const { id } of readable(objectOf({ value }))?.owners ?? []) {
    const successor = successors.get(id);
    if (successor === undefined) continue;
    object ??= new EditedObject(value);
    object.replace(['metadata', 'ownerReferences'], id, successor);
  }
  return object?.toBytes() ?? value;
}

/** Both must be readable objects. */
export const haveSameStatus = (one: Buffer, other: Buffer): boolean =>
  toJson(new EditedObject(one).get(STATUS)) === toJson(new EditedObject(other).get(STATUS));

function runningPaths(kind: string, keepsStatus: boolean): Path[] {
  return [...(keepsStatus ? [STATUS] : []), ...(RUNNING_FIELDS.get(kind) ?? [])];
}

/** Whether they are equal apart from `paths` and their bookkeeping. */
function differOnlyIn(one: Buffer, other: Buffer, paths: readonly Path[]): boolean {
  const restOf = (value: Buffer): Buffer => {
    const object = new EditedObject(value);
    for (const path of [...paths, ...BOOKKEEPING]) object.delete(path);
    return object.toPlainBytes();
  };
  return restOf(one).equals(restOf(other));
}
