// Backlogs of watchers drain, and the work is linear in what is sent. These tests count turns and records.
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { MvccStore, WatchRequest, WatchSink, WatchStream } from '../../src/mvcc/index.js';
import { Pass } from '../../src/mvcc/watch/pass.js';
import { Event } from '../../src/proto/generated/mvccpb.js';
import { turns, until } from '../support/wait.js';
import { MemoryStore } from './memory-store.js';
import { Recorder } from './recorder.js';
import { finish, ManualClock, openStore, put, remove, watchRequest } from './support.js';

/** A client whose stream is full after each response, until the test lets it read. */
class Reader implements WatchSink {
  readonly stream: WatchStream;
  eventCount = 0;
  revision = 0;
  progressCount = 0;
  /** The most that it was sent between two reads. */
  peakBytes = 0;
  #unreadBytes = 0;
  readonly #capacityBytes: number;

  constructor(store: MvccStore, requests: readonly WatchRequest[], capacityBytes = 0) {
    this.#capacityBytes = capacityBytes;
    this.stream = store.openWatchStream(this);
    for (const request of requests) this.stream.create(request);
  }

  read(): void {
    this.#unreadBytes = 0;
    this.stream.resume();
  }

  events(_id: bigint, _revision: number, events: readonly Buffer[], sizeBytes: number): boolean {
    this.eventCount += events.length;
    this.revision = Event.decode(events.at(-1) as Buffer).kv?.modRevision ?? 0;
    this.#unreadBytes += sizeBytes;
    this.peakBytes = Math.max(this.peakBytes, this.#unreadBytes);
    return this.#unreadBytes < this.#capacityBytes;
  }

  progress(): void {
    this.progressCount++;
  }

  compacted(): void {
    assert.fail('nothing is compacted');
  }

  failed(): void {
    assert.fail('the store can be read');
  }
}

/** Counts the records that scans read, and the scans that are open. */
class CountingStore extends MemoryStore {
  scannedRecords = 0;
  openScans = 0;
  scans = 0;

  override async *scan(...request: Parameters<MemoryStore['scan']>) {
    this.scans++;
    this.openScans++;
    try {
      for await (const batch of super.scan(...request)) {
        this.scannedRecords += batch.length;
        yield batch;
      }
    } finally {
      this.openScans--;
    }
  }
}

const prefix = (start: string, more: Partial<WatchRequest> = {}): WatchRequest =>
  watchRequest(`${start}/`, { end: `${start}0`, ...more });

function fill(store: MvccStore, count: number, keyOf: (at: number) => string, value = ''): void {
  const transaction = store.begin();
  for (let at = 0; at < count; at++) transaction.put(keyOf(at), Buffer.from(value), 0n);
  finish(store, transaction);
}

/** A store whose revisions of 100 KB each are only on disk. */
async function openLongHistory(revisions: number) {
  const records = new CountingStore();
  const clock = new ManualClock();
  const store = await openStore(records, { cacheSizeBytes: 0 }, { clock });
  for (let count = 0; count < revisions; count++) put(store, 'pod/a', 'v'.repeat(100_000));
  records.scannedRecords = 0;
  records.scans = 0;
  return { records, store, clock };
}

/** Lets the clients read in every fifth turn. */
async function readUntil(isDone: () => boolean, ...readers: Reader[]): Promise<void> {
  for (let round = 0; !isDone(); round++) {
    assert.ok(round < 100_000, 'the watchers catch up');
    await turns(5);
    for (const reader of readers) reader.read();
  }
}

describe('While writes go on', () => {
  it('the revisions that have waited behind a large deletion are sent, and so is progress', async () => {
    const store = await openStore(new MemoryStore());
    fill(store, 8000, (at) => `old/${at}`);
    const reader = new Reader(store, [prefix('pod')], Number.POSITIVE_INFINITY);
    remove(store, 'old/', 'old0');
    for (let turn = 0; turn < 20; turn++) {
      for (let count = 0; count < 20; count++) put(store, 'pod/a', '');
      reader.stream.requestProgress();
      await turns(1);
    }
    assert.deepEqual([reader.revision, reader.progressCount], [store.revision, 20]);
    await store.close();
  });

  it('a burst beside very many watchers makes writers wait only once, and not for all its events', async () => {
    const store = await openStore(new MemoryStore());
    let sent = 0;
    const sink = new Recorder();
    sink.events = () => ++sent > 0;
    const stream = store.openWatchStream(sink);
    for (let count = 0; count < 30_000; count++) stream.create(watchRequest('a'));
    let waits = 0;
    for (let count = 0; count < 1000; count++) {
      const transaction = store.begin();
      transaction.put('a', Buffer.alloc(0), 0n);
      transaction.commit();
      await store.notifyWatchers()?.then(() => waits++);
    }
    assert.equal(waits, 1);
    assert.ok(sent < 30_000 * 100, `${sent} events`);
    await store.close();
  });

  it('a watcher catches up, though each turn writes more than a step of it reads', async () => {
    const clock = new ManualClock();
    const store = await openStore(new MemoryStore(), { sliceWork: 16 }, { clock });
    for (let count = 0; count < 1000; count++) put(store, 'pod/a', '');
    const reader = new Reader(
      store,
      [prefix('pod', { startRevision: 2 })],
      Number.POSITIVE_INFINITY,
    );
    for (let turn = 0; turn < 20; turn++) {
      for (let count = 0; count < 100; count++) put(store, 'pod/a', '');
      await turns(1);
    }
    assert.equal(reader.revision, store.revision);
    await store.close();
  });
});

describe('For a client that reads slowly', () => {
  it('each stored record is read once', async () => {
    const { records, store } = await openLongHistory(300);
    const reader = new Reader(store, [prefix('pod', { startRevision: 2 })]);
    await readUntil(() => reader.eventCount === 300, reader);
    // A stall of this process may close the scan, which costs a batch.
    assert.ok(records.scannedRecords <= 330, `${records.scannedRecords} records`);
    await store.close();
  });

  it('nothing is read that lies between its position and that of another', async () => {
    const { records, store } = await openLongHistory(600);
    const far = new Reader(store, [prefix('pod', { startRevision: 2 })]);
    const near = new Reader(store, [prefix('pod', { startRevision: 502 })]);
    await readUntil(() => near.eventCount === 100, far, near);
    assert.ok(far.eventCount < 300, 'the one ahead does not wait for the other');
    assert.ok(records.scannedRecords <= 3 * (100 + far.eventCount), `${records.scannedRecords}`);
    await store.close();
  });

  it('a scan, which keeps tables on disk, is replaced after some seconds', async () => {
    const { records, store, clock } = await openLongHistory(100);
    const reader = new Reader(store, [prefix('pod', { startRevision: 2 })]);
    await readUntil(() => reader.eventCount >= 30, reader);
    const { scans } = records;
    clock.advance(3000);
    await readUntil(() => reader.eventCount === 100, reader);
    assert.ok(records.scans > scans);
    await store.close();
  });

  it('no scan stays open when it stops', async () => {
    const { records, store } = await openLongHistory(100);
    const reader = new Reader(store, [prefix('pod', { startRevision: 2 })]);
    await until(() => reader.eventCount > 0);
    await until(() => records.openScans === 0);
    assert.ok(records.scannedRecords < 40, `${records.scannedRecords} records`);
    await readUntil(() => reader.eventCount === 100, reader);
    await store.close();
  });
});

describe('A large deletion, for many watchers of one stream,', () => {
  it('is read once if each watches its own part', async (test) => {
    const store = await openStore(new MemoryStore());
    fill(store, 20_000, (at) => `pod/${at % 100}/${at}`);
    const startRevision = remove(store, 'pod/', 'pod0');
    const feed = test.mock.method(Pass.prototype, 'feed');
    const requests = Array.from({ length: 100 }, (_, at) => prefix(`pod/${at}`, { startRevision }));
    const reader = new Reader(store, requests);
    await readUntil(() => reader.eventCount === 20_000, reader);
    assert.equal(feed.mock.callCount(), 20_000);
    await store.close();
  });

  it('is sent in parts of limited size if all watch the same keys', async () => {
    const store = await openStore(new MemoryStore());
    fill(store, 100, (at) => `pod/${at}`, 'v'.repeat(1000));
    const startRevision = remove(store, 'pod/', 'pod0');
    const request = prefix('pod', { startRevision, prevKv: true });
    const reader = new Reader(store, Array(200).fill(request));
    await readUntil(() => reader.eventCount === 200 * 100, reader);
    assert.ok(reader.peakBytes > 400_000 && reader.peakBytes < 1_000_000, `${reader.peakBytes}`);
    await store.close();
  });
});
