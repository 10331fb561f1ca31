/** Reads in which forms the API server's objects are stored now. Without the right to read them, it finds none. */
import {
  DEFAULT_REGISTRY,
  registriesOf,
  type StoredForm,
  storedFormOf,
} from '../../kubernetes/index.js';
import { isRefusal } from './cluster.js';
import { mayBeObject } from './objects.js';
import { type Entry, keysIn, rangeOfKey, rangeOfPrefix, type State } from './state.js';

/** Far more than the kinds of a cluster. What is known is then forgotten, and read again. */
const MAX_REMEMBERED = 20_000;
/** Of one resource. Only the ids of a KMS that changes its key all the time come near it. */
const MAX_TRAIT_VALUES = 1000;
const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions/';
/** The keys of the other built-in resources do not name their group. */
const BUILT_IN_GROUPS = ['apiextensions.k8s.io', 'apiregistration.k8s.io'];

const TRAITS = ['encryption', 'encoding', 'apiVersion'] as const;
export type Trait = (typeof TRAITS)[number];

/** For each value of a trait, the newest revision of an object with it. */
type Seen = Map<string, number>;

type Definition = StoredForm['definition'] | 'missing';

/** What has been read of a resource. */
interface Survey {
  readonly seen: Record<Trait, Seen>;
  isComplete: boolean;
}

export const formOf = ({ value }: Entry): StoredForm | undefined =>
  mayBeObject(value) ? storedFormOf(value) : undefined;

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Calls must not overlap. */
export class Surveys {
  readonly #present: State;
  /** Whether a prefix has namespaces below it. */
  readonly #isRegistry = new Map<string, boolean>();
  readonly #surveys = new Map<string, Survey>();
  readonly #definitions = new Map<string, { readonly definition: Definition }>();

  constructor(present: State) {
    this.#present = present;
  }

  /** Only an object leads to a search, so that other data costs no calls. */
  async registryOf(key: string, isObject: boolean): Promise<string | undefined> {
    for (const prefix of registriesOf(key)) {
      if (!isObject && prefix !== DEFAULT_REGISTRY && !this.#isRegistry.has(prefix)) continue;
      const isRegistry = await remembered(this.#isRegistry, prefix, async () => {
        const range = rangeOfPrefix(latin1(`${prefix}namespaces/`));
        return (await ifPermitted(() => this.#present.probe(range)))?.first !== undefined;
      });
      if (isRegistry) return prefix;
    }
    return undefined;
  }

  /** That of a custom resource. Undefined for other resources, and if it cannot be read. */
  async definitionOf(registry: string, resource: string): Promise<Definition> {
    const [group = '', plural] = resource.split('/');
    if (!group.includes('.') || BUILT_IN_GROUPS.includes(group)) return undefined;
    const key = `${registry}${DEFINITIONS}${plural}.${group}`;
    const { definition } = await remembered<{ definition: Definition }>(
      this.#definitions,
      key,
      async () => {
        const found = await ifPermitted(() =>
          keysIn(this.#present, [rangeOfKey(latin1(key))]).next(),
        );
        return { definition: found?.done ? 'missing' : found && formOf(found.value)?.definition };
      },
    );
    return definition;
  }

  /** A definition that is to be written counts for the objects that follow it. */
  expect(entry: Entry): void {
    const key = entry.key.toString('latin1');
    if (key.includes(DEFINITIONS) && this.#definitions.size < MAX_REMEMBERED)
      this.#definitions.set(key, { definition: formOf(entry)?.definition });
  }

  /** Reads a resource until an object has the value. That is usually its first one. */
  async search(prefix: string, trait: Trait, value: string): Promise<ReadonlyMap<string, number>> {
    const survey = await remembered(this.#surveys, prefix, async () => ({
      seen: { encryption: new Map(), encoding: new Map(), apiVersion: new Map() },
      isComplete: false,
    }));
    const seen = survey.seen[trait];
    if (survey.isComplete || seen.has(value)) return seen;
    await ifPermitted(async () => {
      for await (const entry of keysIn(this.#present, [rangeOfPrefix(latin1(prefix))])) {
        const form = formOf(entry);
        for (const each of TRAITS) note(survey.seen[each], form?.[each], entry.modRevision);
        if (seen.has(value)) return;
      }
    });
    survey.isComplete = !seen.has(value);
    return seen;
  }
}

function note(seen: Seen, value: string | undefined, revision: number): void {
  if (value === undefined || (seen.size >= MAX_TRAIT_VALUES && !seen.has(value))) return;
  seen.set(value, Math.max(seen.get(value) ?? 0, revision));
}

async function remembered<T>(
  known: Map<string, T>,
  name: string,
  find: () => Promise<T>,
): Promise<T> {
  const value = known.get(name) ?? (await find());
  if (known.size >= MAX_REMEMBERED) known.clear();
  known.set(name, value);
  return value;
}

async function ifPermitted<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (!isRefusal(error, 'PermissionDenied')) throw error;
    return undefined;
  }
}
