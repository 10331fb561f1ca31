/** Watchers of revisions that change very much at once. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { MvccStore, type WatchSink } from '../../src/mvcc/index.js';
import { until } from '../support/wait.js';
import { MemoryStore } from './memory-store.js';
import { finish, LeaseTable, openStore, put, remove, watchRequest } from './support.js';

const ALL = { start: '\0', end: '\0' };

/** Counts the events of each watcher. */
class Counter implements WatchSink {
  readonly seen = new Map<bigint, number>();
  readonly ended: bigint[] = [];

  events(watchId: bigint, _revision: number, events: readonly Buffer[]): boolean {
    this.seen.set(watchId, (this.seen.get(watchId) ?? 0) + events.length);
    return true;
  }

  progress(): void {}

  compacted(): void {}

  failed(watchId: bigint): void {
    this.ended.push(watchId);
  }
}

/** Puts all keys in one revision. */
function putAll(store: MvccStore, keys: readonly string[], valueBytes: number): number {
  const transaction = store.begin();
  const value = Buffer.alloc(valueBytes, 'v');
  for (const key of keys) transaction.put(key, value, 0n);
  return finish(store, transaction);
}

const keysFrom = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);

/** Counts the reads of single records in each turn. */
class ReadCounter extends MemoryStore {
  mostInTurn = 0;
  #inTurn = 0;

  override getSync(...[bucket, key]: Parameters<MemoryStore['getSync']>): Buffer | undefined {
    if (this.#inTurn++ === 0) {
      setImmediate(() => {
        this.#inTurn = 0;
      });
    }
    this.mostInTurn = Math.max(this.mostInTurn, this.#inTurn);
    return super.getSync(bucket, key);
  }
}

for (const [place, cacheSizeBytes] of [
  ['in memory', 32 << 10],
  ['on disk', 1],
] as const) {
  test(`old values of a thousand keys are read in turns, while the deletions are ${place}`, async () => {
    const records = new ReadCounter();
    const store = await openStore(records, { cacheSizeBytes });
    putAll(store, keysFrom('key-', 1000), 400);
    const sink = new Counter();
    const stream = store.openWatchStream(sink);
    stream.create(watchRequest(ALL.start, { ...ALL, id: 1n, prevKv: true }));
    const startRevision = remove(store, ALL.start, ALL.end);
    await until(() => sink.seen.get(1n) === 1000);
    stream.create(watchRequest(ALL.start, { ...ALL, id: 2n, prevKv: true, startRevision }));
    await until(() => sink.seen.get(2n) === 1000);
    assert.ok(records.mostInTurn <= 200, `${records.mostInTurn} reads in one turn`);
    await store.close();
  });
}

test('a revision with more changes than are listed reaches each watcher that is to see it', async () => {
  const store = await openStore(new MemoryStore());
  const sink = new Counter();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest(ALL.start, { ...ALL, id: 1n }));
  stream.create(watchRequest('key-7', { id: 2n }));
  stream.create(watchRequest(ALL.start, { ...ALL, id: 3n, startRevision: 3 }));
  putAll(store, keysFrom('key-', 100_001), 1);
  put(store, 'key-7', 'again');
  await until(() => sink.seen.get(1n) === 100_002);
  await until(() => store.watcherCounts.unsynced === 0);
  put(store, 'key-7', 'and again');
  assert.deepEqual(
    [1n, 2n, 3n].map((id) => sink.seen.get(id)),
    [100_003, 3, 2],
  );
  await store.close();
});

test('a revision with more changes than are listed does not hold up watchers of other keys', async () => {
  const store = await openStore(new MemoryStore(), { cacheSizeBytes: 1 });
  const sink = new Counter();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { id: 1n, end: 'b', prevKv: true }));
  stream.create(watchRequest('z', { id: 2n }));
  putAll(store, keysFrom('a', 100_001), 1);
  await until(() => store.watcherCounts.unsynced === 0);
  remove(store, 'a', 'b');
  assert.equal(store.watcherCounts.unsynced, 1);
  put(store, 'z', 'at once');
  await new Promise(setImmediate);
  assert.equal(sink.seen.get(2n), 1);
  await until(() => sink.seen.get(1n) === 200_002);
  await store.close();
});

test('a watcher ends if it needs more events of a revision than fit into memory', async () => {
  const store = await MvccStore.open(
    { watchRevisionBytes: 100_000 },
    {
      records: new MemoryStore(),
      leases: new LeaseTable(),
      clock: systemClock,
      logger: silentLogger,
    },
  );
  const startRevision = putAll(store, [...keysFrom('a', 80), ...keysFrom('b', 80)], 1000);
  const sink = new Counter();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest(ALL.start, { ...ALL, id: 1n, startRevision }));
  // Both together are too much as well, so one waits for the other.
  stream.create(watchRequest('a', { id: 2n, end: 'b', startRevision }));
  stream.create(watchRequest('b', { id: 3n, end: 'c', startRevision }));
  await until(() => store.watcherCounts.unsynced === 0);
  put(store, 'a', '1');
  assert.deepEqual(sink.ended, [1n]);
  assert.deepEqual([...sink.seen].sort(), [
    [2n, 81],
    [3n, 80],
  ]);
  await store.close();
});
