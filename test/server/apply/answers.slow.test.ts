import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordFieldsSize } from '../../../src/api/kv/records-message.js';
import { GrpcCode } from '../../../src/base/errors.js';
import { seededRandom } from '../../../src/base/random.js';
import type { MvccStore } from '../../../src/mvcc/index.js';
import { type RequestOp, TxnRequest } from '../../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../../src/proto/wire.js';
import type { OpResult } from '../../../src/server/index.js';
import { answerTxn } from '../../../src/server/kv/answer.js';
import { chooseTxnPath, comparesTooMuch, type TxnPath } from '../../../src/server/kv/compare.js';
import { readTxn } from '../../../src/server/kv/read-txn.js';
import { ResponseRecords } from '../../../src/server/kv/response-records.js';
import type { TxnTrace } from '../../../src/server/kv/trace.js';
import { MemoryStore } from '../../mvcc/memory-store.js';
import { Model } from '../../mvcc/model.js';
import { openStore } from '../../mvcc/support.js';
import fc from '../../support/fast-check.js';
import { sized } from '../../support/size.js';
import { carryOut, expectedAnswer, expectedToHold } from './reference.js';
import { RandomRequests } from './requests.js';

const numRuns = sized({ quick: 40, full: 150, long: 2000 });

/** Few entries fit into a slice of such a store, so that every answer meets the writes after it. */
const SMALL_SLICES = { sliceWork: 1, cacheSizeBytes: 2000 };

/** What comes right behind a transaction must not change its answer. */
function writeAndCompact(store: MvccStore, model: Model): void {
  const trample = { kind: 'delete', start: '\0', end: '\0' } as const;
  const rewrite = { kind: 'put', key: 'aa', value: 'later', lease: 0n } as const;
  const transaction = store.begin();
  transaction.deleteRange(trample.start, trample.end);
  transaction.put(rewrite.key, Buffer.from(rewrite.value), rewrite.lease);
  transaction.commit();
  model.transact([trample, rewrite]);
  void store.compact(store.revision);
  model.compacted = store.revision;
}

test('a transaction is answered after it as if each operation had been answered in it', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.boolean(), async (seed, isTrampled) => {
      const requests = new RandomRequests(seededRandom(seed));
      const model = new Model();
      const store = await openStore(new MemoryStore(), SMALL_SLICES);
      for (let step = 0; step < 20; step++) {
        const base = store.revision;
        const request = requests.txn(Math.max(model.compacted, 1), base);
        const path = await chooseTxnPath(store, request);
        const trace = carryOut(store, model, request);
        assert.deepEqual(path, pathOf(trace));
        const expected = expectedAnswer(model, request, trace, base);
        const answer = answerTxn(store, request, trace, base);
        if (isTrampled && step % 5 === 4) writeAndCompact(store, model);
        assert.deepEqual(unpacked(await answer), expected);
      }
      await store.close();
    }),
    { numRuns },
  );
});

/** An answer with all its lists as arrays; checks the sizes that they tell. */
function unpacked(result: OpResult): OpResult {
  if (result.kind === 'txn') return { ...result, responses: result.responses.map(unpacked) };
  if (result.kind === 'put') return result;
  const given = result.kind === 'range' ? result.records : result.previous;
  const records = [...given];
  assert.equal(recordFieldsSize(given), recordFieldsSize(records));
  return result.kind === 'range' ? { ...result, records } : { ...result, previous: records };
}

function pathOf({ succeeded, ops }: TxnTrace): TxnPath {
  const nested = ops.flatMap((op) => (op.nested === undefined ? [] : [pathOf(op.nested)]));
  return { succeeded, nested };
}

test('a read-only transaction sees the state of its call, whatever is written meanwhile', async () => {
  await fc.assert(
    fc.property(fc.nat(), async (seed) => {
      const requests = new RandomRequests(seededRandom(seed));
      const model = new Model();
      const store = await openStore(new MemoryStore(), SMALL_SLICES);
      for (let step = 0; step < 20; step++) {
        const base = store.revision;
        const oldest = Math.max(model.compacted, 1);
        carryOut(store, model, requests.txn(oldest, base));
        const request = requests.txn(oldest, store.revision, true);
        const succeeded = request.compare.every((comparison) => expectedToHold(model, comparison));
        const ops = (succeeded ? request.success : request.failure).map(() => ({
          changesBefore: 0,
          deleted: 0,
          nested: undefined,
        }));
        const expected = expectedAnswer(model, request, { succeeded, ops }, store.revision);
        const answer = readTxn(store, request);
        if (step % 5 === 4) writeAndCompact(store, model);
        assert.deepEqual(unpacked(await answer), expected);
      }
      await store.close();
    }),
    { numRuns },
  );
});

test('a transaction that was applied is not reported as refused if others use all memory', async () => {
  const store = await openStore(new MemoryStore());
  const model = new Model();
  const key = Buffer.from('a');
  const reads = Array.from({ length: 5 }, () => ({ requestRange: { key } }));
  const execute = async (success: readonly Init<RequestOp>[]): Promise<unknown> => {
    const request = TxnRequest.decode(TxnRequest.encode({ success }));
    const base = store.revision;
    return await answerTxn(store, request, carryOut(store, model, request), base);
  };
  await execute([{ requestPut: { key } }]);
  const others = new ResponseRecords(true);
  assert.throws(() => others.update({ length: 10_000_000 + 1, fieldBytes: 0 }));
  await assert.rejects(execute([{ requestPut: { key } }, ...reads]), {
    code: GrpcCode.unknown,
    message: /^etcdserver: the transaction was applied, but has no response: /,
  });
  await assert.rejects(execute(reads), { code: GrpcCode.resourceExhausted });
  others[Symbol.dispose]();
  await execute([{ requestPut: { key } }, ...reads]);
  await store.close();
});

test('thousands of comparisons are too many if each is of another large range', async () => {
  const store = await openStore(new MemoryStore());
  const transaction = store.begin();
  for (let key = 10_000; key < 12_000; key++) transaction.put(`${key}`, Buffer.of(1), 0n);
  transaction.commit();
  const comparing = (start: (index: number) => string): TxnRequest => {
    const compare = Array.from({ length: 3000 }, (_, index) => ({
      key: Buffer.from(start(index)),
      rangeEnd: Buffer.from('2'),
    }));
    return TxnRequest.decode(TxnRequest.encode({ compare }));
  };
  assert.ok(
    comparesTooMuch(
      store,
      comparing((index) => `1000${index}`),
    ),
  );
  assert.ok(
    !comparesTooMuch(
      store,
      comparing((index) => `1199${index}`),
    ),
  );
  assert.ok(
    !comparesTooMuch(
      store,
      comparing((index) => `1000${index % 100}`),
    ),
  );
  await store.close();
});
