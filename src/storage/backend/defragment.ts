/** Frees the space of deleted records, one region of the revisions at a time. Reads and writes continue. */
import { LEAVES_FREE_BYTES } from '../space-budget.js';
import { BUCKET_PREFIXES } from './buckets.js';
import { type Database, MAX_TABLE_BYTES, METADATA_TABLE_BYTES, type Table } from './database.js';
import { BackendError } from './errors.js';
import type { StoreRange } from './key-value-store.js';
import { BEYOND_LAST_KEY, FIRST_KEY } from './level-store.js';
import { prefixedRange } from './scan.js';
import type { SplitDatabase } from './split-database.js';

const KEY_BUCKET = prefixedRange('key');
/** LevelDB ends a table when it overlaps ten of the next level, and a merge takes up to 25 in all. */
export const METADATA_MERGE_BYTES = 24 * METADATA_TABLE_BYTES;
/** A deletion is in LevelDB's log, in a table, and in the merge of that table. */
const DELETION_COPIES = 3;
const RECORD_OVERHEAD_BYTES = 16;

/** The disk is too full for a rewrite. Nothing has changed. */
export class NoSpaceError extends BackendError {
  override readonly name = 'NoSpaceError';

  constructor(neededBytes: number) {
    const needed = `${Math.ceil(neededBytes / 2 ** 20)} MiB`;
    super(`backend: not enough free disk space to defragment: ${needed} are needed`);
  }
}

/** Neighbouring tables of revisions, which overlap no others. Neither end of its range is a record's key. */
export interface Region extends StoreRange {
  /** The first key in its tables, without the prefix of the bucket. */
  readonly firstKey: Buffer;
  readonly tableCount: number;
  /** Some keys are in several of its tables, or may be. */
  readonly hasOverlap: boolean;
}

/**
 * Tables whose keys overlap, directly or through others. LevelDB merges only within such a group, and keeps all
 * its input until the end. So the size of a group is the most free space that a merge in it can need.
 */
interface TableGroup extends Table {
  /** By their first keys. */
  readonly tables: readonly Table[];
}

/** In ascending order. */
function groupsOf(tables: readonly Table[]): TableGroup[] {
  const groups: { firstKey: Buffer; lastKey: Buffer; sizeBytes: number; tables: Table[] }[] = [];
  for (const table of tables.toSorted((a, b) => a.firstKey.compare(b.firstKey))) {
    const { firstKey, lastKey, sizeBytes } = table;
    const group = groups.at(-1);
    if (group === undefined || group.lastKey.compare(firstKey) < 0) {
      groups.push({ firstKey, lastKey, sizeBytes, tables: [table] });
      continue;
    }
    if (lastKey.compare(group.lastKey) > 0) group.lastKey = lastKey;
    group.sizeBytes += sizeBytes;
    group.tables.push(table);
  }
  return groups;
}

const isRevision = (key: Buffer): boolean => key[0] === BUCKET_PREFIXES.key;

const reachesInto = ({ firstKey, lastKey }: TableGroup, { gte, lt }: StoreRange): boolean =>
  firstKey.compare(lt) <= 0 && lastKey.compare(gte) >= 0;

/** Divides the tables into regions of about 10 MiB, in ascending order. */
export async function regionsOf({ revisions }: SplitDatabase): Promise<Region[]> {
  const groups = groupsOf(await revisions.tables()).filter(
    (group) => reachesInto(group, KEY_BUCKET) && !group.firstKey.equals(KEY_BUCKET.lt),
  );
  const regions: Region[] = [];
  for (let start = 0, end = 0; start < groups.length; start = end) {
    for (let sizeBytes = 0; sizeBytes < MAX_TABLE_BYTES && end < groups.length; end++) {
      sizeBytes += (groups[end] as TableGroup).sizeBytes;
    }
    const tables = groups.slice(start, end).flatMap((group) => group.tables);
    const [{ firstKey }, { lastKey }] = [groups[start], groups[end - 1]] as [
      TableGroup,
      TableGroup,
    ];
    regions.push({
      gte: regions.at(-1)?.lt ?? KEY_BUCKET.gte,
      lt: isRevision(lastKey) ? Buffer.concat([lastKey, Buffer.alloc(1)]) : KEY_BUCKET.lt,
      firstKey: isRevision(firstKey) ? firstKey.subarray(1) : Buffer.alloc(0),
      tableCount: tables.length,
      hasOverlap: tables.length > end - start,
    });
  }
  return regions;
}

/**
 * Leaves `promisedBytes` for entries that are under way.
 * @throws NoSpaceError
 */
export async function rewriteRegion(
  database: SplitDatabase,
  range: StoreRange,
  promisedBytes = 0,
): Promise<void> {
  const { revisions } = database;
  await assertSpace(revisions, range, promisedBytes).catch(async (error: unknown) => {
    // A disk that is this full can only recover through regions that are mostly dead.
    if (!(error instanceof NoSpaceError)) throw error;
    const neededBytes = promisedBytes + (await writtenBytes(database, range));
    if ((await revisions.freeSpaceFor('table')) < neededBytes) throw error;
  });
  await database.rewrite(revisions, range);
}

/** Reads the tables that a rewrite merges, to count what it writes: the living records and the deletions. */
async function writtenBytes(database: SplitDatabase, range: StoreRange): Promise<number> {
  const tables = await database.revisions.tables();
  const groups = groupsOf(tables).filter((group) => reachesInto(group, range));
  // Between the levels of a group, LevelDB can write records that it drops only later.
  if (groups.some((group) => group.tables.length > 1)) return Number.POSITIVE_INFINITY;
  const isWithin = ({ firstKey, lastKey }: TableGroup): boolean =>
    firstKey.compare(range.gte) >= 0 && lastKey.compare(range.lt) < 0;
  if (!groups.every(isWithin)) return Number.POSITIVE_INFINITY;
  let sizeBytes = DELETION_COPIES * database.purgeableBytes(range);
  await database.visitAll(range, (key, _source, start, end) => {
    sizeBytes += key.length + end - start + RECORD_OVERHEAD_BYTES;
  });
  return sizeBytes;
}

/** @throws NoSpaceError */
export async function rewriteMetadata(
  database: SplitDatabase,
  range: StoreRange = { gte: FIRST_KEY, lt: BEYOND_LAST_KEY },
): Promise<void> {
  const { metadata } = database;
  await database.commit();
  await assertFree(metadata, Math.min(await metadata.sizeBytes(), METADATA_MERGE_BYTES));
  await database.rewrite(metadata, range);
}

/**
 * On a full disk, LevelDB would fail in the middle of a merge, and then take no more writes.
 * @throws NoSpaceError
 */
export async function assertSpace(
  revisions: Database,
  range: StoreRange,
  promisedBytes = 0,
): Promise<void> {
  const groups = groupsOf(await revisions.tables()).filter((group) => reachesInto(group, range));
  const mergedBytes = groups.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  await assertFree(revisions, mergedBytes + promisedBytes);
}

/** @throws NoSpaceError */
export async function assertFree(part: Database, mergedBytes: number): Promise<void> {
  if ((await part.freeSpaceFor('rewrite')) >= mergedBytes) return;
  // A small database has small memtables.
  if ((await part.freeSpaceFor('rescue')) >= mergedBytes + 2 * (await part.sizeBytes())) return;
  throw new NoSpaceError(mergedBytes + LEAVES_FREE_BYTES.rewrite);
}
