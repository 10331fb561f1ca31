/**
 * One object that the API server cannot decode fails every list of its kind, and keeps a restarted API server
 * unready. The store does not know the API server's keys or release. So an object is compared with those
 * that the store has now: the API server can read what is there, and has written the newest of them.
 */
import { bytesOfText } from '../../base/byte-text.js';
import { isBoundToKey, registriesOf, resourceOf, type StoredForm } from '../../kubernetes/index.js';
import type { Entry, State, Wanted } from './state.js';
import { formOf, Surveys, type Trait } from './surveys.js';
import { shortKey, Tally } from './tally.js';

/** Further reasons are reported as one. */
const MAX_REASONS = 20;

const ADVICE = {
  decoding:
    'One object that the API server cannot decode fails every list of its kind, until its key is deleted here.',
  encryption:
    "Check that the API server's --encryption-provider-config can read these. If not, add their key or provider, and restart every kube-apiserver.",
  renaming:
    "The API server's cache takes an object under another name for the original. Make a copy with kubectl instead.",
} as const;

interface Doubt {
  /** Follows "2 keys". */
  readonly reason: string;
  readonly subject: keyof typeof ADVICE;
  /** The store gives a reason against the write. Otherwise it only gives none for it. */
  readonly isGrave: boolean;
}

/** Where an object is to be written. */
interface Target {
  readonly registry: string;
  readonly resource: string;
  /** An object from before this revision says nothing about what the API server has lost since. */
  readonly writtenAt: number;
}

/**
 * If its own resource is empty, these show what has become of an encryption. Namespaces are encrypted only
 * if all is, and Secrets if anything is. `counts` says whether another encryption there speaks against the own one.
 */
const WITNESSES: readonly { resource: string; counts(own: string, other: string): boolean }[] = [
  { resource: 'namespaces/', counts: (_, other) => other !== '' },
  { resource: 'secrets/', counts: (own) => own !== '' },
  { resource: 'configmaps/', counts: (own, other) => own !== '' && other !== '' },
];

const grave = (subject: Doubt['subject'], reason: string): Doubt => ({
  subject,
  reason,
  isGrave: true,
});
const mild = (subject: Doubt['subject'], reason: string): Doubt => ({
  subject,
  reason,
  isGrave: false,
});
const shown = (text: string): string => shortKey(bytesOfText(text));
const encryptionText = (how: string): string =>
  how === '' ? 'not encrypted' : `encrypted with ${shown(how)}`;
const groupOf = (apiVersion: string): string => apiVersion.replace(/[^/]*$/, '');

const newerIn = (seen: ReadonlyMap<string, number>, { writtenAt }: Target): string[] =>
  [...seen].flatMap(([value, revision]) => (revision > writtenAt ? value : []));

/** Decides which objects today's API server may be unable to decode, and reports them. */
export class Encodings {
  readonly #surveys: Surveys;
  readonly #allowsOthers: boolean;
  readonly #doubts = new Map<string, Doubt & { readonly keys: Tally }>();

  constructor(present: State, allowsOthers: boolean) {
    this.#surveys = new Surveys(present);
    this.#allowsOthers = allowsOthers;
  }

  /** Whether `wanted` may take the place of `current`. Calls must not overlap. */
  async admits(wanted: Wanted, current: Entry | undefined): Promise<boolean> {
    const doubt = await this.#doubtAbout(wanted, current);
    if (doubt !== undefined) this.#report(doubt, wanted.key);
    const isAdmitted = this.#allowsOthers || doubt?.isGrave !== true;
    if (isAdmitted) this.#surveys.expect(wanted);
    return isAdmitted;
  }

  #report(doubt: Doubt, key: Buffer): void {
    const hasRoom = this.#doubts.size < MAX_REASONS || this.#doubts.has(doubt.reason);
    const further = doubt.isGrave ? 'in further encodings' : 'with further doubts';
    const reason = hasRoom ? doubt.reason : further;
    const known = this.#doubts.get(reason) ?? { ...doubt, reason, keys: new Tally() };
    this.#doubts.set(reason, known);
    known.keys.add(key);
  }

  /** Empty without doubts. */
  describe(): string {
    const doubts = [...this.#doubts.values()];
    const isLeftOut = ({ isGrave }: Doubt): boolean => isGrave && !this.#allowsOthers;
    const lists = doubts.map(
      (one) => `warning: ${one.keys.describe((isLeftOut(one) ? 'left out, ' : '') + one.reason)}`,
    );
    const advice = new Set<string>(
      doubts.flatMap(({ subject }) => [
        ...(subject === 'encryption' ? [ADVICE.decoding] : []),
        ADVICE[subject],
      ]),
    );
    if (doubts.some(isLeftOut))
      advice.add('To write what is left out, add --allow-other-encodings.');
    return [...lists, ...[...advice].map((line) => `${line}\n`)].join('');
  }

  async #doubtAbout(wanted: Wanted, current: Entry | undefined): Promise<Doubt | undefined> {
    const form = formOf(wanted);
    const key = wanted.key.toString('latin1');
    const known = await this.#surveys.registryOf(key, form !== undefined);
    // Other programs keep such JSON too. But a cluster for events alone has no namespaces either.
    if (known === undefined && (form === undefined || form.encoding === 'json')) return undefined;
    const registry = known ?? registriesOf(key)[1] ?? key;
    const resource = resourceOf(key.slice(registry.length));
    if (resource === undefined) return undefined;
    if (form === undefined) return mild('decoding', 'of Kubernetes, but in an unknown encoding');
    const { formerKey, ownRevision: writtenAt = 0 } = wanted;
    if (formerKey?.toString('latin1').endsWith(key.slice(registry.length - 1)) === false)
      return grave('renaming', 'renamed, but with the old name in the value');
    if (formerKey !== undefined && isBoundToKey(form))
      return grave(
        'decoding',
        'encrypted for another key of the store, and unreadable under this one',
      );
    const target = { registry, resource, writtenAt };
    const doubts = [
      lostVersionDoubt(form, current),
      ...(await this.#formatDoubts(form, target)),
      await this.#encryptionDoubt(form.encryption, target),
    ];
    return doubts.find((doubt) => doubt?.isGrave) ?? doubts.find(Boolean);
  }

  /** Every API server reads JSON and protobuf, and Kubernetes never drops a version v1. */
  async #formatDoubts(
    { apiVersion, encoding }: StoredForm,
    target: Target,
  ): Promise<(Doubt | undefined)[]> {
    const definition = await this.#surveys.definitionOf(target.registry, target.resource);
    if (definition === 'missing')
      return [
        mild(
          'decoding',
          'without their CustomResourceDefinition. Undo its key too, or install one with their version',
        ),
      ];
    if (apiVersion === undefined) return [];
    const version = apiVersion.slice(groupOf(apiVersion).length);
    if (definition?.versions.includes(version) === false)
      return [
        grave(
          'decoding',
          `in the version ${shown(version)}, which their CustomResourceDefinition lacks now`,
        ),
      ];
    return [
      definition || version === 'v1'
        ? undefined
        : await this.#compare('apiVersion', apiVersion, target),
      encoding === 'cbor' ? await this.#compare('encoding', encoding, target) : undefined,
    ];
  }

  async #compare(trait: Trait, own: string, target: Target): Promise<Doubt | undefined> {
    const seen = await this.#surveys.search(target.registry + target.resource, trait, own);
    if (seen.has(own)) return undefined;
    const other = newerIn(seen, target).find((each) => groupOf(each) === groupOf(own));
    const stored = `stored as ${shown(own)}`;
    if (other !== undefined)
      return grave(
        'decoding',
        `${stored}, while those of their kind are stored as ${shown(other)} now`,
      );
    const isStable = /\/v\d+$/.test(own);
    return isStable
      ? undefined
      : mild('decoding', `${stored}, which no object of their kind is now`);
  }

  async #encryptionDoubt(own: string, target: Target): Promise<Doubt | undefined> {
    const { registry, resource } = target;
    const search = (within: string) => this.#surveys.search(registry + within, 'encryption', own);
    const against = (who: string, other: string): Doubt =>
      grave('encryption', `${encryptionText(own)}, while ${who} are ${encryptionText(other)} now`);
    const seen = await search(resource);
    if (seen.has(own)) return undefined;
    const [newer] = newerIn(seen, target);
    if (newer !== undefined) return against('those of their kind', newer);
    let doubt: Doubt | undefined;
    for (const witness of WITNESSES) {
      const found = await search(witness.resource);
      if (found.has(own)) {
        doubt = undefined;
        break;
      }
      const other = newerIn(found, target).find((each) => witness.counts(own, each));
      if (other !== undefined) doubt ??= against(witness.resource.slice(0, -1), other);
    }
    if (doubt !== undefined || (own === '' && resource !== 'secrets/')) return doubt;
    return mild('encryption', 'whose encryption no object of their kind in the store confirms');
  }
}

function lostVersionDoubt(
  { definition }: StoredForm,
  current: Entry | undefined,
): Doubt | undefined {
  const stored = definition && current && formOf(current)?.definition?.storedVersions;
  const lost = stored?.find((version) => !definition?.versions.includes(version));
  if (lost === undefined) return undefined;
  return grave(
    'decoding',
    `whose definition lacks the version ${shown(lost)}, in which objects are stored now`,
  );
}
