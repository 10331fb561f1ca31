import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MvccStore } from '../../src/mvcc/index.js';
import { RangeRequest } from '../../src/proto/generated/etcdserverpb.js';
import { KeyValue } from '../../src/proto/generated/mvccpb.js';
import type { Init } from '../../src/proto/wire.js';
import { Dice } from '../support/dice.js';
import { MemoryStore } from './memory-store.js';
import { readRange } from './read-range.js';
import { finish, openStore, put, remove } from './support.js';

const pod = (number: number) => `pods/${String(number).padStart(6, '0')}`;
const PODS = { key: Buffer.from('pods/'), rangeEnd: Buffer.from('pods0') };

const read = async (store: MvccStore, request: Init<RangeRequest>) =>
  readRange(store, RangeRequest.decode(RangeRequest.encode({ ...PODS, ...request })));

async function storeOf(pods: number, records = new MemoryStore()) {
  const store = await openStore(records, { compactionBatchLimit: 1000, cacheSizeBytes: 1 << 20 });
  const transaction = store.begin();
  for (let at = 0; at < pods; at++) transaction.put(pod((at * 7919) % pods), Buffer.from('v'), 0n);
  finish(store, transaction);
  return store;
}

for (const pods of [15_000, 150_000]) {
  test(`a list of ${pods} in pages looks at each key thrice at most, while keys come and go`, async () => {
    const store = await storeOf(pods);
    const { revision } = store;
    const dice = new Dice(pods);
    let listed = 0;
    for (let key = PODS.key, more = true; more;) {
      for (let change = 0; change < 20; change++) {
        put(store, pod(dice.below(pods)), 'updated');
        put(store, `${pod(dice.below(pods))}-new`, 'v');
        remove(store, pod(dice.below(pods)));
      }
      const page = await read(store, { key, revision, limit: 500 });
      assert.equal(page.count, pods - listed);
      for (const record of page.records)
        assert.equal(`${KeyValue.decode(record).key}`, pod(listed++));
      key = Buffer.from(`${pod(listed - 1)}\0`);
      more = page.more;
    }
    assert.equal(listed, pods);
    const { examinedKeys } = store.readCounts;
    assert.ok(examinedKeys >= pods && examinedKeys <= 3 * pods, `${examinedKeys} keys`);
  });
}

test('at an older revision, counts, filters and streams cost their own keys', async () => {
  const store = await storeOf(15_000);
  const { revision } = store;
  for (let number = 0; number < 15_000; number += 10) put(store, pod(number), 'updated');
  remove(store, pod(7000));
  const reader = store.openRangeReader({ start: 'pods/', end: 'pods1', revision, limit: 10 });
  const results = [
    await read(store, { revision, countOnly: true }),
    await read(store, { revision, limit: 10, maxModRevision: revision }),
    await read(store, { revision, limit: 10, keysOnly: true }),
    (await reader.next(1e6)).end,
  ];
  for (const result of results) assert.equal(result?.count, 15_000);
  assert.ok(store.readCounts.examinedKeys < 300, `${store.readCounts.examinedKeys} keys`);
});

test('counts are those of a plain list of keys, across compactions and starts', async () => {
  const records = new MemoryStore();
  let store = await storeOf(6000, records);
  const dice = new Dice(1);
  const keys = new Set(Array.from({ length: 6000 }, (_, number) => number));
  const states = [{ revision: store.revision, keys: [...keys] }];
  for (let step = 1; step <= 300; step++) {
    const first = dice.below(9000);
    const end = first + (dice.chance(30) ? dice.below(3000) : 1);
    const deletes = dice.chance(40);
    const transaction = store.begin();
    if (deletes) transaction.deleteRange(pod(first), pod(end));
    for (let number = first; number < end; number++) {
      if (!deletes) transaction.put(pod(number), Buffer.from('v'), 0n);
      keys[deletes ? 'delete' : 'add'](number);
    }
    states.push({ revision: finish(store, transaction), keys: [...keys] });
    if (step % 40 === 0) await store.compact(states.splice(0, 30).at(-1)?.revision ?? 0);
    if (step % 110 === 0) {
      await store.close();
      store = await openStore(records, { compactionBatchLimit: 1000 });
    }
    await compareCounts(store, states, dice);
  }
});

async function compareCounts(
  store: MvccStore,
  states: { revision: number; keys: number[] }[],
  dice: Dice,
) {
  for (let times = 0; times < 10; times++) {
    const { revision, keys } = dice.pick(states) ?? assert.fail();
    const [from, to] = [dice.below(9000), dice.chance(70) ? 20_000 : dice.below(9000)];
    const range = { key: Buffer.from(pod(from)), rangeEnd: Buffer.from(pod(to)) };
    const { count } = await read(store, { ...range, revision, countOnly: true });
    assert.equal(count, keys.filter((number) => number >= from && number < to).length);
  }
}
