/** Applies the rules of `kubernetes/restore` to the writes of a plan, and collects their warnings. */
import { bytesOfText } from '../../base/byte-text.js';
import {
  bringsBackUid,
  Controllers,
  type Doubt,
  Encodings,
  type ObjectWrite,
  type Scope,
  type StoreReader,
  Surveys,
  sideEffectsOf,
} from '../../kubernetes/restore/index.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import { isRefusal } from './cluster.js';
import { type Entry, keysIn, rangeOfKey, rangeOfPrefix, type State, type Wanted } from './state.js';
import { shortKey, Tally } from './tally.js';

/** Further reasons are reported as one. */
const MAX_REASONS = 20;

const BYPASS =
  'note: these writes bypass the API server, so no validation, admission or ResourceQuota applies\n';
/** The garbage collector's `absentOwnerCache` has the UIDs of the last 500 deleted owners. */
const ABSENT_OWNERS =
  'note: if a deleted object owns others, restart kube-controller-manager, best before the write. It remembers that owner as deleted, and may delete what it owns\n';

export interface CheckOptions extends Scope {
  /** Also write objects that the API server may be unable to decode. */
  readonly allowsOtherEncodings?: boolean;
}

export class ObjectChecks {
  readonly controllers: Controllers;
  readonly #surveys: Surveys;
  readonly #encodings: Encodings;
  readonly #allowsOthers: boolean;
  readonly #notes = new Set<string>();
  readonly #sideEffects = new Map<string, Tally>();
  readonly #doubts = new Map<string, Tally>();
  readonly #advice = new Set<string>();
  #hasLeftOut = false;

  constructor(present: State, options: CheckOptions) {
    this.#surveys = new Surveys(readerOf(present));
    this.#encodings = new Encodings(this.#surveys, (text) => shortKey(bytesOfText(text)));
    this.controllers = new Controllers(this.#surveys, options);
    this.#allowsOthers = options.allowsOtherEncodings === true;
  }

  /** Whether `wanted` may take the place of `current`. Calls must not overlap. */
  async admits(wanted: Wanted, current: Entry | undefined): Promise<boolean> {
    const doubt = await this.#encodings.doubtAbout(wanted, current);
    const isLeftOut = doubt?.leavesOut === true && !this.#allowsOthers;
    if (doubt !== undefined) this.#report(doubt, isLeftOut, wanted.key);
    if (!isLeftOut) this.#surveys.expect(wanted);
    return !isLeftOut;
  }

  addWrite(write: ObjectWrite): void {
    if (write.current === undefined && write.wanted === undefined) return;
    this.#notes.add(BYPASS);
    if (bringsBackUid(write)) this.#notes.add(ABSENT_OWNERS);
    for (const text of sideEffectsOf(write)) count(this.#sideEffects, text, write.key);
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
    ].join('');
  }

  #report({ reason, advice }: Doubt, isLeftOut: boolean, key: Buffer): void {
    const text = isLeftOut ? `left out, ${reason}` : reason;
    const hasRoom = this.#doubts.size < MAX_REASONS || this.#doubts.has(text);
    const further = isLeftOut ? 'left out, in further encodings' : 'with further doubts';
    count(this.#doubts, hasRoom ? text : further, key);
    for (const line of advice) this.#advice.add(line);
    this.#hasLeftOut ||= isLeftOut;
  }
}

function count(lists: Map<string, Tally>, text: string, key: Buffer): void {
  const keys = lists.get(text) ?? new Tally();
  lists.set(text, keys);
  keys.add(key);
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
