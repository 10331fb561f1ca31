import {
  type Compare,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RequestOp,
  type TxnRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import type { Init } from '../../../src/proto/wire.js';
import type { Dice } from '../../support/dice.js';
import { LASTING_KEY, MISSING_LEASE, PREFIX, RULE_KEY, TENANT_PREFIX } from './keys.js';
import { invalidity, MAX_TXN_OPS } from './validation.js';

const NO_END = Buffer.from([0]);
const NOTHING = Buffer.alloc(0);
/** Some differ only after the bytes that sorts, hashes and comparisons look at first. */
const LONG = 'x'.repeat(60);
const VALUES = ['', 'v', 'vv', 'w', LONG, `${LONG}a${LONG}`, `${LONG}b${LONG}`];
const UNIQUE_VALUE_BYTES = [4, 300] as const;
const LARGE_VALUE_BYTES = 9000;
const MOST_BULK_KEYS = 40;
/** A tree of so many levels keeps a value of this size so often that it would write more than 64 MiB. */
const KEPT_LEVELS = 10;
const KEPT_VALUE_BYTES = 66_000;
const LONGEST_PAST = 12;

const WEIGHTS = {
  range: 22,
  put: 8,
  delete: 8,
  txn: 26,
  readOnlyTxn: 10,
  fill: 12,
  touch: 5,
  deleteEach: 3,
  tenant: 8,
  malformed: 3,
} as const;

/** What the client knows of the cluster. */
export interface Knowledge {
  /** The newest revision that it has heard of. */
  readonly revision: number;
  /** They exist, and will for a while. */
  readonly leases: readonly bigint[];
}

/** Random requests over few keys, so that their effects meet. */
export class KvRequests {
  readonly #dice: Dice;
  readonly #known: Knowledge;
  /** Ascending. */
  readonly #keys: readonly Buffer[];
  /** The keys of the last bulk of puts. Most of them exist. */
  #filled: readonly Buffer[] = [];
  #values = 0;

  constructor(dice: Dice, known: Knowledge) {
    this.#dice = dice;
    this.#known = known;
    // The most need more than one leaf of the index.
    const count = dice.oneOf([6, 12, 12, 24, 24, 80]);
    const endings = ['', '\0', '/', `/${LONG}`];
    const names = Array.from({ length: count }, (_, at) => `${at >> 2}${endings[at % 4]}`);
    this.#keys = names.sort().map((name) => Buffer.from(PREFIX + name));
  }

  /** Any request. Few of them are invalid. */
  next(): RequestOp {
    if (this.#filled.length === 0) return this.fill();
    const kind = this.#dice.weighted(WEIGHTS);
    for (;;) {
      const op = whole(this.#make(kind));
      if (kind === 'malformed' || invalidity(op) === undefined || this.#dice.chance(5)) return op;
    }
  }

  fill(): RequestOp {
    return whole(this.#make('fill'));
  }

  /** A range for RangeStream, which refuses most orders and all filters. */
  streamed(): RequestOp {
    const { key, rangeEnd, revision, limit, keysOnly, countOnly, sortTarget } = this.#range();
    const order = this.#dice.chance(40) && { sortTarget };
    const plain = { key, rangeEnd, revision, limit, keysOnly, countOnly, ...order };
    const serializable = this.#dice.chance(25);
    return whole({
      requestRange: this.#dice.chance(8) ? this.#range() : { ...plain, serializable },
    });
  }

  /** All keys, as the member has them. */
  everything(): RequestOp {
    return whole({
      requestRange: { key: Buffer.from(PREFIX), rangeEnd: NO_END, serializable: true },
    });
  }

  lastingKey(action: 'create' | 'read'): RequestOp {
    const key = Buffer.from(LASTING_KEY);
    if (action === 'read') return whole({ requestRange: { key, serializable: true } });
    return whole({
      requestTxn: { compare: [{ key, version: 0 }], success: [{ requestPut: { key } }] },
    });
  }

  /** Gives the tenant a quota that refuses many of its writes. */
  rule(): RequestOp {
    const value = Buffer.from(
      this.#dice.oneOf(['{"writesPerSecond":0}', '{"writesPerSecond":0}', '{"bytes":200}']),
    );
    return whole({ requestPut: { key: Buffer.from(RULE_KEY), value } });
  }

  noRule(): RequestOp {
    return whole({ requestDeleteRange: { key: Buffer.from(RULE_KEY) } });
  }

  /** Puts a large value, keeps it in very many branches of a transaction, and deletes it. */
  keepingTooMuch(): RequestOp[] {
    const key = this.#key();
    let tree: Init<RequestOp> = { requestPut: { key, ignoreValue: true } };
    for (let level = 0; level < KEPT_LEVELS; level++)
      tree = { requestTxn: { success: [tree], failure: [tree] } };
    const put = { requestPut: { key, value: Buffer.alloc(KEPT_VALUE_BYTES, 'k') } };
    return [put, tree, { requestDeleteRange: { key } }].map(whole);
  }

  #make(kind: keyof typeof WEIGHTS): Init<RequestOp> {
    switch (kind) {
      case 'range':
        return { requestRange: this.#range() };
      case 'put':
        return { requestPut: this.#put() };
      case 'delete':
        return { requestDeleteRange: this.#deletion() };
      case 'txn':
        return { requestTxn: this.#txn(() => this.#op(2)) };
      case 'readOnlyTxn': {
        const local = this.#dice.chance(25) && { serializable: true };
        return { requestTxn: this.#txn(() => ({ requestRange: { ...this.#range(), ...local } })) };
      }
      case 'fill':
        this.#filled = this.#bulk();
        return this.#each(this.#filled, (key) => ({ requestPut: this.#plainPut(key) }));
      case 'touch':
        return this.#each(this.#filled, (key) => ({
          requestPut: { key, ignoreValue: true, lease: this.#lease() },
        }));
      case 'deleteEach':
        return this.#each(this.#bulk(), (key) => ({ requestDeleteRange: { key } }));
      case 'tenant':
        return this.#ofTenant();
      case 'malformed':
        return this.#malformed();
    }
  }

  #ofTenant(): Init<RequestOp> {
    const key = Buffer.from(`${TENANT_PREFIX}${this.#dice.below(2)}`);
    const put = { requestPut: this.#plainPut(key) };
    const choices = [put, { requestTxn: { success: [put] } }, { requestDeleteRange: { key } }];
    return this.#dice.oneOf<Init<RequestOp>>(choices);
  }

  #bulk(): readonly Buffer[] {
    const count = Math.min(MOST_BULK_KEYS, this.#dice.between(3, this.#keys.length));
    const first = this.#dice.between(0, this.#keys.length - count);
    return this.#keys.slice(first, first + count);
  }

  #each(keys: readonly Buffer[], op: (key: Buffer) => Init<RequestOp>): Init<RequestOp> {
    return { requestTxn: { success: keys.map(op) } };
  }

  #malformed(): Init<RequestOp> {
    const key = this.#key();
    const read = { requestRange: { key } };
    const op = this.#dice.oneOf<Init<RequestOp>>([
      { requestRange: {} },
      { requestPut: {} },
      { requestDeleteRange: {} },
      { requestRange: { key, sortOrder: 3 as 0 } },
      { requestRange: { key, sortTarget: 5 as 0 } },
      { requestPut: { key, ignoreValue: true, value: key } },
      { requestPut: { key, ignoreLease: true, lease: MISSING_LEASE } },
      { requestTxn: { compare: [{}] } },
      { requestTxn: { failure: [{}] } },
      { requestTxn: { success: Array.from({ length: MAX_TXN_OPS + 1 }, () => read) } },
    ]);
    return this.#dice.chance(50) ? op : { requestTxn: { success: [read, op] } };
  }

  #txn(op: () => Init<RequestOp>): Init<TxnRequest> {
    const compare = this.#some(this.#dice.oneOf([1, 1, 3]), () => this.#compare());
    return { compare, success: this.#some(5, op), failure: this.#some(4, op) };
  }

  #op(depth: number): Init<RequestOp> {
    const kind = this.#dice.weighted({ range: 6, put: 6, delete: 3, txn: depth * 2 });
    if (kind !== 'txn') return this.#make(kind);
    return { requestTxn: this.#txn(() => this.#op(depth - 1)) };
  }

  #range(): Init<RangeRequest> & Pick<RangeRequest, Streamable> {
    const dice = this.#dice;
    const perhaps = (percent: number): number => (dice.chance(percent) ? this.#revision() : 0);
    const isSorted = dice.chance(55);
    return {
      ...this.#span(),
      revision: perhaps(15),
      limit: dice.chance(45) ? dice.oneOf([1, 1, 2, 3, 10]) : 0,
      sortOrder: (isSorted ? dice.below(3) : 0) as 0,
      sortTarget: (isSorted ? dice.oneOf([0, 1, 2, 3, 4, 4]) : 0) as 0,
      keysOnly: dice.chance(20),
      countOnly: dice.chance(8),
      serializable: dice.chance(20),
      minModRevision: perhaps(6),
      maxModRevision: perhaps(6),
      minCreateRevision: perhaps(6),
      maxCreateRevision: perhaps(6),
    };
  }

  #plainPut(key: Buffer): Init<PutRequest> {
    return { key, value: this.#value(), lease: this.#lease(), prevKv: this.#dice.chance(20) };
  }

  #put(): Init<PutRequest> {
    const dice = this.#dice;
    return {
      ...this.#plainPut(this.#key()),
      ...(dice.chance(1) && { lease: MISSING_LEASE }),
      ...(dice.chance(8) && { ignoreValue: true, value: NOTHING }),
      ...(dice.chance(8) && { ignoreLease: true, lease: 0n }),
      prevKv: dice.chance(50),
    };
  }

  #deletion(): Init<DeleteRangeRequest> {
    const keys = this.#dice.chance(40) ? { key: this.#key() } : this.#span();
    return { ...keys, prevKv: this.#dice.chance(60) };
  }

  #compare(): Init<Compare> {
    const dice = this.#dice;
    const revision = dice.chance(25) ? 0 : this.#revision();
    const operand = dice.oneOf<Init<Compare>>([
      { target: 0, version: dice.below(4) },
      { target: 1, createRevision: revision },
      { target: 2, modRevision: revision },
      { target: 3, value: Buffer.from(dice.oneOf(VALUES)) },
      { target: 3, value: Buffer.from(dice.oneOf(VALUES)) },
      { target: 4, lease: this.#lease() },
    ]);
    const keys = dice.chance(30) ? { key: this.#key() } : this.#span();
    return { ...keys, ...operand, result: dice.below(4) as 0 };
  }

  #span(): { key: Buffer; rangeEnd: Buffer } {
    const [low = NOTHING, high = NOTHING] = [this.#key(), this.#key()].sort(Buffer.compare);
    const kind = this.#dice.weighted({ single: 2, between: 8, reversed: 1, from: 3, all: 6 });
    const [key, rangeEnd] = {
      single: [low, NOTHING] as const,
      between: [low, high] as const,
      reversed: [high, low] as const,
      from: [high, NO_END] as const,
      all: [Buffer.from(PREFIX), NO_END] as const,
    }[kind];
    return { key, rangeEnd };
  }

  #key(): Buffer {
    return this.#dice.oneOf(this.#keys);
  }

  #value(): Buffer {
    const dice = this.#dice;
    if (dice.chance(50)) return Buffer.from(dice.oneOf(VALUES));
    const sizeBytes = dice.chance(1) ? LARGE_VALUE_BYTES : dice.exponential(UNIQUE_VALUE_BYTES);
    return Buffer.from(`${dice.below(10)} ${this.#values++}`.padEnd(sizeBytes, '.'));
  }

  #lease(): bigint {
    return this.#dice.chance(30) ? (this.#dice.pick(this.#known.leases) ?? 0n) : 0n;
  }

  /** A recent one, and seldom one that may not exist yet. */
  #revision(): number {
    const ago = this.#dice.chance(5) ? -3 : this.#dice.below(LONGEST_PAST);
    return Math.max(1, this.#known.revision - ago);
  }

  #some<T>(most: number, make: () => T): T[] {
    return Array.from({ length: this.#dice.between(0, most) }, make);
  }
}

type Streamable =
  'key' | 'rangeEnd' | 'revision' | 'limit' | 'keysOnly' | 'countOnly' | 'sortTarget';

const whole = (op: Init<RequestOp>): RequestOp => RequestOp.decode(RequestOp.encode(op));
