/** Every path in a data directory. Earlier versions and other programs know them: none may change. */
import { join, resolve } from 'node:path';

/** In the data directory, followed by a time: what the operator has set aside on a member's advice. */
export const DAMAGED_MEMBER = 'member.damaged-';
/** Before the name of a standby's old store. It sorts first, so a salvage prefers a member that was set aside. */
export const KEPT_STORE = `${DAMAGED_MEMBER}0-`;
/** The member's directory while a restore creates it; renamed to `member` when it is complete. */
export const UNFINISHED_MEMBER = 'member.part';
/** The directory in which `backup follow` keeps its store until that is promoted. */
export const STANDBY_DIRECTORY = 'standby';
/** In that directory: the standby's position. */
export const STANDBY_STATE = 'state.json';
/** In that directory: an empty LevelDB, whose lock is held by the command that uses the store. */
export const STANDBY_LOCK = 'lock';
/** In that directory: asks the follower to release the lock. */
export const PROMOTION_REQUEST = 'promote';
/** In that directory, followed by the timeline and entry of a full backup: has a backend, and becomes `member`. */
export const STANDBY_STORE = 'store-';
/**
 * etcd ignores `member.part` and would start without data. But it takes a data directory with this
 * directory for one of its old proxy: 3.6 refuses to start, and older versions start no member.
 */
export const UNFINISHED_FOR_ETCD = 'proxy';
export const MEMBER_DIRECTORY = 'member';
export const INITIAL_RESTORE = 'initial-restore';
export const CERTIFICATES = 'fixtures';

/** In the log's directory: how far the log has been durable. */
export const SYNC_MARK = 'synced';
/** In the backend: the LevelDB with everything but the revisions. */
export const METADATA_DIRECTORY = 'metadata';
/** In the backend: names damage that was found. With it, the store does not open. */
export const DAMAGE_NOTE = 'DAMAGED';
/** In the backend: its length counts the starts since the last orderly end. */
export const START_COUNT = 'STARTS';
/** In the snap directory: the database of an etcd that can still start here, or a text in its place. */
export const DATABASE = 'db';
/** In the snap directory: etcd's database once it is outdated. */
export const RETIRED_DATABASE = 'db.etcd';

/** The paths in the directory `member`, or in one that will become it. */
export interface MemberLayout {
  readonly memberDirectory: string;
  readonly walDirectory: string;
  readonly snapDirectory: string;
  readonly backendPath: string;
  /** What the last repair has set aside. */
  readonly damagedBackend: string;
  /** What a start is working on; of no use afterwards. */
  readonly scratchDirectory: string;
  /** Empty. Until the next start, it shows that the member has begun to bootstrap its cluster. */
  readonly bootstrapMark: string;
  /** The moment of a backup that the first start has restored. */
  readonly originFile: string;
  /** Empty. It shows `backup follow` that its standby has become this member. */
  readonly promotedMark: string;
  /** The lineage of the backup that this data continues, or the text `restored`. */
  readonly lineageFile: string;
  /** The size that `kvorum resize` has last asked this member for. */
  readonly sizeFile: string;
  /** The term and index of its last entry at that time. Earlier versions allow only a number in `sizeFile`. */
  readonly sizeAskedFile: string;
  /**
   * The member does not start. Its first line is empty after a removal, or else says why the data is
   * outdated. The second has the `--force-new-cluster-once` of that time, which must not act later.
   */
  readonly removedMark: string;
  /** What a member without data has learned of its cluster. */
  readonly knownClusterFile: string;
  /** While `etcdutl reset-root-password` runs: what it asks of the member, and the result. */
  readonly passwordRequest: string;
  readonly passwordAnswer: string;
}

export interface Layout extends MemberLayout {
  /** A data directory with the restore of a first start, until all initial members have agreed on it. */
  readonly initialRestore: string;
  /** The last member that has replaced itself because of its log, or because it had left. */
  readonly replacedMember: string;
  readonly standbyDirectory: string;
  /** What interrupted restores leave; the second one is of kvorum 0.1. */
  readonly unfinishedRestores: readonly string[];
}

/** `walDir` is `--wal-dir`, or empty. */
export function memberLayoutOf(memberDirectory: string, walDir = ''): MemberLayout {
  return {
    memberDirectory,
    walDirectory: walDir || join(memberDirectory, 'wal'),
    snapDirectory: join(memberDirectory, 'snap'),
    backendPath: join(memberDirectory, 'backend'),
    damagedBackend: join(memberDirectory, 'backend.damaged'),
    scratchDirectory: join(memberDirectory, 'scratch'),
    bootstrapMark: join(memberDirectory, 'founding'),
    originFile: join(memberDirectory, 'origin'),
    promotedMark: join(memberDirectory, 'promoted'),
    lineageFile: join(memberDirectory, 'descent'),
    sizeFile: join(memberDirectory, 'size'),
    sizeAskedFile: join(memberDirectory, 'size-asked'),
    removedMark: join(memberDirectory, 'removed'),
    knownClusterFile: join(memberDirectory, 'known-cluster'),
    passwordRequest: join(memberDirectory, 'root-password.request'),
    passwordAnswer: join(memberDirectory, 'root-password.answer'),
  };
}

export function layoutOf(dataDir: string, walDir = ''): Layout {
  return {
    ...memberLayoutOf(join(dataDir, MEMBER_DIRECTORY), walDir),
    initialRestore: join(dataDir, INITIAL_RESTORE),
    replacedMember: join(dataDir, `${DAMAGED_MEMBER}log`),
    standbyDirectory: join(dataDir, STANDBY_DIRECTORY),
    unfinishedRestores: [join(dataDir, UNFINISHED_MEMBER), `${resolve(dataDir)}.restoring`],
  };
}

export const backendDirectory = (dataDir: string): string => layoutOf(dataDir).backendPath;

/** The certificates of `--auto-tls` for one kind of connection. */
export const certificateDirectory = (dataDir: string, side: string): string =>
  join(dataDir, CERTIFICATES, side);
