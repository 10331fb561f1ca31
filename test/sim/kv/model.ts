/** What a request of the KV service answers and changes at a revision, worked out slowly from the whole history. */
import { EtcdError } from '../../../src/base/errors.js';
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { Init } from '../../../src/proto/wire.js';
import { expectedRange, expectedToHold } from '../../server/apply/reference.js';
import type { Revisions } from '../../support/workload/revisions.js';
import { isOfKvClient, MISSING_LEASE } from './keys.js';

type State = ReadonlyMap<string, KeyValue>;

/** A change as text; a deletion has only its key. */
export const changeText = (key: string, value?: string, lease = 0n): string =>
  value === undefined ? key : `${key}=${value} with lease ${lease}`;

export interface Effect {
  readonly response: Init<ResponseOp>;
  readonly changes: readonly string[];
}

export class KvModel {
  readonly #revisions: Revisions;
  readonly #keys: readonly string[];
  readonly #states = new Map<number, State>();

  /** `revisions` must be complete. */
  constructor(revisions: Revisions) {
    this.#revisions = revisions;
    this.#keys = [...revisions.keys].filter(isOfKvClient);
  }

  stateAt(revision: number): State {
    const known = this.#states.get(revision);
    if (known !== undefined) return known;
    const state = new Map<string, KeyValue>();
    for (const key of this.#keys) {
      const stored = this.#revisions.valueAt(key, revision);
      if (stored === undefined) continue;
      const lease = this.#revisions.leaseOf(key, stored.modRevision);
      state.set(key, { ...stored, key: Buffer.from(key), value: Buffer.from(stored.value), lease });
    }
    this.#states.set(revision, state);
    return state;
  }

  /** The size of the values that puts keep, in all branches. */
  keptBytes({ requestPut: put, requestTxn: txn }: RequestOp, revision: number): number {
    if (put?.ignoreValue) return this.stateAt(revision).get(`${put.key}`)?.value.length ?? 0;
    const ops = txn ? [...txn.success, ...txn.failure] : [];
    return ops.reduce((sum, op) => sum + this.keptBytes(op, revision), 0);
  }

  /** Runs a valid request on the state at `base`; returns the error if it is refused. */
  run(op: RequestOp, base: number, compactedRevision: number): Effect | EtcdError {
    const execution = new Execution(this, base, compactedRevision);
    try {
      const response = execution.run(op);
      const { revision, changes } = execution;
      // Only the outermost transaction tells its revision.
      const txn = response.responseTxn && { ...response.responseTxn, header: { revision } };
      return { response: txn ? { responseTxn: txn } : response, changes };
    } catch (error) {
      if (error instanceof EtcdError) return error;
      throw error;
    }
  }
}

function within(state: State, start: string, end: string): KeyValue[] {
  const isIn = (key: string): boolean =>
    end === '' ? key === start : key >= start && (end === '\0' || key < end);
  return [...state.keys()]
    .filter(isIn)
    .sort()
    .flatMap((key) => state.get(key) ?? []);
}

const readerOf = (state: State) => ({
  revision: 0,
  range: (start: string, end: string) => within(state, start, end).map((kv) => KeyValue.encode(kv)),
});

class Execution {
  readonly changes: string[] = [];
  readonly #model: KvModel;
  readonly #base: number;
  readonly #compactedRevision: number;
  readonly #before: State;
  readonly #state: Map<string, KeyValue>;

  constructor(model: KvModel, base: number, compactedRevision: number) {
    this.#model = model;
    this.#base = base;
    this.#compactedRevision = compactedRevision;
    this.#before = model.stateAt(base);
    this.#state = new Map(this.#before);
  }

  get revision(): number {
    return this.#base + Math.sign(this.changes.length);
  }

  /** @throws EtcdError */
  run({ requestRange, requestPut, requestDeleteRange, requestTxn }: RequestOp): Init<ResponseOp> {
    if (requestRange) return this.#range(requestRange);
    if (requestPut) return this.#put(requestPut);
    if (requestDeleteRange) return this.#delete(requestDeleteRange);
    return this.#txn(requestTxn as TxnRequest);
  }

  #range(request: RangeRequest): Init<ResponseOp> {
    const asked = request.revision;
    if (asked > this.#base) throw new EtcdError('FutureRev');
    if (asked > 0 && asked < this.#compactedRevision) throw new EtcdError('Compacted');
    const state = asked > 0 ? this.#model.stateAt(asked) : this.#state;
    const { records, more, count } = expectedRange(readerOf(state), request, 0);
    const kvs = [...records].map((record) => KeyValue.decode(record));
    return { responseRange: { header: { revision: this.revision }, kvs, more, count } };
  }

  #put(request: PutRequest): Init<ResponseOp> {
    const { key, ignoreValue, ignoreLease } = request;
    if (request.lease === MISSING_LEASE) throw new EtcdError('LeaseNotFound');
    const old = this.#state.get(`${key}`);
    if ((ignoreValue || ignoreLease) && old === undefined) throw new EtcdError('KeyNotFound');
    const { value } = (ignoreValue && old) || request;
    const { lease } = (ignoreLease && old) || request;
    const modRevision = this.#base + 1;
    const createRevision = old?.createRevision ?? modRevision;
    const version = (old?.version ?? 0) + 1;
    this.#state.set(`${key}`, { key, value, lease, createRevision, modRevision, version });
    this.changes.push(changeText(`${key}`, `${value}`, lease));
    const previous = request.prevKv && old && { prevKv: old };
    return { responsePut: { header: { revision: modRevision }, ...previous } };
  }

  #delete({ key, rangeEnd, prevKv }: DeleteRangeRequest): Init<ResponseOp> {
    const gone = within(this.#state, `${key}`, `${rangeEnd}`);
    for (const kv of gone) {
      this.#state.delete(`${kv.key}`);
      this.changes.push(changeText(`${kv.key}`));
    }
    const header = { revision: this.revision };
    return { responseDeleteRange: { header, deleted: gone.length, prevKvs: prevKv ? gone : [] } };
  }

  /** Nested comparisons, too, see the state before the outermost transaction. */
  #txn({ compare, success, failure }: TxnRequest): Init<ResponseOp> {
    const succeeded = compare.every((each) => expectedToHold(readerOf(this.#before), each));
    const responses = (succeeded ? success : failure).map((op) => this.run(op));
    return { responseTxn: { header: {}, succeeded, responses } };
  }
}
