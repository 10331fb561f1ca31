/** Sinks that call back into the hub, or throw, while it is in the middle of its work. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { takeViolation } from '../../src/base/invariant.js';
import { silentLogger } from '../../src/base/logger.js';
import { type MvccOptions, MvccStore, type WatchSink } from '../../src/mvcc/index.js';
import { WatchHub } from '../../src/mvcc/watch/hub.js';
import { turns, until } from '../support/wait.js';
import { MemoryStore } from './memory-store.js';
import { Recorder } from './recorder.js';
import { finish, LeaseTable, ManualClock, put, watchRequest } from './support.js';

/** A store that may log errors. */
function open(options: MvccOptions = {}, clock = systemClock): Promise<MvccStore> {
  const dependencies = { leases: new LeaseTable(), clock, logger: silentLogger };
  return MvccStore.open(options, { records: new MemoryStore(), ...dependencies });
}

/** A stream whose sink calls `react` after it has recorded a response. */
function openReacting(store: Pick<MvccStore, 'openWatchStream'>, react: () => void) {
  const sink = new Recorder();
  const after = <T>(result: T): T => {
    react();
    return result;
  };
  const reacting: WatchSink = {
    events: (id, revision, events, size) => after(sink.events(id, revision, events, size)),
    progress: (id, revision) => after(sink.progress(id, revision)),
    compacted: (id, revision) => after(sink.compacted(id, revision)),
    failed: (id) => after(sink.failed(id)),
  };
  return { sink, stream: store.openWatchStream(reacting) };
}

function putBoth(store: MvccStore): void {
  const transaction = store.begin();
  for (const key of ['a', 'b']) transaction.put(key, Buffer.from('1'), 0n);
  finish(store, transaction);
}

function fail(): never {
  throw new Error('no memory');
}

test('a watcher that is cancelled when another hears of a compaction hears nothing', async () => {
  const store = await open({ sliceWork: 16 });
  for (let count = 0; count < 200; count++) put(store, 'other', '1');
  const { sink, stream } = openReacting(store, () => stream.close());
  for (const key of ['a', 'b']) stream.create(watchRequest(key, { startRevision: 2 }));
  await turns(3);
  await store.compact(store.revision);
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), ['0 compacted at 201']);
  assert.deepEqual(store.watcherCounts, { total: 0, unsynced: 0, streams: 0 });
});

test('a watcher that is cancelled when another gets past events does not get its own', async () => {
  const store = await open({ watchBatchRevisions: 1 });
  for (const value of ['1', '2']) put(store, 'a', value);
  const { sink, stream } = openReacting(store, () => stream.cancel(1n));
  for (const _ of [0, 1]) stream.create(watchRequest('a', { startRevision: 2 }));
  await until(() => store.watcherCounts.unsynced === 0);
  assert.deepEqual(sink.take(), ['0 at 3: PUT a=1@2', '0 at 3: PUT a=2@3']);
});

test('a watcher that is cancelled between two turns of a very large revision stays cancelled', async (context) => {
  const store = await open();
  const { notify } = WatchHub.prototype;
  context.mock.method(WatchHub.prototype, 'notify', function (this: WatchHub) {
    return notify.call(this, { revision: 2, listedChanges: undefined, changedSpan: undefined });
  });
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  for (let count = 0; count < 3000; count++) stream.create(watchRequest('a'));
  put(store, 'a', '1');
  stream.close();
  await turns(20);
  assert.deepEqual(sink.take(), []);
  assert.deepEqual(store.watcherCounts, { total: 0, unsynced: 0, streams: 0 });
});

for (const [kind, write] of Object.entries({
  put: (store: MvccStore) => put(store, 'a', '1'),
  transaction: putBoth,
})) {
  test(`progress that is requested during the events of a ${kind} does not overtake them`, async () => {
    const store = await open();
    const sink = new Recorder();
    const other = store.openWatchStream(sink);
    openReacting(store, () => other.requestProgress()).stream.create(watchRequest('a'));
    other.create(watchRequest('a'));
    write(store);
    assert.deepEqual(sink.take(), ['0 at 2: PUT a=1@2']);
  });

  test(`a sink that always throws does not cost others the events of a ${kind}`, async () => {
    const store = await open();
    const broken = openReacting(store, fail);
    broken.stream.create(watchRequest('a'));
    const sink = new Recorder();
    store.openWatchStream(sink).create(watchRequest('a'));
    write(store);
    assert.deepEqual(broken.sink.take(), ['0 at 2: PUT a=1@2', '0 failed']);
    assert.deepEqual(sink.take(), ['0 at 2: PUT a=1@2']);
  });
}

test('a sink that always throws does not delay others that catch up', async () => {
  const store = await open();
  for (const value of ['1', '2']) put(store, 'a', value);
  await store.compact(3);
  const broken = openReacting(store, fail);
  for (const startRevision of [2, 3]) broken.stream.create(watchRequest('a', { startRevision }));
  const sink = new Recorder();
  store.openWatchStream(sink).create(watchRequest('a', { startRevision: 3 }));
  await turns(5);
  assert.deepEqual(sink.take(), ['0 at 3: PUT a=2@3']);
});

test('a sink that throws does not cost others their progress', async () => {
  const clock = new ManualClock();
  const store = await open({ watchProgressNotifyIntervalMs: 1000 }, clock);
  openReacting(store, fail).stream.create(watchRequest('a', { progressNotify: true }));
  const sink = new Recorder();
  store.openWatchStream(sink).create(watchRequest('a', { progressNotify: true }));
  clock.advance(1000);
  assert.deepEqual(sink.take(), ['0 at 1']);
});

test('a watcher that is created during a round of progress waits for the next', async () => {
  const clock = new ManualClock();
  const store = await open({ watchProgressNotifyIntervalMs: 1000 }, clock);
  const request = watchRequest('a', { progressNotify: true });
  const { sink, stream } = openReacting(store, () => {
    if (sink.lines.length < 5) stream.create(request);
  });
  stream.create(request);
  clock.advance(1000);
  assert.deepEqual(sink.take(), ['0 at 1']);
});

test('watchers read a revision from the store if its list of changes fails half-way', async (context) => {
  const store = await open();
  const { notify } = WatchHub.prototype;
  context.mock.method(
    WatchHub.prototype,
    'notify',
    function (this: WatchHub, changes: Parameters<typeof notify>[0]) {
      const listedChanges = {
        length: 2,
        *[Symbol.iterator]() {
          yield* [...(changes.listedChanges ?? [])].slice(0, 1);
          fail();
        },
      };
      return notify.call(this, { revision: 2, listedChanges, changedSpan: undefined });
    },
  );
  const sink = new Recorder();
  store.openWatchStream(sink).create(watchRequest('a', { end: 'c' }));
  putBoth(store);
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), ['0 at 2: PUT a=1@2, PUT b=1@2']);
});

test('a sink that writes to the store violates an invariant', async () => {
  const store = await open();
  openReacting(store, () => put(store, 'b', '1')).stream.create(watchRequest('a'));
  put(store, 'a', '1');
  assert.match(String(takeViolation()), /no sink changes the store/);
});
