import { type Lifecycle, lifecycleOf } from '../../kubernetes/index.js';
import type { Entry } from './state.js';

/** Groups with a fixed stage, which is their number. Owned objects take the stages between `plain` and `owning`. */
const FIXED = {
  oldNamespace: 0,
  plain: 1,
  owning: 10,
  owned: 11,
  deletion: 12,
  newNamespace: 13,
} as const;
const FIRST_OWNED_GROUP = 14;
/** Far more than the kinds of a cluster; further ones come after all of these. */
const MAX_OWNED_GROUPS = 1000;

/** For encrypted objects: the resources that usually have an owner. */
const USUALLY_OWNING = /^(?:replicasets|jobs|services)\//;
const USUALLY_OWNED =
  /^(?:pods|secrets|configmaps|persistentvolumeclaims|controllerrevisions|endpointslices)\//;

/**
 * Orders writes so that Kubernetes' controllers neither delete nor replace what comes back. Other keys have no order.
 *
 * 1. A namespace that exists, because it may be terminating, and would take its objects along.
 * 2. Owners before what they own, which the garbage collector would delete without them.
 * 3. A deleted namespace last. Until then no controller can create anything in it, such as a Secret with a new password.
 *
 * Objects of the same kind with the same kinds of owners form a group, so memory does not grow with their number.
 */
export class WriteOrder {
  /** Whether a namespace that is written back was terminating. */
  stopsDeletion = false;
  readonly #registry: Buffer;
  readonly #fixed = new Set<number>();
  readonly #owned = new Map<string, Lifecycle & { readonly group: number }>();

  constructor(registry: Buffer) {
    this.#registry = registry;
  }

  get groupOfDeletions(): number {
    return this.#use('deletion');
  }

  groupOf({ key, value }: Entry, current: Entry | undefined): number {
    const { length } = this.#registry;
    if (!key.subarray(0, length).equals(this.#registry)) return this.#use('plain');
    const path = key.toString('latin1', length);
    if (path.startsWith('namespaces/')) {
      if (current === undefined) return this.#use('newNamespace');
      this.stopsDeletion ||= lifecycleOf(current.value)?.isBeingDeleted === true;
      return this.#use('oldNamespace');
    }
    const object = lifecycleOf(value);
    if (object === undefined) {
      if (USUALLY_OWNING.test(path)) return this.#use('owning');
      return this.#use(USUALLY_OWNED.test(path) ? 'owned' : 'plain');
    }
    if (object.ownerKinds.length === 0) return this.#use('plain');
    const name = [object.kind, ...object.ownerKinds].join();
    if (!this.#owned.has(name) && this.#owned.size < MAX_OWNED_GROUPS) {
      this.#owned.set(name, { ...object, group: FIRST_OWNED_GROUP + this.#owned.size });
    }
    return this.#owned.get(name)?.group ?? this.#use('owned');
  }

  /** The groups of each stage, in order. */
  stages(): ReadonlySet<number>[] {
    const stages: Set<number>[] = [];
    for (const group of this.#fixed) stages[group] = new Set([group]);
    let waiting = [...this.#owned.values()];
    for (let stage = FIXED.plain + 1; waiting.length > 0; stage++) {
      const free = waiting.filter(
        (one) => !waiting.some((other) => other !== one && one.ownerKinds.includes(other.kind)),
      );
      // Kinds that own each other have no order.
      const next = free.length === 0 || stage === FIXED.owning - 1 ? waiting : free;
      stages[stage] = new Set(next.map(({ group }) => group));
      waiting = waiting.filter((one) => !next.includes(one));
    }
    return stages.filter(Boolean);
  }

  #use(name: keyof typeof FIXED): number {
    this.#fixed.add(FIXED[name]);
    return FIXED[name];
  }
}
