import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ResponseHeaders } from '../../src/api/response-header.js';
import { EventRun } from '../../src/api/watch/event-run.js';
import { WatchMessage } from '../../src/api/watch/watch-message.js';
import { EventBatcher, WatchOutbox } from '../../src/api/watch/watch-outbox.js';
import { encodeWatchResponse } from '../../src/api/watch/watch-responses.js';
import { systemClock } from '../../src/base/clock.js';
import { takeViolation } from '../../src/base/invariant.js';
import { WatchResponse } from '../../src/proto/generated/etcdserverpb.js';
import { Event } from '../../src/proto/generated/mvccpb.js';
import { bytesOf, type Message } from '../../src/transport/index.js';
import fc from '../support/fast-check.js';

const headers = new ResponseHeaders({ clusterId: 11n, memberId: 2n ** 63n, term: 3 });
const FRAGMENT_LIMIT_BYTES = 1000;

function eventOf(key: string, valueBytes = 0): Buffer {
  return Event.encode({ kv: { key: Buffer.from(key), value: Buffer.alloc(valueBytes, 'v') } });
}

const microtasks = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A stream that keeps what it is given, whole. */
function createStream(turn = new EventBatcher(systemClock)) {
  const written: Buffer[] = [];
  const client = { hasCapacity: true, isBroken: false };
  const ended: bigint[] = [];
  const write = (message: Message): boolean => {
    if (client.isBroken) {
      client.isBroken = false;
      throw new Error('no memory');
    }
    written.push(bytesOf(message));
    return client.hasCapacity;
  };
  const outbox = new WatchOutbox(
    { fragmentLimitBytes: FRAGMENT_LIMIT_BYTES },
    { headers, turn, write, failed: (id) => void ended.push(id) },
  );
  const add = (id: bigint, revision: number, ...events: Buffer[]): boolean =>
    outbox.add(id, revision, events, Buffer.concat(events).length, false);
  const lines = (): string[] =>
    written.splice(0).map((bytes) => {
      const { header, watchId, events, fragment } = WatchResponse.decode(bytes);
      const keys = events.map(({ kv }) => String(kv?.key)).join(' ');
      return `${watchId} at ${header?.revision}: ${keys}${fragment ? ' ...' : ''}`;
    });
  return { outbox, client, written, ended, add, lines };
}

describe('The events of a stream', () => {
  it('leave at the end of the turn, in one response for each watcher', async () => {
    const { add, lines } = createStream();
    assert.ok(add(0n, 5, eventOf('a')));
    assert.ok(add(7n, 5, eventOf('a')));
    assert.ok(add(0n, 6, eventOf('b'), eventOf('c')));
    assert.deepEqual(lines(), []);
    await microtasks();
    assert.deepEqual(lines(), ['0 at 6: a b c', '7 at 5: a']);
    add(0n, 7, eventOf('d'));
    await microtasks();
    assert.deepEqual(lines(), ['0 at 7: d']);
  });

  it('go to the right watcher, even if two ids round to the same number', async () => {
    const { outbox, add, lines } = createStream();
    const ids = [2n ** 53n, 2n ** 63n - 2n, -(2n ** 53n)].flatMap((id) => [id - 1n, id, id + 1n]);
    for (const id of ids) add(id, 5, eventOf(`${id}`));
    outbox.forget(2n ** 53n);
    await microtasks();
    assert.deepEqual(
      lines(),
      ids.filter((id) => id !== 2n ** 53n).map((id) => `${id} at 5: ${id}`),
    );
  });

  it('are sent before whatever else the stream has to say, when it asks for that', async () => {
    const { outbox, add, lines } = createStream();
    add(1n, 5, eventOf('a'));
    outbox.deliver();
    assert.deepEqual(lines(), ['1 at 5: a']);
    await microtasks();
    assert.deepEqual(lines(), [], 'and not again');
  });

  it('of a watcher that is cancelled are dropped', async () => {
    const { outbox, add, lines } = createStream();
    add(1n, 5, eventOf('a'));
    add(2n, 5, eventOf('a'));
    outbox.forget(1n);
    add(1n, 6, eventOf('b'));
    await microtasks();
    assert.deepEqual(lines(), ['2 at 5: a', '1 at 6: b']);
  });

  it('stop when the client does not read, and go on when it has', async () => {
    const { outbox, client, add, lines } = createStream();
    client.hasCapacity = false;
    assert.ok(add(1n, 5, eventOf('a')), 'nothing was written so far');
    await microtasks();
    assert.ok(!add(1n, 6, eventOf('b')), 'taken, but the last one');
    await microtasks();
    assert.deepEqual(lines(), ['1 at 5: a', '1 at 6: b']);
    client.hasCapacity = true;
    outbox.drained();
    assert.ok(add(1n, 7, eventOf('c')));
  });

  it('do not wait for the end of the turn if they are many', () => {
    const { client, add, lines } = createStream();
    const large = eventOf('a', 100_000);
    assert.ok(add(1n, 5, large));
    assert.ok(add(2n, 5, large));
    client.hasCapacity = false;
    assert.ok(!add(1n, 6, large), 'what came before is written, and shows that there is no space');
    assert.deepEqual(lines(), ['1 at 5: a', '2 at 5: a']);
    assert.ok(!add(3n, 6, eventOf('b', 400_000)));
    assert.deepEqual(lines(), ['1 at 6: a', '3 at 6: b']);
  });

  it('that cannot be sent end their watcher, and the others get theirs', async () => {
    const { client, ended, add, lines } = createStream();
    client.isBroken = true;
    for (const id of [1n, 2n, 3n]) add(id, 5, eventOf('a'));
    await microtasks();
    assert.deepEqual([ended, lines()], [[1n], ['2 at 5: a', '3 at 5: a']]);
    add(3n, 6, eventOf('b'));
    await microtasks();
    assert.deepEqual(lines(), ['3 at 6: b']);
  });

  it('do not follow the end of a watcher whose earlier events could not be sent', async () => {
    const { client, ended, add, lines } = createStream();
    add(1n, 5, eventOf('a', 200_000));
    client.isBroken = true;
    add(1n, 6, eventOf('b', 200_000));
    await microtasks();
    assert.deepEqual([ended, lines()], [[1n], []]);
  });

  it('cannot be added while others are written, which would change their order', () => {
    const events = [eventOf('a')];
    const write = (): boolean => outbox.add(1n, 6, events, 1, false);
    const outbox: WatchOutbox = new WatchOutbox(
      { fragmentLimitBytes: FRAGMENT_LIMIT_BYTES },
      { headers, turn: new EventBatcher(systemClock), write, failed() {} },
    );
    outbox.add(1n, 5, events, 1, false);
    outbox.deliver();
    assert.match(String(takeViolation()), /a write does not call its outbox/);
  });

  it('come in fragments for who asked for that', async () => {
    const { outbox, lines } = createStream();
    const events = ['a', 'b', 'c'].map((key) => eventOf(key, 400));
    outbox.add(1n, 5, events, Buffer.concat(events).length, true);
    await microtasks();
    assert.deepEqual(lines(), ['1 at 5: a b ...', '1 at 5: c']);
  });

  it('are one block for all watchers that see the same', async () => {
    const turn = new EventBatcher(systemClock);
    const [a, b, c] = ['a', 'b', 'c'].map((key) => eventOf(key)) as [Buffer, Buffer, Buffer];
    const run = turn.root.append(a).append(b);
    assert.equal(turn.root.append(a).append(b), run);
    assert.notEqual(turn.root.append(c), run);
    assert.equal(turn.root.append(a).append(b).block, run.block);
    turn.add({ turnEnds: () => 0 });
    await microtasks();
    assert.notEqual(turn.root.append(a).append(b), run, 'the next turn keeps nothing of it');
  });
});

describe('Very many watchers', () => {
  it('get an event in several turns, and what happens meanwhile in its order', async () => {
    const turn = new EventBatcher(systemClock);
    const streams = Array.from({ length: 5 }, () => createStream(turn));
    const ids = Array.from({ length: 3000 }, (_, index) => BigInt(index));
    const writeToAll = (revision: number): void => {
      const event = eventOf(`r${revision}`);
      for (const { add } of streams) for (const id of ids) add(id, revision, event);
    };
    writeToAll(5);
    await Promise.resolve();
    const counts = streams.map(({ written }) => written.length);
    assert.deepEqual(counts, [3000, 3000, 0, 0, 0], 'the others let this one through');
    writeToAll(6);
    for (let turns = 0; turns < 5; turns++) await microtasks();
    for (const [index, { lines }] of streams.entries()) {
      const ofLastWatcher = lines().filter((line) => line.startsWith('2999 '));
      const parts = ['2999 at 5: r5', '2999 at 6: r6'];
      assert.deepEqual(ofLastWatcher, index < 2 ? parts : ['2999 at 6: r5 r6']);
    }
  });
});

describe('A response that is put together while it is sent', () => {
  const events = fc.array(fc.nat(300).map((valueBytes) => eventOf('key', valueBytes)));
  const id = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  const shared = EventRun.empty();

  it('is, byte for byte, the one that is encoded in one go', async () => {
    await fc.assert(
      fc.property(id, fc.integer({ min: 1 }), events, async (watchId, revision, list) => {
        const { add, written } = createStream();
        for (const event of list) add(watchId, revision, event);
        await microtasks();
        const whole = encodeWatchResponse(headers, { watchId, revision, events: list });
        assert.deepEqual(written, list.length === 0 ? [] : [whole]);
      }),
    );
  });

  it('is that also if the events are too large to be one block', () => {
    const { outbox, written, add } = createStream();
    const list = ['a', 'b', 'c'].map((key) => eventOf(key, 3 << 20));
    add(7n, 5, eventOf('before'));
    add(7n, 6, ...list);
    const whole = encodeWatchResponse(headers, { watchId: 7n, revision: 6, events: list });
    assert.equal(written.length, 2);
    assert.ok(written[1]?.equals(whole));
    outbox.add(7n, 6, list, Buffer.concat(list).length, true);
    const pieces = written.slice(2).map((bytes) => WatchResponse.decode(bytes));
    assert.deepEqual(
      pieces.map(({ events: [event], fragment }) => [event?.kv?.key.toString(), fragment]),
      [
        ['a', true],
        ['b', true],
        ['c', false],
      ],
    );
  });

  it('is the same in whatever pieces it is read', async () => {
    await fc.assert(
      fc.property(
        events,
        fc.iterator(fc.integer({ min: 1, max: 90 }), { minLength: Infinity }),
        (list, pieces) => {
          const run = list.reduce((before: EventRun, event) => before.append(event), shared);
          const { block } = run;
          const create = () => new WatchMessage(headers.field(9), Buffer.from([0x10, 1]), block);
          const message = create();
          const bytes = Buffer.alloc(message.length);
          for (let at = 0; at < bytes.length;) {
            const count = Math.min(pieces.next().value ?? assert.fail(), bytes.length - at);
            message.read(bytes, at, count);
            at += count;
          }
          assert.deepEqual(bytes, bytesOf(create()));
          assert.deepEqual(run.events, list);
        },
      ),
    );
  });
});
