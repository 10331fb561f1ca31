import { VOLUME_KEY } from '../keys.js';
import type { Owner } from '../lifecycle.js';
import { isNamespace, type ObjectWrite, readable } from './objects.js';

/** Far longer than a chain of owners. Each stage reads the whole plan, and owners may form a circle. */
const MAX_DEPTH = 32;
/** About 100 MB. Far more than a cluster has ReplicaSets, Jobs and other owners. */
const MAX_OWNERS = 500_000;
/** Ten times what Kubernetes is made for. Further ones count as namespaces that exist. */
const MAX_NEW_NAMESPACES = 100_000;

/** Writes of a lower stage come first. The numbers in between are for objects with owners. */
const STAGE = {
  deletion: 0,
  oldNamespace: 1,
  opaqueCustom: 2,
  unowned: 3,
  opaqueOwning: 4 + MAX_DEPTH,
  opaqueOwned: 5 + MAX_DEPTH,
  objectDeletion: 6 + 2 * MAX_DEPTH,
  /** Is added to the stage of an object whose namespace has yet to be written. */
  inNewNamespace: 7 + 2 * MAX_DEPTH,
  newEndpointSlice: 13 + 4 * MAX_DEPTH,
  newNamespace: 14 + 4 * MAX_DEPTH,
  /** Its claim may be in any namespace. */
  opaqueVolume: 15 + 4 * MAX_DEPTH,
} as const;

/** Encrypted objects hide their owners. These resources usually have one; their keys end in `namespace/name`. */
const USUALLY_OWNING = /\/(?:replicasets|jobs|services\/\w+)\/[^/]+\/[^/]+$/;
const USUALLY_OWNED =
  /\/(?:pods|secrets|configmaps|persistentvolumeclaims|controllerrevisions|endpointslices)\/[^/]+\/[^/]+$/;
const CUSTOM_RESOURCE = /\/[^/]+\.[^/]+(?:\/[^/]+){3}$/;
const ENDPOINT_SLICE = /\/endpointslices\/[^/]+\/[^/]+$/;
/** The kinds of those resources that own others. */
const LATE_OWNERS = [
  'ReplicaSet',
  'Job',
  'Service',
  'Pod',
  'Secret',
  'ConfigMap',
  'PersistentVolumeClaim',
];

/** Where a write belongs in the order. It is spooled with the write. */
export interface Place {
  /** For an object with owners: the earliest one. */
  readonly stage: number;
  /** Only objects have these. */
  readonly id?: string;
  readonly owners?: readonly Owner[];
  /** What precedes the name in its key. For an object without a namespace, that is its resource. */
  readonly namespace?: string;
  readonly isEndpointSlice?: boolean;
}

export const NO_OBJECT: Place = { stage: STAGE.unowned };

/**
 * Orders writes so that Kubernetes' controllers neither delete nor replace what comes back. Of other keys,
 * deletions come first, to make space.
 *
 * 1. A namespace that exists, because it may be terminating, and would take its objects along.
 * 2. Owners before what they own, which the garbage collector would delete without them. Likewise a claim before its volume.
 * 3. The objects of a deleted namespace in stages of their own, so that no other write waits with them.
 * 4. A deleted namespace last. Until then no controller can create anything in it, such as a Secret with a new password.
 */
export class WriteOrder {
  /** Whether a namespace that is written back was terminating, or may have been. */
  stopsDeletion = false;
  hasObjects = false;
  #hasLateOpaque = false;
  /** The objects that own others, by UID. Most objects own nothing, and need no memory. */
  readonly #owners = new Map<string, Place | undefined>();
  readonly #ownerStages = new Map<string, number>();
  readonly #newNamespaces = new Set<string>();

  placeOf({ key, deletes, current, wanted }: ObjectWrite): Place {
    if (deletes) return { stage: current === undefined ? STAGE.deletion : STAGE.objectDeletion };
    if (wanted === undefined) return NO_OBJECT;
    this.hasObjects = true;
    const { id = '', owners = [] } = readable(wanted) ?? {};
    const path = key.toString('latin1');
    const [, namespace = '', name = ''] = /\/([^/]+)\/([^/]+)$/.exec(path) ?? [];
    if (isNamespace(key, wanted)) {
      if (current === undefined) {
        if (name !== '' && this.#newNamespaces.size < MAX_NEW_NAMESPACES)
          this.#newNamespaces.add(name);
        return { stage: STAGE.newNamespace, id };
      }
      this.stopsDeletion ||= readable(current)?.isBeingDeleted !== false;
      return { stage: STAGE.oldNamespace, id };
    }
    const object = { id, namespace, isEndpointSlice: ENDPOINT_SLICE.test(path) };
    if (wanted !== 'opaque') return { ...object, stage: STAGE.unowned, owners };
    const stage = guessStage(path);
    this.#hasLateOpaque ||= stage > STAGE.unowned;
    return { ...object, stage };
  }

  /** The stages that have writes, in order. `places` gives those of all writes, and is read several times. */
  async stages(places: () => AsyncIterable<Place>): Promise<number[]> {
    if (this.hasObjects) await this.#findOwners(places);
    const stages = new Set<number>();
    for await (const place of places()) stages.add(this.stageOf(place));
    return [...stages].sort((a, b) => a - b);
  }

  /**
   * Whether Kubernetes needs time between two stages. In a deleted namespace, the garbage collector must see owners
   * first. And a controller gives up if the API server still takes the namespace for terminating.
   */
  needsPause(previous: number, stage: number): boolean {
    if (previous === STAGE.oldNamespace && this.stopsDeletion) return true;
    return stage >= STAGE.inNewNamespace && stage <= STAGE.newNamespace;
  }

  /** Call it after {@link stages}. */
  stageOf({ stage, owners = [], namespace = '', isEndpointSlice }: Place, depth = 0): number {
    const offset = this.#offsetOf(namespace);
    // Its controller would delete a slice that waits for its pods.
    const earliest = offset > 0 && isEndpointSlice ? STAGE.newEndpointSlice : offset + stage;
    const after = (latest: number, owner: Owner): number =>
      Math.max(latest, this.#stageOfOwner(owner, offset, depth) + 1);
    return owners.reduce(after, earliest);
  }

  #offsetOf(namespace: string): number {
    return this.#newNamespaces.has(namespace) ? STAGE.inNewNamespace : 0;
  }

  async #findOwners(places: () => AsyncIterable<Place>): Promise<void> {
    for await (const { owners = [] } of places()) {
      for (const { id } of owners)
        if (this.#owners.size < MAX_OWNERS) this.#owners.set(id, undefined);
    }
    for await (const place of places()) {
      if (place.id && this.#owners.has(place.id)) this.#owners.set(place.id, place);
    }
  }

  #stageOfOwner({ id, kind, namespace }: Owner, offset: number, depth: number): number {
    const place = this.#owners.get(id);
    // This owner is in the cluster already, or among the encrypted objects.
    if (place === undefined) {
      const isLate = this.#hasLateOpaque && LATE_OWNERS.includes(kind);
      const start = namespace === undefined ? offset : this.#offsetOf(namespace);
      return start + (isLate ? STAGE.opaqueOwned : STAGE.unowned);
    }
    if (!this.#ownerStages.has(id)) {
      // Ends a circle of owners.
      this.#ownerStages.set(id, place.stage);
      if (depth < MAX_DEPTH) this.#ownerStages.set(id, this.stageOf(place, depth + 1));
    }
    return this.#ownerStages.get(id) as number;
  }
}

function guessStage(key: string): number {
  if (VOLUME_KEY.test(key)) return STAGE.opaqueVolume;
  if (USUALLY_OWNING.test(key)) return STAGE.opaqueOwning;
  if (USUALLY_OWNED.test(key)) return STAGE.opaqueOwned;
  return CUSTOM_RESOURCE.test(key) ? STAGE.opaqueCustom : STAGE.unowned;
}
