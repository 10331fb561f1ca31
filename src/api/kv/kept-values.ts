import { knob } from '../../base/knob.js';
import type { MvccStore, Steps } from '../../mvcc/index.js';
import type { RequestOp, TxnRequest } from '../../proto/generated/etcdserverpb.js';

/**
 * A transaction with at most this many puts that keep their key's value (`ignore_value`) needs no check: without
 * nesting, they write at most 200 MB together. Lowering this knob affects only transactions that exceed
 * {@link MAX_KEPT_BYTES}.
 */
const UNCHECKED_KEPT_VALUES = knob('kept-values.UNCHECKED_KEPT_VALUES', 128, [0, 0, 1]);
/**
 * Limit of bytes written by a transaction with more such puts. Its records are written as one group, which
 * takes three times its size in memory, and again when a restart replays it.
 */
const MAX_KEPT_BYTES = 64 * 1024 * 1024;

/** Looking up a key counts as much as reading this many bytes. */
const BYTES_PER_RECORD = 8192;

/**
 * Whether a transaction writes more than a member can hold in memory. A put with `ignore_value` names a large
 * value in a few bytes, so a small request can write a lot. Returns a promise if the stored values have to be
 * read.
 */
export function keepsTooMuch(store: MvccStore, request: TxnRequest): boolean | Promise<boolean> {
  if (!mayKeepMany(request)) return false;
  const keys: string[] = [];
  collectKept(request, keys);
  if (keys.length <= UNCHECKED_KEPT_VALUES.value) return false;
  const { revision } = store;
  return store.inTurns(function* (slice): Steps<boolean> {
    let sizeBytes = 0;
    for (const key of keys) {
      const length = store.recordOf(key, { revision })?.length ?? 0;
      sizeBytes += length;
      if (sizeBytes > MAX_KEPT_BYTES) return true;
      slice.read(1 + length / BYTES_PER_RECORD);
      if (slice.isUsedUp) yield;
    }
    return false;
  }, revision);
}

/** Quick check: nearly all transactions are small. */
function mayKeepMany({ success, failure }: TxnRequest): boolean {
  if (success.length + failure.length > UNCHECKED_KEPT_VALUES.value) return true;
  for (const op of success) if (op.requestTxn !== undefined) return true;
  for (const op of failure) if (op.requestTxn !== undefined) return true;
  return false;
}

function collectKept({ success, failure }: TxnRequest, keys: string[]): void {
  collectFrom(success, keys);
  collectFrom(failure, keys);
}

function collectFrom(ops: readonly RequestOp[], keys: string[]): void {
  for (const { requestPut, requestTxn } of ops) {
    if (requestPut?.ignoreValue === true) keys.push(requestPut.key.toString('latin1'));
    else if (requestTxn !== undefined) collectKept(requestTxn, keys);
  }
}
