import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { EtcdError } from '../../../src/base/errors.js';
import { type RequestOp, ResponseOp } from '../../../src/proto/generated/etcdserverpb.js';
import { hasWritten, type Operation } from '../../support/workload/operations.js';
import { FIRST_REVISION, type Revisions } from '../../support/workload/revisions.js';
import { isOfKvClient } from './keys.js';
import { changeText, type Effect, KvModel } from './model.js';

/** The most that a transaction may write by keeping values, without the rest of their records. */
const MAX_KEPT_BYTES = 63 << 20;

/** A valid request and its outcome. With neither a response nor a refusal, it may have happened or not. */
export interface KvCall {
  readonly op: RequestOp;
  readonly isStreamed: boolean;
  /** Names one run of the member's process. */
  readonly life: string;
  readonly calledAtMs: number;
  returnedAtMs: number;
  /** The member's compacted revision at the call, and at its return. */
  readonly compactedBefore: number;
  compactedAfter: number;
  /** The cluster's version was below 3.7, or not known, at the call or at its return. */
  isOlderCluster: boolean;
  /** Its outermost header has only the revision. */
  response?: ResponseOp;
  refusal?: string;
}

/** A linearizable request of any client that has its answer. */
interface Moment {
  readonly calledAtMs: number;
  readonly returnedAtMs: number;
  readonly revision: number;
  /** The revision before it. */
  readonly base: number;
}

export const headerOf = ({
  responseRange,
  responsePut,
  responseDeleteRange,
  responseTxn,
}: ResponseOp) => (responseRange ?? responsePut ?? responseDeleteRange ?? responseTxn)?.header;

const revisionOf = (response: ResponseOp): number => headerOf(response)?.revision ?? 0;

function isSerializable({ requestRange, requestTxn }: RequestOp): boolean {
  const ops = requestTxn ? [...requestTxn.success, ...requestTxn.failure] : [{ requestRange }];
  return ops.length > 0 && ops.every((op) => op.requestRange?.serializable);
}

function changesIn(op: RequestOp, response: ResponseOp): boolean {
  const { succeeded, responses = [] } = response.responseTxn ?? {};
  const branch = (succeeded ? op.requestTxn?.success : op.requestTxn?.failure) ?? [];
  if (op.requestPut || response.responseDeleteRange?.deleted) return true;
  return branch.some((each, at) => responses[at] && changesIn(each, responses[at]));
}

/** Without the fields that are not set, and with bytes as text. */
function shown(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return `${value}`.replace(/(.)\1{9,}/g, '$1…');
  if (Array.isArray(value)) return value.map(shown);
  if (typeof value !== 'object' || value === null) return value;
  const set = Object.entries(value).filter(([, field]) => field && field.length !== 0);
  return Object.fromEntries(set.map(([name, field]) => [name, shown(field)]));
}

const describe = (value: unknown): string =>
  inspect(shown(value), { depth: null, compact: 9, breakLength: 160 });

/**
 * Checks calls against all revisions of the store:
 *
 * - a response is what the model answers at the revision of its header, and a write's changes are that revision's;
 * - a refusal is what the model answers at some revision between the call and its return;
 * - what was called after something else had returned, by any client, has seen that;
 * - every revision of the client's keys is the work of one request, or the end of a lease.
 */
export class KvJudge {
  readonly #revisions: Revisions;
  readonly #model: KvModel;
  readonly #calls: readonly KvCall[];
  readonly #moments: Moment[] = [];

  /** `revisions` must be complete. `others` are the requests of the other clients. */
  constructor(revisions: Revisions, calls: readonly KvCall[], others: readonly Operation[]) {
    this.#revisions = revisions;
    this.#model = new KvModel(revisions);
    this.#calls = calls;
    for (const other of others) {
      if (other.answer === undefined || other.request.isSerializable) continue;
      const { revision } = other.answer;
      this.#moments.push({ ...other, revision, base: revision - Number(hasWritten(other)) });
    }
    for (const call of calls) {
      if (call.response && !isSerializable(call.op))
        this.#moments.push(momentOf(call, call.response));
    }
  }

  /** `endedLeases` may have been revoked, or have expired. */
  check(endedLeases: ReadonlySet<bigint>): void {
    const explained = new Set<number>();
    for (const call of this.#calls) {
      if (call.refusal !== undefined) this.#checkRefusal(call);
      if (call.response === undefined) continue;
      const { revision, base } = this.#checkResponse(call, call.response);
      if (revision === base) continue;
      assert.ok(!explained.has(revision), `two requests have made revision ${revision}`);
      explained.add(revision);
    }
    const lost = this.#calls.filter((call) => !call.response && call.refusal === undefined);
    const works = new Map<KvCall, number>();
    for (let revision = FIRST_REVISION + 1; revision <= this.#revisions.last; revision++) {
      if (explained.has(revision)) continue;
      if (!this.#revisions.at(revision).some(({ key }) => isOfKvClient(key))) continue;
      if ([...endedLeases].some((lease) => this.#isEndOf(lease, revision))) continue;
      if (!this.#assign(revision, new Set(lost), works))
        assert.fail(
          `nobody asked for revision ${revision}: ${describe(this.#changesAt(revision))}`,
        );
    }
  }

  #checkResponse(call: KvCall, response: ResponseOp): Moment {
    const moment = momentOf(call, response);
    const { revision, base } = moment;
    const [lowest, highest] = this.#boundsOf(call);
    if (base < lowest || revision > highest)
      assert.fail(`answered outside of revisions ${lowest} to ${highest}: ${describe(call)}`);
    const effect = this.#model.run(call.op, base, call.compactedBefore);
    if (effect instanceof EtcdError)
      assert.fail(`not refused with ${effect.error}: ${describe(call)}`);
    const wanted = ResponseOp.encode(effect.response);
    if (!wanted.equals(ResponseOp.encode(response)))
      assert.fail(`wrong answer: ${describe(call)}\nrather than ${describe(effect.response)}`);
    if (revision > base && !this.#hasMade(effect, revision))
      assert.fail(`wrong changes: ${describe(this.#changesAt(revision))} by ${describe(call)}`);
    return moment;
  }

  #checkRefusal(call: KvCall): void {
    const { op, refusal, compactedBefore, compactedAfter } = call;
    const [lowest, highest] = this.#boundsOf(call);
    // A stream ends when its revision is compacted.
    const isOvertaken = call.isStreamed && (op.requestRange?.revision || lowest) < compactedAfter;
    if (isOvertaken && refusal === new EtcdError('Compacted').message) return;
    // A member that lags computes a request's size from old values, so a refusal is right if any earlier revision justifies it.
    const isTooLarge = refusal === new EtcdError('RequestTooLarge').message;
    for (let base = highest; isTooLarge && base >= FIRST_REVISION; base--) {
      if (this.#model.keptBytes(op, base) > MAX_KEPT_BYTES) return;
    }
    // For older members, the ranges of both branches are checked before the transaction is proposed.
    const { success = [], failure = [] } = (call.isOlderCluster && op.requestTxn) || {};
    const suspects = [op, ...[...success, ...failure].filter((each) => each.requestRange)];
    for (let base = lowest; base <= highest; base++) {
      for (const compacted of [compactedBefore, compactedAfter]) {
        const effects = suspects.map((each) => this.#model.run(each, base, compacted));
        if (effects.some((each) => each instanceof EtcdError && each.message === refusal)) return;
      }
    }
    assert.fail(`refused without a reason in revisions ${lowest} to ${highest}: ${describe(call)}`);
  }

  /** The revision that a call must have seen, and the highest that it may have seen or made. */
  #boundsOf(call: KvCall): [lowest: number, highest: number] {
    let [lowest, highest] = [FIRST_REVISION, this.#revisions.last];
    for (const { calledAtMs, returnedAtMs, revision, base } of this.#moments) {
      if (returnedAtMs < call.calledAtMs) lowest = Math.max(lowest, revision);
      if (calledAtMs > call.returnedAtMs) highest = Math.min(highest, base);
    }
    if (!isSerializable(call.op)) return [lowest, highest];
    // It need only see what the same run of its member has answered before.
    const earlier = this.#calls.flatMap(({ life, returnedAtMs, response }) =>
      response && life === call.life && returnedAtMs < call.calledAtMs ? revisionOf(response) : [],
    );
    return [Math.max(FIRST_REVISION, ...earlier), highest];
  }

  /** Finds a call without an answer that has made a revision. If one has another already, that may go to a third. */
  #assign(revision: number, untried: Set<KvCall>, works: Map<KvCall, number>): boolean {
    for (const call of untried) {
      const effect = this.#model.run(call.op, revision - 1, call.compactedBefore);
      if (effect instanceof EtcdError || !this.#hasMade(effect, revision)) continue;
      if (revision <= this.#boundsOf(call)[0]) continue;
      untried.delete(call);
      const other = works.get(call);
      if (other !== undefined && !this.#assign(other, untried, works)) continue;
      works.set(call, revision);
      return true;
    }
    return false;
  }

  #isEndOf(lease: bigint, revision: number): boolean {
    const attached = [...this.#model.stateAt(revision - 1)].filter(([, kv]) => kv.lease === lease);
    return this.#hasMade({ changes: attached.map(([key]) => key).sort() }, revision);
  }

  #hasMade({ changes }: Pick<Effect, 'changes'>, revision: number): boolean {
    return changes.join('\n') === this.#changesAt(revision).join('\n');
  }

  #changesAt(revision: number): string[] {
    return this.#revisions
      .at(revision)
      .map(({ key, stored }) => changeText(key, stored?.value, stored?.lease));
  }
}

function momentOf({ op, calledAtMs, returnedAtMs }: KvCall, response: ResponseOp): Moment {
  const revision = revisionOf(response);
  return { calledAtMs, returnedAtMs, revision, base: revision - Number(changesIn(op, response)) };
}
