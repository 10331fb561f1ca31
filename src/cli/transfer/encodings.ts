/**
 * One object that the API server cannot decode fails every list of its kind, and keeps a restarted API server
 * unready. The store does not know the API server's keys or release. So an object is compared with those
 * that its resource has now: the API server can read what is there, and has written the newest of them.
 */
import { bytesOfText } from '../../base/byte-text.js';
import {
  DEFAULT_REGISTRY,
  isBoundToKey,
  registriesOf,
  resourceOf,
  type StoredForm,
  storedFormOf,
} from '../../kubernetes/index.js';
import { isRefusal } from './cluster.js';
import { mayBeObject } from './objects.js';
import { type Entry, keysIn, rangeOfKey, rangeOfPrefix, type State, type Wanted } from './state.js';
import { shortKey, Tally } from './tally.js';

/** Far more than the kinds of a cluster. What is known is then forgotten, and read again. */
const MAX_REMEMBERED = 20_000;
/** Further reasons are reported as one. */
const MAX_REASONS = 20;
/** Of one resource. Only the ids of a KMS that changes its key all the time come near it. */
const MAX_TRAIT_VALUES = 1000;
const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions/';

const TRAITS = ['encryption', 'encoding', 'apiVersion'] as const;
type Trait = (typeof TRAITS)[number];

/** What has been read of a resource. */
interface Survey {
  /** For each value of a trait, the newest revision of an object with it. */
  readonly seen: Record<Trait, Map<string, number>>;
  isComplete: boolean;
  /** Of a custom resource whose definition can be read. */
  readonly versions: readonly string[] | undefined;
}

interface Doubt {
  /** Follows "2 keys". */
  readonly reason: string;
  /** The store gives a reason against the write. Otherwise it only gives none for it. */
  readonly isGrave: boolean;
}

const shown = (text: string): string => shortKey(bytesOfText(text));

const traitText = (trait: Trait, value: string): string => {
  if (trait !== 'encryption') return `stored as ${shown(value)}`;
  return value === '' ? 'not encrypted' : `encrypted with ${shown(value)}`;
};

const formOf = ({ value }: Entry): StoredForm | undefined =>
  mayBeObject(value) ? storedFormOf(value) : undefined;

/** Decides which objects today's API server may be unable to decode, and reports them. */
export class Encodings {
  readonly #present: State;
  readonly #allowsOthers: boolean;
  /** Whether a prefix has namespaces below it. */
  readonly #isRegistry = new Map<string, boolean>();
  readonly #surveys = new Map<string, Survey>();
  readonly #doubts = new Map<string, Doubt & { readonly keys: Tally }>();

  constructor(present: State, allowsOthers: boolean) {
    this.#present = present;
    this.#allowsOthers = allowsOthers;
  }

  /** Whether `wanted` may take the place of `current`. Calls must not overlap. */
  async admits(wanted: Wanted, current: Entry | undefined): Promise<boolean> {
    const doubt = await this.#doubtAbout(wanted, current);
    if (doubt === undefined) return true;
    const hasRoom = this.#doubts.size < MAX_REASONS || this.#doubts.has(doubt.reason);
    const reason = hasRoom || !doubt.isGrave ? doubt.reason : 'in further encodings';
    const known = this.#doubts.get(reason) ?? { ...doubt, reason, keys: new Tally() };
    this.#doubts.set(reason, known);
    known.keys.add(wanted.key);
    return this.#allowsOthers || !doubt.isGrave;
  }

  /** Empty without doubts. */
  describe(): string {
    const doubts = [...this.#doubts.values()];
    if (doubts.length === 0) return '';
    const isLeftOut = ({ isGrave }: Doubt): boolean => isGrave && !this.#allowsOthers;
    const lists = doubts.map(
      (one) => `warning: ${one.keys.describe((isLeftOut(one) ? 'left out, ' : '') + one.reason)}`,
    );
    const advice = [
      'One object that the API server cannot decode fails every list of its kind, until its key is deleted here.',
      doubts.some(({ reason }) => reason.includes('encrypt')) &&
        'Check that its --encryption-provider-config can read these. If not, add their key or provider, and restart every kube-apiserver.',
      doubts.some(isLeftOut) && 'To write what is left out, add --allow-other-encodings.',
    ];
    return `${lists.join('')}${advice.filter(Boolean).join('\n')}\n`;
  }

  async #doubtAbout(wanted: Wanted, current: Entry | undefined): Promise<Doubt | undefined> {
    const form = formOf(wanted);
    const key = wanted.key.toString('latin1');
    const registry = await this.#registryOf(key, form !== undefined);
    if (form === undefined) {
      const isOfResource = registry !== undefined && resourceOf(key.slice(registry.length));
      const reason = 'of Kubernetes, but in an unknown encoding';
      return isOfResource ? { reason, isGrave: false } : undefined;
    }
    if (wanted.isRenamed && isBoundToKey(form))
      return { reason: 'encrypted for another name, and unreadable under this one', isGrave: true };
    const stored = form.definition && current && formOf(current)?.definition?.storedVersions;
    const lost = stored?.find((version) => !form.definition?.versions.includes(version));
    if (lost !== undefined) {
      const reason = `whose definition lacks the version ${shown(lost)}, in which objects are stored now`;
      return { reason, isGrave: true };
    }
    // A cluster for events alone has no namespaces, and a user may lack the right to see them.
    const root = registry ?? registriesOf(key)[1] ?? '';
    const resource = root && resourceOf(key.slice(root.length));
    const doubt = resource ? await this.#compare(wanted, form, root, resource) : 'unknown';
    if (doubt !== 'unknown') return doubt;
    const mayBeEncrypted = form.encryption !== '' || (registry && resource === 'secrets/');
    const reason = 'whose encryption no object of their kind in the store confirms';
    return mayBeEncrypted ? { reason, isGrave: false } : undefined;
  }

  /** `unknown`: the resource does not show whether the API server has this encryption. */
  async #compare(
    wanted: Wanted,
    form: StoredForm,
    registry: string,
    resource: string,
  ): Promise<Doubt | 'unknown' | undefined> {
    const survey = await this.#surveyOf(registry, resource);
    const version = form.apiVersion?.split('/').at(-1);
    if (version !== undefined && survey.versions?.includes(version) === false) {
      const reason = `in the version ${shown(version)}, which their CustomResourceDefinition lacks now`;
      return { reason, isGrave: true };
    }
    // Every API server reads JSON and protobuf, and Kubernetes never drops a version v1.
    const needs: Record<Trait, string | undefined> = {
      encryption: form.encryption,
      encoding: form.encoding === 'cbor' ? form.encoding : undefined,
      apiVersion: version === 'v1' || survey.versions ? undefined : form.apiVersion,
    };
    const unseen = (): Trait[] =>
      TRAITS.filter((trait) => needs[trait] !== undefined && !survey.seen[trait].has(needs[trait]));
    await this.#read(survey, registry + resource, () => unseen().length === 0);
    for (const trait of unseen()) {
      // An object from before the wanted one says nothing about what the API server has lost since.
      const [other] =
        [...survey.seen[trait]].find(([, revision]) => revision > (wanted.ownRevision ?? 0)) ?? [];
      if (other === undefined) continue;
      const reason = `${traitText(trait, needs[trait] ?? '')}, while those of their kind are ${traitText(trait, other)} now`;
      return { reason, isGrave: true };
    }
    return unseen().includes('encryption') ? 'unknown' : undefined;
  }

  /** Reads a resource until `isEnough`. That is usually at its first object. */
  async #read(survey: Survey, prefix: string, isEnough: () => boolean): Promise<void> {
    if (survey.isComplete || isEnough()) return;
    const range = rangeOfPrefix(Buffer.from(prefix, 'latin1'));
    await ifPermitted(async () => {
      for await (const entry of keysIn(this.#present, [range])) {
        const form = formOf(entry);
        for (const trait of TRAITS) {
          const [value, seen] = [form?.[trait], survey.seen[trait]];
          if (value === undefined || (seen.size >= MAX_TRAIT_VALUES && !seen.has(value))) continue;
          seen.set(value, Math.max(seen.get(value) ?? 0, entry.modRevision));
        }
        if (isEnough()) return;
      }
    });
    survey.isComplete = !isEnough();
  }

  #surveyOf(registry: string, resource: string): Promise<Survey> {
    return remembered(this.#surveys, registry + resource, async () => {
      const [group = '', plural] = resource.split('/');
      const key = Buffer.from(`${registry}${DEFINITIONS}${plural}.${group}`, 'latin1');
      const found = group.includes('.')
        ? await ifPermitted(() => keysIn(this.#present, [rangeOfKey(key)]).next())
        : undefined;
      return {
        seen: { encryption: new Map(), encoding: new Map(), apiVersion: new Map() },
        isComplete: false,
        versions: found?.value && formOf(found.value)?.definition?.versions,
      };
    });
  }

  /** Only an object leads to a search, so that other data costs no calls. */
  async #registryOf(key: string, isObject: boolean): Promise<string | undefined> {
    for (const prefix of registriesOf(key)) {
      if (!isObject && prefix !== DEFAULT_REGISTRY && !this.#isRegistry.has(prefix)) continue;
      const isRegistry = await remembered(this.#isRegistry, prefix, async () => {
        const range = rangeOfPrefix(Buffer.from(`${prefix}namespaces/`, 'latin1'));
        return (await ifPermitted(() => this.#present.probe(range)))?.first !== undefined;
      });
      if (isRegistry) return prefix;
    }
    return undefined;
  }
}

async function remembered<T>(known: Map<string, T>, name: string, find: () => Promise<T>) {
  const value = known.get(name) ?? (await find());
  if (known.size >= MAX_REMEMBERED) known.clear();
  known.set(name, value);
  return value;
}

/** The commands need only the rights to their own keys. */
async function ifPermitted<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (!isRefusal(error, 'PermissionDenied')) throw error;
    return undefined;
  }
}
