import type { Dice } from '../dice.js';
import {
  hasWritten,
  type KnownLease,
  type Operation,
  type Request,
  type Write,
} from './operations.js';
import { textOf, valueBytes } from './values.js';

const REGISTERS = 5;
const GROUP_KEYS = 6;
const WIDE_KEYS = 60;
const OWN_KEYS = 12;

/** Clients that get in each other's way on a few keys. The simulation's seeds depend on these weights and their order. */
export const CONTENTION = {
  put: 22,
  get: 22,
  swap: 20,
  serializableGet: 10,
  putMany: 8,
  deleteMany: 4,
  swapMany: 9,
  getMany: 5,
};
/** Also more keys, keys that are written once, and deletes of ranges. All history stays, and nothing expires. */
export const KEYS = { ...CONTENTION, putWide: 8, deleteWide: 3, own: 14, putNew: 15 };
/** Mostly writes, with large values, leases and compactions: all that a member keeps on its disk. */
export const STORAGE = {
  ...KEYS,
  ...{ putWide: 200, deleteWide: 32, own: 48, putNew: 4, putHuge: 20 },
  ...{ grant: 30, renew: 15, revoke: 20, compact: 15 },
};

export type Kind = keyof typeof STORAGE;
/** How often each kind of request is sent. */
export type Mix = Readonly<Partial<Record<Kind, number>>>;

export const isOfWorkload = (key: string): boolean => /^(register|group|wide|own|new)\//.test(key);

/** Makes the requests for keys. */
export class KeyRequests {
  readonly #dice: Dice;
  readonly #someLease: () => KnownLease | undefined;
  /** What a key was last seen to hold, as a guess for swaps. */
  readonly #lastSeen = new Map<string, string | undefined>();
  /** By client, how many of its writes of own keys have got no answer. */
  readonly #openOutcomes = new Map<string, number>();
  #values = 0;

  constructor(dice: Dice, someLease: () => KnownLease | undefined) {
    this.#dice = dice;
    this.#someLease = someLease;
  }

  make(kind: Exclude<Kind, 'grant' | 'renew' | 'revoke' | 'compact'>, client: string): Request {
    const dice = this.#dice;
    switch (kind) {
      case 'put':
        return write(this.#puts([this.#register()]));
      case 'get':
        return read([this.#register()]);
      case 'swap':
        return this.#swap([this.#register()]);
      case 'serializableGet':
        return { ...read([this.#register()]), isSerializable: true };
      case 'putMany':
        return this.putMany(dice.between(2, 4));
      case 'deleteMany': {
        const [marked = '', ...deleted] = this.#groupKeys(3);
        return write([...this.#puts([marked]), ...deleted.map(remove)]);
      }
      case 'swapMany':
        return this.#swap(this.#groupKeys(2));
      case 'getMany':
        return read(this.#groupKeys(dice.between(2, 4)));
      case 'putWide':
        return this.#leased(this.#wideKeys(dice.chance(60) ? 1 : dice.between(2, 8)), 1, 600);
      case 'putHuge':
        return this.#leased(this.#wideKeys(1), 20_000, 400_000);
      case 'deleteWide': {
        const deletes = this.#wideKeys(dice.between(1, 3)).map(remove);
        if (dice.chance(10)) deletes.push({ ...remove('wide/3'), end: 'wide/5' });
        const mark = this.#puts([`wide/mark/${client}`]);
        return write(dice.chance(50) ? [...mark, ...deletes] : [...deletes, ...mark]);
      }
      case 'own':
        return this.#own(client);
      case 'putNew':
        return write(this.#puts([`new/${this.#values}`]));
    }
  }

  /** A value of some kilobytes under a register. */
  putLarge(): Request {
    const value = `v${this.#values++}`.padEnd(4000, '.');
    return write([{ key: this.#register(), value }]);
  }

  putMany(count: number): Request {
    return write(this.#puts(this.#groupKeys(count)));
  }

  /** To be called when an operation has its answer or its error. */
  learn(operation: Operation): void {
    const { client, request, answer, isRefused } = operation;
    if (!answer && !isRefused && request.writes[0]?.key.startsWith('own/')) {
      this.#openOutcomes.set(client, (this.#openOutcomes.get(client) ?? 0) + 1);
    }
    for (const [key, stored] of answer?.read ?? []) this.#lastSeen.set(key, stored?.value);
    if (!hasWritten(operation)) return;
    for (const { key, value } of request.writes) this.#lastSeen.set(key, value);
  }

  /** No request that was sent so far can still be applied. */
  settle(): void {
    this.#openOutcomes.clear();
  }

  /**
   * A delete without a put cannot be told from others of its kind. So each client does that to keys of its own, and
   * leaves them alone after a write whose outcome is open.
   */
  #own(client: string): Request {
    const dice = this.#dice;
    const name = `own/${client}.${this.#openOutcomes.get(client) ?? 0}`;
    const keys = dice.distinct(dice.between(1, 4), OWN_KEYS).map((key) => `${name}/${key}`);
    if (dice.chance(60)) return this.#leased(keys, 1, 100);
    const range = { ...remove(`${name}/`), end: `${name}0` };
    return write([dice.chance(30) ? range : remove(dice.oneOf(keys))]);
  }

  #swap(keys: readonly string[]): Request {
    const compares = keys.map((key) => ({ key, value: this.#lastSeen.get(key) }));
    return { ...write(this.#puts(keys)), compares };
  }

  #puts(keys: readonly string[]): Write[] {
    const value = `v${this.#values++}`;
    return keys.map((key) => ({ key, value }));
  }

  /** Puts of a value of some size, some of them with a lease. */
  #leased(keys: readonly string[], leastBytes: number, mostBytes: number): Request {
    const dice = this.#dice;
    const value = textOf(valueBytes(`v${this.#values++}`, dice.between(leastBytes, mostBytes)));
    const lease = (): bigint => (dice.chance(30) && this.#someLease()?.id) || 0n;
    return write(keys.map((key) => ({ key, value, lease: lease() })));
  }

  #register(): string {
    return `register/${this.#dice.below(REGISTERS)}`;
  }

  #groupKeys(count: number): string[] {
    return this.#dice.distinct(count, GROUP_KEYS).map((key) => `group/${key}`);
  }

  #wideKeys(count: number): string[] {
    return this.#dice.distinct(count, WIDE_KEYS).map((key) => `wide/${key}`);
  }
}

const remove = (key: string): Write => ({ key, value: undefined });

function write(writes: readonly Write[]): Request {
  return { compares: [], writes, reads: [], isSerializable: false };
}

function read(reads: readonly string[]): Request {
  return { compares: [], writes: [], reads, isSerializable: false };
}
