/** Applies the rules of `kubernetes/restore` to the writes of a plan, and collects their warnings. */
import { bytesOfText } from '../../base/byte-text.js';
import { type Address, addressOf } from '../../kubernetes/index.js';
import {
  bringsBackUid,
  Controllers,
  Dependents,
  type Doubt,
  Encodings,
  type Harm,
  type ObjectWrite,
  Protection,
  readable,
  type Scope,
  type StoredObject,
  type StoreReader,
  Surveys,
  sideEffectsOf,
} from '../../kubernetes/restore/index.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { isRefusal } from './cluster.js';
import { namespaceRanges } from './selection.js';
import { type Entry, keysIn, rangeOfKey, rangeOfPrefix, type State, type Wanted } from './state.js';
import { EVENT, shortKey, Tally } from './tally.js';

/** Further reasons are reported as one. */
const MAX_REASONS = 20;
const ENCRYPTED = 'k8s:enc:';

const BYPASS =
  'note: these writes bypass the API server, so no validation, admission or ResourceQuota applies\n';
/** The garbage collector's `absentOwnerCache` has the UIDs of the last 500 deleted owners. */
const ABSENT_OWNERS =
  'note: if a deleted object owns others, restart kube-controller-manager, best before the write. It remembers that owner as deleted, and may delete what it owns\n';

const UNSEEN_DEPENDENTS =
  'warning: this user may not read all objects, so owners and StatefulSets cannot be checked. A write may make Kubernetes delete a claim or a volume\n';
const HIDDEN_HARM =
  'that cannot be read here, and can cost a volume. Go on only if the old version was not terminating, its owners and claims exist or come back, and no StatefulSet with whenScaled: Delete shrinks';
const HOW_TO_NAME = {
  undo: '--list shows all such keys as "spared". To change one anyway, name it: run "undo KEY" with the same flags, but without --prefix, --kubernetes-namespace and --yes.\n',
  import:
    '--list shows all such keys as "spared". To change one anyway, name it: import the file with --prefix=KEY --dest-prefix=KEY.\n',
};

/** `waiting`: {@link ObjectChecks.findOrphans} decides. */
type Verdict = 'allowed' | 'spared' | 'waiting';

export interface CheckOptions extends Scope {
  /** The operator has given this key, so it is written even if that ends its object. */
  readonly namedKey?: Buffer | undefined;
  /** All objects of the cluster are about to be read. */
  readonly onLongRead?: () => void;
  /** Also write objects that the API server may be unable to decode. */
  readonly allowsOtherEncodings?: boolean;
}

export class ObjectChecks {
  readonly controllers: Controllers;
  readonly #surveys: Surveys;
  readonly #encodings: Encodings;
  readonly protection: Protection;
  readonly #dependents: Dependents;
  readonly #options: CheckOptions;
  /** By the reason. */
  readonly #spared = new Map<string, Tally>();
  /** Keys that get a warning if they are written in the end. */
  readonly #mayHideHarm = new Set<string>();
  readonly #notes = new Set<string>();
  readonly #sideEffects = new Map<string, Tally>();
  readonly #doubts = new Map<string, Tally>();
  readonly #advice = new Set<string>();
  #hasLeftOut = false;

  constructor(present: State, options: CheckOptions) {
    this.#surveys = new Surveys(readerOf(present));
    this.#encodings = new Encodings(this.#surveys, (text) => shortKey(bytesOfText(text)));
    this.controllers = new Controllers(this.#surveys, options);
    this.#dependents = new Dependents((registry, namespace) =>
      this.#objectsIn(present, registry, namespace),
    );
    this.protection = new Protection(this.#dependents);
    this.#options = options;
  }

  /** The kind of the object at a key, or its resource if the value is encrypted or has not been read. */
  async kindOf(key: Buffer, object?: StoredObject): Promise<string | undefined> {
    const kind = readable(object)?.kind;
    if (kind !== undefined) return kind.replace(/^(?:[^.]*|.*\.k8s\.io)\//, '');
    const resource = (await this.#addressOf(key, object))?.resource.slice(0, -1);
    return resource === 'events' ? EVENT : resource;
  }

  /** Whether a write may be made without destroying something outside the store. Calls must not overlap. */
  async judge(
    change: ObjectWrite,
    source: Wanted | undefined,
    current: KeyValue | undefined,
  ): Promise<Verdict> {
    const object = change.current ?? change.wanted;
    if (object === undefined) return 'allowed';
    const write = {
      ...change,
      address: await this.#addressOf(change.key, object),
      isSameKey: current !== undefined && current.createRevision === source?.createRevision,
      wantedRevision: source?.modRevision ?? 0,
    };
    if (write.address === undefined && this.#surveys.wasDenied) this.#notes.add(UNSEEN_DEPENDENTS);
    const harm = await this.protection.harmOf(write);
    if (harm === undefined && (await this.protection.mayHideHarm(write)))
      this.#mayHideHarm.add(write.key.toString('latin1'));
    if (harm === undefined || !this.#spares(write.key, harm))
      return (await this.protection.expect(write)) ? 'waiting' : 'allowed';
    this.protection.withhold(write);
    return 'spared';
  }

  /** Call it for a key that is as wanted already. */
  async keep({ key, value }: Entry): Promise<void> {
    if (value.toString('latin1', 0, ENCRYPTED.length) !== ENCRYPTED) return;
    const address = await this.#addressOf(key, 'opaque');
    if (address !== undefined && address.resource !== 'events/') this.protection.keep(key, address);
  }

  /** Whether a namespace has an object for which its deletion is left out. */
  async sparesNamespace(key: Buffer): Promise<boolean> {
    const address = await this.#addressOf(key, 'opaque');
    return address !== undefined && this.#dependents.isNeededContainer(address);
  }

  /** The keys, in Latin-1, of the waiting writes that must be left out. */
  async findOrphans(): Promise<Set<string>> {
    const keys = new Set<string>();
    for (const [key, harm] of await this.protection.findOrphans(this.controllers.successors))
      if (this.#spares(Buffer.from(key, 'latin1'), harm)) keys.add(key);
    return keys;
  }

  #spares(key: Buffer, harm: Harm): boolean {
    const isNamed = this.#options.namedKey?.equals(key) === true;
    if (isNamed) count(this.#sideEffects, `named, and so changed although ${harm}`, key);
    else count(this.#spared, `left alone, because ${harm}`, key);
    return !isNamed;
  }

  async #addressOf(key: Buffer, object: StoredObject): Promise<Address | undefined> {
    const text = key.toString('latin1');
    const registry = await this.#surveys.registryOf(text, object !== undefined);
    return registry === undefined ? undefined : addressOf(registry, text);
  }

  async *#objectsIn(state: State, registry: string, namespace: string): AsyncGenerator<KeyValue> {
    if (namespace === '') this.#options.onLongRead?.();
    const prefix = Buffer.from(registry, 'latin1');
    const [all, events] = [
      rangeOfPrefix(prefix),
      rangeOfPrefix(Buffer.from(`${registry}events/`, 'latin1')),
    ];
    const withoutEvents = [
      { key: all.key, rangeEnd: events.key },
      { key: events.rangeEnd, rangeEnd: all.rangeEnd },
    ];
    try {
      yield* keysIn(
        state,
        namespace === '' ? withoutEvents : await namespaceRanges(state, prefix, namespace),
      );
    } catch (error) {
      if (!isRefusal(error, 'PermissionDenied')) throw error;
      this.#notes.add(UNSEEN_DEPENDENTS);
    }
  }

  /** Whether `wanted` may take the place of `current`. Calls must not overlap. */
  async admits(wanted: Wanted, current: Entry | undefined): Promise<boolean> {
    const doubt = await this.#encodings.doubtAbout(wanted, current);
    const isLeftOut = doubt?.leavesOut === true && !this.#options.allowsOtherEncodings;
    if (doubt !== undefined) this.#report(doubt, isLeftOut, wanted.key);
    if (!isLeftOut) this.#surveys.expect(wanted);
    return !isLeftOut;
  }

  addWrite(write: ObjectWrite): void {
    if (write.current === undefined && write.wanted === undefined) return;
    this.#notes.add(BYPASS);
    if (this.#mayHideHarm.delete(write.key.toString('latin1')))
      count(this.#sideEffects, HIDDEN_HARM, write.key);
    if (bringsBackUid(write)) this.#notes.add(ABSENT_OWNERS);
    for (const text of sideEffectsOf(write)) count(this.#sideEffects, text, write.key);
  }

  /** Whether a write could not be checked, and may make Kubernetes delete a volume. */
  get mayCostVolume(): boolean {
    return this.#sideEffects.has(HIDDEN_HARM) || this.#notes.has(UNSEEN_DEPENDENTS);
  }

  /** Empty if the plan has no object of Kubernetes. */
  describe(): string {
    return [
      ...this.#notes,
      ...[...this.#sideEffects, ...this.#doubts].map(
        ([text, keys]) => `warning: ${keys.describe(text)}`,
      ),
      ...[...this.#advice].map((line) => `${line}\n`),
      this.#hasLeftOut ? 'To write what is left out, add --allow-other-encodings.\n' : '',
      ...[...this.#spared].map(([text, keys]) => `warning: ${keys.describe(text)}`),
      this.#spared.size > 0 ? HOW_TO_NAME[this.#options.isImport ? 'import' : 'undo'] : '',
    ].join('');
  }

  #report({ reason, advice }: Doubt, isLeftOut: boolean, key: Buffer): void {
    const text = isLeftOut ? `left out, ${reason}` : reason;
    const hasCapacity = this.#doubts.size < MAX_REASONS || this.#doubts.has(text);
    const further = isLeftOut ? 'left out, in further encodings' : 'with further doubts';
    count(this.#doubts, hasCapacity ? text : further, key);
    for (const line of advice) this.#advice.add(line);
    this.#hasLeftOut ||= isLeftOut;
  }
}

function count(lists: Map<string, Tally>, text: string, key: Buffer): void {
  lists.getOrInsertComputed(text, () => new Tally()).add(key);
}

function readerOf(state: State): StoreReader {
  const rangeOf = (name: string): KeyRange =>
    (name.endsWith('/') ? rangeOfPrefix : rangeOfKey)(Buffer.from(name, 'latin1'));
  return {
    has: async (name) => (await state.probe(rangeOf(name))).first !== undefined,
    read: (name) => keysIn(state, [rangeOf(name)]),
    isDenial: (error) => isRefusal(error, 'PermissionDenied'),
  };
}
