import type { Dice } from '../../support/dice.js';
import { indexBytesOf, MIB } from './limits.js';
import type { Model, Put } from './model.js';
import type { Operations } from './operations.js';

/** Keys that outlive the shapes. */
interface Family {
  readonly prefix: string;
  readonly count: number;
  sizeOf(index: number): number;
}

/** A pass has each shape this often, in a random order. So even a short run meets most of them. */
const PASS = {
  kubernetes: 3,
  ageing: 1,
  counters: 2,
  largeBesideTiny: 2,
  massDeletion: 2,
  expiry: 1,
  defrag: 1,
  emptying: 1,
} as const;
export type Shape = keyof typeof PASS;
export const SHAPES = Object.keys(PASS) as Shape[];

/** An empty store forgets how its tables have aged, so most passes leave that shape out. */
const EMPTYING_PERCENT = 40;
const TXN_BYTES = MIB;
const TXN_PUTS = 1000;

const keyOf = (prefix: string, index: number): string => `${prefix}${index.toString(36)}`;
const putOf = ({ prefix, sizeOf }: Family, index: number): Put => ({
  key: keyOf(prefix, index),
  sizeBytes: sizeOf(index),
});

/** The kinds of load. Each leaves the same keys with the same sizes, so that measurements can be compared. */
export class Shapes {
  readonly counts = new Map(SHAPES.map((shape) => [shape, 0]));
  readonly #operations: Operations;
  readonly #model: Model;
  readonly #dice: Dice;
  readonly #blobs: Family;
  readonly #pods: Family;
  readonly #counters: Family = { prefix: '/counters/', count: 1000, sizeOf: () => 8 };
  #pass: Shape[] = [];

  /** The lasting keys take half of `liveBytes`. The rest is for history and passing keys. */
  constructor(liveBytes: number, operations: Operations, model: Model, dice: Dice) {
    this.#operations = operations;
    this.#model = model;
    this.#dice = dice;
    this.#blobs = {
      prefix: '/blobs/',
      count: Math.round((0.35 * liveBytes) / 240_000),
      sizeOf: (index) => 23_000 * 2 ** (index % 6),
    };
    this.#pods = {
      prefix: '/registry/pods/shop/web-',
      count: Math.min(30_000, Math.round((0.15 * liveBytes) / 5500)),
      sizeOf: (index) => 2000 + 1000 * (index % 8),
    };
  }

  /** Puts the lasting keys that are missing. */
  async fill(): Promise<void> {
    for (const family of [this.#blobs, this.#pods, this.#counters]) {
      const all = Array.from({ length: family.count }, (_, index) => putOf(family, index));
      await this.#putAll(all.filter(({ key }) => !this.#model.entries.has(key)));
    }
  }

  draw(): Shape {
    if (this.#pass.length === 0) {
      this.#pass = Object.entries(PASS)
        .flatMap(([shape, count]) => Array<Shape>(count).fill(shape as Shape))
        .filter((shape) => shape !== 'emptying' || this.#dice.chance(EMPTYING_PERCENT));
    }
    return this.#pass.splice(this.#dice.below(this.#pass.length), 1)[0] as Shape;
  }

  async run(shape: Shape): Promise<void> {
    this.counts.set(shape, (this.counts.get(shape) ?? 0) + 1);
    await this[shape]();
  }

  /** Updates and replacements of pods. As kube-apiserver does, it compacts at the revision of the time before. */
  async kubernetes(): Promise<void> {
    const dice = this.#dice;
    const hot = Math.ceil(this.#pods.count / dice.oneOf([1, 3, 20]));
    for (let rounds = dice.between(3, 6); rounds > 0; rounds--) {
      const mark = this.#model.mark();
      for (let updates = dice.between(50, 150); updates > 0; updates--) {
        await this.#update(this.#pods, dice.between(1, 30), hot);
      }
      await this.#operations.deletePrefix(keyOf(this.#pods.prefix, dice.below(36 * 36)));
      await this.#operations.compact(mark);
      await this.fill();
    }
  }

  /** As many tables as the rate allows: each transaction is a little larger than a small memtable. */
  async ageing(): Promise<void> {
    for (let rounds = 4; rounds > 0; rounds--) {
      for (let updates = 200; updates > 0; updates--) await this.#update(this.#pods, 16, 500);
      await this.#operations.compact();
    }
  }

  /** Many dead versions with few dead bytes. */
  async counters(): Promise<void> {
    for (let rounds = this.#dice.between(2, 4); rounds > 0; rounds--) {
      for (let updates = this.#dice.between(20, 80); updates > 0; updates--) {
        await this.#update(this.#counters, TXN_PUTS);
      }
      await this.#operations.compact();
    }
  }

  /** Tables in which a few large values live among dead counters. */
  async largeBesideTiny(): Promise<void> {
    for (let updates = this.#dice.between(40, 120); updates > 0; updates--) {
      await this.#update(this.#blobs, 1);
      await this.#update(this.#counters, this.#dice.between(1, 500));
    }
    await this.#operations.compact();
  }

  /** Small keys, the first time and mostly as many as the quotas allow, and one request that deletes them all. */
  async massDeletion(): Promise<void> {
    const prefix = '/k/';
    await this.#operations.makeSpace();
    const most = this.#capacityFor({ key: `${prefix}0000`, sizeBytes: 1 });
    const isFull = this.#dice.chance(70) || this.counts.get('massDeletion') === 1;
    const length = isFull ? most - TXN_PUTS : Math.floor(most / this.#dice.between(2, 10));
    await this.#putAll(
      Array.from({ length }, (_, at) => ({ key: keyOf(prefix, at), sizeBytes: 1 })),
    );
    await this.#operations.deletePrefix(prefix);
    await this.#operations.makeSpace();
  }

  /** Leases that end in the same second, with many keys or few. */
  async expiry(): Promise<void> {
    const prefix = '/registry/events/';
    await this.#operations.makeSpace();
    const leases = this.#dice.oneOf([5, 50, 500]);
    const sample = { key: `${prefix}00/00`, sizeBytes: 200, lease: { id: 0n, earliestEndMs: 0 } };
    const length = Math.min(TXN_PUTS, Math.floor(this.#capacityFor(sample) / 2 / leases));
    const dueMs = performance.now() + 6000;
    for (let number = 0; number < leases; number++) {
      const ttl = Math.max(2, Math.ceil((dueMs - performance.now()) / 1000));
      const lease = await this.#operations.grant(ttl);
      const own = `${keyOf(prefix, number)}/`;
      await this.#putAll(
        Array.from({ length }, (_, at) => ({ ...sample, key: keyOf(own, at), lease })),
      );
    }
    await this.#operations.awaitExpiry(prefix, dueMs, () => this.#update(this.#pods, 10));
    await this.#operations.makeSpace();
  }

  async defrag(): Promise<void> {
    await this.#operations.compact();
    await this.#operations.defragment(() => this.#update(this.#pods, 10));
  }

  async emptying(): Promise<void> {
    await this.#operations.deletePrefix('/');
    await this.#operations.makeSpace();
    await this.#operations.verify(false);
    await this.fill();
  }

  /** How many more keys like this one fit into both quotas. */
  #capacityFor(put: Put): number {
    const { dataBytes, indexBytes } = this.#operations.capacity;
    const byIndex = indexBytes / indexBytesOf(put.key, put.lease !== undefined);
    return Math.floor(Math.min(dataBytes / this.#model.costOf([put]).dataBytes, byIndex));
  }

  /** Neighbouring keys among the first `hot`. */
  #update(family: Family, count: number, hot = family.count): Promise<void> {
    const first = this.#dice.below(hot);
    const length = Math.min(count, hot);
    return this.#putAll(Array.from({ length }, (_, at) => putOf(family, (first + at) % hot)));
  }

  async #putAll(puts: readonly Put[]): Promise<void> {
    let txn: Put[] = [];
    let sizeBytes = 0;
    for (const put of puts) {
      if (txn.length === TXN_PUTS || sizeBytes + put.sizeBytes > TXN_BYTES) {
        await this.#operations.put(txn);
        [txn, sizeBytes] = [[], 0];
      }
      txn.push(put);
      sizeBytes += put.sizeBytes;
    }
    if (txn.length > 0) await this.#operations.put(txn);
  }
}
