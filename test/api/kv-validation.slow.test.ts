import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { checkTxnRequest } from '../../src/api/kv/kv-validation.js';
import { EtcdError } from '../../src/base/errors.js';
import { IntervalSet } from '../../src/base/interval-set.js';
import { type RequestOp, TxnRequest } from '../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../src/proto/wire.js';
import fc from '../support/fast-check.js';
import { countInsertions } from '../support/insertions.js';

type Op = Init<RequestOp>;

const put = (key: string): Op => ({ requestPut: { key: Buffer.from(key) } });
const del = (key: string, end = ''): Op => ({
  requestDeleteRange: { key: Buffer.from(key), rangeEnd: Buffer.from(end) },
});
const range = (key: string): Op => ({ requestRange: { key: Buffer.from(key) } });
const txn = (success: Op[], failure: Op[] = []): Op => ({ requestTxn: { success, failure } });

function check(request: Init<TxnRequest>, maxOps = 128): string {
  try {
    checkTxnRequest(TxnRequest.decode(TxnRequest.encode(request)), maxOps);
    return 'ok';
  } catch (error) {
    assert.ok(error instanceof EtcdError);
    return error.error;
  }
}

describe('a transaction is refused', () => {
  it('when it changes a key twice', () => {
    assert.equal(check({ success: [put('a'), put('a')] }), 'DuplicateKey');
    assert.equal(check({ failure: [put('a'), del('a')] }), 'DuplicateKey');
    assert.equal(check({ success: [put('b'), del('a', 'c')] }), 'DuplicateKey');
    assert.equal(check({ success: [put('a'), txn([put('a')])] }), 'DuplicateKey');
    assert.equal(check({ success: [txn([put('a')]), txn([], [put('a')])] }), 'DuplicateKey');
    assert.equal(check({ success: [del('a', 'z'), txn([put('b')])] }), 'DuplicateKey');
    assert.equal(check({ success: [txn([del('a')]), txn([put('a')])] }), 'DuplicateKey');
  });

  it('but not for what cannot happen together, or what etcd does not see', () => {
    assert.equal(check({ success: [put('a')], failure: [put('a')] }), 'ok');
    assert.equal(check({ success: [txn([put('a')], [put('a')])] }), 'ok');
    assert.equal(check({ success: [del('a', 'c'), del('b', 'd')] }), 'ok');
    assert.equal(check({ success: [put('c'), del('a', 'c')] }), 'ok');
    assert.equal(check({ success: [put('b'), del('a', '\0')] }), 'ok');
    assert.equal(check({ success: [put('b'), del('c', 'a')] }), 'ok');
    assert.equal(check({ success: [txn([put('a')]), txn([del('a')])] }), 'ok');
    assert.equal(check({ success: [put('a'), range('a'), range('a')] }), 'ok');
  });

  it('when it has too many operations on the way down', () => {
    const puts = (count: number): Op[] => Array.from({ length: count }, (_, i) => put(`k${i}`));
    assert.equal(check({ success: puts(128) }), 'ok');
    assert.equal(check({ success: puts(129) }), 'TooManyOps');
    const inner = (count: number): Op => txn(puts(count).map((_, i) => put(`inner${i}`)));
    assert.equal(check({ success: [...puts(63), inner(64)] }), 'ok');
    assert.equal(check({ success: [...puts(63), inner(65)] }), 'TooManyOps');
  });

  it('when a key or operation is missing', () => {
    assert.equal(check({ compare: [{}] }), 'EmptyKey');
    assert.equal(check({ success: [{}] }), 'KeyNotFound');
    assert.equal(check({ success: [put('')] }), 'EmptyKey');
    assert.equal(check({ failure: [txn([], [del('')])] }), 'EmptyKey');
  });
});

/** The rule, word for word: what a list of operations puts and deletes, or undefined if it is refused. */
function changesOf(
  ops: readonly Op[],
): { puts: Set<string>; deletes: [string, string][] } | undefined {
  const deletes = ops.flatMap(({ requestDeleteRange: range }): [string, string][] =>
    range === undefined ? [] : [[String(range.key), String(range.rangeEnd ?? '')]],
  );
  const puts = new Set<string>();
  const isTaken = (key: string): boolean =>
    puts.has(key) ||
    deletes.some(([start, end]) => (end === '' ? key === start : start <= key && key < end));
  for (const { requestTxn: nested } of ops) {
    if (nested === undefined) continue;
    const success = changesOf((nested.success ?? []) as Op[]);
    const failure = changesOf((nested.failure ?? []) as Op[]);
    if (success === undefined || failure === undefined) return undefined;
    const all = new Set([...success.puts, ...failure.puts]);
    if ([...all].some(isTaken)) return undefined;
    for (const key of all) puts.add(key);
    deletes.push(...success.deletes, ...failure.deletes);
  }
  for (const { requestPut } of ops) {
    if (requestPut === undefined) continue;
    const key = String(requestPut.key);
    if (isTaken(key)) return undefined;
    puts.add(key);
  }
  return { puts, deletes };
}

it('exactly what etcd refuses of nested transactions is refused', async () => {
  const key = fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h');
  const { ops } = fc.letrec<{ ops: Op[] }>((tie) => ({
    ops: fc.array(
      fc.oneof(
        { depthSize: 'small', withCrossShrink: true },
        fc.oneof(
          key.map(put),
          fc
            .tuple(key, fc.oneof(key, fc.constantFrom('', '\0')))
            .map(([from, to]) => del(from, to)),
        ),
        fc.tuple(tie('ops'), tie('ops')).map(([success, failure]) => txn(success, failure)),
      ),
      { maxLength: 4 },
    ),
  }));
  await fc.assert(
    fc.property(ops, ops, (success, failure) => {
      const isFine = changesOf(success) !== undefined && changesOf(failure) !== undefined;
      assert.equal(check({ success, failure }), isFine ? 'ok' : 'DuplicateKey');
    }),
    { numRuns: 3000 },
  );
});

it('the keys of the largest requests are collected once, not once for each level', () => {
  let keys = 0;
  const nextKey = (): string =>
    String.fromCharCode(1 + (keys >>> 12), 1 + ((keys >>> 6) & 63), 1 + (keys++ & 63));
  const tree = (levels: number, leaf: () => Op): Op =>
    levels === 0 ? leaf() : txn(Array.from({ length: 16 }, () => tree(levels - 1, leaf)));
  let request = tree(4, () => put(nextKey()));
  for (let level = 0; level < 20; level++) request = txn([del(nextKey()), request], [put('x')]);
  const decoded = TxnRequest.decode(TxnRequest.encode({ success: [request] }));
  const insertions = countInsertions(() => checkTxnRequest(decoded, 128));
  assert.ok(insertions > keys / 2 && insertions < 2 * keys, `${insertions} for ${keys} keys`);
});

describe('IntervalSet', () => {
  it('contains what any of its ranges contains', async () => {
    const key = fc.string({ unit: fc.constantFrom('a', 'b', '\0', '\xff'), maxLength: 3 });
    const ranges = fc.array(fc.tuple(key, key), { maxLength: 8 });
    await fc.assert(
      fc.property(ranges, ranges, key, (first, later, asked) => {
        const set = new IntervalSet();
        const holds = (list: [string, string][]): boolean =>
          list.some(([start, end]) =>
            end === '' ? asked === start : start <= asked && asked < end,
          );
        for (const [start, end] of first) set.add(start, end);
        assert.equal(set.contains(asked), holds(first));
        for (const [start, end] of later) set.add(start, end);
        assert.equal(set.contains(asked), holds([...first, ...later]));
      }),
    );
  });
});
