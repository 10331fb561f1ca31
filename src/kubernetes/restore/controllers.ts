/**
 * In a namespace that exists, controllers run, and their objects describe the present: which pods live, where a
 * Service sends, who leads. An old version of these is false. So what people wrote goes back, and controllers follow.
 */
import { namespaceOf, resourceOf } from '../keys.js';
import { mayBeObject, objectOf, readable, type StoredPair } from './objects.js';
import type { Surveys } from './surveys.js';
import { asUpdate, haveSameStatus, isAsWanted, withOwners } from './update.js';

/** Controllers make these again. Not so a Secret or a claim that they own: its content would be another. */
const RUNNING_STATE = [
  'pods/',
  'replicasets/',
  'controllerrevisions/',
  'jobs/',
  'leases/',
  'endpointslices/',
  'services/endpoints/',
  'resourceclaims/',
  'csistoragecapacities/',
];

/** What `kubectl rollout undo` goes back to. Its controller may make the same record first, or prune it. */
export const isRolloutRecord = (pair: StoredPair): boolean =>
  readable(objectOf(pair))?.isRolloutRecord === true;

export interface Scope {
  /** The key or prefix that the operator has given. If it lies within one resource, that is meant. */
  readonly named?: Buffer;
  /** An import creates all that is missing, since its target may have no controllers yet. */
  readonly isImport?: boolean;
}

interface Location {
  readonly registry: string;
  readonly resource: string;
  /** The key of its namespace, if that exists. */
  readonly namespaceKey: string | undefined;
  readonly isNamed: boolean;
}

export class Controllers {
  readonly #surveys: Surveys;
  readonly #scope: Scope;
  /** See {@link withOwners}. At most one for each workload of the cluster. */
  readonly successors = new Map<string, string>();

  constructor(surveys: Surveys, scope: Scope) {
    this.#surveys = surveys;
    this.#scope = scope;
  }

  /** The value to write for `wanted`; undefined if the key is left to the controllers. */
  async valueFor(wanted: StoredPair, current: Buffer | undefined): Promise<Buffer | undefined> {
    const location = await this.#locate(wanted);
    if (location === undefined) return wanted.value;
    const isTheirs = isRunningState(wanted, location);
    if (current === undefined) {
      if (!isTheirs || this.#scope.isImport) return wanted.value;
      // An encrypted object may be one that people wrote.
      return objectOf(wanted) === 'opaque' || isRolloutRecord(wanted) ? wanted.value : undefined;
    }
    // An orphan gets its owner back.
    if (isTheirs && isRunningState({ ...wanted, value: current }, location)) return undefined;
    const value = asUpdate(wanted.value, current, await this.#keepsStatus(location));
    const [then, next] = [wanted, { value }].map((pair) => readable(objectOf(pair))?.id);
    if (then && next && then !== next) this.successors.set(then, next);
    const keepsCustomStatus =
      value === current && isCustom(location) && !haveSameStatus(wanted.value, current);
    return keepsCustomStatus ? undefined : value;
  }

  /** Completes a result of {@link valueFor}, once that has seen all owners. */
  withOwners(value: Buffer): Buffer {
    return withOwners(value, this.successors);
  }

  /** If an object is the state of running controllers: the key of its namespace. */
  async namespaceKeeping(current: StoredPair): Promise<string | undefined> {
    const location = await this.#locate(current);
    return location && isRunningState(current, location) ? location.namespaceKey : undefined;
  }

  /** Whether only controllers have written between two versions. `earlier` is called only for an object. */
  async areOnlyWriters(
    later: StoredPair,
    earlier: () => Promise<Buffer | undefined>,
  ): Promise<boolean> {
    const location = await this.#locate(later);
    const value = location && (await this.#keepsStatus(location)) ? await earlier() : undefined;
    return value !== undefined && asUpdate(value, later.value, true) === later.value;
  }

  /** Whether a write has become needless. An owner that is back may adopt its orphans before their turn. */
  async hasBecome(wanted: StoredPair, current: Buffer): Promise<boolean> {
    const location = await this.#locate(wanted);
    if (location === undefined) return false;
    return isAsWanted(wanted.value, current, await this.#keepsStatus(location));
  }

  /** The status of a custom resource may be data that people wrote, or that nobody writes again. */
  async #keepsStatus(location: Location): Promise<boolean> {
    if (location.namespaceKey === undefined) return false;
    if (!isCustom(location)) return true;
    if (location.isNamed || this.#scope.isImport) return false;
    const definition = await this.#surveys.definitionOf(location.registry, location.resource);
    return definition !== 'missing' && definition?.hasStatusSubresource === true;
  }

  /** Undefined for all but an object below the prefix of an API server. */
  async #locate(pair: StoredPair): Promise<Location | undefined> {
    if (!mayBeObject(pair.value)) return undefined;
    const key = pair.key.toString('latin1');
    const registry = await this.#surveys.registryOf(key, true);
    const path = key.slice(registry?.length);
    const resource = resourceOf(path);
    if (registry === undefined || resource === undefined) return undefined;
    const namespace = resource === 'namespaces/' ? undefined : namespaceOf(path);
    const namespaceKey = `${registry}namespaces/${namespace}`;
    const exists = namespace !== undefined && (await this.#surveys.has(namespaceKey));
    return {
      registry,
      resource,
      namespaceKey: exists ? namespaceKey : undefined,
      isNamed: `${this.#scope.named?.toString('latin1')}/`.startsWith(registry + resource),
    };
  }
}

function isRunningState(pair: StoredPair, { resource, namespaceKey, isNamed }: Location): boolean {
  if (namespaceKey === undefined || isNamed || !RUNNING_STATE.includes(resource)) return false;
  const object = objectOf(pair);
  return object === 'opaque' || object?.hasController === true;
}

const isCustom = ({ resource }: Location): boolean => resource.includes('.');
