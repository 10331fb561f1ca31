import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { nextTurn, systemClock } from '../../src/base/clock.js';
import { LEAST_CACHE_BYTES } from '../../src/mvcc/cache-budget.js';
import {
  CorruptStoreError,
  RecordList,
  RecordStream,
  StoreClosedError,
} from '../../src/mvcc/index.js';
import { MAX_LIST_VIEWS, VIEW_LIFETIME_MS } from '../../src/mvcc/list-views.js';
import { encodeRevisionKey } from '../../src/mvcc/revision-key.js';
import {
  RangeRequest,
  RangeRequest_SortTarget as SortTarget,
  TxnRequest,
} from '../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../src/proto/wire.js';
import { readTxn, streamRange } from '../../src/server/index.js';
import { answerDeleteRange } from '../../src/server/kv/answer.js';
import { ValueSort } from '../../src/server/kv/value-sort.js';
import { ManualClock } from '../support/manual-clock.js';
import { MemoryStore } from './memory-store.js';
import { readRange } from './read-range.js';
import { describeRecord, openStore, put, remove } from './support.js';

const KEYS = 3000;
const keyOf = (number: number) => `k${String(number).padStart(5, '0')}`;
const textOf = (number: number) => String(number).padEnd(4000, '.');
const written = (number: number) =>
  `${keyOf(number)}=${textOf(number)}@${number + 2}/${number + 2}/1`;

class CountingStore extends MemoryStore {
  fetched = 0;
  underWay = 0;
  mostUnderWay = 0;

  override async getMany(bucket: 'key', keys: readonly Buffer[]) {
    this.fetched += keys.length;
    this.mostUnderWay = Math.max(this.mostUnderWay, ++this.underWay);
    return super.getMany(bucket, keys).finally(() => this.underWay--);
  }
}

const firstKeys = (count: number, more: Init<RangeRequest> = {}) =>
  RangeRequest.decode(
    RangeRequest.encode({ key: Buffer.from('k'), rangeEnd: Buffer.from(keyOf(count)), ...more }),
  );

/** 12 MB, with a cache of 6 MiB at most. */
async function setUp(t: TestContext) {
  const disk = new CountingStore();
  const clock = Object.assign(new ManualClock(), { setImmediate: systemClock.setImmediate });
  const options = { cacheSizeBytes: 6 << 20, compactionBatchLimit: 10_000 };
  const store = await openStore(disk, options, { clock });
  t.after(() => store.close());
  for (let number = 0; number < KEYS; number++) put(store, keyOf(number), textOf(number));
  disk.reads = 0;
  const open = async () => {
    const { records } = await streamRange(store, firstKeys(KEYS));
    assert.ok(records instanceof RecordStream);
    return records;
  };
  return { disk, store, clock, open };
}

async function expectRecords(stream: RecordStream, first: number, end: number) {
  for (let number = first; number < end; number++) {
    for (let waiting = stream.prepare(1); waiting; waiting = stream.prepare(1)) await waiting;
    assert.equal(describeRecord(stream.take() ?? assert.fail()), written(number));
  }
}

test('a list is fetched ahead in several batches at once, but not far', async (t) => {
  const { disk, open } = await setUp(t);
  const stream = await open();
  for (let taken = 0; taken < KEYS; taken += 100) {
    assert.ok(disk.fetched <= taken + 300, `${disk.fetched} fetched for ${taken}`);
    await expectRecords(stream, taken, taken + 100);
  }
  assert.equal(stream.take(), undefined);
  assert.deepEqual([disk.reads, disk.mostUnderWay], [0, 8]);
});

test('of the largest records, only one is fetched ahead', async (t) => {
  const { disk, store, open } = await setUp(t);
  for (let number = 0; number < 10; number++) put(store, keyOf(number), 'v'.repeat(1_500_000));
  await (await open()).prepare(1);
  assert.equal(disk.fetched, 1);
});

test('no kind of list reads more than two records in the main thread', async (t) => {
  const { disk, store } = await setUp(t);
  for (const sortTarget of [SortTarget.KEY, SortTarget.MOD, SortTarget.VALUE]) {
    for (const limit of [0, 500]) {
      disk.reads = 0;
      const { records } = await readRange(store, firstKeys(KEYS, { sortTarget, limit }));
      assert.equal([...records].length, limit || KEYS);
      assert.ok(disk.reads <= 2, `${disk.reads} reads`);
    }
  }
});

test('compactions pass a list that is not read, which loads nothing for that', async (t) => {
  const { disk, store, open } = await setUp(t);
  const stream = await open();
  await expectRecords(stream, 0, 10);
  const { fetched } = disk;
  for (const first of [1000, 2000]) {
    put(store, keyOf(20), 'already fetched');
    remove(store, keyOf(first), keyOf(first + 50));
    put(store, keyOf(first + 100), 'new');
    assert.equal(await store.compact(store.revision), 'finished');
    for (let number = 0; number < 50; number++) put(store, `in a free row ${first + number}`, 'v');
  }
  assert.equal(disk.fetched - fetched, 0);
  await expectRecords(stream, 10, KEYS);
});

test('a list is whole if all its keys are deleted and compacted while it is read', async (t) => {
  const { store, open } = await setUp(t);
  const [stream, abandoned] = [await open(), await open()];
  remove(store, 'k', 'l');
  const compaction = store.compact(put(store, 'later', 'v'));
  await expectRecords(stream, 0, 600);
  abandoned.release();
  await expectRecords(stream, 600, KEYS);
  assert.equal(await compaction, 'finished');
  stream.release();
  assert.equal(store.readCounts.openStreams, 0);
});

test('lists share a view of the store, which ends with the last of them', async (t) => {
  const { disk, store, open } = await setUp(t);
  const streams = [await open(), await open()];
  await store.compact(put(store, 'later', 'v'));
  for (const stream of streams) {
    assert.equal(disk.openViewCount, 1);
    stream.release();
    await nextTurn(systemClock);
  }
  assert.equal(disk.openViewCount, 0);
});

test('a view ends after some minutes, and with it only the lists that need a removed record', async (t) => {
  const { disk, store, clock, open } = await setUp(t);
  const reportDamage = t.mock.fn();
  Object.assign(disk, { reportDamage });
  const long = await open();
  const short = (await streamRange(store, firstKeys(2000))).records as RecordStream;
  remove(store, keyOf(2500), 'l');
  await store.compact(put(store, 'later', 'v'));
  clock.advance(VIEW_LIFETIME_MS);
  await expectRecords(short, 0, 2000);
  await assert.rejects(expectRecords(long, 0, KEYS), /compacted while the response was sent/);
  assert.deepEqual([disk.openViewCount, reportDamage.mock.callCount()], [0, 0]);
});

test('a compaction waits if its lists would need one view too many', async (t) => {
  const { disk, store, open } = await setUp(t);
  const streams: RecordStream[] = [];
  for (let count = 0; count < MAX_LIST_VIEWS.value; count++) {
    streams.push(await open());
    await store.compact(put(store, 'later', 'v'));
    put(store, 'later', 'v');
  }
  const last = await open();
  remove(store, 'k', 'l');
  const compaction = store.compact(put(store, 'later', 'v'));
  await expectRecords(last, 0, 1000);
  assert.equal(disk.openViewCount, MAX_LIST_VIEWS.value);
  streams[0]?.release();
  assert.equal(await compaction, 'finished');
  await expectRecords(last, 1000, KEYS);
});

test('a list tells how much of it takes no memory', async (t) => {
  const stream = await (await setUp(t)).open();
  const bufferedBytes = stream.fieldBytes - stream.diskBytes;
  assert.ok(bufferedBytes > 1 << 20 && bufferedBytes < 2 << 20, `${bufferedBytes} bytes`);
});

test('transactions and deletions fetch their records only while they are sent', async (t) => {
  const { disk, store } = await setUp(t);
  const ranges = [KEYS, 2000, KEYS].map((count) => ({ requestRange: firstKeys(count) }));
  const read = await readTxn(store, TxnRequest.decode(TxnRequest.encode({ success: ranges })));
  const before = store.revision;
  remove(store, 'k', 'l');
  const request = { key: Buffer.from('k'), rangeEnd: Buffer.from('l'), prevKv: true };
  const deletion = await answerDeleteRange(store, request, KEYS, before);
  await store.compact(put(store, 'later', 'v'));
  assert.equal(disk.fetched, 0);
  for (const count of [KEYS, 2000, KEYS])
    await expectRecords(read.stream ?? assert.fail(), 0, count);
  await expectRecords(deletion.stream ?? assert.fail(), 0, KEYS);
});

test('a sort by value holds a part of the values at a time', async (t) => {
  const { store } = await setUp(t);
  // Equal values keep the order of their keys, and the others differ only at their ends.
  const textAt = (number: number) => String((number * 7919) % 101).padStart(4000, '0');
  const numbers = Array.from({ length: 600 }, (_, at) => at);
  for (const number of numbers) put(store, keyOf(number), textAt(number));
  const loads = t.mock.method(store, 'loadRecords');
  for (const [limit, sign] of [
    [600, 1],
    [600, -1],
    [70, 1],
    [1, -1],
  ] as const) {
    const order = await store.inTurns(function* (slice) {
      const list = new RecordList();
      const cursor = store.openCursor('k', keyOf(600), store, slice);
      for (; !cursor.isAtEnd; yield) while (cursor.next()) cursor.addTo(list, false);
      const options = { limit, isDescending: sign < 0, runBytes: 400_000 };
      return yield* new ValueSort(store, list, options, slice).order();
    }, store.revision);
    const expected = numbers.toSorted((a, b) => sign * textAt(a).localeCompare(textAt(b)));
    assert.deepEqual([...order], expected.slice(0, limit));
  }
  const largest = Math.max(...loads.mock.calls.map((call) => call.arguments[0].fieldBytes));
  assert.ok(largest < 410_000, `${largest} bytes`);
  const { records } = await streamRange(store, firstKeys(KEYS, { sortTarget: SortTarget.VALUE }));
  assert.ok(records instanceof RecordStream);
});

test('a list fails if a record is missing, or the store is replaced', async (t) => {
  const { disk, store, open } = await setUp(t);
  const replaced = await open();
  await expectRecords(replaced, 0, 10);
  await store.reload();
  await assert.rejects(expectRecords(replaced, 10, KEYS), StoreClosedError);
  disk.delete('key', encodeRevisionKey(1000, 0));
  await assert.rejects(expectRecords(await open(), 0, KEYS), CorruptStoreError);
  await assert.rejects(async () => readRange(store, firstKeys(KEYS)), CorruptStoreError);
});

test('writes and lists that do not fit earn no cache, and push no hot record out', async (t) => {
  const { disk, store } = await setUp(t);
  assert.ok(store.cacheSizeBytes <= LEAST_CACHE_BYTES.value);
  const readHot = () => {
    for (let number = 0; number < 200; number++) store.range({ start: keyOf(number), end: '' });
  };
  readHot();
  const { cacheSizeBytes } = store;
  for (let times = 0; times < 3; times++) await readRange(store, firstKeys(KEYS));
  readHot();
  assert.deepEqual([disk.reads, store.cacheSizeBytes], [200, cacheSizeBytes]);
});

test('a repeated list earns its space, and loses it when nobody reads', async (t) => {
  const { disk, store, clock } = await setUp(t);
  for (let times = 0; times < 2; times++) await readRange(store, firstKeys(900));
  disk.fetched = 0;
  for (let second = 0; second < 60; second++) {
    await readRange(store, firstKeys(900));
    clock.advance(1000);
  }
  assert.equal(disk.fetched, 0);
  clock.advance(80_000);
  assert.ok(store.cacheSizeBytes <= LEAST_CACHE_BYTES.value);
  const { records } = await readRange(store, firstKeys(KEYS));
  assert.deepEqual(
    [...records].map(describeRecord),
    Array.from({ length: KEYS }, (_, at) => written(at)),
  );
});
