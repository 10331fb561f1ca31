import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KeepAliveCall } from '../../src/api/lease/lease-keep-alive.js';
import { ResponseHeaders } from '../../src/api/response-header.js';
import { EtcdError } from '../../src/base/errors.js';
import { Semaphore } from '../../src/base/semaphore.js';
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import { bytesOf } from '../../src/transport/index.js';

async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
}

const idsUpTo = (length: number): bigint[] =>
  Array.from({ length }, (_, index) => BigInt(index + 1));

/** A lease that the caller may not renew. */
const FORBIDDEN = 999n;

/** A stream on a member that answers at once (`isLeader`), or when the test lets it. */
function createStream(isLeader: boolean, slots = new Semaphore(2000)) {
  const store = { revision: 1 };
  const written: [bigint, number, number][] = [];
  const state = { ended: undefined as string | undefined, hasCapacity: true, isPaused: false };
  const waiting = new Map<bigint, { answer(ttl: number): void; fail(error: Error): void }>();
  const begun: bigint[] = [];
  const callers: { isGone: boolean }[] = [];
  const flood = { isOn: false, counted: [] as bigint[], delayed: [] as (() => void)[] };
  const call = new KeepAliveCall(
    {
      slots,
      store,
      flood: {
        count: (id) => {
          flood.counted.push(id);
          return flood.isOn;
        },
        afterDelay: (action) => void flood.delayed.push(action),
      },
      check: (id) => {
        if (id === FORBIDDEN) throw new EtcdError('PermissionDenied');
      },
      headers: new ResponseHeaders({ clusterId: 1n, memberId: 2n, term: 3 }),
      renewals: {
        renewNow: (id) => (isLeader ? Number(id) : undefined),
        renew: (id, caller) => {
          begun.push(id);
          if (caller !== undefined) callers.push(caller);
          return new Promise((resolve, reject) => {
            waiting.set(id, { answer: resolve, fail: reject });
          });
        },
      },
    },
    {
      metadata: () => undefined,
      write: (message) => {
        const { header, id, ttl } = LeaseKeepAliveResponse.decode(bytesOf(message));
        written.push([id, ttl, header?.revision ?? 0]);
        return state.hasCapacity;
      },
      setPaused: (isPaused) => {
        state.isPaused = isPaused;
      },
      end: (error) => {
        state.ended = error === null ? 'OK' : error.message;
        call.closed();
      },
    },
  );
  const ask = (...ids: bigint[]): void => {
    for (const id of ids) call.message(Buffer.from(LeaseKeepAliveRequest.encode({ id })));
  };
  return { call, store, flood, written, state, waiting, begun, callers, ask };
}

describe('A stream of keep-alives', () => {
  it('during a flood, answers a single one after a delay, also if the client has ended its side', () => {
    const { call, flood, written, state, ask } = createStream(true);
    flood.isOn = true;
    ask(5n);
    call.halfClosed();
    assert.deepEqual([written, state.ended], [[], undefined]);
    flood.delayed.shift()?.();
    assert.deepEqual([written, state.ended], [[[5n, 5, 1]], 'OK']);
  });

  it('during a flood, refuses a forbidden one before it is counted', () => {
    const { flood, state, ask } = createStream(true);
    flood.isOn = true;
    ask(FORBIDDEN);
    assert.deepEqual(
      [state.ended, flood.counted, flood.delayed],
      ['etcdserver: permission denied', [], []],
    );
  });

  it('during a flood, delays only the last of many, and needs one timer for that', () => {
    const { flood, written, ask } = createStream(true);
    flood.isOn = true;
    ask(1n, 2n, 3n, 4n, 5n);
    const answered = (): bigint[] => written.map(([id]) => id);
    assert.deepEqual([answered(), flood.delayed.length], [[1n, 2n, 3n, 4n], 1]);
    flood.delayed.shift()?.();
    assert.deepEqual(answered(), [1n, 2n, 3n, 4n, 5n]);
  });

  it('is answered within the call where this member decides', () => {
    const { call, written, state, ask } = createStream(true);
    ask(5n, 6n);
    assert.deepEqual(written, [
      [5n, 5, 1],
      [6n, 6, 1],
    ]);
    call.halfClosed();
    assert.equal(state.ended, 'OK');
  });

  it('is answered in order, with the revision of before the renewal', async () => {
    const { call, store, written, state, waiting, ask } = createStream(false);
    ask(5n, 6n);
    call.halfClosed();
    store.revision = 9;
    waiting.get(6n)?.answer(60);
    await settle();
    assert.deepEqual(written, []);
    waiting.get(5n)?.answer(50);
    await settle();
    assert.deepEqual(written, [
      [5n, 50, 1],
      [6n, 60, 1],
    ]);
    assert.equal(state.ended, 'OK');
  });

  it('ends with a lease that is not the caller’s, after the answers before it', async () => {
    const { written, state, waiting, ask } = createStream(false);
    ask(5n, FORBIDDEN, 6n);
    waiting.get(5n)?.answer(50);
    await settle();
    assert.deepEqual(written, [[5n, 50, 1]]);
    assert.equal(state.ended, 'etcdserver: permission denied');
  });

  it('begins each renewal without waiting for those before it', () => {
    const { begun, ask } = createStream(false);
    const ids = Array.from({ length: 900 }, (_, index) => BigInt(index + 1));
    ask(...ids);
    assert.deepEqual(begun, ids);
  });

  it('gives back the memory of finished renewals, although the client is gone', async () => {
    const slots = new Semaphore(100);
    const [first, second] = [createStream(false, slots), createStream(false, slots)];
    const ids = Array.from({ length: 100 }, (_, index) => BigInt(index + 1));
    first.ask(...ids);
    first.call.closed();
    for (const { fail } of first.waiting.values()) fail(new EtcdError('Canceled'));
    await settle();
    second.ask(...ids);
    assert.deepEqual([first.begun.length, second.begun.length], [50, 50]);
  });

  it('goes on with one at a time, as in etcd, if other streams have taken the memory', async () => {
    const { begun, waiting, written, ask } = createStream(false, new Semaphore(0));
    const ids = Array.from({ length: 100 }, (_, index) => BigInt(index + 1));
    ask(...ids);
    assert.equal(begun.length, 1);
    for (const id of ids) {
      await settle();
      waiting.get(id)?.answer(Number(id));
    }
    await settle();
    assert.deepEqual(
      written.map(([id]) => id),
      ids,
    );
  });

  it('is paused while it has its share in progress, and leaves space for others', async () => {
    const slots = new Semaphore(100);
    const [flood, other] = [createStream(false, slots), createStream(false, slots)];
    flood.ask(...idsUpTo(51));
    other.ask(...idsUpTo(20));
    assert.deepEqual([flood.begun.length, flood.state.isPaused], [50, true]);
    assert.deepEqual([other.begun.length, other.state.isPaused], [20, false]);
    for (const { answer } of flood.waiting.values()) answer(60);
    await settle();
    assert.deepEqual([flood.begun.length, flood.state.isPaused], [51, false]);
  });

  it('gets the same share as another busy one, although that came first', async () => {
    const slots = new Semaphore(90);
    const streams = [createStream(false, slots), createStream(false, slots)];
    for (const { ask } of streams) ask(...idsUpTo(500));
    for (const id of idsUpTo(100)) {
      for (const { waiting } of streams) waiting.get(id)?.answer(60);
      await settle();
    }
    for (const { begun, written } of streams) {
      assert.ok(Math.abs(begun.length - written.length - 30) <= 1);
    }
  });

  it('counts answers that wait behind an earlier renewal as part of its share', async () => {
    const { begun, waiting, ask } = createStream(false, new Semaphore(100));
    ask(...idsUpTo(500));
    for (const id of idsUpTo(50).slice(1)) waiting.get(id)?.answer(60);
    await settle();
    assert.equal(begun.length, 50);
  });

  it('keeps no slot and begins nothing while its client does not read', async () => {
    const slots = new Semaphore(100);
    const { begun, state, waiting, ask } = createStream(false, slots);
    ask(...idsUpTo(500));
    state.hasCapacity = false;
    for (const { answer } of waiting.values()) answer(60);
    await settle();
    assert.deepEqual([begun.length, slots.freeCount, state.isPaused], [50, 100, true]);
  });

  it('gives back each slot once when a renewal fails among finished and unfinished ones', async () => {
    const slots = new Semaphore(100);
    const { waiting, ask } = createStream(false, slots);
    ask(1n, 2n, 3n);
    waiting.get(2n)?.answer(60);
    waiting.get(1n)?.fail(new EtcdError('NoLeader'));
    await settle();
    assert.equal(slots.freeCount, 99);
    waiting.get(3n)?.fail(new EtcdError('Canceled'));
    await settle();
    assert.equal(slots.freeCount, 100);
  });

  it('waits for a client that reads slowly', () => {
    const { call, state, written, ask } = createStream(true);
    state.hasCapacity = false;
    ask(1n, 2n, 3n);
    assert.equal(written.length, 1);
    call.drained();
    assert.equal(written.length, 2);
    state.hasCapacity = true;
    call.drained();
    assert.equal(written.length, 3);
  });

  it('ends with a failure, after the answers before it', async () => {
    const { written, state, waiting, ask } = createStream(false);
    ask(1n, 2n, 3n);
    waiting.get(2n)?.fail(new EtcdError('NoLeader'));
    await settle();
    assert.equal(state.ended, undefined);
    waiting.get(1n)?.answer(10);
    await settle();
    assert.deepEqual(written, [[1n, 10, 1]]);
    assert.equal(state.ended, 'etcdserver: no leader');
  });

  it('lets go of what is under way when the client is gone', async () => {
    const { call, callers, waiting, written, ask } = createStream(false);
    ask(1n);
    call.closed();
    assert.deepEqual(
      callers.map(({ isGone }) => isGone),
      [true],
    );
    waiting.get(1n)?.answer(10);
    await settle();
    assert.deepEqual(written, []);
  });

  it('ends if requests come without end although it is paused', () => {
    const { state, ask } = createStream(false);
    for (let id = 1001n; id <= 103_001n; id++) ask(id);
    assert.equal(state.ended, 'etcdserver: too many requests');
  });
});
