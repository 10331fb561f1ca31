/**
 * A database whose records are checked from end to end: each gets its checksum on the way in, and is
 * verified on every way out. Two totals show records that have vanished or returned: the number of those in the key
 * bucket, and the combined checksums of all other buckets.
 */

import { errorText } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import {
  BUCKET_NAMES,
  BUCKET_PREFIXES,
  type BucketName,
  LIVE_KEY,
  LOCAL_PREFIX,
  localKey,
} from './buckets.js';
import { BackendCorruptError, RecordCountError, RecordDamagedError } from './errors.js';
import type { FrozenFiles } from './frozen-state.js';
import type { KeyValueStore, StoreBatch, StoreRange, StoreView } from './key-value-store.js';
import type { CheckProgress, RecordVisitor } from './leveldb/index.js';
import { decodeNumber } from './numbers.js';
import { decodePurges, PURGES_KEY } from './purges.js';
import { HEADER_BYTES, RecordChecksums, storedChecksum } from './record-checksum.js';
import { prefixedRange, type SnapshotPosition } from './scan.js';
import type { SplitDatabase } from './split-database.js';

const KEY_PREFIX = BUCKET_PREFIXES.key;
const SMALL_BUCKETS = BUCKET_NAMES.filter((bucket) => bucket !== 'key');

/** The exclusive or of the checksums of all records in the small buckets. */
export const SUM_KEY = localKey('sum');
/**
 * The checksum and then the key of the last record that was put into the key bucket. The revisions of another
 * cluster have the same keys, but not the same values.
 */
export const NEWEST_KEY = localKey('newest');
export const CHECKSUM_BYTES = 4;
/** The prefix of the bucket, a revision, and the mark of a deletion. */
const MAX_REVISION_KEY_BYTES = 19;

/** Larger values get a buffer of their own. */
const SCRATCH_BYTES = knob('checked-database.SCRATCH_BYTES', 256 << 10, [50]);
/** Matches LevelDB's errors for damaged files, but not those for a lack of handles or space. */
const DAMAGE_TEXT =
  /^(Corruption|Invalid argument|NotFound):|\.(ldb|sst): (No such file|Input\/output error)/;

const isSmall = (prefix: number): boolean =>
  prefix > 0 && prefix < LOCAL_PREFIX && prefix !== KEY_PREFIX;

export class CheckedDatabase implements KeyValueStore {
  /** Called for all damage that a method finds, before the method throws. */
  onDamage: (damage: BackendCorruptError) => void = () => {};
  /** Called when a write or sync has failed, also one in the background. */
  onFailure: (cause: unknown) => void = () => {};
  /** For work on whole tables. Records are read and written only through this class. */
  readonly inner: SplitDatabase;
  readonly #checksums = new RecordChecksums();
  readonly #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES.value);
  /** The value of {@link NEWEST_KEY} for the open batch. */
  readonly #newest = Buffer.alloc(CHECKSUM_BYTES + MAX_REVISION_KEY_BYTES);
  #sum = 0;
  #countAtOpen: number | undefined;

  constructor(inner: SplitDatabase) {
    this.inner = inner;
    inner.onFailure = (cause) => this.onFailure(this.#examined(cause));
  }

  /**
   * Verifies the small buckets as a whole, and that the revisions and the metadata belong together. Call it before
   * anything is written. For `markedPurges`, see purges.ts.
   * @throws BackendCorruptError
   */
  async load(markedPurges = 0): Promise<void> {
    this.#sum = this.getSync(SUM_KEY)?.readInt32LE() ?? 0;
    this.#countAtOpen = this.#liveCount();
    let sum = 0;
    for (const bucket of SMALL_BUCKETS) {
      await this.visitAll(prefixedRange(bucket), (_key, source, start) => {
        sum ^= storedChecksum(source, start - HEADER_BYTES);
      });
    }
    if (sum !== this.#sum) {
      throw new BackendCorruptError(
        'backend: a lease, user, member or setting is missing or outdated',
      );
    }
    await this.#checkNewest();
    await this.#checkPurges(markedPurges);
  }

  async #checkNewest(): Promise<void> {
    const newest = this.getSync(NEWEST_KEY);
    if (newest === undefined) return;
    const found = await this.#checksumInTables(newest.subarray(CHECKSUM_BYTES));
    if (found === undefined || found === newest.readUInt32LE()) return;
    throw new BackendCorruptError(
      'backend: the revisions and the metadata are of different stores',
    );
  }

  async #checkPurges(markedPurges: number): Promise<void> {
    const { count, keys } = decodePurges(this.getSync(PURGES_KEY));
    for (const key of keys) {
      if ((await this.#checksumInTables(key)) === undefined) continue;
      throw new BackendCorruptError(
        'backend: deleted records of keys are back: the revisions are older than the metadata',
      );
    }
    if (markedPurges <= count) return;
    // If the metadata has listed all that was purged since, the WAL can bring it up to date.
    await this.visitAll(prefixedRange('key'), () => {});
  }

  /** Undefined if the key bucket lacks the record. This bypasses LevelDB, which a damaged table can crash. */
  async #checksumInTables(key: Buffer): Promise<number | undefined> {
    let checksum: number | undefined;
    const range = { gte: key, lt: Buffer.concat([key, Buffer.alloc(1)]) };
    await this.inner.visitAll(range, (name, source, start, end) => {
      this.#valueStart(KEY_PREFIX, name, 0, source, start, end);
      checksum = storedChecksum(source, start);
    });
    return checksum;
  }

  getSync(key: Buffer): Buffer | undefined {
    const stored = this.#stored(key);
    return stored === undefined ? undefined : this.#valueOf(key, stored);
  }

  async getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    const found = await this.#examining(this.inner.getMany(keys));
    return found.map((stored, at) => stored && this.#valueOf(keys[at] as Buffer, stored));
  }

  #stored(key: Buffer): Buffer | undefined {
    try {
      return this.inner.getSync(key);
    } catch (error) {
      throw this.#examined(error);
    }
  }

  #valueOf(key: Buffer, stored: Buffer): Buffer {
    const prefix = key[0] as number;
    return stored.subarray(this.#valueStart(prefix, key, 1, stored, 0, stored.length));
  }

  #valueStart(
    prefix: number,
    key: Buffer,
    keyStart: number,
    source: Buffer,
    start: number,
    end: number,
  ): number {
    if (this.#checksums.matches(prefix, key, keyStart, source, start, end))
      return start + HEADER_BYTES;
    throw this.#examined(new RecordDamagedError(prefix, key.subarray(keyStart)));
  }

  /** Reports an error that means damage; returns what to throw. */
  #examined(error: unknown): unknown {
    const text = errorText(error);
    const damage =
      error instanceof BackendCorruptError || !DAMAGE_TEXT.test(text)
        ? error
        : new BackendCorruptError(`backend: LevelDB reports damage: ${text}`, { cause: error });
    if (damage instanceof BackendCorruptError) this.onDamage(damage);
    return damage;
  }

  /** Only one batch may be open at a time. */
  batch(): StoreBatch {
    const batch = this.inner.batch();
    const written = new Map<string, number>();
    let sum = this.#sum;
    let newestBytes = 0;
    const replace = (key: Buffer, checksum: number): void => {
      const name = key.toString('latin1');
      sum ^= checksum ^ (written.get(name) ?? this.#checksumOf(key));
      written.set(name, checksum);
    };
    const put = (key: Buffer, value: Buffer): void => {
      const prefix = key[0] as number;
      const stored = this.#withChecksum(key, value);
      batch.put(key, stored);
      if (isSmall(prefix)) replace(key, storedChecksum(stored));
      else if (prefix === KEY_PREFIX && key.length <= MAX_REVISION_KEY_BYTES) {
        this.#newest.writeUInt32LE(storedChecksum(stored));
        this.#newest.set(key, CHECKSUM_BYTES);
        newestBytes = CHECKSUM_BYTES + key.length;
      }
    };
    return {
      put,
      del: (key) => {
        batch.del(key);
        if (isSmall(key[0] as number)) replace(key, 0);
      },
      write: async () => {
        if (newestBytes > 0) put(NEWEST_KEY, this.#newest.subarray(0, newestBytes));
        if (sum !== this.#sum) {
          const value = Buffer.allocUnsafe(4);
          value.writeInt32LE(sum);
          put(SUM_KEY, value);
        }
        try {
          await batch.write();
        } catch (error) {
          throw this.#examined(error);
        }
        this.#sum = sum;
      },
    };
  }

  #checksumOf(key: Buffer): number {
    const stored = this.#stored(key);
    if (stored === undefined) return 0;
    this.#valueOf(key, stored);
    return storedChecksum(stored);
  }

  /** Valid until the next call. */
  #withChecksum(key: Buffer, value: Buffer): Buffer {
    const end = HEADER_BYTES + value.length;
    const target = end <= SCRATCH_BYTES.value ? this.#scratch : Buffer.allocUnsafeSlow(end);
    target.set(value, HEADER_BYTES);
    this.#checksums.write(key[0] as number, key, 1, target, end);
    return target.subarray(0, end);
  }

  view(range: StoreRange): StoreView {
    const view = this.inner.view(range);
    return {
      seek: (key) => view.seek(key),
      close: () => view.close(),
      nextv: async (size) => {
        const pairs = await view
          .nextv(size)
          .catch((error) => Promise.reject(this.#examined(error)));
        for (const pair of pairs) pair[1] = this.#valueOf(pair[0], pair[1]);
        return pairs;
      },
    };
  }

  async visitAll(range: StoreRange, visit: RecordVisitor): Promise<void> {
    const isWhole = range.gte.length === 1 && range.lt.length === 1;
    const count = isWhole ? this.#countAtOpen : undefined;
    const checked = this.#checked(range.gte[0] as number, count, visit);
    try {
      await this.inner.visitAll(range, checked.visit);
      checked.end();
    } catch (error) {
      throw this.#examined(error);
    }
  }

  #liveCount(): number {
    return decodeNumber(this.getSync(localKey(LIVE_KEY))?.subarray(0, 8));
  }

  /** Verifies what it passes on, and at its end that the key bucket had `count` records, if that is known. */
  #checked(
    prefix: number,
    count: number | undefined,
    visit: RecordVisitor,
    skipsChecksums = false,
  ): { visit: RecordVisitor; end(): void } {
    let found = 0;
    return {
      visit: (key, source, start, end) => {
        found++;
        if (skipsChecksums) visit(key, source, Math.min(start + HEADER_BYTES, end), end);
        else visit(key, source, this.#valueStart(prefix, key, 0, source, start, end), end);
      },
      end() {
        if (prefix !== KEY_PREFIX || count === undefined || found === count) return;
        throw new RecordCountError(found, count);
      },
    };
  }

  async freeze(position: SnapshotPosition): Promise<FrozenFiles | undefined> {
    const count = this.#liveCount();
    const frozen = await this.#examining(this.inner.freeze(position));
    if (frozen === undefined) return undefined;
    const visit = frozen.visit.bind(frozen);
    frozen.visit = (bucket, visitor, needsOnlySizes = false) =>
      this.#visitFrozen(visit, bucket, count, visitor, needsOnlySizes);
    return frozen;
  }

  async *#visitFrozen(
    visit: FrozenFiles['visit'],
    bucket: BucketName,
    count: number | undefined,
    visitor: RecordVisitor,
    needsOnlySizes: boolean,
  ): AsyncGenerator<void> {
    // Later readings skip the ranges that this one finds empty. The count proves that they are.
    const skipsChecksums = needsOnlySizes && bucket === 'key';
    const checked = this.#checked(BUCKET_PREFIXES[bucket], count, visitor, skipsChecksums);
    try {
      yield* visit(bucket, checked.visit, skipsChecksums);
      checked.end();
    } catch (error) {
      throw this.#examined(error);
    }
  }

  async *checkTables(range?: StoreRange): AsyncGenerator<CheckProgress> {
    try {
      yield* this.inner.checkTables(range);
    } catch (error) {
      throw this.#examined(error);
    }
  }

  #examining<T>(work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => Promise.reject(this.#examined(error)));
  }

  writeTables(): Promise<void> {
    return this.#examining(this.inner.writeTables());
  }

  close(): Promise<void> {
    return this.inner.close();
  }
}
