/** Maintenance.Snapshot as its client's transport sees it: order, pace, and every way to end early. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { snapshotMethod } from '../../src/api/snapshot.js';
import { type Clock, systemClock } from '../../src/base/clock.js';
import type { RpcError } from '../../src/base/errors.js';
import { silentLogger } from '../../src/base/logger.js';
import { SnapshotRequest, SnapshotResponse } from '../../src/proto/generated/etcdserverpb.js';
import { DatabaseSnapshot } from '../../src/server/index.js';
import { Backend, BUCKET_NAMES } from '../../src/storage/backend/index.js';
import { freeSpaceFor } from '../../src/storage/space-budget.js';
import type { StreamCall, StreamMethod, StreamReceiver } from '../../src/transport/index.js';
import { checkPages } from '../storage/bolt/page-census.js';
import { type Content, lookUp, numberedPairs, readContent } from '../storage/bolt/support.js';
import { temporaryDirectory } from '../support/directories.js';
import { ManualClock } from '../support/manual-clock.js';
import { until } from '../support/wait.js';

const VERSION = '3.7.0';
const BLOB_BYTES = 32_768;
const INTERNAL = 13;

/** The transport's end of one call: takes messages until it is full, and remembers them. */
class RecordedCall extends EventEmitter implements StreamCall {
  readonly messages: SnapshotResponse[] = [];
  /** Messages taken before a write answers that there is no more space. */
  capacity = Number.POSITIVE_INFINITY;
  error: RpcError | null | undefined;
  readonly receiver: StreamReceiver;

  constructor(backend: Backend, method = methodOf(backend)) {
    super();
    this.receiver = method.open(this);
  }

  metadata(): undefined {}

  write(message: Buffer): boolean {
    assert.equal(this.error, undefined, 'written after the end');
    assert.ok(this.capacity > 0, 'written without space');
    this.messages.push(SnapshotResponse.decode(message));
    this.capacity--;
    if (this.capacity === 0) setImmediate(() => this.emit('full'));
    return this.capacity > 0;
  }

  setPaused(): void {}

  end(error: RpcError | null): void {
    this.error = error;
    this.emit('ended');
    this.receiver.closed();
  }

  /** Sends the request and waits for the end of the stream. */
  async ask(request: Buffer = SnapshotRequest.encode({})): Promise<void> {
    const ended = once(this, 'ended');
    this.receiver.message(request);
    this.receiver.halfClosed();
    await ended;
  }

  /** Makes space for more messages. */
  drain(capacity: number): void {
    this.capacity = capacity;
    this.receiver.drained();
  }

  get file(): Buffer {
    return Buffer.concat(this.messages.slice(0, -1).map(({ blob }) => blob));
  }
}

function methodOf(backend: Backend, clock: Clock = systemClock): StreamMethod {
  return snapshotMethod({ backend, cluster: { storageVersion: VERSION } }, clock);
}

async function openBackend(test: TestContext, pairs: [Buffer, Buffer][] = []): Promise<Backend> {
  const backend = await Backend.open(
    { path: join(temporaryDirectory(test), 'backend') },
    { clock: systemClock, logger: silentLogger },
  );
  test.after(() => backend.close());
  for (const [key, value] of pairs) backend.put('key', key, value);
  backend.closeEntry(7, 3);
  return backend;
}

/** Which calls this member has ended. */
function endedOf(calls: readonly RecordedCall[]): number[] {
  return calls.flatMap(({ error }, index) => (error === undefined ? [] : [index]));
}

/** A turn of the event loop, and a few more: enough for whatever was about to happen. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setTimeout(resolve, 1));
}

describe('Maintenance.Snapshot', () => {
  it('sends the database in blobs, counts down, and ends with the SHA-256', async (test) => {
    const pairs = numberedPairs(3000, 500);
    const call = new RecordedCall(await openBackend(test, pairs));
    await call.ask();
    assert.equal(call.error, null);
    const { file, messages } = call;
    let remaining = file.length;
    for (const [position, { blob, remainingBytes, header, version }] of messages.entries()) {
      if (position < messages.length - 2) assert.equal(blob.length, BLOB_BYTES);
      if (position < messages.length - 1) remaining -= blob.length;
      assert.deepEqual([remainingBytes, header, version], [remaining, undefined, VERSION]);
    }
    assert.equal(remaining, 0);
    assert.equal(file.length % 512, 0);
    const digest = createHash('sha256').update(file).digest();
    assert.deepEqual(messages.at(-1)?.blob, digest);
    checkPages(file);
    const content = await readContent(file);
    assert.deepEqual([...content.keys()], BUCKET_NAMES);
    assert.deepEqual(content.get('key'), pairs);
    assert.equal(lookUp(content, 'meta', 'consistent_index')?.toString('hex'), '0000000000000007');
    assert.equal(lookUp(content, 'meta', 'term')?.toString('hex'), '0000000000000003');
  });

  it('sends the database of a new member too', async (test) => {
    const call = new RecordedCall(await openBackend(test));
    await call.ask();
    assert.equal(call.messages.length, 3);
    assert.deepEqual((await readContent(call.file)).get('key'), []);
  });

  it('waits for a client that reads slowly', async (test) => {
    const call = new RecordedCall(await openBackend(test, numberedPairs(3000, 500)));
    call.capacity = 1;
    const ended = call.ask();
    for (const taken of [1, 2, 3, 4, 5]) {
      await once(call, 'full');
      await turns();
      assert.equal(call.messages.length, taken);
      call.drain(taken < 5 ? 1 : Number.POSITIVE_INFINITY);
    }
    await ended;
    assert.equal(call.error, null);
    checkPages(call.file);
  });

  it('shows the moment of the request, whatever is written afterwards', async (test) => {
    const pairs = numberedPairs(2000, 300);
    const backend = await openBackend(test, pairs.slice(0, 1000));
    const call = new RecordedCall(backend);
    call.capacity = 1;
    const ended = call.ask();
    for (const [key, value] of pairs.slice(1000)) backend.put('key', key, value);
    backend.closeEntry(8, 3);
    await once(call, 'full');
    backend.delete('key', pairs[5]?.[0] ?? Buffer.alloc(0));
    backend.closeEntry(9, 3);
    await backend.flush();
    call.drain(Number.POSITIVE_INFINITY);
    await ended;
    const content: Content = await readContent(call.file);
    const index = lookUp(content, 'meta', 'consistent_index')?.readUInt32BE(4);
    // What was put in the same turn may be in it or not, but with the index that belongs to it.
    assert.deepEqual(content.get('key'), index === 7 ? pairs.slice(0, 1000) : pairs);
    assert.ok(index === 7 || index === 8);
  });

  it('stops when the client goes away, and lets go of the state', async (test) => {
    const backend = await openBackend(test, numberedPairs(3000, 500));
    for (const capacity of [1, 2, 9]) {
      const call = new RecordedCall(backend);
      call.capacity = capacity;
      call.receiver.message(SnapshotRequest.encode({}));
      await once(call, 'full');
      call.receiver.closed();
      await turns();
      assert.equal(call.messages.length, capacity);
      assert.equal(call.error, undefined);
    }
    const early = new RecordedCall(backend);
    early.receiver.message(SnapshotRequest.encode({}));
    early.receiver.closed();
    await turns();
    assert.deepEqual([early.messages.length, early.error], [0, undefined]);
  });

  it('is open for four at a time; whoever waits gets the place of one that does not read', async (test) => {
    const backend = await openBackend(test, numberedPairs(3000, 500));
    const clock = new ManualClock();
    const method = methodOf(backend, clock);
    const calls = Array.from({ length: 21 }, () => new RecordedCall(backend, method));
    for (const call of calls) {
      call.capacity = 1;
      call.receiver.message(SnapshotRequest.encode({}));
    }
    const [, second, , , fifth, sixth] = calls;
    await Promise.all(calls.slice(0, 4).map((call) => once(call, 'full')));
    await turns();
    assert.equal(backend.openViewCount, 4);
    assert.equal(calls.at(-1)?.error?.message, 'etcdserver: too many requests');
    assert.equal(fifth?.messages.length, 0);

    fifth?.receiver.closed();
    clock.advance(9000);
    assert.deepEqual(endedOf(calls), [20]);
    second?.drain(1);
    await turns();
    const next = once(sixth as RecordedCall, 'full');
    clock.advance(1000);
    // The fifth went by itself, and the second has read.
    assert.deepEqual(endedOf(calls), [0, 2, 3, 20]);
    await next;
    for (const call of calls) call.receiver.closed();
  });

  it('waits for a client that has stopped reading only while the disk has space', async (test) => {
    const backend = await openBackend(test, numberedPairs(3000, 500));
    const clock = new ManualClock();
    const capacity = { freeBytes: 1e9, sizeBytes: 1e10 };
    backend.space.freeSpaceFor = async (work) => freeSpaceFor(work, capacity);
    const call = new RecordedCall(backend, methodOf(backend, clock));
    call.capacity = 1;
    call.receiver.message(SnapshotRequest.encode({}));
    await once(call, 'full');
    clock.advance(600_000);
    await turns();
    assert.equal(backend.openViewCount, 1);
    capacity.freeBytes = 100e6;
    clock.advance(1000);
    await until(() => backend.openViewCount === 0);
    assert.deepEqual(endedOf([call]), [0]);
  });

  it('keeps only the tables that it has yet to send', async (test) => {
    const backend = await openBackend(test);
    const pairs = numberedPairs(400, 100_000);
    for (const [index, [key, value]] of pairs.entries()) {
      backend.put('key', key, value);
      backend.closeEntry(8 + index, 3);
      if (index % 50 === 49) await backend.space.writeTables();
    }
    const linkCount = (): number =>
      readdirSync(backend.path, { recursive: true }).filter((name) =>
        /frozen-.*ldb$/.test(`${name}`),
      ).length;
    const areKept = (): boolean[] =>
      [0, 399].map((index) => backend.isKept(pairs[index]?.[0] ?? assert.fail()));
    const call = new RecordedCall(backend);
    call.capacity = 1;
    const ended = call.ask();
    await once(call, 'full');
    const firstCount = linkCount();
    assert.deepEqual(areKept(), [true, true]);
    call.drain(900);
    await once(call, 'full');
    assert.ok(linkCount() <= firstCount / 2, `${linkCount()} of ${firstCount} links are left`);
    assert.deepEqual(areKept(), [false, true]);
    await backend.space.defragment(systemClock);
    call.drain(Number.POSITIVE_INFINITY);
    await ended;
    assert.deepEqual((await readContent(call.file)).get('key'), pairs);
    assert.equal(linkCount(), 0);
  });

  it('does not take the tables that it has given back for damage', async (test) => {
    const backend = await openBackend(test);
    for (const [index, [key, value]] of numberedPairs(4, 1_000_000).entries()) {
      backend.put('key', key, value);
      backend.closeEntry(8 + index, 3);
      await backend.space.writeTables();
    }
    const database = await DatabaseSnapshot.open(backend);
    test.after(() => database.close());
    for await (const _ of database.lastBlocks());
    await assert.rejects(async () => {
      for await (const _ of database.blocks());
    }, /released tables are not read/);
    await backend.flush();
  });

  it('gives back the space that its member needs, also before the first message', async (test) => {
    const backend = await openBackend(test, numberedPairs(3000, 500));
    const clock = new ManualClock();
    const call = new RecordedCall(backend, methodOf(backend, clock));
    const freeze = backend.freeze.bind(backend);
    test.mock.method(backend, 'freeze', async () => {
      const state = await freeze();
      backend.space.isNeededBack = true;
      clock.advance(100);
      assert.notEqual(call.error, undefined);
      return state;
    });
    await call.ask();
    assert.match(`${call.error?.message}`, /keeps disk space/);
    await until(() => backend.openViewCount === 0);
    assert.deepEqual(call.messages, []);
  });

  it('ends with an error if the store is closed meanwhile', async (test) => {
    const backend = await openBackend(test, numberedPairs(3000, 500));
    const call = new RecordedCall(backend);
    call.capacity = 1;
    const ended = call.ask();
    await once(call, 'full');
    await backend.close();
    call.drain(Number.POSITIVE_INFINITY);
    await ended;
    assert.ok(call.error instanceof Error);

    const late = new RecordedCall(backend);
    await late.ask();
    assert.ok(late.error instanceof Error);
    assert.equal(late.messages.length, 0);
  });

  it('refuses bytes that are no request', async (test) => {
    const call = new RecordedCall(await openBackend(test));
    await call.ask(Buffer.from([0xff]));
    assert.equal(call.error?.code, INTERNAL);
    assert.match(call.error?.message ?? '', /^grpc: failed to unmarshal the received message/);
  });
});
