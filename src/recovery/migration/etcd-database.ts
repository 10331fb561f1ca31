import { decodeMember, type Member } from '../../membership/index.js';
import { readPosition } from '../../server/snapshots/convert.js';
import { supports } from '../../server/state/releases.js';
import { Bucket, CONSISTENT_INDEX_KEY, TERM_KEY } from '../../storage/backend/index.js';
import { type BoltBucket, BoltCorruptError, BoltFile } from '../../storage/bolt/index.js';
import type { Disk } from '../../storage/disk.js';
import { RESTORED_TERM } from '../../storage/wal/index.js';

/** The data in an etcd database except the keys. */
export interface DatabaseFacts {
  /** The last entry that the database contains; 0 in a new one. */
  readonly index: number;
  /** The term of that entry; 0 if unknown. */
  readonly term: number;
  /** For example `3.5.0`; undefined if the cluster has not decided it yet. */
  readonly clusterVersion: string | undefined;
  /** Set by etcd 3.6 and later. */
  readonly storageVersion: string | undefined;
  readonly members: readonly Member[];
  readonly removedIds: readonly bigint[];
  /** Increases with every write. */
  readonly transactionId: number;
}

const NO_FACTS: DatabaseFacts = {
  index: 0,
  term: 0,
  clusterVersion: undefined,
  storageVersion: undefined,
  members: [],
  removedIds: [],
  transactionId: 0,
};

/** These buckets contain only a few records; a file with more than this is not from etcd. */
const MAX_RECORDS = 100_000;

/**
 * Reads the small buckets of the database at `path`. If etcd was killed while it created the file, it is
 * empty and counts as a new database. Throws {@link BoltCorruptError}.
 */
export async function readDatabaseFacts(disk: Disk, path: string): Promise<DatabaseFacts> {
  await using file = await disk.open(path, 'read');
  try {
    if ((await file.sizeBytes()) === 0) return NO_FACTS;
    const bolt = await BoltFile.open(file);
    const buckets = await bolt.buckets();
    const meta = await readBucket(buckets, Bucket.meta);
    const cluster = await readBucket(buckets, Bucket.cluster);
    const members = await readBucket(buckets, Bucket.members);
    const removed = await readBucket(buckets, Bucket.membersRemoved);
    const clusterVersion = cluster.get('clusterVersion')?.toString();
    return {
      index: positionOf(meta.get(CONSISTENT_INDEX_KEY.toString())),
      // Earlier versions do not update the term. It may be left over from a later version, or from a backup
      // of one.
      term: supports(clusterVersion, 'storedTerm') ? positionOf(meta.get(TERM_KEY.toString())) : 0,
      clusterVersion,
      storageVersion: meta.get('storageVersion')?.toString(),
      members: [...members.values()].map(readMember),
      removedIds: [...removed.keys()].map((id) => BigInt(`0x${id}`)),
      transactionId: bolt.transactionId,
    };
  } catch (error) {
    if (error instanceof SyntaxError) throw new BoltCorruptError(error.message);
    throw error;
  }
}

/** Every start of an etcd changes it. */
export type DatabasePosition = Pick<DatabaseFacts, 'index' | 'transactionId'>;

/** Undefined if there is no database at `path` that can be read. */
export async function readDatabasePosition(
  disk: Disk,
  path: string | undefined,
): Promise<DatabasePosition | undefined> {
  if (path === undefined) return undefined;
  return await readDatabaseFacts(disk, path).then(
    ({ index, transactionId }) => ({ index, transactionId }),
    () => undefined,
  );
}

async function readBucket(
  buckets: readonly BoltBucket[],
  name: Bucket,
): Promise<Map<string, Buffer>> {
  const records = new Map<string, Buffer>();
  for await (const batch of buckets.find((bucket) => bucket.name === name)?.scan() ?? []) {
    if (records.size + batch.length > MAX_RECORDS) {
      throw new BoltCorruptError(`bucket ${name} has more than ${MAX_RECORDS} records`);
    }
    for (const [key, value] of batch) records.set(key.toString('latin1'), value);
  }
  return records;
}

const positionOf = (value: Buffer | undefined): number =>
  value === undefined ? 0 : readPosition(value);

function readMember(value: Buffer): Member {
  const { isPromote: _, maxLearners: __, ...member } = decodeMember(value.toString('utf8'));
  return member;
}

/** Whether the database fits a WAL that starts after `snapshotIndex`, and has the database's last entry with `term`. */
export function fitsTerm(facts: DatabaseFacts, term: number, snapshotIndex: number): boolean {
  // A restore by etcd 3.4 leaves the term that a newer snapshot had.
  const isJustRestored = facts.index === snapshotIndex && term === RESTORED_TERM;
  return facts.term === 0 || facts.term === term || isJustRestored;
}
