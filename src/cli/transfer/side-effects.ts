import { isNamespace, type ObjectWrite, readable } from './objects.js';
import { Tally } from './tally.js';

interface SideEffect {
  /** Follows "2 keys". */
  readonly text: string;
  appliesTo(write: ObjectWrite): boolean;
}

const lacksSome = (items: readonly string[] = [], others: readonly string[] = []): boolean =>
  items.some((item) => !others.includes(item));

const VOLUMES = ['PersistentVolume', 'PersistentVolumeClaim'];
const DEFINITION = 'apiextensions.k8s.io/CustomResourceDefinition';

/** What the API server and its controllers do for a request, but not for a write to the store. */
const SIDE_EFFECTS: readonly SideEffect[] = [
  {
    text: 'with a node port or cluster IP that is not reserved until the API server repairs its tables, within minutes. Check that no other Service has it',
    appliesTo: ({ current, wanted }) =>
      lacksSome(readable(wanted)?.addresses, readable(current)?.addresses),
  },
  {
    text: 'with finalizers that will not run, so a load balancer or volume may be left behind. To run them, delete the object with kubectl first',
    appliesTo: ({ current, wanted }) =>
      lacksSome(readable(current)?.finalizers, readable(wanted)?.finalizers),
  },
  {
    text: 'that cannot be read here, and may have finalizers. None will run',
    appliesTo: ({ deletes, current }) => deletes && current === 'opaque',
  },
  {
    text: 'of a namespace or CustomResourceDefinition. Its objects are not deleted with it',
    appliesTo: ({ key, deletes, current }) =>
      deletes && (isNamespace(key, current) || readable(current)?.kind === DEFINITION),
  },
  {
    text: 'of a volume or claim. Storage that was deleted with it does not come back',
    appliesTo: ({ current, wanted }) =>
      current === undefined && VOLUMES.includes(readable(wanted)?.kind ?? ''),
  },
  {
    text: 'with another object of the same name now. The garbage collector will delete what that one owns',
    appliesTo: ({ current, wanted }) =>
      typeof current === 'object' && typeof wanted === 'object' && current.id !== wanted.id,
  },
  {
    text: 'whose deletion had begun, and will go on. To keep the object, undo its key alone, to the revision before "kvorum history KEY --diff" shows deletionTimestamp',
    appliesTo: ({ wanted }) => readable(wanted)?.isBeingDeleted === true,
  },
];

/** The garbage collector's `absentOwnerCache` keeps a UID until the process ends. */
const ABSENT_OWNERS =
  'note: if a deleted object owns others, restart kube-controller-manager, best before the write. It remembers that owner as deleted, and may delete what it owns\n';

/** Collects the writes of a plan that need the operator's attention. */
export class SideEffects {
  readonly #found = SIDE_EFFECTS.map((effect) => ({ ...effect, keys: new Tally() }));
  #hasObjects = false;
  #bringsBackUids = false;

  add(write: ObjectWrite): void {
    if (write.current === undefined && write.wanted === undefined) return;
    this.#hasObjects = true;
    const { current, wanted } = write;
    this.#bringsBackUids ||=
      wanted !== undefined &&
      (current === undefined || readable(current)?.id !== readable(wanted)?.id);
    for (const { appliesTo, keys } of this.#found) if (appliesTo(write)) keys.add(write.key);
  }

  /** Empty if the plan has no object of Kubernetes. */
  describe(): string {
    if (!this.#hasObjects) return '';
    const lists = this.#found.filter(({ keys }) => keys.count > 0);
    return [
      'note: these writes bypass the API server, so no validation, admission or ResourceQuota applies\n',
      this.#bringsBackUids ? ABSENT_OWNERS : '',
      ...lists.map(({ keys, text }) => `warning: ${keys.describe(text)}`),
    ].join('');
  }
}
