/** Reads in which forms the API server's objects are stored now. Without the right to read them, it finds none. */
import { DEFAULT_REGISTRY, registriesOf } from '../keys.js';
import { type StoredForm, storedFormOf } from '../stored-form.js';
import { mayBeObject, type StoredPair } from './objects.js';

/** The store as it is now. A name is a key in Latin-1, or a prefix if it ends with a slash. */
export interface StoreReader {
  has(name: string): Promise<boolean>;
  read(name: string): AsyncIterable<StoredPair & { readonly modRevision: number }>;
  /** Whether a read has failed for a lack of rights. */
  isDenial(error: unknown): boolean;
}

/** Far more than the kinds of a cluster. What is known is then forgotten, and read again. */
const MAX_REMEMBERED = 20_000;
/** Of one resource. Only the ids of a KMS that changes its key all the time come near it. */
const MAX_TRAIT_VALUES = 1000;
const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions/';
/** The keys of the other built-in resources do not name their group. */
const BUILT_IN_GROUPS = ['apiextensions.k8s.io', 'apiregistration.k8s.io'];

const TRAITS = ['encryption', 'kmsKeyId', 'compression', 'encoding', 'apiVersion'] as const;
export type Trait = (typeof TRAITS)[number];

/** For each value of a trait, the newest revision of an object with it. */
type Seen = Map<string, number>;

type Definition = StoredForm['definition'] | 'missing';

/** What has been read of a resource. */
interface Survey {
  readonly seen: Record<Trait, Seen>;
  isComplete: boolean;
}

export const formOf = ({ value }: StoredPair): StoredForm | undefined =>
  mayBeObject(value) ? storedFormOf(value) : undefined;

export class Surveys {
  /** A read has failed for a lack of rights. */
  wasDenied = false;
  readonly #present: StoreReader;
  readonly #exists = new Map<string, boolean>();
  readonly #surveys = new Map<string, Survey>();
  readonly #definitions = new Map<string, { readonly definition: Definition }>();

  constructor(present: StoreReader) {
    this.#present = present;
  }

  has(name: string): Promise<boolean> {
    return remembered(
      this.#exists,
      name,
      async () => (await this.#ifPermitted(() => this.#present.has(name))) === true,
    );
  }

  /** Only an object leads to a search, so that other data costs no calls. */
  async registryOf(key: string, isObject: boolean): Promise<string | undefined> {
    for (const prefix of registriesOf(key)) {
      const namespaces = `${prefix}namespaces/`;
      if (!isObject && prefix !== DEFAULT_REGISTRY && !this.#exists.has(namespaces)) continue;
      if (await this.has(namespaces)) return prefix;
    }
    return undefined;
  }

  /** That of a custom resource. Undefined for other resources, and if it cannot be read. */
  async definitionOf(registry: string, resource: string): Promise<Definition> {
    const [group = '', plural] = resource.split('/');
    if (!group.includes('.') || BUILT_IN_GROUPS.includes(group)) return undefined;
    const key = `${registry}${DEFINITIONS}${plural}.${group}`;
    const read = async (): Promise<Definition> => {
      for await (const entry of this.#present.read(key)) return formOf(entry)?.definition;
      return 'missing';
    };
    const { definition } = await remembered(this.#definitions, key, async () => ({
      definition: await this.#ifPermitted(read),
    }));
    return definition;
  }

  /** A definition that is to be written counts for the objects that follow it. */
  expect(entry: StoredPair): void {
    const key = entry.key.toString('latin1');
    if (key.includes(DEFINITIONS) && this.#definitions.size < MAX_REMEMBERED)
      this.#definitions.set(key, { definition: formOf(entry)?.definition });
  }

  /** Reads a resource until an object has the value. That is usually its first one. Calls must not overlap. */
  async search(prefix: string, trait: Trait, value: string): Promise<ReadonlyMap<string, number>> {
    const survey = await remembered(this.#surveys, prefix, async () => ({
      seen: {
        encryption: new Map(),
        kmsKeyId: new Map(),
        compression: new Map(),
        encoding: new Map(),
        apiVersion: new Map(),
      },
      isComplete: false,
    }));
    const seen = survey.seen[trait];
    if (survey.isComplete || seen.has(value)) return seen;
    await this.#ifPermitted(async () => {
      for await (const entry of this.#present.read(prefix)) {
        const form = formOf(entry);
        for (const each of TRAITS) note(survey.seen[each], form?.[each], entry.modRevision);
        if (seen.has(value)) return;
      }
    });
    survey.isComplete = !seen.has(value);
    return seen;
  }

  async #ifPermitted<T>(read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read();
    } catch (error) {
      if (!this.#present.isDenial(error)) throw error;
      this.wasDenied = true;
      return undefined;
    }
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
