import type { MvccStore, Steps } from '../../mvcc/index.js';
import type { RequestOp, TxnRequest } from '../../proto/generated/etcdserverpb.js';
import { answerTxn, TxnAnswer } from './answer.js';
import { choosePath, choosePathAtOnce } from './compare.js';
import { checkRevision } from './range.js';
import type { TxnResult } from './results.js';
import type { OpTrace, TxnTrace } from './trace.js';

/** Whether a transaction cannot change anything because all its operations are ranges. */
export function isReadOnlyTxn({ success, failure }: TxnRequest): boolean {
  return success.every(isRange) && failure.every(isRange);
}

/**
 * Whether a transaction can be answered without contacting other members, because all its ranges are
 * serializable. A transaction with only comparisons is linearizable, because clients use it to check whether
 * they still hold a lock. (etcd 3.7.1 answers it from one member's own state, which may be outdated.)
 */
export function isSerializableTxn({ success, failure }: TxnRequest): boolean {
  if (success.length + failure.length === 0) return false;
  return success.every(isSerializable) && failure.every(isSerializable);
}

const isRange = (op: RequestOp): boolean => op.requestRange !== undefined;
const isSerializable = (op: RequestOp): boolean => op.requestRange?.serializable === true;

/** The trace of an operation without changes in a read-only transaction. */
const NO_CHANGE: OpTrace = { changesBefore: 0, deleted: 0, nested: undefined };

/**
 * Executes a read-only transaction on the current state: at once if it is small, otherwise in several turns.
 * Throws or rejects with EtcdError FutureRev and Compacted.
 */
export function readTxn(store: MvccStore, request: TxnRequest): TxnResult | Promise<TxnResult> {
  const { revision, compactedRevision } = store;
  const path = choosePathAtOnce(store, request);
  if (path !== undefined) {
    const trace = traceOf(request, path.succeeded, revision, compactedRevision);
    return answerTxn(store, request, trace, revision);
  }
  return store.inTurns(
    function* (slice): Steps<TxnResult> {
      const { succeeded } = yield* choosePath(store, request, { revision }, slice);
      const trace = traceOf(request, succeeded, revision, compactedRevision);
      return yield* new TxnAnswer(store, request, trace, revision).readInSteps(slice);
    },
    oldestRevision(store, request),
  );
}

/** Checks the operations in the selected branch and creates a trace without changes. Throws EtcdError. */
function traceOf(
  { success, failure }: TxnRequest,
  succeeded: boolean,
  revision: number,
  compactedRevision: number,
): TxnTrace {
  const ops: OpTrace[] = [];
  for (const { requestRange } of succeeded ? success : failure) {
    if (requestRange !== undefined) checkRevision(requestRange, revision, compactedRevision);
    ops.push(NO_CHANGE);
  }
  return { succeeded, ops };
}

/** The oldest revision that either branch can read. */
function oldestRevision(
  { revision, compactedRevision }: MvccStore,
  { success, failure }: TxnRequest,
): number {
  let oldest = revision;
  for (const branch of [success, failure]) {
    for (const { requestRange } of branch) {
      const asked = requestRange?.revision ?? 0;
      if (asked > 0 && asked >= compactedRevision) oldest = Math.min(oldest, asked);
    }
  }
  return oldest;
}
