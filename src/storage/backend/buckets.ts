/**
 * The buckets of the store, with etcd's names. They share one key space in LevelDB: a record's key consists
 * of one byte for the bucket, followed by the key. These bytes have the same order as the names, so a walk
 * through LevelDB visits the buckets in bbolt's order.
 */
export const BUCKET_PREFIXES = {
  alarm: 1,
  auth: 2,
  authRoles: 3,
  authUsers: 4,
  cluster: 5,
  key: 6,
  lease: 7,
  members: 8,
  members_removed: 9,
  meta: 10,
} as const;

/** The name of a bucket. */
export type BucketName = keyof typeof BUCKET_PREFIXES;

/** The buckets by name, in bbolt's order; `Bucket.key` equals `'key'`. */
export const Bucket = {
  alarm: 'alarm',
  auth: 'auth',
  authRoles: 'authRoles',
  authUsers: 'authUsers',
  cluster: 'cluster',
  key: 'key',
  lease: 'lease',
  members: 'members',
  membersRemoved: 'members_removed',
  meta: 'meta',
} as const satisfies Record<string, BucketName>;

export type Bucket = BucketName;

/** All buckets, in bbolt's order. */
export const BUCKET_NAMES: readonly BucketName[] = Object.values(Bucket);

/**
 * Records of the store itself, which are not part of snapshots. Like the meta bucket, they change with every
 * batch. So they are placed next to it, after the key bucket. If they came before the key bucket, each new
 * table of LevelDB would span all older revisions, and every compaction would rewrite the whole store.
 */
export const LOCAL_PREFIX = 11;

/** The key of such a record in LevelDB. */
export const localKey = (name: Buffer | string): Buffer =>
  Buffer.concat([Buffer.from([LOCAL_PREFIX]), Buffer.from(name)]);

/** The local record with the statistics of the key bucket: the number of records and their size. */
export const LIVE_KEY = Buffer.from('live');

/** The prefix of these records in stores of earlier versions. */
export const OLD_LOCAL_PREFIX = 0;

/** The local record that marks the end of a frozen state, see frozen-tables.ts. */
export const MARK_KEY = Buffer.from('mark');

/** The local record that binds the checkpoint of the index to the store, see checkpoint-file.ts. */
export const CHECKPOINT_KEY = Buffer.from('checkpoint');

/** The local record with the last compaction that has begun to remove records, see checkpoint-file.ts. */
export const REMOVAL_KEY = Buffer.from('removal');

/** Keys of the meta bucket that the backend itself writes. */
export const CONSISTENT_INDEX_KEY = Buffer.from('consistent_index');
export const TERM_KEY = Buffer.from('term');
