/** Writes all keys of one entry in one transaction, at once or over several turns. */

import { invariant } from '../../../base/invariant.js';
import { knob } from '../../../base/knob.js';
import type { MvccStore, WriteTransaction } from '../../../mvcc/index.js';
import { valueIn } from '../../kv/operands.js';
import type { OpTrace, TxnTrace } from '../../kv/trace.js';
import { type ApplyContext, KEYS_PER_TURN } from '../change.js';

/** One step of a transaction. Its result is stored in `trace`. */
export interface TxnWrite {
  readonly kind: 'put' | 'delete' | 'nothing';
  readonly key: string;
  /** For a delete: the end of the range; empty for a single key. */
  readonly end: string;
  /** Undefined if a put keeps the key's existing value. */
  readonly value: Uint8Array | undefined;
  readonly lease: bigint;
  readonly trace: TraceDraft;
}

/** A modifiable {@link OpTrace}. */
export interface TraceDraft extends OpTrace {
  changesBefore: number;
  deleted: number;
  nested: TxnTrace | undefined;
}

const NO_VALUE = new Uint8Array(0);

/** Processing a key takes as long as writing this many bytes. */
const BYTES_PER_KEY = 1024;
/**
 * If a transaction keeps more existing values than this, it takes several turns, because their sizes are
 * unknown.
 */
const MAX_KEPT_AT_ONCE = knob('writes.MAX_KEPT_AT_ONCE', 8, [0, 1]);

export function newTrace(): TraceDraft {
  return { changesBefore: 0, deleted: 0, nested: undefined };
}

export function deletion(key: string, end: string, trace = newTrace()): TxnWrite {
  return { kind: 'delete', key, end, value: NO_VALUE, lease: 0n, trace };
}

/**
 * A read, which changes nothing. It is executed later, if a client waits for the result; only its position in
 * the transaction is stored.
 */
export function reading(trace: TraceDraft): TxnWrite {
  return { kind: 'nothing', key: '', end: '', value: NO_VALUE, lease: 0n, trace };
}

/**
 * Executes the writes as one revision. Readers see the previous revision until all writes are done, which
 * takes several turns if there are very many keys.
 */
export function commitWrites(
  context: ApplyContext,
  writes: readonly TxnWrite[],
): Promise<void> | undefined {
  const { store } = context;
  const isLarge = touchedKeys(context, writes) > KEYS_PER_TURN.value || keepsMany(writes);
  if (isLarge) return commitInTurns(context, writes);
  const transaction = store.begin();
  for (const write of writes) carryOut(store, transaction, write);
  transaction.commit();
  return undefined;
}

function touchedKeys({ store }: ApplyContext, writes: readonly TxnWrite[]): number {
  let keys = writes.length;
  for (const { kind, key, end } of writes) {
    if (kind === 'delete' && end !== '') keys += store.countKeys(key, end);
  }
  return keys;
}

function keepsMany(writes: readonly TxnWrite[]): boolean {
  let kept = 0;
  for (const { value } of writes) if (value === undefined) kept++;
  return kept > MAX_KEPT_AT_ONCE.value;
}

/** Returns the number of written bytes. */
function carryOut(store: MvccStore, transaction: WriteTransaction, write: TxnWrite): number {
  const { kind, key, end, trace, lease } = write;
  trace.changesBefore = transaction.changes;
  if (kind === 'put') {
    const value = write.value ?? keptValue(store, key);
    transaction.put(key, value, lease);
    return value.length;
  }
  if (kind === 'delete') trace.deleted = transaction.deleteRange(key, end);
  return 0;
}

/** The value of a key before the transaction. A transaction changes no key twice. */
function keptValue(store: MvccStore, key: string): Uint8Array {
  const record = store.recordOf(key, store);
  invariant(record !== undefined, 'a key whose value is kept exists');
  return valueIn(record);
}

/** Like {@link commitWrites}, for writes that are known to be many. It takes them one at a time. */
export async function commitInTurns(
  { store, nextTurn }: ApplyContext,
  writes: Iterable<TxnWrite>,
): Promise<void> {
  const transaction = store.begin();
  let sinceTurn = 0;
  for (const write of writes) {
    const { kind, key, end, trace } = write;
    if (kind !== 'delete' || end === '') {
      sinceTurn += carryOut(store, transaction, write) / BYTES_PER_KEY;
    } else {
      trace.changesBefore = transaction.changes;
      for (let from: string | undefined = key; from !== undefined;) {
        from = transaction.deleteSome(from, end, KEYS_PER_TURN.value);
        if (from !== undefined) await nextTurn();
      }
      trace.deleted = transaction.changes - trace.changesBefore;
      sinceTurn += trace.deleted;
    }
    if (++sinceTurn >= KEYS_PER_TURN.value) {
      sinceTurn = 0;
      await nextTurn();
    }
  }
  transaction.commit();
}
