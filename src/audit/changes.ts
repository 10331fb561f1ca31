import { isUtf8 } from 'node:buffer';
import { visibleJson } from '../base/invisible.js';
import {
  DeleteRangeRequest,
  KV,
  PutRequest,
  type RequestOp,
  TxnRequest,
} from '../proto/generated/etcdserverpb.js';

/**
 * Longer keys are shortened to this. A key may be as long as a request, and its beginning is enough to
 * identify it.
 */
export const MAX_KEY_BYTES = 1024;
/**
 * Limit of changes listed for one transaction; further ones are only counted. The server can be configured to
 * allow any number of operations.
 */
export const MAX_CHANGES = 1000;
const CONDITIONAL = ',"conditional":true';

/** Characters that need no escaping in JSON. */
const PLAIN = /^[ !#-[\]-~]*$/;

/**
 * The changes that a KV request asks for, as a JSON list; undefined for other requests, '[]' if it only
 * reads. The text is built without JSON.stringify, which takes three times as long.
 *
 * A put is logged with the size of its value. `succeeded` is the result of a transaction's compares, undefined if the
 * transaction was refused. Then, and in nested transactions, it is unknown which changes were meant: they are marked as
 * `conditional`.
 */
export function changesOf(
  path: string,
  request: Buffer,
  succeeded: boolean | undefined,
): string | undefined {
  switch (path) {
    case KV.methods.put.path:
      return `[{${putText(PutRequest.decode(request))}}]`;
    case KV.methods.deleteRange.path:
      return `[{${deleteText(DeleteRangeRequest.decode(request))}}]`;
    case KV.methods.txn.path: {
      const { success, failure } = TxnRequest.decode(request);
      const changes: string[] = [];
      if (succeeded === undefined) addChanges([...success, ...failure], CONDITIONAL, changes);
      else addChanges(succeeded ? success : failure, '', changes);
      const more = changes.length - MAX_CHANGES;
      if (more > 0) changes.splice(MAX_CHANGES, more, `{"more":${more}}`);
      return `[${changes.join()}]`;
    }
    default:
      return undefined;
  }
}

function addChanges(operations: readonly RequestOp[], mark: string, all: string[]): void {
  for (const { requestPut, requestDeleteRange, requestTxn } of operations) {
    if (requestPut !== undefined) all.push(`{${putText(requestPut)}${mark}}`);
    else if (requestDeleteRange !== undefined)
      all.push(`{${deleteText(requestDeleteRange)}${mark}}`);
    else if (requestTxn !== undefined) {
      addChanges(requestTxn.success, CONDITIONAL, all);
      addChanges(requestTxn.failure, CONDITIONAL, all);
    }
  }
}

function putText({ key, value, lease }: PutRequest): string {
  const change = `"put":${quoted(keyText(key))},"size":${value.length}`;
  return lease === 0n ? change : `${change},"lease":"${leaseText(lease)}"`;
}

function deleteText({ key, rangeEnd }: DeleteRangeRequest): string {
  const change = `"delete":${quoted(keyText(key))}`;
  return rangeEnd.length === 0 ? change : `${change},"rangeEnd":${quoted(keyText(rangeEnd))}`;
}

/** A text as a JSON string, with invisible characters escaped. */
export function quoted(text: string): string {
  return PLAIN.test(text) ? `"${text}"` : visibleJson(JSON.stringify(text));
}

/** A lease id as `etcdctl lease list` shows it. */
function leaseText(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

export const BASE64 = 'base64:';

/** A key as text; in base64 after `base64:` if it is not valid text, or itself begins like that. */
export function keyText(key: Buffer): string {
  const shown = key.length > MAX_KEY_BYTES ? key.subarray(0, MAX_KEY_BYTES) : key;
  const plain = isUtf8(key) ? shown.toString() : undefined;
  const text =
    plain === undefined || plain.startsWith(BASE64) ? BASE64 + shown.toString('base64') : plain;
  return shown === key ? text : `${text}…`;
}
