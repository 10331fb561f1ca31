import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { type Random, seededRandom } from '../../src/base/random.js';
import type { MvccStore, WatchRequest, WatchSink, WatchStream } from '../../src/mvcc/index.js';
import { Event } from '../../src/proto/generated/mvccpb.js';
import fc from '../support/fast-check.js';
import { sized } from '../support/size.js';
import { turns, until } from '../support/wait.js';
import { MemoryStore } from './memory-store.js';
import { Model, type ModelOperation } from './model.js';
import { finish, openStore, watchRequest } from './support.js';

const KEYS = ['a', 'b', 'ba', 'c', 'd'];
const randomKey = (random: Random): string => KEYS[random.below(KEYS.length)] ?? 'a';

/** A change as a watcher sees it. */
interface SeenEvent {
  revision: number;
  text: string;
}

/** One watch and what it was sent. */
class Watched {
  readonly request: WatchRequest;
  /** The smallest revision it must hear of. */
  readonly from: number;
  readonly seen: SeenEvent[] = [];
  /** Revisions that were compacted at before it had heard of them. */
  readonly lateFor = new Set<number>();
  compactedAt: number | undefined;
  isCancelled = false;

  constructor(request: WatchRequest, from: number) {
    this.request = request;
    this.from = from;
  }
}

/** A stream whose sink is full now and then, and drains at random. */
class SlowStream implements WatchSink {
  readonly stream: WatchStream;
  readonly watched = new Map<bigint, Watched>();
  isFull = false;
  /** Since it is full: the newest revision then, and the watches that were sent events. */
  private fullAt = 0;
  private readonly sentWhileFull = new Set<bigint>();
  private readonly store: MvccStore;
  private readonly random: Random;
  private readonly model: Model;

  constructor(store: MvccStore, random: Random, model: Model) {
    this.store = store;
    this.random = random;
    this.model = model;
    this.stream = store.openWatchStream(this);
  }

  create(): void {
    const { random, store } = this;
    const request = watchRequest(randomKey(random), {
      end: ['', '\0', randomKey(random)][random.below(3)] ?? '',
      startRevision: [0, 1 + random.below(store.revision), store.revision + random.below(4)][
        random.below(3)
      ] as number,
      noPut: random.below(5) === 0,
      noDelete: random.below(5) === 0,
      prevKv: random.below(2) === 0,
    });
    const { watchId, revision, cancelReason } = this.stream.create(request);
    assert.equal(revision, store.revision);
    if (cancelReason !== '') return;
    const from = request.startRevision > 0 ? request.startRevision : revision + 1;
    const watched = new Watched(request, from);
    watched.lateFor.add(this.model.compacted);
    this.watched.set(watchId, watched);
  }

  /** To be called when the store is compacted. */
  compacting(revision: number): void {
    for (const { seen, lateFor } of this.watched.values()) {
      if ((seen.at(-1)?.revision ?? 0) < revision) lateFor.add(revision);
    }
  }

  cancel(): void {
    const [id] = [...this.watched.keys()].slice(this.random.below(this.watched.size + 1));
    if (id === undefined) return;
    const watched = this.watched.get(id);
    assert.ok(this.stream.cancel(id));
    if (watched !== undefined) watched.isCancelled = true;
    this.watched.delete(id);
  }

  drain(): void {
    if (!this.isFull) return;
    this.isFull = false;
    this.sentWhileFull.clear();
    this.stream.resume();
  }

  events(watchId: bigint, revision: number, events: readonly Buffer[]): boolean {
    assert.ok(!this.sentWhileFull.has(watchId), 'a full stream gets one last response per watch');
    const watched = this.watched.get(watchId);
    assert.ok(watched !== undefined && watched.compactedAt === undefined);
    assert.equal(revision, this.model.revision, 'the header has the revision of now');
    const before = watched.seen.at(-1)?.revision ?? 0;
    for (const bytes of events) {
      const event = this.decode(bytes, watched);
      assert.ok(event.revision > before, 'no revision is split over responses');
      assert.ok(!this.isFull || event.revision <= this.fullAt, 'a full stream gets nothing new');
      watched.seen.push(event);
    }
    if (!this.isFull) this.fullAt = revision;
    this.isFull ||= this.random.below(3) === 0;
    if (this.isFull) this.sentWhileFull.add(watchId);
    return !this.isFull;
  }

  private decode(bytes: Buffer, watched: Watched): SeenEvent {
    const { type, kv, prevKv } = Event.decode(bytes);
    const revision = kv?.modRevision ?? 0;
    const key = kv?.key.toString('latin1') ?? '';
    this.checkPrevious(
      watched,
      revision,
      key,
      prevKv,
      type === 0 && kv?.createRevision === revision,
    );
    return { revision, text: `${type === 1 ? 'DELETE' : 'PUT'} ${key}=${kv?.value}` };
  }

  private checkPrevious(
    watched: Watched,
    revision: number,
    key: string,
    previous: { value: Buffer; modRevision: number } | undefined,
    isCreated: boolean,
  ): void {
    const before = this.model.stateAt(revision - 1).get(key);
    const isCompacted = revision - 1 < this.model.compacted;
    if (!watched.request.prevKv || isCreated || isCompacted || before === undefined) {
      assert.equal(previous, undefined);
      return;
    }
    assert.equal(previous?.value.toString('latin1'), before.value);
    assert.equal(previous?.modRevision, before.modRevision);
  }

  progress(): void {
    assert.fail('nobody asked');
  }

  failed(): void {
    assert.fail('the store can be read');
  }

  compacted(watchId: bigint, compactRevision: number): void {
    const watched = this.watched.get(watchId);
    assert.ok(watched !== undefined && watched.compactedAt === undefined);
    assert.equal(compactRevision, this.model.compacted);
    watched.compactedAt = compactRevision;
  }
}

function randomOperations(random: Random): ModelOperation[] {
  return Array.from({ length: 1 + random.below(3) }, () =>
    random.below(4) > 0
      ? { kind: 'put', key: randomKey(random), value: `v${random.below(1000)}`, lease: 0n }
      : { kind: 'delete', start: randomKey(random), end: ['', '\0', 'c'][random.below(3)] ?? '' },
  );
}

/** What the watch should have seen if nothing was compacted. */
function expectedEvents(model: Model, watched: Watched): SeenEvent[] {
  const { start, end, noPut, noDelete } = watched.request;
  return model.changes
    .filter((change) => change.main >= watched.from && model.inRange(change.key, start, end))
    .filter((change) => (change.value === undefined ? !noDelete : !noPut))
    .map(({ main, key, value }) => ({
      revision: main,
      text: value === undefined ? `DELETE ${key}=` : `PUT ${key}=${value}`,
    }));
}

test('every watcher gets exactly the events it asked for, in order, however slow it is', async () => {
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.integer({ min: 10, max: 120 }),
      fc.constantFrom(300, 3000, 1 << 20),
      fc.constantFrom(4, 100_000),
      async (seed, steps, cacheSizeBytes, sliceWork) => {
        const random = seededRandom(seed);
        const model = new Model();
        const records = new MemoryStore();
        const store = await openStore(records, {
          cacheSizeBytes,
          sliceWork,
          watchBatchRevisions: 3,
        });
        const streams = Array.from({ length: 3 }, () => new SlowStream(store, random, model));
        const anyStream = (): SlowStream => streams[random.below(3)] as SlowStream;
        for (let step = 0; step < steps; step++) {
          const dice = random.below(20);
          if (dice < 9) {
            const operations = randomOperations(random);
            const before = model.revision;
            model.transact(operations);
            const transaction = store.begin();
            for (const operation of operations) {
              if (operation.kind === 'delete')
                transaction.deleteRange(operation.start, operation.end);
              else transaction.put(operation.key, Buffer.from(operation.value), 0n);
            }
            finish(store, transaction);
            assert.ok(store.revision >= before);
            records.closeGroup();
          } else if (dice < 12) anyStream().create();
          else if (dice < 13) anyStream().cancel();
          else if (dice < 16) anyStream().drain();
          else if (dice < 17 && model.revision > model.compacted && random.below(2) === 0) {
            const revision = Math.max(model.compacted + 1, model.revision - random.below(10));
            for (const stream of streams) stream.compacting(revision);
            void store.compact(revision);
            model.compact(revision);
            records.closeGroup();
          } else await turns(random.below(3));
        }
        await until(() => {
          for (const stream of streams) stream.drain();
          return store.watcherCounts.unsynced === 0;
        });
        for (const { watched } of streams) {
          for (const watcher of watched.values()) checkWatched(model, watcher);
        }
        await store.close();
      },
    ),
    {
      numRuns: sized({ quick: 60, full: 300, long: 3000 }),
      // A watcher at just the revision of one compaction, who is later cut off by the next.
      examples: [[857099798, 75, 300, 4]],
    },
  );
});

/**
 * A compaction keeps of its own revision only the last change of each key, as etcd does: whoever has yet to
 * hear of just that revision may miss one that the same transaction has overwritten. Over the wire no
 * transaction changes a key twice, but for nested ones that slip through the check of duplicate keys as
 * they do in etcd.
 */
function mayBeMissed(model: Model, { lateFor }: Watched, { revision, text }: SeenEvent): boolean {
  if (!lateFor.has(revision)) return false;
  const changes = model.changes.filter((change) => change.main === revision);
  return changes.some(
    ({ key, value }, position) =>
      text === (value === undefined ? `DELETE ${key}=` : `PUT ${key}=${value}`) &&
      changes.slice(position + 1).some((later) => later.key === key),
  );
}

function checkWatched(model: Model, watched: Watched): void {
  const { seen, compactedAt } = watched;
  const left = expectedEvents(model, watched);
  for (const event of seen) {
    while (left[0] !== undefined && !isDeepStrictEqual(left[0], event)) {
      assert.ok(mayBeMissed(model, watched, left[0]), `${JSON.stringify(left[0])} is missing`);
      left.shift();
    }
    assert.ok(left.shift() !== undefined, `${JSON.stringify(event)} is one too many`);
  }
  const missing = left.filter((event) => !mayBeMissed(model, watched, event));
  if (compactedAt === undefined) {
    assert.deepEqual(missing, []);
    return;
  }
  const next = missing[0]?.revision ?? model.revision + 1;
  assert.ok(watched.from < compactedAt || next < compactedAt, 'there was a reason to give up');
}
