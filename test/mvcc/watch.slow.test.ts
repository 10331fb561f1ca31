import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { MvccStore } from '../../src/mvcc/index.js';
import { mainOfRevisionKey } from '../../src/mvcc/revision-key.js';
import { Event } from '../../src/proto/generated/mvccpb.js';
import type { Bucket } from '../../src/storage/backend/index.js';
import fc from '../support/fast-check.js';
import { turns, until } from '../support/wait.js';
import { MemoryStore } from './memory-store.js';
import { Recorder } from './recorder.js';
import {
  finish,
  LeaseTable,
  ManualClock,
  openStore,
  put,
  remove,
  watchRequest,
} from './support.js';

test('a compaction between two batches of one revision takes prev_kv from all of its events', async () => {
  const records = new MemoryStore();
  const store = await openStore(records, { cacheSizeBytes: 0 });
  for (const value of ['old', 'new']) {
    const transaction = store.begin();
    for (let key = 0; key < 20; key++) transaction.put(`k${key}`, Buffer.from(value), 0n);
    finish(store, transaction);
  }
  records.closeGroup();
  const scan = records.scan.bind(records);
  records.scan = async function* (bucket, range) {
    records.scan = scan;
    for await (const batch of scan(bucket, range)) {
      yield batch;
      if (store.compactedRevision < 3) await store.compact(3);
    }
  };
  const sink = new Recorder();
  const request = watchRequest('k', { end: 'l', startRevision: 3, prevKv: true });
  store.openWatchStream(sink).create(request);
  await until(() => sink.lines.length > 0);
  const [line = ''] = sink.take();
  assert.deepEqual([line.match(/new/g)?.length, line.match(/old/g)], [20, null]);
});

test('ids go up from 0 and skip those in use; explicit ones are honoured', async () => {
  const store = await openStore(new MemoryStore());
  const stream = store.openWatchStream(new Recorder());
  const create = (id: bigint): bigint => stream.create(watchRequest('a', { id })).watchId;
  assert.deepEqual([create(1n), create(-7n)], [1n, -7n]);
  assert.deepEqual([create(0n), create(0n), create(0n)], [0n, 2n, 3n]);
  const duplicate = stream.create(watchRequest('a', { id: 2n }));
  assert.equal(duplicate.watchId, -1n);
  assert.equal(duplicate.cancelReason, 'mvcc: duplicate watch ID provided on the WatchStream');
  assert.equal([...stream.watched()].length, 5);
  assert.ok(stream.cancel(2n));
  assert.ok(!stream.cancel(2n));
  assert.equal(create(0n), 4n, 'ids are not used again');
  assert.equal(create(2n), 2n, 'unless they are asked for');
});

test('an empty range and a negative start revision are refused', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  const stream = store.openWatchStream(new Recorder());
  assert.deepEqual(stream.create(watchRequest('b', { end: 'a' })), {
    watchId: -1n,
    revision: 2,
    cancelReason: 'mvcc: watcher range is empty',
  });
  assert.equal(
    stream.create(watchRequest('a', { startRevision: -1 })).cancelReason,
    'etcdserver: mvcc: required revision has been compacted',
  );
  assert.equal([...stream.watched()].length, 0);
});

test('a watch from now on gets each revision as one response in the order of changes', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'b', '0');
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { end: 'c', prevKv: true }));
  stream.create(watchRequest('b'));
  const transaction = store.begin();
  transaction.put('b', Buffer.from('1'), 0n);
  transaction.put('a', Buffer.from('1'), 0n);
  transaction.put('c', Buffer.from('1'), 0n);
  finish(store, transaction);
  remove(store, 'a', 'z');
  assert.deepEqual(sink.take(), [
    '1 at 3: PUT b=1@3',
    '0 at 3: PUT b=1@3 (was 0), PUT a=1@3',
    '0 at 4: DELETE a@4 (was 1), DELETE b@4 (was 1)',
    '1 at 4: DELETE b@4',
  ]);
});

test('a past start revision is replayed, a future one waits in silence', async () => {
  const store = await openStore(new MemoryStore());
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { startRevision: 3 }));
  stream.create(watchRequest('a', { startRevision: 6 }));
  assert.deepEqual(sink.take(), [], 'nothing comes before the created response');
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), ['0 at 4: PUT a=2@3, PUT a=3@4']);
  put(store, 'a', '4');
  put(store, 'a', '5');
  assert.deepEqual(sink.take().sort(), [
    '0 at 5: PUT a=4@5',
    '0 at 6: PUT a=5@6',
    '1 at 6: PUT a=5@6',
  ]);
});

test('filters drop events, and responses that would be empty', async () => {
  const store = await openStore(new MemoryStore());
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { noPut: true }));
  stream.create(watchRequest('a', { noDelete: true }));
  stream.create(watchRequest('a', { noPut: true, noDelete: true }));
  put(store, 'a', '1');
  remove(store, 'a');
  assert.deepEqual(sink.take(), ['1 at 2: PUT a=1@2', '0 at 3: DELETE a@3']);
});

test('prev_kv is the value before, none for a creation, and left out if compacted', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  put(store, 'a', '2');
  put(store, 'a', '3');
  await store.compact(3);
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { startRevision: 3, prevKv: true }));
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), ['0 at 4: PUT a=2@3, PUT a=3@4 (was 2)']);
  remove(store, 'a');
  put(store, 'a', '4');
  assert.deepEqual(sink.take(), ['0 at 5: DELETE a@5 (was 3)', '0 at 6: PUT a=4@6']);
});

test('prev_kv of a key changed twice in one revision is the value before that revision', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', 'old');
  const sink = new Recorder();
  store.openWatchStream(sink).create(watchRequest('\0', { end: '\0', prevKv: true }));
  const transaction = store.begin();
  transaction.put('a', Buffer.from('new'), 0n);
  transaction.put('b', Buffer.from('new'), 0n);
  transaction.deleteRange('a', '\0');
  finish(store, transaction);
  assert.deepEqual(sink.take(), [
    '0 at 3: PUT a=new@3 (was old), PUT b=new@3, DELETE a@3 (was old), DELETE b@3',
  ]);
});

test('a start below the compacted revision ends the watch; its id stays taken', async () => {
  const store = await openStore(new MemoryStore());
  for (const value of ['1', '2', '3', '4']) put(store, 'a', value);
  await store.compact(4);
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { id: 5n, startRevision: 3 }));
  stream.create(watchRequest('a', { id: 6n, startRevision: 4 }));
  await until(() => sink.lines.length === 2);
  assert.deepEqual(sink.take(), ['5 compacted at 4', '6 at 5: PUT a=3@4, PUT a=4@5']);
  assert.equal(stream.create(watchRequest('a', { id: 5n })).watchId, -1n);
  put(store, 'a', '5');
  assert.deepEqual(sink.take(), ['6 at 6: PUT a=5@6']);
  assert.ok(stream.cancel(5n), 'and a cancel is answered');
});

test('a compaction that overtakes a watch on its way ends it, with no gap before', async () => {
  const records = new MemoryStore();
  const store = await openStore(records, { cacheSizeBytes: 0, sliceWork: 1 });
  for (let value = 2; value <= 40; value++) put(store, 'a', String(value));
  records.closeGroup();
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { startRevision: 2 }));
  stream.create(watchRequest('a', { startRevision: 36 }));
  await until(() => sink.lines.length === 3);
  await store.compact(35);
  await until(() => store.watcherCounts.unsynced === 0);
  const first = sink.lines.filter((line) => line.startsWith('0'));
  assert.equal(first.pop(), '0 compacted at 35');
  assert.deepEqual(
    first,
    first.map((_, index) => `0 at 40: PUT a=${index + 2}@${index + 2}`),
  );
  assert.equal(sink.lines.filter((line) => line.startsWith('1')).length, 5);
});

test('a compaction before the store has opened its view ends the watch without a gap', async () => {
  // The view has some of the changes, or none.
  for (let revision = 3; revision <= 40; revision++) {
    const records = new MemoryStore();
    const store = await openStore(records, { cacheSizeBytes: 0 });
    for (let value = 2; value <= 40; value++) put(store, 'a', String(value));
    records.closeGroup();
    const scan = records.scan.bind(records);
    records.scan = async function* (bucket, range) {
      records.scan = scan;
      await store.compact(revision);
      yield* scan(bucket, range);
    };
    const sink = new Recorder();
    store.openWatchStream(sink).create(watchRequest('a', { startRevision: 2 }));
    await until(() => sink.lines.length > 0);
    assert.deepEqual(sink.take(), [`0 compacted at ${revision}`]);
  }
});

test('compaction does not touch a watch that is up to date', async () => {
  const store = await openStore(new MemoryStore());
  const sink = new Recorder();
  store.openWatchStream(sink).create(watchRequest('a'));
  for (const value of ['1', '2', '3']) put(store, 'b', value);
  await store.compact(4);
  await turns(3);
  put(store, 'a', '1');
  assert.deepEqual(sink.take(), ['0 at 5: PUT a=1@5']);
});

test('after a cancel nothing comes any more', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a'));
  stream.create(watchRequest('a', { startRevision: 2 }));
  assert.ok(stream.cancel(0n));
  assert.ok(stream.cancel(1n));
  put(store, 'a', '2');
  await turns(3);
  assert.deepEqual(sink.take(), []);
  assert.deepEqual(store.watcherCounts, { total: 0, unsynced: 0, streams: 1 });
  stream.close();
  assert.equal(store.watcherCounts.streams, 0);
});

test('a full stream is left alone until it resumes, then it gets what it missed', async () => {
  const store = await openStore(new MemoryStore());
  const slow = new Recorder();
  const quick = new Recorder();
  const stream = store.openWatchStream(slow);
  stream.create(watchRequest('a'));
  stream.create(watchRequest('b'));
  store.openWatchStream(quick).create(watchRequest('\0', { end: '\0' }));
  slow.capacity = 1;
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  await turns(3);
  assert.deepEqual(slow.take(), ['0 at 2: PUT a=1@2']);
  assert.equal(quick.take().length, 3);
  stream.requestProgress();
  assert.deepEqual(slow.take(), []);
  slow.capacity = 100;
  stream.resume();
  await until(() => slow.lines.length > 0);
  assert.deepEqual(slow.take(), ['0 at 4: PUT a=2@3, PUT a=3@4', '-1 at 4']);
  put(store, 'b', '1');
  assert.deepEqual(slow.take(), ['1 at 5: PUT b=1@5']);
});

test('progress is told on request when every watch of the stream is up to date', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.requestProgress();
  assert.deepEqual(sink.take(), [], 'no watch, no answer');
  stream.create(watchRequest('a'));
  stream.requestProgress();
  assert.deepEqual(sink.take(), ['-1 at 2']);
  stream.create(watchRequest('a', { startRevision: 2 }));
  stream.requestProgress();
  assert.deepEqual(sink.take(), [], 'one is behind');
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), ['1 at 2: PUT a=1@2', '-1 at 2']);
  stream.create(watchRequest('a', { startRevision: 4 }));
  stream.requestProgress();
  assert.deepEqual(sink.take(), [], 'one starts in the future');
});

test('however often it is asked for in one turn, each answer is that of a look at all watches', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  const step = fc.record({
    does: fc.constantFrom('create', 'create', 'cancel', 'put'),
    // From now on, from the past, from the future.
    startRevision: fc.constantFrom(0, 0, 0, 1, 1_000_000),
    pick: fc.nat(),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const sink = new Recorder();
      const stream = store.openWatchStream(sink);
      const starts = new Map<bigint, number>();
      let waiting = 0;
      for (const { does, startRevision, pick } of steps) {
        if (does === 'put') {
          put(store, 'another', '1');
        } else if (does === 'create') {
          const { watchId } = stream.create(watchRequest('a', { startRevision }));
          starts.set(watchId, startRevision);
        } else if (starts.size > 0) {
          const id = [...starts.keys()][pick % starts.size] as bigint;
          stream.cancel(id);
          starts.delete(id);
        }
        stream.requestProgress();
        waiting++;
        const all = [...starts.values()];
        const isCurrent = all.length > 0 && all.every((start) => start === 0);
        assert.equal(sink.take().length, isCurrent ? waiting : 0);
        if (!all.includes(1)) waiting = 0;
      }
      stream.close();
    }),
  );
});

test('progress_notify tells idle watches of the revision, not those that were sent events', async () => {
  const clock = new ManualClock();
  const store = await openStore(
    new MemoryStore(),
    { watchProgressNotifyIntervalMs: 1000 },
    { clock },
  );
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { progressNotify: true }));
  stream.create(watchRequest('b'));
  put(store, 'c', '1');
  clock.advance(1000);
  assert.deepEqual(sink.take(), ['0 at 2']);
  put(store, 'a', '1');
  sink.take();
  clock.advance(1000);
  assert.deepEqual(sink.take(), [], 'skipped once');
  clock.advance(1000);
  assert.deepEqual(sink.take(), ['0 at 3']);
  stream.close();
  assert.equal(clock.timerCount, 0);
});

test('catching up: at most 1000 revisions in a response, and never a part of one', async () => {
  const store = await openStore(new MemoryStore());
  for (let count = 0; count < 2500; count++) {
    const transaction = store.begin();
    transaction.put('a', Buffer.from('1'), 0n);
    transaction.put('b', Buffer.from('1'), 0n);
    finish(store, transaction);
  }
  const sizes: number[] = [];
  store
    .openWatchStream({
      events: (_id, revision, events) => {
        assert.equal(revision, 2501);
        sizes.push(events.length);
        return true;
      },
      progress: () => {},
      compacted: () => {},
      failed: () => {},
    })
    .create(watchRequest('a', { end: 'c', startRevision: 1 }));
  await until(() => sizes.reduce((sum, size) => sum + size, 0) === 5000);
  assert.ok(sizes.every((size) => size <= 2000 && size % 2 === 0));
});

/** Counts how often it is scanned. */
class ScanCounter extends MemoryStore {
  scans = 0;

  override async *scan(
    ...[bucket, range]: Parameters<MemoryStore['scan']>
  ): AsyncGenerator<[Buffer, Buffer][]> {
    this.scans++;
    yield* super.scan(bucket, range);
  }
}

test('thousands that resume at once share one way through the past, from memory if it is recent', async () => {
  for (const { cacheSizeBytes, scans } of [
    { cacheSizeBytes: 1 << 20, scans: 0 },
    // Memory holds the last few: a scan for those that came first, and one for all others.
    { cacheSizeBytes: 600, scans: 2 },
  ]) {
    const records = new ScanCounter();
    const store = await openStore(records, { cacheSizeBytes });
    for (let count = 0; count < 100; count++) put(store, `k${count % 10}`, `${count}`);
    records.closeGroup();
    records.scans = 0;
    const seen = new Map<bigint, number>();
    const stream = store.openWatchStream({
      events: (id, _revision, events) => {
        seen.set(id, (seen.get(id) ?? 0) + events.length);
        return true;
      },
      progress: () => {},
      compacted: () => {},
      failed: () => {},
    });
    for (let watcher = 0; watcher < 5000; watcher++) {
      stream.create(watchRequest('k', { end: 'l', startRevision: 52 }));
    }
    put(store, 'k0', 'meanwhile');
    await until(() => store.watcherCounts.unsynced === 0);
    assert.ok(records.scans <= scans, `${records.scans} scans`);
    assert.equal(seen.size, 5000);
    assert.ok([...seen.values()].every((count) => count === 51));
    await store.close();
  }
});

test('a sink may close its stream, or others, while it is told of events', async () => {
  const store = await openStore(new MemoryStore());
  const others = [new Recorder(), new Recorder()];
  const streams = others.map((sink) => store.openWatchStream(sink));
  const closing = store.openWatchStream({
    events: () => {
      closing.close();
      for (const stream of streams) stream.close();
      return false;
    },
    progress: () => {},
    compacted: () => {},
    failed: () => {},
  });
  closing.create(watchRequest('a'));
  closing.create(watchRequest('a', { end: 'c' }));
  for (const stream of streams) stream.create(watchRequest('a', { end: 'b' }));
  put(store, 'a', '1');
  const transaction = store.begin();
  transaction.put('a', Buffer.from('1'), 0n);
  transaction.put('b', Buffer.from('1'), 0n);
  finish(store, transaction);
  assert.deepEqual(
    others.flatMap((sink) => sink.take()),
    [],
  );
  assert.deepEqual(store.watcherCounts, { total: 0, unsynced: 0, streams: 0 });
});

test('watches survive that the store is replaced by a newer one', async () => {
  const source = new MemoryStore();
  const leader = await openStore(source);
  const records = new MemoryStore();
  const store = await openStore(records);
  for (const target of [leader, store]) put(target, 'a', '1');
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { prevKv: true }));
  stream.create(watchRequest('a', { startRevision: 9 }));
  put(leader, 'a', '2');
  put(leader, 'a', '3');
  source.closeGroup();
  records.replaceBy(source);
  await store.reload();
  assert.equal(store.revision, 4);
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), ['0 at 4: PUT a=2@3 (was 1), PUT a=3@4 (was 2)']);
  put(store, 'a', '4');
  assert.deepEqual(sink.take(), ['0 at 5: PUT a=4@5 (was 3)']);
});

test('whoever was told of a change before the store is replaced is not told again', async () => {
  const source = new MemoryStore();
  const leader = await openStore(source);
  const records = new MemoryStore();
  const store = await openStore(records);
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  for (let watcher = 0; watcher < 5000; watcher++) stream.create(watchRequest('a'));
  for (const target of [leader, store]) put(target, 'a', '1');
  const toldBefore = sink.take().length;
  assert.ok(toldBefore > 0 && toldBefore < 5000);
  put(leader, 'a', '2');
  source.closeGroup();
  records.replaceBy(source);
  await store.reload();
  await until(() => store.watcherCounts.unsynced === 0);
  const both = sink.lines.filter((line) => line.endsWith('PUT a=1@2, PUT a=2@3'));
  assert.deepEqual([sink.lines.length, both.length], [5000, 5000 - toldBefore]);
});

test('a stream that resumes while the last watcher of the past ends gets what it missed', async () => {
  const store = await openStore(new MemoryStore());
  const slow = new Recorder();
  const stream = store.openWatchStream(slow);
  stream.create(watchRequest('a'));
  slow.capacity = 1;
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  await turns(3);
  await store.compact(2);
  slow.take();
  slow.capacity = 100;
  const other = new Recorder();
  // As when this answer makes the connection write, and there is space for both streams again.
  other.compacted = () => queueMicrotask(() => stream.resume());
  store.openWatchStream(other).create(watchRequest('a', { startRevision: 1 }));
  await turns(10);
  assert.deepEqual(slow.take(), ['0 at 4: PUT a=2@3, PUT a=3@4']);
});

test('a store that has failed tells nobody of progress who has not been told of everything', async () => {
  const clock = new ManualClock();
  const options = { watchProgressNotifyIntervalMs: 1000 };
  const store = await openStore(new MemoryStore(), options, { clock });
  const [slow, late] = [new Recorder(), new Recorder()];
  slow.capacity = 1;
  const slowStream = store.openWatchStream(slow);
  slowStream.create(watchRequest('a', { progressNotify: true }));
  for (const value of ['1', '2', '3']) put(store, 'a', value);
  store.abandon();
  const lateStream = store.openWatchStream(late);
  lateStream.create(watchRequest('a', { startRevision: 2, progressNotify: true }));
  slowStream.resume();
  await turns(10);
  for (const stream of [slowStream, lateStream]) stream.requestProgress();
  clock.advance(2000);
  assert.deepEqual([slow.take(), late.take()], [['0 at 2: PUT a=1@2'], []]);
});

test('who is still to be told of a change when the store closes is not told of progress', async () => {
  const store = await openStore(new MemoryStore());
  const sink = new Recorder();
  const many = store.openWatchStream(new Recorder());
  for (let watcher = 0; watcher < 3000; watcher++) many.create(watchRequest('a'));
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a'));
  put(store, 'a', '1');
  await store.close();
  stream.requestProgress();
  assert.deepEqual(sink.take(), []);
});

/** A store of records whose reads can be made to fail. */
class FailingStore extends MemoryStore {
  failing = 0;

  override getSync(bucket: Bucket, key: Buffer): Buffer | undefined {
    if (this.failing > 0 && bucket === 'key') {
      this.failing--;
      throw new Error('EIO: input/output error, read');
    }
    return super.getSync(bucket, key);
  }
}

/** The value before is never in memory: all records are too large for it. */
async function openFailing() {
  const records = new FailingStore();
  const options = { records, leases: new LeaseTable(), clock: systemClock, logger: silentLogger };
  const store = await MvccStore.open({ cacheSizeBytes: 1 }, options);
  return { records, store };
}

test('a value before that cannot be read for a moment comes later, and nobody else waits', async () => {
  const { records, store } = await openFailing();
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { id: 1n }));
  stream.create(watchRequest('a', { id: 2n, prevKv: true }));
  stream.create(watchRequest('a', { id: 3n }));
  put(store, 'a', '1'.repeat(400));
  put(store, 'b', 'x'.repeat(400));
  sink.take();
  records.failing = 2;
  put(store, 'a', '2');
  assert.deepEqual(sink.take(), ['1 at 4: PUT a=2@4', '3 at 4: PUT a=2@4']);
  await until(() => sink.lines.length > 0);
  assert.deepEqual(sink.take(), [`2 at 4: PUT a=2@4 (was ${'1'.repeat(400)})`]);
  await store.close();
});

test('a watch whose events cannot be read at all ends, and the others go on', async () => {
  const { records, store } = await openFailing();
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  stream.create(watchRequest('a', { id: 1n }));
  stream.create(watchRequest('a', { id: 2n, prevKv: true }));
  put(store, 'a', '1'.repeat(400));
  put(store, 'b', 'x'.repeat(400));
  records.failing = Number.POSITIVE_INFINITY;
  put(store, 'a', '2');
  await until(() => sink.lines.includes('2 failed'));
  sink.take();
  put(store, 'a', '3');
  assert.deepEqual(sink.take(), ['1 at 5: PUT a=3@5']);
  await store.close();
});

/** A store of records that cannot read the changes up to revision 10. */
class DamagedStore extends MemoryStore {
  override scan(
    ...[bucket, range]: Parameters<MemoryStore['scan']>
  ): AsyncGenerator<[Buffer, Buffer][]> {
    if (range?.gte !== undefined && mainOfRevisionKey(range.gte) <= 10) throw new Error('EIO');
    return super.scan(bucket, range);
  }
}

test('watches whose past cannot be read end, and those that need only later changes go on', async () => {
  const records = new DamagedStore();
  const clock = {
    ...systemClock,
    setTimeout: (callback: () => void) => systemClock.setTimeout(callback, 0),
  };
  const options = { records, leases: new LeaseTable(), clock, logger: silentLogger };
  const store = await MvccStore.open({ cacheSizeBytes: 1 }, options);
  for (let count = 2; count <= 30; count++) put(store, 'a', `${count}`.repeat(400));
  records.closeGroup();
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  for (const startRevision of [2, 3, 4, 9, 20, 21]) {
    stream.create(watchRequest('a', { id: BigInt(startRevision), startRevision }));
  }
  await until(() => store.watcherCounts.unsynced === 0);
  const failed = sink.lines.filter((line) => line.endsWith('failed'));
  assert.deepEqual(failed, ['2 failed', '3 failed', '4 failed', '9 failed']);
  put(store, 'a', 'new');
  assert.deepEqual(sink.lines.slice(-2), ['20 at 31: PUT a=new@31', '21 at 31: PUT a=new@31']);
  await store.close();
});

/** A store of records in which a part of one large revision cannot be read. */
class DamagedInside extends MemoryStore {
  override async *scan(
    ...[bucket, range]: Parameters<MemoryStore['scan']>
  ): AsyncGenerator<[Buffer, Buffer][]> {
    for await (const batch of super.scan(bucket, range)) {
      const [key] = batch[0] ?? [];
      if (key !== undefined && mainOfRevisionKey(key) === 3 && key.readUInt32BE(13) > 5000) {
        throw new Error('EIO');
      }
      yield batch;
    }
  }
}

test('watches that need a part of a large transaction that cannot be read end, and the others go on', async () => {
  const clock = {
    ...systemClock,
    setTimeout: (callback: () => void) => systemClock.setTimeout(callback, 0),
  };
  const records = new DamagedInside();
  const options = { records, leases: new LeaseTable(), clock, logger: silentLogger };
  const store = await MvccStore.open({ cacheSizeBytes: 1 }, options);
  put(store, 'a', '2');
  const transaction = store.begin();
  for (let count = 0; count < 9000; count++) transaction.put(`b${count}`, Buffer.from('3'), 0n);
  finish(store, transaction);
  for (let count = 4; count <= 8; count++) put(store, 'a', `${count}`.repeat(400));
  records.closeGroup();
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  for (const startRevision of [2, 3, 4, 6]) {
    stream.create(watchRequest('a', { id: BigInt(startRevision), startRevision }));
  }
  await until(() => store.watcherCounts.unsynced === 0);
  const failed = sink.lines.filter((line) => line.endsWith('failed'));
  assert.deepEqual(failed, ['2 failed', '3 failed']);
  await store.close();
});

/** Cannot be told of events for the watcher 2. */
class PartlyBroken extends Recorder {
  override events(...[watchId, ...told]: Parameters<Recorder['events']>): boolean {
    if (watchId === 2n) throw new Error('no memory');
    return super.events(watchId, ...told);
  }
}

for (const keys of [['a'], ['a', 'b']]) {
  test(`a watch that cannot be told of ${keys} ends, and the others go on`, async () => {
    const { store } = await openFailing();
    const sink = new PartlyBroken();
    const stream = store.openWatchStream(sink);
    for (const id of [1n, 2n, 3n]) stream.create(watchRequest('a', { id, end: 'c' }));
    const write = (): number => {
      const transaction = store.begin();
      for (const key of keys) transaction.put(key, Buffer.from('1'), 0n);
      return finish(store, transaction);
    };
    write();
    const events = (revision: number): string =>
      `at ${revision}: ${keys.map((key) => `PUT ${key}=1@${revision}`).join(', ')}`;
    assert.deepEqual(sink.take(), [`1 ${events(2)}`, '2 failed', `3 ${events(2)}`]);
    write();
    assert.deepEqual(sink.take(), [`1 ${events(3)}`, `3 ${events(3)}`]);
    assert.ok(stream.cancel(2n));
    await store.close();
  });
}

test('a watch that cannot be told of the past ends, and the others go on', async () => {
  const { store } = await openFailing();
  put(store, 'a', '1');
  const sink = new PartlyBroken();
  const stream = store.openWatchStream(sink);
  for (const id of [1n, 2n, 3n]) stream.create(watchRequest('a', { id, startRevision: 2 }));
  await until(() => store.watcherCounts.unsynced === 0);
  assert.deepEqual(sink.take(), ['1 at 2: PUT a=1@2', '2 failed', '3 at 2: PUT a=1@2']);
  put(store, 'a', '2');
  assert.deepEqual(sink.take(), ['1 at 3: PUT a=2@3', '3 at 3: PUT a=2@3']);
  assert.ok(stream.cancel(2n));
  await store.close();
});

test('thousands of watchers are told in turns, each in the order of the changes', async () => {
  const store = await openStore(new MemoryStore());
  const seen = new Map<bigint, number[]>();
  const stream = store.openWatchStream({
    events: (id, _revision, events) => {
      const revisions = events.map((event) => Event.decode(event).kv?.modRevision ?? 0);
      seen.set(id, [...(seen.get(id) ?? []), ...revisions]);
      return true;
    },
    progress: (id, revision) => void seen.set(id, [revision]),
    compacted: () => {},
    failed: () => {},
  });
  const watchers = 10_000;
  for (let id = 1n; id <= watchers; id++) stream.create(watchRequest('a', { id }));
  put(store, 'a', '1');
  const toldAtOnce = seen.size;
  stream.requestProgress();
  put(store, 'a', '2');
  put(store, 'b', '1');
  put(store, 'a', '3');
  // It sees nothing of what was before it.
  stream.create(watchRequest('a', { id: 20_000n }));
  assert.ok(toldAtOnce < watchers);
  await until(() => seen.has(-1n));
  assert.deepEqual([...seen].pop(), [-1n, [5]]);
  seen.delete(-1n);
  assert.equal(seen.size, watchers);
  assert.deepEqual([...new Set([...seen.values()].map(String))], ['2,3,5']);
  await store.close();
});

test('a watcher that catches up while a transaction takes several turns gets it as a whole afterwards', async () => {
  const store = await openStore(new MemoryStore());
  put(store, 'a', '1');
  const sink = new Recorder();
  const stream = store.openWatchStream(sink);
  const transaction = store.begin();
  transaction.put('a', Buffer.from('2'), 0n);
  stream.create(watchRequest('a', { end: 'c', startRevision: 2 }));
  await turns(5);
  assert.deepEqual(sink.take(), ['0 at 2: PUT a=1@2']);
  transaction.put('b', Buffer.from('1'), 0n);
  finish(store, transaction);
  await until(() => sink.lines.length > 0);
  await turns(5);
  assert.deepEqual(sink.take(), ['0 at 3: PUT a=2@3, PUT b=1@3']);
  await store.close();
});

// How many turns later it comes again decides whether the two ways to be told meet: some of these do.
test('who falls behind while many are told of a change, and comes again, misses nothing', async () => {
  const watchers = 4000;
  for (let pausedTurns = 2; pausedTurns < 8; pausedTurns++) {
    const store = await openStore(new MemoryStore(), { sliceWork: 100_000 });
    put(store, 'past', '1');
    const seen = new Map<bigint, number>();
    let isFull = false;
    const sink = new Recorder();
    sink.events = (id, _revision, events) => {
      seen.set(id, (seen.get(id) ?? 0) + events.length);
      isFull ||= id === 0n;
      return id !== 0n;
    };
    const stream = store.openWatchStream(sink);
    for (let id = 1n; id <= watchers; id++) stream.create(watchRequest('a', { id, end: 'c' }));
    const others = store.openWatchStream(new Recorder());
    for (let id = 1n; id <= 2 * watchers; id++) others.create(watchRequest('a', { id }));
    const transaction = store.begin();
    for (const key of ['a', 'b', 'b1', 'b2']) transaction.put(key, Buffer.from('1'), 0n);
    finish(store, transaction);
    await turns(6);
    // What it is sent of the past fills the stream, while all are being told of what is new.
    stream.create(watchRequest('past', { startRevision: 2 }));
    await until(() => isFull);
    await turns(pausedTurns);
    stream.resume();
    await until(() => store.watcherCounts.unsynced === 0);
    await turns(20);
    seen.delete(0n);
    assert.deepEqual([seen.size, ...new Set(seen.values())], [watchers, 4], `${pausedTurns}`);
    await store.close();
  }
});

test('a revision with very many changes reaches many watchers whole, in turns that others share', async () => {
  const store = await openStore(new MemoryStore());
  const keys = 20_000;
  const seen = new Map<bigint, number>();
  const sink = new Recorder();
  sink.events = (id, _revision, events) => {
    seen.set(id, (seen.get(id) ?? 0) + events.length);
    return true;
  };
  const stream = store.openWatchStream(sink);
  for (let id = 1n; id <= 200n; id++) stream.create(watchRequest('\0', { id, end: '\0' }));
  const transaction = store.begin();
  for (let key = 0; key < keys; key++) transaction.put(`${key}`, Buffer.of(1), 0n);
  transaction.commit();
  const told = store.notifyWatchers();
  stream.create(watchRequest('\0', { id: 300n, end: '\0', startRevision: 2 }));
  await told;
  put(store, 'a', '1');
  await until(() => store.watcherCounts.unsynced === 0);
  assert.deepEqual([seen.size, ...new Set(seen.values())], [201, keys + 1]);
  await store.close();
});
