/**
 * One object that the API server cannot decode fails every list of its kind, and keeps a restarted API server
 * unready. The store does not know the API server's keys or release, but the API server can read what is there now.
 * So an object is left out if all others show that its key or its version is gone. Any other doubt is a warning.
 */
import { registriesOf, resourceOf } from '../keys.js';
import { isBoundToKey, mayBeSameKey, type StoredForm } from '../stored-form.js';
import type { StoredPair } from './objects.js';
import { formOf, type Surveys, type Trait } from './surveys.js';

const BREAKS_LISTS =
  'One object that the API server cannot decode fails every list of its kind, until its key is deleted here.';
const ADVICE = {
  decoding: [BREAKS_LISTS],
  encryption: [
    BREAKS_LISTS,
    "Check that the API server's --encryption-provider-config can read these. If not, add their key or provider, and restart every kube-apiserver.",
  ],
  plain: [
    'Secrets without encryption are fine unless the API server encrypts Secrets. Then its --encryption-provider-config needs the provider identity, or every list of Secrets fails.',
  ],
  compression: [
    BREAKS_LISTS,
    'Check that every kube-apiserver is 1.38 or later. Earlier ones cannot read compressed objects.',
  ],
  kms: [BREAKS_LISTS, 'Check that the KMS still has the earlier key.'],
  renaming: [
    "The API server's cache takes an object under another name for the original. Make a copy with kubectl instead.",
  ],
} as const;
type Subject = keyof typeof ADVICE;

export interface Doubt {
  /** Follows "2 keys". */
  readonly reason: string;
  readonly advice: readonly string[];
  readonly leavesOut: boolean;
}

export interface WantedObject extends StoredPair {
  /** When this cluster wrote it; undefined if it may come from another one. */
  readonly ownRevision?: number;
  /** Set if it had another key when it was written. */
  readonly formerKey?: Buffer;
}

/** Where an object is to be written. */
interface Target {
  readonly registry: string;
  readonly resource: string;
  /** An object from before this revision says nothing about what the API server has lost since. */
  readonly writtenAt: number;
}

/** If its own resource has no newer object, these show what has become of a key. */
const USUALLY_ENCRYPTED = ['namespaces/', 'secrets/', 'configmaps/'];

const doubtThat =
  (leavesOut: boolean) =>
  (subject: Subject, reason: string): Doubt => ({ reason, advice: ADVICE[subject], leavesOut });
const [gone, unsure] = [doubtThat(true), doubtThat(false)];

const UNCONFIRMED = unsure(
  'encryption',
  'whose encryption no object of their kind in the store confirms',
);

const groupOf = (apiVersion: string): string => apiVersion.replace(/[^/]*$/, '');

const newerIn = (seen: ReadonlyMap<string, number>, { writtenAt }: Target): string[] =>
  [...seen].flatMap(([value, revision]) => (revision > writtenAt ? value : []));

export class Encodings {
  readonly #surveys: Surveys;
  readonly #shown: (text: string) => string;

  /** `shown` makes a text from the store safe to print. */
  constructor(surveys: Surveys, shown: (text: string) => string) {
    this.#surveys = surveys;
    this.#shown = shown;
  }

  /** Why the API server may be unable to decode `wanted` instead of `current`. Calls must not overlap. */
  async doubtAbout(
    wanted: WantedObject,
    current: StoredPair | undefined,
  ): Promise<Doubt | undefined> {
    const form = formOf(wanted);
    const key = wanted.key.toString('latin1');
    const known = await this.#surveys.registryOf(key, form !== undefined);
    // Other programs keep such JSON too. But a cluster for events alone has no namespaces either.
    if (known === undefined && (form === undefined || form.encoding === 'json')) return undefined;
    const registry = known ?? registriesOf(key)[1] ?? key;
    const resource = resourceOf(key.slice(registry.length));
    if (resource === undefined) return undefined;
    if (form === undefined) return unsure('decoding', 'of Kubernetes, but in an unknown encoding');
    const target = { registry, resource, writtenAt: wanted.ownRevision ?? 0 };
    const doubts = [
      renamingDoubt(wanted, form, key.slice(registry.length - 1)),
      form.definition
        ? this.#definitionDoubt(form, current)
        : await this.#versionDoubt(form, target),
      form.encryption ? await this.#keyDoubt(form, target) : await this.#plainDoubt(target),
      form.encoding === 'cbor' && !(await this.#search(target, 'encoding', 'cbor')).has('cbor')
        ? unsure('decoding', 'stored as cbor, which no object of their kind is now')
        : undefined,
    ];
    const main = doubts.find((doubt) => doubt?.leavesOut) ?? doubts.find(Boolean);
    const compression = await this.#compressionDoubt(form, target);
    if (main === undefined || compression === undefined) return main ?? compression;
    return { ...main, advice: [...main.advice, ...compression.advice] };
  }

  /** Plain objects prove nothing: since 1.38, an API server reads frames even if it writes none. */
  async #compressionDoubt({ compression }: StoredForm, target: Target): Promise<Doubt | undefined> {
    if (!compression || (await this.#search(target, 'compression', compression)).has(compression))
      return undefined;
    return unsure('compression', 'compressed, which no object of their kind is now');
  }

  #search(
    { registry, resource }: Target,
    trait: Trait,
    value: string,
  ): ReturnType<Surveys['search']> {
    return this.#surveys.search(registry + resource, trait, value);
  }

  #definitionDoubt({ definition }: StoredForm, current: StoredPair | undefined): Doubt | undefined {
    const stored = current && formOf(current)?.definition?.storedVersions;
    const lost = stored?.find((version) => !definition?.versions.includes(version));
    if (lost === undefined) return undefined;
    return gone(
      'decoding',
      `whose definition lacks the version ${this.#shown(lost)}, in which objects are stored now`,
    );
  }

  async #versionDoubt({ apiVersion }: StoredForm, target: Target): Promise<Doubt | undefined> {
    const definition = await this.#surveys.definitionOf(target.registry, target.resource);
    if (definition === 'missing')
      return unsure(
        'decoding',
        'without their CustomResourceDefinition. Undo its key too, or install one with their version',
      );
    if (apiVersion === undefined) return undefined;
    const version = apiVersion.slice(groupOf(apiVersion).length);
    if (definition?.versions.includes(version) === false)
      return gone(
        'decoding',
        `in the version ${this.#shown(version)}, which their CustomResourceDefinition lacks now`,
      );
    // Kubernetes never drops a stable version.
    if (definition !== undefined || /^v\d+$/.test(version)) return undefined;
    const seen = await this.#search(target, 'apiVersion', apiVersion);
    if (seen.has(apiVersion)) return undefined;
    const other = newerIn(seen, target).find((each) => groupOf(each) === groupOf(apiVersion));
    const stored = `stored as ${this.#shown(apiVersion)}`;
    return other === undefined
      ? unsure('decoding', `${stored}, which no object of their kind is now`)
      : gone(
          'decoding',
          `${stored}, while those of their kind are stored as ${this.#shown(other)} now`,
        );
  }

  /** A plain object has no key to lose. The provider `identity` reads it, and usually stays. */
  async #plainDoubt(target: Target): Promise<Doubt | undefined> {
    for (const resource of [target.resource, 'namespaces/']) {
      const seen = await this.#search({ ...target, resource }, 'encryption', '');
      if (seen.has('')) return undefined;
      if (seen.size > 0)
        return unsure(
          'encryption',
          'not encrypted, unlike the others. Only the provider identity reads them',
        );
      if (resource === 'secrets/')
        return unsure('plain', 'not encrypted, with no other Secret to compare');
    }
    return undefined;
  }

  async #keyDoubt(
    { encryption, kmsKeyId }: StoredForm,
    target: Target,
  ): Promise<Doubt | undefined> {
    if ((await this.#search(target, 'encryption', encryption)).has(encryption)) {
      if (!kmsKeyId || (await this.#search(target, 'kmsKeyId', kmsKeyId)).has(kmsKeyId))
        return undefined;
      return unsure(
        'kms',
        `encrypted with the KMS's key ${this.#shown(kmsKeyId)}, which no object of their kind has now`,
      );
    }
    const text = (how: string): string =>
      how ? `encrypted with ${this.#shown(how)}` : 'not encrypted';
    let doubt: Doubt | undefined;
    for (const resource of [target.resource, ...USUALLY_ENCRYPTED]) {
      const seen = await this.#search({ ...target, resource }, 'encryption', encryption);
      if ([...seen.keys()].some((other) => mayBeSameKey(encryption, other))) return UNCONFIRMED;
      const isOwn = resource === target.resource;
      // Secrets are encrypted if anything is. That other kinds are not says nothing.
      const other = newerIn(seen, target).find((how) => how || isOwn || resource === 'secrets/');
      if (other === undefined) continue;
      const who = isOwn ? 'those of their kind' : resource.slice(0, -1);
      doubt ??= gone('encryption', `${text(encryption)}, while ${who} are ${text(other)} now`);
      if (isOwn) break;
    }
    return doubt ?? UNCONFIRMED;
  }
}

/** `import --dest-prefix` changes the key, but not the value that depends on it. No API server can use the result. */
function renamingDoubt(
  { formerKey }: WantedObject,
  form: StoredForm,
  path: string,
): Doubt | undefined {
  if (formerKey === undefined) return undefined;
  if (!formerKey.toString('latin1').endsWith(path))
    return gone('renaming', 'renamed, but with the old name in the value');
  if (!isBoundToKey(form)) return undefined;
  return gone('decoding', 'encrypted for another key of the store, and unreadable under this one');
}
