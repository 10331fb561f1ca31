import { join } from 'node:path';
import { METADATA_DIRECTORY } from '../../base/layout.js';
import type { Backend } from './backend.js';
import {
  BUCKET_NAMES,
  BUCKET_PREFIXES,
  Bucket,
  type BucketName,
  CONSISTENT_INDEX_KEY,
  DELETED_PREFIX,
  FORMAT_KEY,
  LIVE_KEY,
  localKey,
  TERM_KEY,
} from './buckets.js';
import { CHECKSUM_BYTES, NEWEST_KEY, SUM_KEY } from './checked-database.js';
import { LAST_KEY, NO_REVISION } from './commit-records.js';
import { type DatabaseDependencies, hasDatabases } from './database.js';
import { DeletedKeys } from './deleted-keys.js';
import { BackendFormatError } from './errors.js';
import { DATA_FORMAT } from './format.js';
import { DatabaseRemains, type FoundWrite } from './leveldb/remains.js';
import { decodeNumber } from './numbers.js';
import { BARE_FROM_KEY, FIRST_SPLIT_FORMAT, isBare } from './old-store/layout.js';
import { decodePurges, PURGES_KEY, PurgeTraces } from './purges.js';
import { HEADER_BYTES, hasChecksum, RecordChecksums, storedChecksum } from './record-checksum.js';

const KEY_PREFIX = BUCKET_PREFIXES.key;
const metaKey = (key: Buffer): Buffer => Buffer.concat([Buffer.from([BUCKET_PREFIXES.meta]), key]);

/** A write whose value is verified, and without its header. */
interface Verified extends FoundWrite {
  readonly checksum: number;
}

/**
 * The records that can still be read in the directory of a backend. The totals that each batch stores
 * (`checked-database.ts`) show whether they all belong to one state. Each object can be read only once.
 */
export class StoreRemains {
  readonly #path: string;
  readonly #isStrict: boolean;
  readonly #dependencies: DatabaseDependencies;
  /** The revisions; in earlier formats, everything. */
  readonly #files: DatabaseRemains;
  readonly #metadataFiles: DatabaseRemains;
  readonly #checksums = new RecordChecksums();
  /** The newest write of each key outside the key bucket. A member has these in memory too. */
  #small = new Map<string, Verified>();
  /**
   * A kill can leave a revision uncommitted, and another entry then reuses it. This holds the sequence number of the
   * copied record.
   */
  readonly #conflicts = new Map<string, number>();
  #newest: Verified | undefined;
  #lastSequence = 0;
  #count = 0;
  #hasDroppedRecord = false;
  #isSplit = false;
  /** Whether the copy has revisions that were written after the last commit of the metadata. */
  hasUncommitted = false;
  /** The metadata is older than a purge, so it may not list records whose deletion is gone. */
  isBehindPurge = false;
  /** The copy has records that the metadata knows to be purged. */
  #hasPurged = false;
  /** The revisions have another value than the store of this metadata had. */
  isOfTwoStores = false;
  #target: Backend | undefined;
  #uncommittedBytes = 0;

  /** For `isStrict`, see {@link DatabaseRemains}. */
  constructor(path: string, isStrict: boolean, dependencies: DatabaseDependencies) {
    this.#path = path;
    this.#isStrict = isStrict;
    this.#dependencies = dependencies;
    this.#files = new DatabaseRemains(dependencies.disk, path, isStrict);
    this.#metadataFiles = new DatabaseRemains(dependencies.disk, this.#metadataPath, isStrict);
  }

  get #metadataPath(): string {
    return join(this.#path, METADATA_DIRECTORY);
  }

  get #hasGap(): boolean {
    return this.#files.hasGap || this.#metadataFiles.hasGap;
  }

  get damagedFiles(): string[] {
    return [
      ...[...this.#files.damagedFiles].map((name) => join(this.#path, name)),
      ...[...this.#metadataFiles.damagedFiles].map((name) => join(this.#metadataPath, name)),
    ];
  }

  /** The last entry that is known to be applied. */
  get index(): number {
    return this.#number(metaKey(CONSISTENT_INDEX_KEY));
  }

  /** The revision of the newest record; 0 if there is none. */
  get revision(): number {
    return decodeNumber(this.#newest?.key.subarray(1, 9));
  }

  /** The revision of the metadata's last key. */
  get committedRevision(): number {
    const key = this.#get(LAST_KEY)?.value;
    return key === undefined || key.equals(NO_REVISION) ? 0 : decodeNumber(key.subarray(1, 9));
  }

  /** Whether records are newer than {@link index}, so that replaying the WAL would apply them twice. */
  get isAheadOfIndex(): boolean {
    const position = this.#get(metaKey(CONSISTENT_INDEX_KEY))?.sequence ?? -1;
    if (!this.#isSplit) return (this.#newest?.sequence ?? -1) > position;
    return (
      this.hasUncommitted || (this.#get(LAST_KEY)?.sequence ?? Number.POSITIVE_INFINITY) > position
    );
  }

  /** How many records of keys were not copied; negative if there are more than were counted. */
  get missingRecords(): number {
    return this.#number(localKey(LIVE_KEY)) - this.#count;
  }

  /** A lost deletion can make up for a lost record in their number, but hardly in their size. */
  get hasRightSize(): boolean {
    const hasLostNothing =
      !this.#hasGap && this.damagedFiles.every((path) => path.endsWith('.log'));
    return (
      hasLostNothing ||
      (this.#target?.liveBytes ?? 0) - this.#uncommittedBytes ===
        decodeNumber(this.#get(localKey(LIVE_KEY))?.value?.subarray(8))
    );
  }

  get areSmallBucketsWhole(): boolean {
    let sum = this.#get(SUM_KEY)?.value?.readInt32LE() ?? 0;
    for (const { key, checksum } of this.#small.values()) if (bucketOf(key)) sum ^= checksum;
    return sum === 0 && this.index > 0;
  }

  /** Earlier formats have not counted exactly. */
  get #isCounted(): boolean {
    return this.#get(SUM_KEY) !== undefined && this.#get(BARE_FROM_KEY) === undefined;
  }

  /** Whether the purges show what the totals may miss: that records have returned, or may be gone. */
  get hasWrongRecords(): boolean {
    return this.#hasPurged || (this.isBehindPurge && !this.#isCounted);
  }

  /** Whether the copy is exactly the state after {@link index}. */
  get isWhole(): boolean {
    const isCounted = this.#isCounted;
    const isUndamaged = this.damagedFiles.length === 0 && !this.#hasDroppedRecord;
    const hasAllKeys = this.missingRecords === 0 || (!isCounted && isUndamaged);
    if (this.hasWrongRecords || this.isOfTwoStores) return false;
    return hasAllKeys && this.hasRightSize && this.areSmallBucketsWhole && !this.#hasGap;
  }

  /**
   * Reads all files, and copies the records to `target`, if there is one. It must be empty. Revisions that were
   * written after the last commit of the metadata are copied only with `keepsUncommitted`.
   * @throws BackendFormatError
   */
  async read(target?: Backend, keepsUncommitted = false): Promise<void> {
    this.#target = target;
    for await (const writes of this.#writes(this.#files, this.#path)) {
      for (const write of writes.flatMap((found) => this.#verified(found) ?? [])) {
        this.#lastSequence = Math.max(this.#lastSequence, write.sequence);
        if (write.key[0] !== KEY_PREFIX) this.#takeSmall(write);
        else if (write.value !== undefined) this.#takeRecord(write, write.value, target);
      }
      target?.closeGroup();
      await target?.whenNotFull();
    }
    const format = this.#number(FORMAT_KEY);
    if (format > DATA_FORMAT) {
      throw new BackendFormatError(
        `${this.#path} is of a later kvorum: run the command with that one`,
      );
    }
    const mayBeSplit = format === 0 && (await this.#dependencies.disk.exists(this.#metadataPath));
    if (format >= FIRST_SPLIT_FORMAT || mayBeSplit) await this.#readMetadata(mayBeSplit);
    if (target === undefined) return;
    await this.#takeNewestOfConflicts(target);
    await this.#removePurged(target);
    if (this.#isSplit) await this.#removeUnlisted(target, keepsUncommitted);
    await this.#compareParts(target);
    for (const { key, value } of this.#small.values()) {
      const bucket = bucketOf(key);
      if (bucket !== undefined && value !== undefined) target.put(bucket, key.subarray(1), value);
    }
    target.closeEntry(this.index, this.#number(metaKey(TERM_KEY)));
  }

  /** The checks of `CheckedDatabase.load`, on the copy. */
  async #compareParts(target: Backend): Promise<void> {
    const copyOf = (key: Buffer): Buffer | undefined => target.getSync(Bucket.key, key.subarray(1));
    const { count, keys } = decodePurges(this.#get(PURGES_KEY)?.value);
    const marked = await new PurgeTraces(this.#dependencies.disk, this.#path).readMark();
    this.isBehindPurge = marked > count;
    this.#hasPurged = keys.some((key) => copyOf(key) !== undefined);
    const newest = this.#get(NEWEST_KEY)?.value;
    if (newest === undefined) return;
    const key = newest.subarray(CHECKSUM_BYTES);
    const value = copyOf(key);
    this.isOfTwoStores =
      value !== undefined &&
      storedChecksum(this.#checksums.stored(key, value)) !== newest.readUInt32LE();
  }

  /** Replaces the small records that a migration has left with the revisions. */
  async #readMetadata(isOptional: boolean): Promise<void> {
    const [originals, originalIndex] = [this.#small, this.index];
    this.#small = new Map();
    let end = Number.POSITIVE_INFINITY;
    for await (const write of this.#isStrict ? this.#metadataWrites() : []) {
      if (this.#isBeyondRevisions(write)) end = Math.min(end, write.sequence);
    }
    for await (const write of this.#metadataWrites())
      if (write.sequence < end) this.#takeSmall(write);
    // The migration of a store of format 0 may have been interrupted, and the store used again.
    this.#isSplit = !isOptional || (this.#small.size > 0 && this.index >= originalIndex);
    if (!this.#isSplit) this.#small = originals;
  }

  async *#metadataWrites(): AsyncGenerator<Verified> {
    for await (const writes of this.#writes(this.#metadataFiles, this.#metadataPath)) {
      yield* writes.flatMap((found) => this.#verified(found) ?? []);
    }
  }

  /** Whether this begins a commit whose revisions cannot be read. The commit before it may still be whole. */
  #isBeyondRevisions({ key, value }: Verified): boolean {
    return key.equals(LAST_KEY) && value?.compare(this.#newest?.key ?? NO_REVISION) === 1;
  }

  async *#writes(files: DatabaseRemains, path: string): AsyncGenerator<readonly FoundWrite[]> {
    const { disk } = this.#dependencies;
    if (!(await disk.exists(path))) return;
    if (!hasDatabases(disk)) return yield* files.writes();
    // Such a database has no files.
    const options = { path, cacheSizeBytes: 0 };
    const database = await disk.openDatabase(options, this.#dependencies).catch(() => undefined);
    const view = database?.view({ gte: Buffer.alloc(1), lt: Buffer.from([DELETED_PREFIX + 1]) });
    const pairs = await view?.nextv(Number.MAX_SAFE_INTEGER).finally(() => database?.close());
    // It has no blocks either. Only records of keys show by their form that they never had a checksum.
    yield pairs?.map(([key, value]) => ({
      key,
      value,
      sequence: 0,
      isSound: key[0] === KEY_PREFIX,
    })) ?? [];
  }

  #verified(write: FoundWrite): Verified | undefined {
    const { key, value, isSound } = write;
    if (value !== undefined && this.#checksums.matchesFor(key, value)) {
      return { ...write, value: value.subarray(HEADER_BYTES), checksum: storedChecksum(value) };
    }
    const isPlain =
      value === undefined || (key[0] === KEY_PREFIX ? isBare(value) : !hasChecksum(value));
    if (isSound && isPlain) return { ...write, checksum: 0 };
    this.#hasDroppedRecord ||= key[0] === KEY_PREFIX;
    return undefined;
  }

  #takeSmall(write: Verified): void {
    if (write.sequence < (this.#get(write.key)?.sequence ?? 0)) return;
    // A view would keep its part of the file in memory.
    this.#small.set(write.key.toString('latin1'), {
      ...write,
      value: write.value && Buffer.from(write.value),
    });
  }

  #takeRecord(write: Verified, value: Buffer, target: Backend | undefined): void {
    if (this.#newest === undefined || write.key.compare(this.#newest.key) > 0) this.#newest = write;
    const key = write.key.subarray(1);
    if (target === undefined) return;
    const copied = target.getSync(Bucket.key, key);
    if (copied?.equals(value) === false) this.#conflicts.set(write.key.toString('latin1'), -1);
    if (copied !== undefined) return;
    target.put(Bucket.key, key, value);
    this.#count++;
  }

  async #takeNewestOfConflicts(target: Backend): Promise<void> {
    if (this.#conflicts.size === 0) return;
    for await (const writes of this.#writes(this.#files, this.#path)) {
      for (const { key, value, sequence } of writes.flatMap(
        (found) => this.#verified(found) ?? [],
      )) {
        const name = key.toString('latin1');
        if (value === undefined || sequence <= (this.#conflicts.get(name) ?? sequence)) continue;
        this.#conflicts.set(name, sequence);
        this.#remove(target, key.subarray(1));
        target.put(Bucket.key, key.subarray(1), value);
        this.#count++;
      }
      target.closeGroup();
      await target.whenNotFull();
    }
  }

  /** A revision is never written after its purge, so the order of the files does not matter. */
  async #removePurged(target: Backend): Promise<void> {
    for await (const writes of this.#writes(this.#files, this.#path)) {
      for (const [at, { key, value, sequence, isSound }] of writes.entries()) {
        if (key[0] !== KEY_PREFIX || value !== undefined || sequence > this.#lastSequence) continue;
        // In a damaged block, the record that follows its deletion confirms the key.
        if (!isSound && !writes[at + 1]?.key.equals(key)) continue;
        this.#remove(target, key.subarray(1));
      }
      target.closeGroup();
      await target.whenNotFull();
    }
  }

  /** Removes what the metadata lists as deleted, and what lies after its last key. */
  async #removeUnlisted(target: Backend, keepsUncommitted: boolean): Promise<void> {
    const lastKey = this.#get(LAST_KEY)?.value;
    // A start lists the uncommitted records, and the metadata may have lost that they were put again.
    const keptAfter = keepsUncommitted ? lastKey?.subarray(1) : undefined;
    for (const { key, value } of this.#small.values()) {
      if (key[0] !== DELETED_PREFIX || value === undefined) continue;
      for (const deleted of new DeletedKeys([value]).from(Buffer.alloc(0))) {
        if (keptAfter === undefined || deleted.compare(keptAfter) <= 0)
          this.#remove(target, deleted);
      }
      target.closeGroup();
      await target.whenNotFull();
    }
    if (lastKey === undefined) return;
    const gte = Buffer.concat([lastKey.subarray(1), Buffer.alloc(1)]);
    for await (const batch of target.scan(Bucket.key, { gte })) {
      for (const [key, value] of batch) {
        this.#count--;
        if (keepsUncommitted) this.#uncommittedBytes += key.length + value.length;
        else target.delete(Bucket.key, key, value.length);
      }
      this.hasUncommitted = keepsUncommitted;
      target.closeGroup();
      await target.whenNotFull();
    }
  }

  #remove(target: Backend, key: Buffer): void {
    const stored = target.getSync(Bucket.key, key);
    if (stored === undefined) return;
    target.delete(Bucket.key, key, stored.length);
    this.#count--;
  }

  #get(key: Buffer): Verified | undefined {
    return this.#small.get(key.toString('latin1'));
  }

  #number(key: Buffer): number {
    return decodeNumber(this.#get(key)?.value?.subarray(0, 8));
  }
}

const bucketOf = (key: Buffer): BucketName | undefined =>
  BUCKET_NAMES.find((name) => BUCKET_PREFIXES[name] === key[0]);
