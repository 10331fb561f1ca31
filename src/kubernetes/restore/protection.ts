/**
 * A write to the store can be undone, but a deleted volume cannot. So a plan must not end an object that has something
 * outside the store: a claim, a volume, or one with a finalizer. Nor must it make Kubernetes end one.
 */
import { type Address, VOLUME_KEY } from '../keys.js';
import type { Owner } from '../lifecycle.js';
import {
  type Dependents,
  hasFinalizer,
  idOf,
  idsOf,
  isStorage,
  MAX_OBJECTS,
  mayOwnClaims,
  setsOfClaim,
} from './dependents.js';
import { type ObjectWrite, readable } from './objects.js';

/** Each follows "because". */
const HARMS = {
  storage:
    'the claim or volume would end or lose its binding, and Kubernetes may delete its storage',
  finalizer: 'the object would end, and its finalizer stands for something outside the store',
  owner:
    'the object would end, and a claim, a volume or an object with a finalizer may belong to it',
  scale:
    'the StatefulSet would shrink, and delete the claims of its last pods (a restored autoscaler or operator can cause that too)',
  orphan:
    "the object's old owner or claim may not come back or stay, and Kubernetes would then delete it with its storage",
  hidden:
    'the object is encrypted or unreadable, and its old version might make Kubernetes delete a volume',
} as const;
export type Harm = (typeof HARMS)[keyof typeof HARMS];

export interface CheckedWrite extends ObjectWrite {
  /** Undefined unless the key is below the prefix of an API server. */
  readonly address: Address | undefined;
  /** The key has not been deleted since it had the wanted value. For an encrypted object, this stands for the UID. */
  readonly isSameKey: boolean;
  /** When the wanted value was written; 0 if that is unknown. */
  readonly wantedRevision: number;
}

/** A write that gives an object owners which it does not have now. */
interface Adoption {
  readonly address: Address;
  readonly id: string;
  /** Empty if the object is encrypted. */
  readonly owners: readonly Owner[];
  /** No object has this id until the write. */
  readonly isNewId: boolean;
  /** Its deletion would destroy something outside the store. */
  isNeeded: boolean;
}

const isReplaced = ({ current, wanted, isSameKey }: CheckedWrite): boolean =>
  current === 'opaque' || wanted === 'opaque' ? !isSameKey : current?.id !== wanted?.id;

const isDeleted = ({ current, wanted }: ObjectWrite): boolean =>
  wanted === undefined ||
  (readable(wanted)?.isBeingDeleted === true && readable(current)?.isBeingDeleted !== true);

const endsObject = (write: CheckedWrite): boolean =>
  write.current !== undefined && (isDeleted(write) || isReplaced(write));

const isVolume = ({ key, current, wanted }: ObjectWrite): boolean =>
  isStorage(key, current ?? wanted) && VOLUME_KEY.test(key.toString('latin1'));

function losesClaim({ current, wanted }: ObjectWrite): boolean {
  const [now, then] = [current, wanted].map((object) => readable(object)?.claimId);
  return now !== undefined && now !== then;
}

/**
 * 1. {@link harmOf} judges each write by itself, and {@link expect} or {@link withhold} records the decision.
 * 2. An owner may come later in the plan than what it owns. So {@link findOrphans} judges new owners at the end.
 */
export class Protection {
  readonly #dependents: Dependents;
  /** The ids that the plan writes, and those that stay away because their write is left out, each with its key. */
  readonly #written = new Map<string, string>();
  readonly #withheld = new Map<string, string>();
  /**
   * The withheld objects that may be the owners of encrypted ones. A StatefulSet is `namespace/db`, and only owns claims
   * such as `data-db-0`. A custom resource is `namespace/`, and may own anything.
   */
  readonly #absentOwners = new Set<string>();
  /** The namespaces that the plan writes with their `deletionTimestamp`. */
  readonly #markedNamespaces = new Set<string>();
  /** By key. */
  readonly #adoptions = new Map<string, Adoption>();

  constructor(dependents: Dependents) {
    this.#dependents = dependents;
  }

  async harmOf(write: CheckedWrite): Promise<Harm | undefined> {
    const { key, current, wanted, address } = write;
    const isHidden = wanted !== undefined && [current, wanted].includes('opaque');
    if (await this.#mayDropClaims(write)) return wanted === 'opaque' ? HARMS.hidden : HARMS.scale;
    if (address && isDeleted(write) && (await this.#dependents.isNeededContainer(address)))
      return HARMS.owner;
    if (current === undefined) return undefined;
    if (isHidden && isVolume(write)) return HARMS.hidden;
    if (losesClaim(write)) return HARMS.storage;
    if (!endsObject(write)) return undefined;
    if (isStorage(key, current)) return isHidden ? HARMS.hidden : HARMS.storage;
    if (hasFinalizer(current)) return HARMS.finalizer;
    if (!address || !(await this.#dependents.isNeededOwner(address, current))) return undefined;
    return isHidden ? HARMS.hidden : HARMS.owner;
  }

  /** Whether encryption keeps {@link harmOf} from seeing that a write costs a volume. Most such writes do not. */
  async mayHideHarm(write: CheckedWrite): Promise<boolean> {
    const { key, address, current, wanted } = write;
    if (wanted !== 'opaque') return false;
    if (isStorage(key, wanted)) return current !== undefined || isVolume(write);
    if (address === undefined || address.namespace === '') return false;
    return (
      (await this.#dependents.isNeededOwner(address, current ?? wanted)) ||
      this.#mayDropClaims({ ...write, wantedRevision: 0 })
    );
  }

  /** Pods count beside the present spec, since they may have outlived their StatefulSet. */
  async #mayDropClaims({
    address,
    current,
    wanted,
    wantedRevision,
  }: CheckedWrite): Promise<boolean> {
    if (address?.resource !== 'statefulsets/') return false;
    if (wanted === 'opaque') return this.#dependents.hasClaimSince(address, wantedRevision);
    if (wanted?.ordinals?.deletesOtherClaims !== true) return false;
    const { start, end } = wanted.ordinals;
    const now = readable(current)?.ordinals;
    const specified = now && now.start < now.end ? [now.start, now.end - 1] : [];
    return [...specified, ...(await this.#dependents.ordinalsOf(address))].some(
      (at) => at < start || at >= end,
    );
  }

  /** An encrypted object that is as wanted already. Its UID cannot be looked up, so it counts as written. */
  keep(key: Buffer, address: Address): void {
    this.#remember(this.#written, address, { key, wanted: 'opaque' });
  }

  withhold(write: CheckedWrite): void {
    const { address, wanted } = write;
    if (address === undefined || wanted === undefined || !isReplaced(write)) return;
    this.#remember(this.#withheld, address, write);
    this.#addAbsentOwner(address);
  }

  #addAbsentOwner(address: Address): void {
    if (!mayOwnClaims(address)) return;
    const { resource, namespace, name } = address;
    this.#absentOwners.add(`${namespace}/${resource === 'statefulsets/' ? name : ''}`);
  }

  /** Returns true if the write has to wait for {@link findOrphans}. */
  async expect(write: CheckedWrite): Promise<boolean> {
    const { key, address, current, wanted } = write;
    if (address === undefined || address.resource === 'events/') return false;
    const isMarked = readable(wanted)?.isBeingDeleted === true;
    if (isMarked && address.resource === 'namespaces/') this.#markedNamespaces.add(address.name);
    if (wanted === undefined || (isDeleted(write) && !isVolume(write))) return false;
    // A terminating object does not count as an owner. Nor does a rescued claim, which may be marked again.
    const mayGo = isMarked || (isStorage(key, current) && readable(current)?.isBeingDeleted);
    const id = mayGo ? idOf(address, wanted) : this.#remember(this.#written, address, write);
    const ownersNow = new Set(readable(current)?.owners.map((owner) => owner.id));
    const owners = readable(wanted)?.owners.filter((owner) => !ownersNow.has(owner.id)) ?? [];
    const mayHideOwners =
      wanted === 'opaque' && (isStorage(key, wanted) || (await this.mayHideHarm(write)));
    if (owners.length === 0 && !mayHideOwners) return false;
    const isNeeded = isVolume(write) || !!(await this.harmOf({ ...write, wanted: undefined }));
    const adoption = { address, id, owners, isNewId: isReplaced(write), isNeeded };
    this.#adoptions.set(key.toString('latin1'), structuredClone(adoption));
    return true;
  }

  /** The waiting writes that must not be made, by key. `successors` has the old UIDs that the plan replaces in references. */
  async findOrphans(successors: ReadonlyMap<string, string>): Promise<Map<string, Harm>> {
    const orphans = new Map<string, Harm>();
    this.#markNeededOwners();
    // An orphan may own others in turn.
    for (let known = -1; known < orphans.size;) {
      known = orphans.size;
      for (const [key, adoption] of this.#adoptions) {
        if (!(await this.#lacksOwner(adoption, successors))) continue;
        orphans.set(key, HARMS.orphan);
        this.#adoptions.delete(key);
        if (!adoption.isNewId) continue;
        this.#withheld.set(adoption.id, key);
        this.#addAbsentOwner(adoption.address);
      }
    }
    return orphans;
  }

  /** An owner that lacks its own owner would take along what is given back to it. */
  #markNeededOwners(): void {
    const keys = [...this.#adoptions.keys()];
    // The loop also visits what it adds.
    for (const key of keys) {
      for (const ownerKey of this.neededOwnersOf(key)) {
        const owner = this.#adoptions.get(ownerKey);
        if (owner?.isNeeded !== false) continue;
        owner.isNeeded = true;
        keys.push(ownerKey);
      }
    }
  }

  /** The keys that must have been written before this one. A write can still fail, since others write too. */
  neededOwnersOf(key: string): string[] {
    const adoption = this.#adoptions.get(key);
    if (adoption?.isNeeded !== true) return [];
    const ids = adoption.owners.flatMap((owner) => idsOf(owner, adoption.address.namespace));
    return ids.flatMap((id) => this.#written.get(id) ?? []);
  }

  async #lacksOwner(
    { address, owners, isNeeded }: Adoption,
    successors: ReadonlyMap<string, string>,
  ): Promise<boolean> {
    if (owners.length === 0)
      return [address.namespace, ''].some((namespace) =>
        ['', ...setsOfClaim(address.name)].some((name) =>
          this.#absentOwners.has(`${namespace}/${name}`),
        ),
      );
    for (const old of owners) {
      const owner = { ...old, id: successors.get(old.id) ?? old.id };
      const ids = idsOf(owner, address.namespace);
      if (ids.some((id) => this.#withheld.has(id))) return true;
      if (!isNeeded) continue;
      if (await this.#goesWithNamespace(owner, address.registry)) return true;
      if (ids.some((id) => this.#written.has(id))) continue;
      if (!(await this.#dependents.has(owner, address))) return true;
    }
    return false;
  }

  /** Also if the plan rescues the claim's namespace: its controller may delete once more. */
  async #goesWithNamespace({ namespace }: Owner, registry: string): Promise<boolean> {
    if (namespace === undefined) return false;
    return (
      this.#markedNamespaces.has(namespace) || this.#dependents.isTerminating(registry, namespace)
    );
  }

  #remember(
    ids: Map<string, string>,
    address: Address,
    { key, wanted }: Pick<ObjectWrite, 'key' | 'wanted'>,
  ): string {
    if (ids.size >= MAX_OBJECTS)
      throw new Error('there are too many objects to check their owners: take fewer at a time');
    // A copy, since a part of a JSON text keeps all of it in memory.
    const id = structuredClone(idOf(address, wanted));
    ids.set(id, key.toString('latin1'));
    return id;
  }
}
