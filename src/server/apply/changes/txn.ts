import { EtcdError } from '../../../base/errors.js';
import { IntervalSet } from '../../../base/interval-set.js';
import { latin1Of } from '../../../base/latin1.js';
import type {
  DeleteRangeRequest,
  PutRequest,
  TxnRequest,
} from '../../../proto/generated/etcdserverpb.js';
import { answerTxn } from '../../kv/answer.js';
import { chooseTxnPath, type TxnPath } from '../../kv/compare.js';
import { checkRevision } from '../../kv/range.js';
import type { TxnTrace } from '../../kv/trace.js';
import { txnCost } from '../../state/quota.js';
import type { ApplyContext, Change } from '../change.js';
import { checkLease } from './kv.js';
import { commitWrites, deletion, newTrace, reading, type TxnWrite } from './writes.js';

/**
 * Decides a transaction: determines which branches run, and checks that all of their operations are possible.
 * Returns a promise if its comparisons cover very many keys.
 * @throws EtcdError LeaseNotFound, KeyNotFound, FutureRev, Compacted; rejects with the same
 */
export function decideTxn(context: ApplyContext, request: TxnRequest): Change | Promise<Change> {
  const path = chooseTxnPath(context.store, request);
  if (path instanceof Promise) return path.then((chosen) => planTxn(context, request, chosen));
  return planTxn(context, request, path);
}

function planTxn(context: ApplyContext, request: TxnRequest, path: TxnPath): Change {
  const { store, quota } = context;
  const before = store.revision;
  const plan = new TxnPlan(context);
  const trace = plan.add(request, path);
  return {
    exceedsQuota: !quota.hasSpaceFor(txnCost(request)),
    commit: () => commitWrites(context, plan.writes),
    answer: () => answerTxn(store, request, trace, before),
  };
}

/**
 * The operations of the selected branches in the order of execution. Each is checked against the state before
 * the transaction and the changes of earlier operations.
 */
class TxnPlan {
  readonly writes: TxnWrite[] = [];
  readonly #context: ApplyContext;
  readonly #deleted = new DeletedKeys();

  constructor(context: ApplyContext) {
    this.#context = context;
  }

  add(request: TxnRequest, path: TxnPath): TxnTrace {
    const ops = [];
    let nestedIndex = 0;
    for (const op of path.succeeded ? request.success : request.failure) {
      const trace = newTrace();
      ops.push(trace);
      if (op.requestPut !== undefined) this.writes.push(this.#put(op.requestPut, trace));
      else if (op.requestDeleteRange !== undefined) {
        this.writes.push(this.#delete(op.requestDeleteRange, trace));
      } else if (op.requestRange !== undefined) {
        const { revision, compactedRevision } = this.#context.store;
        checkRevision(op.requestRange, revision, compactedRevision);
        this.writes.push(reading(trace));
      } else if (op.requestTxn !== undefined) {
        // The nested transaction itself changes nothing; its operations are added after it.
        this.writes.push(reading(trace));
        const nested = path.nested[nestedIndex++];
        if (nested !== undefined) trace.nested = this.add(op.requestTxn, nested);
      }
    }
    return { succeeded: path.succeeded, ops };
  }

  #put(request: PutRequest, trace: TxnWrite['trace']): TxnWrite {
    const key = latin1Of(request.key);
    const { value, lease } = this.#contentOf(request, key);
    // (etcd 3.7.1 detects this only in the middle of the transaction, and panics.)
    if ((request.ignoreValue || request.ignoreLease) && this.#deleted.has(key)) {
      throw new EtcdError('KeyNotFound');
    }
    return { kind: 'put', key, end: '', value, lease, trace };
  }

  /**
   * As with a single put, but an existing value is read only when it is written, because all of them may be
   * large.
   */
  #contentOf(request: PutRequest, key: string): Pick<TxnWrite, 'value' | 'lease'> {
    checkLease(this.#context, request);
    const { ignoreValue, ignoreLease } = request;
    if (!ignoreValue && !ignoreLease) return request;
    const state = this.#context.store.keyState(key);
    if (state === undefined) throw new EtcdError('KeyNotFound');
    return {
      value: ignoreValue ? undefined : request.value,
      lease: ignoreLease ? state.lease : request.lease,
    };
  }

  #delete(request: DeleteRangeRequest, trace: TxnWrite['trace']): TxnWrite {
    const key = latin1Of(request.key);
    const end = latin1Of(request.rangeEnd);
    this.#deleted.add(key, end);
    return deletion(key, end, trace);
  }
}

/**
 * The keys deleted by the operations so far. This matters only for a put that keeps the value of its key: the
 * validation of the request accepts puts next to deletions of all keys from some key on.
 */
class DeletedKeys {
  #ranges: IntervalSet | undefined;
  #from: string | undefined;

  add(start: string, end: string): void {
    if (end !== '\0') {
      this.#ranges ??= new IntervalSet();
      this.#ranges.add(start, end);
    } else if (this.#from === undefined || start < this.#from) this.#from = start;
  }

  has(key: string): boolean {
    if (this.#from !== undefined && key >= this.#from) return true;
    return this.#ranges?.contains(key) === true;
  }
}
