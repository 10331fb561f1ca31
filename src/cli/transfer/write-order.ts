import { type Lifecycle, lifecycleOf } from '../../kubernetes/index.js';
import type { Entry } from './state.js';

/** Groups that are a stage of their own, in order. Objects whose owners are known follow `plain` or `owned`. */
const FIXED = [
  'deletion',
  'oldNamespace',
  'serviceAccount',
  'encryptedCustom',
  'plain',
  'owning',
  'owned',
  'objectDeletion',
  'newNamespace',
] as const;
type Fixed = (typeof FIXED)[number];
type OwnedGroup = Lifecycle & { readonly group: number };
/** Far more than the kinds of a cluster; further ones come after all of these. */
const MAX_OWNED_GROUPS = 1000;
/** Each stage reads the whole plan. */
const MAX_DEPTH = 8;
const OFTEN_ENCRYPTED = ['Secret', 'ConfigMap'];

/** For encrypted objects: the resources that usually have an owner. */
const USUALLY_OWNING = /^(?:replicasets|jobs|services)\//;
const USUALLY_OWNED =
  /^(?:pods|secrets|configmaps|persistentvolumeclaims|controllerrevisions|endpointslices)\//;

/**
 * Orders writes so that Kubernetes' controllers neither delete nor replace what comes back. Of other keys,
 * deletions come first, to make room.
 *
 * 1. A namespace that exists, because it may be terminating, and would take its objects along.
 * 2. Owners before what they own, which the garbage collector would delete without them. Likewise, ServiceAccounts
 *    before their tokens.
 * 3. A deleted namespace last. Until then no controller can create anything in it, such as a Secret with a new password.
 *
 * Objects of the same kind with the same kinds of owners form a group, so memory does not grow with their number.
 */
export class WriteOrder {
  /** Whether a namespace that is written back was terminating, or may have been. */
  stopsDeletion = false;
  hasObjects = false;
  readonly #registry: Buffer;
  readonly #fixed = new Set<Fixed>();
  readonly #owned = new Map<string, OwnedGroup>();

  constructor(registry: Buffer) {
    this.#registry = registry;
  }

  isObject(key: Buffer): boolean {
    return key.subarray(0, this.#registry.length).equals(this.#registry);
  }

  groupOfDeletion(key: Buffer): number {
    return this.#use(this.isObject(key) ? 'objectDeletion' : 'deletion');
  }

  groupOf({ key, value }: Entry, current: Entry | undefined): number {
    if (!this.isObject(key)) return this.#use('plain');
    this.hasObjects = true;
    const path = key.toString('latin1', this.#registry.length);
    if (path.startsWith('namespaces/')) {
      if (current === undefined) return this.#use('newNamespace');
      this.stopsDeletion ||= lifecycleOf(current.value)?.isBeingDeleted !== false;
      return this.#use('oldNamespace');
    }
    const object = lifecycleOf(value);
    if (!object?.ownerKinds.length && path.startsWith('serviceaccounts/'))
      return this.#use('serviceAccount');
    if (object === undefined) return this.#use(guessFor(path));
    if (object.ownerKinds.length === 0) return this.#use('plain');
    const name = [object.kind, ...object.ownerKinds].join();
    if (!this.#owned.has(name) && this.#owned.size < MAX_OWNED_GROUPS) {
      this.#owned.set(name, { ...object, group: FIXED.length + this.#owned.size });
    }
    return this.#owned.get(name)?.group ?? this.#use('owned');
  }

  /** The groups of each stage, in order. */
  stages(): ReadonlySet<number>[] {
    const all = [...this.#owned.values()];
    const late = all.filter(
      ({ ownerKinds }) =>
        this.#fixed.has('owned') && ownerKinds.some((kind) => OFTEN_ENCRYPTED.includes(kind)),
    );
    for (const { kind } of late) {
      late.push(...all.filter((one) => one.ownerKinds.includes(kind) && !late.includes(one)));
    }
    const following: Partial<Record<Fixed, OwnedGroup[]>> = {
      plain: all.filter((one) => !late.includes(one)),
      owned: late,
    };
    return FIXED.flatMap((name, group) => [
      ...(this.#fixed.has(name) ? [new Set([group])] : []),
      ...ownersFirst(following[name] ?? []),
    ]);
  }

  #use(name: Fixed): number {
    this.#fixed.add(name);
    return FIXED.indexOf(name);
  }
}

function guessFor(path: string): Fixed {
  if (/^[^/]*\./.test(path)) return 'encryptedCustom';
  if (USUALLY_OWNING.test(path)) return 'owning';
  return USUALLY_OWNED.test(path) ? 'owned' : 'plain';
}

function* ownersFirst(groups: readonly OwnedGroup[]): Generator<ReadonlySet<number>> {
  for (let waiting = groups, depth = 1; waiting.length > 0; depth++) {
    const free = waiting.filter(
      (one) => !waiting.some((other) => other !== one && one.ownerKinds.includes(other.kind)),
    );
    // Kinds that own each other have no order.
    const next = free.length === 0 || depth === MAX_DEPTH ? waiting : free;
    yield new Set(next.map(({ group }) => group));
    waiting = waiting.filter((one) => !next.includes(one));
  }
}
