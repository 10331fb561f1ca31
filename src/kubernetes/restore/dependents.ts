/** Reads which objects have something outside the store, and with which others Kubernetes would delete them. */
import { type Address, addressOf } from '../keys.js';
import type { Owner } from '../lifecycle.js';
import { objectOf, readable, type StoredObject, type StoredPair } from './objects.js';

/** Several times what Kubernetes is made for. An object with an owner takes 500 to 750 bytes. */
export const MAX_OBJECTS = 1_000_000;
/** Each namespace takes some calls for each resource. For more of them, one pass over the cluster is quicker. */
const MAX_SINGLE_NAMESPACES = 20;

/** These only order deletions or count pods. */
const INNER_FINALIZERS = ['foregroundDeletion', 'orphan', 'batch.kubernetes.io/job-tracking'];
const STORAGE_KEY = /\/persistentvolume(?:s|claims\/[^/]+)\/[^/]+$/;
const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions/';

type Namespaced = Pick<Address, 'resource' | 'namespace'>;

export const isStorage = (key: Buffer, object: StoredObject): boolean =>
  object === 'opaque'
    ? STORAGE_KEY.test(key.toString('latin1'))
    : /^PersistentVolume(?:Claim)?$/.test(object?.kind ?? '');

/** StatefulSets and custom resources: the guess where encryption hides the owners of claims. */
export const mayOwnClaims = ({ resource }: Namespaced): boolean =>
  resource === 'statefulsets/' || (resource.includes('.') && resource !== DEFINITIONS);

/** The StatefulSets whose claim this may be: `my-db` and `db` for `data-my-db-0`. */
export const setsOfClaim = (name: string): string[] => {
  const parts = /-\d+$/.test(name) ? name.split('-').slice(1, -1) : [];
  return parts.map((_, at) => parts.slice(at).join('-'));
};

export const hasFinalizer = (object: StoredObject): boolean =>
  readable(object)?.finalizers.some((name) => !INNER_FINALIZERS.includes(name)) === true;

/**
 * An encrypted object hides its UID, so a reference finds it by its name. The first letters of a kind are those of its
 * resource, and tell a StatefulSet from the Secret of the same name.
 */
const aliasOf = (kind: string, namespace: string, name: string): string =>
  `${kind.slice(0, 3).toLowerCase()}/${namespace}/${name}`;

export const idOf = ({ resource, namespace, name }: Address, object: StoredObject): string =>
  readable(object)?.id ?? aliasOf(resource.replace(/^.*\.[^/]*\//, ''), namespace, name);

/** What {@link idOf} may give for the owner of an object in `namespace`. */
export const idsOf = (owner: Owner, namespace: string): string[] => [
  owner.id,
  ...[owner.namespace ?? namespace, ''].map((each) => aliasOf(owner.kind, each, owner.name)),
];

type PresentPair = StoredPair & { readonly createRevision: number };

/** The objects that exist now, in one namespace or, for '', everywhere. Events may be missing. */
export type ReadObjects = (registry: string, namespace: string) => AsyncIterable<PresentPair>;

interface Found extends Namespaced {
  readonly owners: readonly Owner[];
  readonly isBeingDeleted: boolean;
}

/** It reads objects only when it is asked about them. Calls must not overlap. */
export class Dependents {
  readonly #readObjects: ReadObjects;
  readonly #readScopes = new Set<string>();
  /** By id. A copy shares the UID of its original, and encrypted objects may share an alias. */
  readonly #objects = new Map<string, Found[]>();
  #count = 0;
  /** The ids of storage and of objects with finalizers, and those of their owners at any distance. */
  readonly #needed = new Set<string>();
  /** The paths of their namespaces and CustomResourceDefinitions. */
  readonly #containers = new Set<string>();
  readonly #namespacesWithOpaqueClaims = new Set<string>();
  /** The numbers of pods such as `db-0`, by `namespace/db`. */
  readonly #ordinals = new Map<string, Set<number>>();
  /** The revision at which the newest claim for such a pod was created, by `namespace/db-0`. */
  readonly #claims = new Map<string, number>();
  readonly #terminatingNamespaces = new Set<string>();

  constructor(readObjects: ReadObjects) {
    this.#readObjects = readObjects;
  }

  /** Whether the garbage collector would delete storage or an object with a finalizer after this one. */
  async isNeededOwner(address: Address, object: StoredObject): Promise<boolean> {
    const { registry, resource, namespace } = address;
    if (resource === 'events/') return false;
    await this.#read(registry, namespace);
    return this.#mayOwnOpaqueClaim(address) || this.#needed.has(idOf(address, object));
  }

  /** Whether it is the namespace or CustomResourceDefinition of such an object. */
  async isNeededContainer({ registry, resource, name }: Address): Promise<boolean> {
    if (resource !== 'namespaces/' && resource !== DEFINITIONS) return false;
    await this.#read(registry, resource === DEFINITIONS ? '' : name);
    return this.#containers.has(resource + name);
  }

  /** Whether an owner of the object at `address` is known to exist, and is not being deleted. */
  async has(owner: Owner, { registry, namespace }: Address): Promise<boolean> {
    const home = owner.namespace ?? namespace;
    const isAnywhere = owner.namespace === undefined && namespace === '';
    const mayOwn = (each: Found): boolean => isAnywhere || [home, ''].includes(each.namespace);
    for (const scope of [home, '']) {
      await this.#read(registry, scope);
      const found = this.#objects.get(owner.id)?.filter(mayOwn) ?? [];
      if (found.length > 0) return found.every((each) => !each.isBeingDeleted);
    }
    return false;
  }

  async isTerminating(registry: string, namespace: string): Promise<boolean> {
    await this.#read(registry, namespace);
    return this.#terminatingNamespaces.has(namespace);
  }

  /** The numbers of the pods that have the name of a StatefulSet. */
  async ordinalsOf({ registry, namespace, name }: Address): Promise<number[]> {
    await this.#read(registry, namespace);
    return [...(this.#ordinals.get(`${namespace}/${name}`) ?? [])];
  }

  /** Whether such a pod has a claim that was created after a revision. */
  async hasClaimSince(address: Address, revision: number): Promise<boolean> {
    return (await this.ordinalsOf(address)).some(
      (at) => (this.#claims.get(`${address.namespace}/${address.name}-${at}`) ?? 0) > revision,
    );
  }

  #addName({ resource, namespace, name }: Address, createRevision: number): void {
    const [, set, ordinal] = /^(.*)-(\d+)$/.exec(`${namespace}/${name}`) ?? [];
    if (set === undefined) return;
    if (resource === 'pods/') this.#ordinals.getOrInsert(set, new Set()).add(Number(ordinal));
    if (resource !== 'persistentvolumeclaims/') return;
    for (const each of setsOfClaim(name)) {
      const pod = `${namespace}/${each}-${ordinal}`;
      this.#claims.set(pod, Math.max(this.#claims.get(pod) ?? 0, createRevision));
    }
  }

  async #read(registry: string, namespace: string): Promise<void> {
    const scopes = this.#readScopes;
    if (scopes.has(registry) || scopes.has(registry + namespace)) return;
    const scope = scopes.size < MAX_SINGLE_NAMESPACES ? namespace : '';
    scopes.add(registry + scope);
    for await (const pair of this.#readObjects(registry, scope)) this.#add(registry, pair);
    // The loop also visits what it adds.
    for (const id of this.#needed) {
      for (const found of this.#objects.get(id) ?? []) {
        this.#addContainers(found);
        for (const owner of found.owners)
          for (const each of idsOf(owner, found.namespace)) this.#needed.add(each);
      }
    }
    for (const all of this.#objects.values())
      for (const found of all) if (this.#mayOwnOpaqueClaim(found)) this.#addContainers(found);
  }

  #mayOwnOpaqueClaim(object: Namespaced): boolean {
    return mayOwnClaims(object) && this.#namespacesWithOpaqueClaims.has(object.namespace);
  }

  #addContainers({ resource, namespace }: Namespaced): void {
    const [group, plural] = resource.split('/');
    this.#containers.add(`namespaces/${namespace}`).add(`${DEFINITIONS}${plural}.${group}`);
  }

  #add(registry: string, pair: PresentPair): void {
    const [address, object] = [addressOf(registry, pair.key.toString('latin1')), objectOf(pair)];
    if (address === undefined || object === undefined) return;
    // A pass over the cluster adds again the namespaces that were read singly.
    if (this.#objects.size >= MAX_OBJECTS || this.#count++ >= 2 * MAX_OBJECTS)
      throw new Error('the cluster has too many objects to check their owners: take one namespace');
    const { resource, namespace, name } = address;
    const { owners = [], isBeingDeleted = false } = readable(object) ?? {};
    // A copy, since a part of a JSON text keeps all of it in memory.
    const [id, found] = structuredClone([
      idOf(address, object),
      { resource, namespace, owners, isBeingDeleted },
    ] as const);
    this.#objects.getOrInsert(id, []).push(found);
    this.#addName(address, pair.createRevision);
    if (resource === 'namespaces/' && isBeingDeleted) this.#terminatingNamespaces.add(name);
    if (!isStorage(pair.key, object) && !hasFinalizer(object)) return;
    this.#needed.add(id);
    if (object === 'opaque' && namespace !== '') this.#namespacesWithOpaqueClaims.add(namespace);
  }
}
