/** Which requests are refused whatever the store holds: etcd's checks, in their order and as slowly as there. */
import type { EtcdErrorName } from '../../../src/base/errors.js';
import type { RequestOp } from '../../../src/proto/generated/etcdserverpb.js';

export const MAX_TXN_OPS = 128;

export function invalidity(op: RequestOp): EtcdErrorName | undefined {
  const { success = [], failure = [] } = op.requestTxn ?? {};
  const isTwice = (): boolean => [success, failure].some((ops) => changesOf(ops) === undefined);
  return malformation(op, MAX_TXN_OPS) ?? (isTwice() ? 'DuplicateKey' : undefined);
}

function malformation(op: RequestOp, maxOps: number): EtcdErrorName | undefined {
  const { requestRange: range, requestPut: put, requestTxn: txn } = op;
  if (txn !== undefined) {
    const count = Math.max(txn.compare.length, txn.success.length, txn.failure.length);
    if (count > maxOps) return 'TooManyOps';
    if (txn.compare.some(({ key }) => key.length === 0)) return 'EmptyKey';
    const inner = [...txn.success, ...txn.failure];
    return inner.map((each) => malformation(each, maxOps - count)).find(Boolean);
  }
  const key = (range ?? put ?? op.requestDeleteRange)?.key;
  if (key === undefined) return 'KeyNotFound';
  if (key.length === 0) return 'EmptyKey';
  if (range && (range.sortOrder > 2 || range.sortTarget > 4)) return 'InvalidSortOption';
  if (put?.ignoreValue && put.value.length > 0) return 'ValueProvided';
  return put?.ignoreLease && put.lease !== 0n ? 'LeaseProvided' : undefined;
}

interface Changes {
  readonly puts: Set<string>;
  /** A range without an end counts as empty here, as in etcd. */
  readonly deletes: (readonly [start: string, end: string])[];
}

/** Undefined if a key may be changed twice. */
function changesOf(ops: readonly RequestOp[]): Changes | undefined {
  const { puts, deletes }: Changes = { puts: new Set(), deletes: [] };
  const add = (key: string): boolean =>
    !puts.has(key) && !deletes.some(([start, end]) => start <= key && key < end) && !!puts.add(key);
  for (const { requestDeleteRange: range } of ops) {
    if (range) deletes.push([`${range.key}`, `${range.rangeEnd}` || `${range.key}\0`]);
  }
  for (const { requestTxn: txn } of ops) {
    if (txn === undefined) continue;
    const [success, failure] = [changesOf(txn.success), changesOf(txn.failure)];
    if (success === undefined || failure === undefined) return undefined;
    if (![...new Set([...success.puts, ...failure.puts])].every(add)) return undefined;
    deletes.push(...success.deletes, ...failure.deletes);
  }
  const areNew = ops.every(({ requestPut: put }) => put === undefined || add(`${put.key}`));
  return areNew ? { puts, deletes } : undefined;
}
