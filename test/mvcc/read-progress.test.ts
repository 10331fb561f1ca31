import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { WatchRequest } from '../../src/mvcc/index.js';
import { until } from '../support/wait.js';
import { MemoryStore } from './memory-store.js';
import { Recorder } from './recorder.js';
import { openStore, put, watchRequest } from './support.js';

async function start(t: TestContext) {
  const store = await openStore(new MemoryStore());
  t.after(() => store.close());
  const watch = (more: Partial<WatchRequest> = {}) => {
    const sink = Object.assign(new Recorder(), {
      connection: {},
      requiresLeader: true,
      isFull: false,
    });
    const stream = store.openWatchStream(sink);
    stream.create(watchRequest('a/', { end: 'a0', progressNotify: true, ...more }));
    const read = (key = 'a') => {
      store.reportProgressToReader(Buffer.from(key), sink.connection);
      return sink.take();
    };
    return { sink, stream, read };
  };
  return { store, watch };
}

test('a read brings progress only to a watcher that does not know the revision', async (t) => {
  const { store, watch } = await start(t);
  const { stream, read } = watch();
  assert.deepEqual(read(), []);
  put(store, 'b', '');
  assert.deepEqual([read('b'), read('a/b'), read(), read()], [[], [], ['0 at 2'], []]);
  put(store, 'a/1', 'x');
  assert.deepEqual(read(), ['0 at 3: PUT a/1=x@3']);
  put(store, 'b', '');
  stream.requestProgress();
  assert.deepEqual(read(), ['-1 at 4']);
  put(store, 'b', '');
  assert.deepEqual(read('a/'), ['0 at 5']);
  put(store, 'b', '');
  stream.cancel(0n);
  assert.deepEqual(read(), []);
});

test('a watcher gets none if it has not asked, watches other keys, or starts later', async (t) => {
  const { store, watch } = await start(t);
  const others = [
    { progressNotify: false },
    { start: 'a', end: '' },
    { start: 'a', end: 'b' },
    { end: '' },
    { end: '\0' },
    { startRevision: 3 },
  ].map(watch);
  put(store, 'B', '');
  for (const { read } of others) assert.deepEqual(read(), []);
});

test('a read notifies the watcher of its connection, or the only one', async (t) => {
  const { store, watch } = await start(t);
  const [first, second] = [watch(), watch()];
  put(store, 'b', '');
  store.reportProgressToReader(Buffer.from('a'), {});
  assert.deepEqual([first.sink.take(), second.sink.take()], [[], []]);
  assert.deepEqual([second.read(), first.sink.take()], [['0 at 2'], []]);
  second.stream.close();
  store.reportProgressToReader(Buffer.from('a'), {});
  assert.deepEqual(first.sink.take(), ['0 at 2']);
});

test('progress waits for past events, whose header does not count as progress', async (t) => {
  const { store, watch } = await start(t);
  put(store, 'a/1', 'x');
  put(store, 'b', '');
  const { read } = watch({ startRevision: 2 });
  assert.deepEqual(read(), []);
  await until(() => store.watcherCounts.unsynced === 0);
  assert.deepEqual(read(), ['0 at 3: PUT a/1=x@2', '0 at 3']);
});

test('progress does not overtake an event that is committed, or is sent over several turns', async (t) => {
  const { store, watch } = await start(t);
  const crowd = store.openWatchStream(new Recorder());
  for (let count = 0; count < 5000; count++) crowd.create(watchRequest('a/1'));
  const { sink, read } = watch();
  const transaction = store.begin();
  transaction.put('a/1', Buffer.from('x'), 0n);
  transaction.commit();
  assert.deepEqual(read(), []);
  await store.notifyWatchers();
  assert.deepEqual(read(), []);
  await until(() => sink.lines.length > 0);
  assert.deepEqual(read(), ['0 at 2: PUT a/1=x@2']);
});

test('no progress piles up for a client that does not read', async (t) => {
  const { store, watch } = await start(t);
  const { sink, stream, read } = watch();
  sink.capacity = 1;
  put(store, 'a/1', 'x');
  put(store, 'b', '');
  assert.deepEqual(read(), ['0 at 2: PUT a/1=x@2']);
  stream.resume();
  sink.isFull = true;
  assert.deepEqual(read(), []);
  sink.isFull = false;
  assert.deepEqual(read(), ['0 at 3']);
});

test('reads find the same watchers as a list of names, also if names are alike', async (t) => {
  const { store, watch } = await start(t);
  const names = ['', 'a', 'ab', 'bb', `${'a'.repeat(65)}b`, 'a/b', 'a\0'];
  const watches = names.map((name) => watch({ start: `${name}/`, end: `${name}0` }));
  for (const [closed, { stream }] of watches.entries()) {
    put(store, 'other', '');
    const found = names.filter((name, at) => watches[at]?.read(name || '/').length === 1);
    assert.deepEqual(found, names.slice(closed));
    stream.close();
  }
});
