/**
 * The buckets of the store, with etcd's names. A record's key in LevelDB consists of one byte for the
 * bucket, followed by the key. These bytes have the same order as the names.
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

/** Records of the store itself, which are not part of snapshots in etcd's format. */
export const LOCAL_PREFIX = 11;

/** The key of such a record in LevelDB. */
export const localKey = (name: Buffer | string): Buffer =>
  Buffer.concat([Buffer.from([LOCAL_PREFIX]), Buffer.from(name)]);

/** The local record with the statistics of the key bucket: the number of records and their size. */
export const LIVE_KEY = Buffer.from('live');

/** The chunks of the list of deleted revisions, see deleted-keys.ts. */
export const DELETED_PREFIX = 12;

/**
 * The local record with the number of the format, followed by the version that has written it. It has no checksum,
 * and lies with the revisions, where every version looks for it.
 */
export const FORMAT_KEY = localKey('format');

/** The local record that binds the checkpoint of the index to the store, see checkpoint-file.ts. */
export const CHECKPOINT_KEY = Buffer.from('checkpoint');

/** The local record with the last compaction that has begun to remove records, see checkpoint-file.ts. */
export const REMOVAL_KEY = Buffer.from('removal');

/** Keys of the meta bucket that the backend itself writes. */
export const CONSISTENT_INDEX_KEY = Buffer.from('consistent_index');
export const TERM_KEY = Buffer.from('term');
