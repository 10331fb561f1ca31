import type { Owner } from '../../kubernetes/index.js';
import { isNamespace, type ObjectWrite, readable } from './objects.js';

/** Far longer than a chain of owners. Each stage reads the whole plan, and owners may form a circle. */
const MAX_DEPTH = 32;
/** About 100 MB. Far more than a cluster has ReplicaSets, Jobs and other owners. */
const MAX_OWNERS = 500_000;

/** Writes of a lower stage come first. The numbers in between are for objects with owners. */
const STAGE = {
  deletion: 0,
  oldNamespace: 1,
  opaqueCustom: 2,
  unowned: 3,
  opaqueOwning: 4 + MAX_DEPTH,
  opaqueOwned: 5 + MAX_DEPTH,
  objectDeletion: 6 + 2 * MAX_DEPTH,
  newNamespace: 7 + 2 * MAX_DEPTH,
} as const;

/** Encrypted objects hide their owners. These resources usually have one; their keys end in `namespace/name`. */
const USUALLY_OWNING = /\/(?:replicasets|jobs|services\/\w+)\/[^/]+\/[^/]+$/;
const USUALLY_OWNED =
  /\/(?:pods|secrets|configmaps|persistentvolumeclaims|controllerrevisions|endpointslices)\/[^/]+\/[^/]+$/;
const CUSTOM_RESOURCE = /\/[^/]+\.[^/]+(?:\/[^/]+){3}$/;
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
}

export const NO_OBJECT: Place = { stage: STAGE.unowned };

/**
 * Orders writes so that Kubernetes' controllers neither delete nor replace what comes back. Of other keys,
 * deletions come first, to make room.
 *
 * 1. A namespace that exists, because it may be terminating, and would take its objects along.
 * 2. Owners before what they own, which the garbage collector would delete without them.
 * 3. A deleted namespace last. Until then no controller can create anything in it, such as a Secret with a new password.
 */
export class WriteOrder {
  /** Whether a namespace that is written back was terminating, or may have been. */
  stopsDeletion = false;
  hasObjects = false;
  #hasLateOpaque = false;
  /** The objects that own others, by UID. Most objects own nothing, and need no memory. */
  readonly #owners = new Map<string, Place | undefined>();
  readonly #ownerStages = new Map<string, number>();

  placeOf({ key, deletes, current, wanted }: ObjectWrite): Place {
    if (deletes) return { stage: current === undefined ? STAGE.deletion : STAGE.objectDeletion };
    if (wanted === undefined) return NO_OBJECT;
    this.hasObjects = true;
    const { id = '', owners = [] } = readable(wanted) ?? {};
    if (isNamespace(key, wanted)) {
      if (current === undefined) return { stage: STAGE.newNamespace, id };
      this.stopsDeletion ||= readable(current)?.isBeingDeleted !== false;
      return { stage: STAGE.oldNamespace, id };
    }
    if (wanted !== 'opaque') return { stage: STAGE.unowned, id, owners };
    const stage = guessStage(key.toString('latin1'));
    this.#hasLateOpaque ||= stage > STAGE.unowned;
    return { stage, id };
  }

  /** The stages that have writes, in order. `places` gives those of all writes, and is read several times. */
  async stages(places: () => AsyncIterable<Place>): Promise<number[]> {
    if (this.hasObjects) await this.#findOwners(places);
    const stages = new Set<number>();
    for await (const place of places()) stages.add(this.stageOf(place));
    return [...stages].sort((a, b) => a - b);
  }

  /** Call it after {@link stages}. */
  stageOf({ stage, owners = [] }: Place, depth = 0): number {
    const after = (latest: number, owner: Owner): number =>
      Math.max(latest, this.#stageOfOwner(owner, depth) + 1);
    return owners.reduce(after, stage);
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

  #stageOfOwner({ id, kind }: Owner, depth: number): number {
    const place = this.#owners.get(id);
    // This owner is in the cluster already, or among the encrypted objects.
    if (place === undefined)
      return this.#hasLateOpaque && LATE_OWNERS.includes(kind) ? STAGE.opaqueOwned : STAGE.unowned;
    if (!this.#ownerStages.has(id)) {
      // Ends a circle of owners.
      this.#ownerStages.set(id, place.stage);
      if (depth < MAX_DEPTH) this.#ownerStages.set(id, this.stageOf(place, depth + 1));
    }
    return this.#ownerStages.get(id) as number;
  }
}

function guessStage(key: string): number {
  if (USUALLY_OWNING.test(key)) return STAGE.opaqueOwning;
  if (USUALLY_OWNED.test(key)) return STAGE.opaqueOwned;
  return CUSTOM_RESOURCE.test(key) ? STAGE.opaqueCustom : STAGE.unowned;
}
