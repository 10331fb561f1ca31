import { isStorage } from './dependents.js';
import { isNamespace, type ObjectWrite, readable } from './objects.js';

interface SideEffect {
  /** Follows "2 keys". */
  readonly text: string;
  appliesTo(write: ObjectWrite): boolean;
}

const lacksSome = (items: readonly string[] = [], others: readonly string[] = []): boolean =>
  items.some((item) => !others.includes(item));

const WITHOUT_STATUS = /\/(?:secrets|configmaps)\/[^/]+\/[^/]+$/;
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
    text: 'that cannot be read here, so their generation and status go back too. After the write, restart kube-controller-manager and their operators',
    appliesTo: ({ key, current, wanted }) =>
      current !== undefined &&
      wanted !== undefined &&
      [current, wanted].includes('opaque') &&
      !WITHOUT_STATUS.test(key.toString('latin1')),
  },
  {
    text: 'of a namespace or CustomResourceDefinition. Its objects are not deleted with it',
    appliesTo: ({ key, deletes, current }) =>
      deletes && (isNamespace(key, current) || readable(current)?.kind === DEFINITION),
  },
  {
    text: 'of a volume or claim. Storage that was deleted with it does not come back',
    appliesTo: ({ key, current, wanted }) => current === undefined && isStorage(key, wanted),
  },
  {
    text: 'with another object of the same name now. Restart kube-controller-manager after the write, so that it deletes what that one owns',
    appliesTo: ({ current, wanted }) =>
      typeof current === 'object' && typeof wanted === 'object' && current.id !== wanted.id,
  },
  {
    text: 'whose deletion had begun, and will go on. To keep the object, undo its key alone, to the revision before "kvorum history KEY --diff" shows deletionTimestamp',
    appliesTo: ({ wanted }) => readable(wanted)?.isBeingDeleted === true,
  },
];

/** Why a write needs the operator's attention. */
export const sideEffectsOf = (write: ObjectWrite): string[] =>
  SIDE_EFFECTS.flatMap(({ text, appliesTo }) => (appliesTo(write) ? text : []));

export const bringsBackUid = ({ current, wanted }: ObjectWrite): boolean =>
  wanted !== undefined && (current === undefined || readable(current)?.id !== readable(wanted)?.id);
