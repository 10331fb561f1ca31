/** Every path in a data directory. Earlier versions and other programs know them: none may change. */
import { join, resolve } from 'node:path';

/**
 * In the data directory, followed by a time: a damaged `member` directory that the operator has set
 * aside.
 */
export const DAMAGED_MEMBER = 'member.damaged-';
/**
 * The name prefix of a standby's old store. It sorts first, so a salvage prefers a member that was
 * set aside.
 */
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
/**
 * In that directory, followed by the timeline and entry of a full backup: the standby's store. A
 * promotion turns it into `member`.
 */
export const STANDBY_STORE = 'store-';
/**
 * etcd ignores `member.part` and would start without data. But if this directory exists, etcd
 * assumes the data directory of its old proxy mode: 3.6 refuses to start, and older versions start
 * no member.
 */
export const UNFINISHED_FOR_ETCD = 'proxy';
export const MEMBER_DIRECTORY = 'member';
export const INITIAL_RESTORE = 'initial-restore';
export const CERTIFICATES = 'fixtures';

/** In the WAL directory: records how far the WAL has been synced. */
export const SYNC_MARK = 'synced';
/** In the backend: the LevelDB with everything but the revisions. */
export const METADATA_DIRECTORY = 'metadata';
/**
 * In the backend: describes damage that was found. While this file exists, the store does not open.
 */
export const DAMAGE_NOTE = 'DAMAGED';
/** In the backend: how many purges the metadata must know of. It may be deleted. */
export const PURGE_MARK = 'PURGES';
/** In the backend: its length is the number of starts since the last clean shutdown. */
export const START_COUNT = 'STARTS';
/** In the snap directory: the database of an etcd until kvorum serves here, and then a marker file. */
export const DATABASE = 'db';
/** In the snap directory: etcd's database once kvorum has served here. */
export const RETIRED_DATABASE = 'db.etcd';

/** The paths in the directory `member`, or in one that will become it. */
export interface MemberLayout {
  readonly memberDirectory: string;
  readonly walDirectory: string;
  /** The WAL of a restore while it is moved to `--wal-dir`. */
  readonly movingWal: string;
  readonly snapDirectory: string;
  readonly backendPath: string;
  /** What the last repair has set aside. */
  readonly damagedBackend: string;
  /** Temporary files of a start. */
  readonly scratchDirectory: string;
  /** The same for the search of the backup, which may run beside other steps. */
  readonly searchDirectory: string;
  /**
   * An empty file. Until the next start, it shows that the member has begun to bootstrap its
   * cluster.
   */
  readonly bootstrapMark: string;
  /** Identifies the state that the first start has restored. */
  readonly originFile: string;
  /** An empty file. It shows `backup follow` that its standby has become this member. */
  readonly promotedMark: string;
  /** The lineage of the backup that this data continues, or the text `restored`. */
  readonly lineageFile: string;
  /** The size that `kvorum resize` has last asked this member for. */
  readonly sizeFile: string;
  /** The term and index of its last entry at that time. */
  readonly sizeAskedFile: string;
  /**
   * While this file exists, the member does not start. The first line is empty after a removal, or
   * else says why the data is outdated. The second line has the force token that was set at that
   * time, which must not force a later start.
   */
  readonly removedMark: string;
  /** Names the directory into which `migrate --to etcd` has written this member. */
  readonly returnedMark: string;
  /** A copy of the timeline's record, and whether the last run had `--force-new-cluster`. It may be deleted. */
  readonly timelineFile: string;
  /** The settings to force that a start has refused, and why. */
  readonly forceRefusedMark: string;
  /** What a member without data has learned of its cluster. */
  readonly knownClusterFile: string;
  /** While `etcdutl reset-root-password` runs: what it asks of the member, and the result. */
  readonly passwordRequest: string;
  readonly passwordAnswer: string;
}

export interface Layout extends MemberLayout {
  /** A data directory with the restore of a first start, until all initial members have agreed on it. */
  readonly initialRestore: string;
  /**
   * The old `member` directory, after the member has replaced itself because its WAL was unusable
   * or it had left the cluster.
   */
  readonly replacedMember: string;
  readonly standbyDirectory: string;
  /** Directories that interrupted restores leave behind. The second is only found, never written. */
  readonly unfinishedRestores: readonly string[];
}

/** `walDir` is `--wal-dir`, or empty. */
export function memberLayoutOf(memberDirectory: string, walDir = ''): MemberLayout {
  return {
    memberDirectory,
    walDirectory: walDir || join(memberDirectory, 'wal'),
    movingWal: join(memberDirectory, 'wal.restored'),
    snapDirectory: join(memberDirectory, 'snap'),
    backendPath: join(memberDirectory, 'backend'),
    damagedBackend: join(memberDirectory, 'backend.damaged'),
    scratchDirectory: join(memberDirectory, 'scratch'),
    searchDirectory: join(memberDirectory, 'search'),
    bootstrapMark: join(memberDirectory, 'founding'),
    originFile: join(memberDirectory, 'origin'),
    promotedMark: join(memberDirectory, 'promoted'),
    lineageFile: join(memberDirectory, 'descent'),
    sizeFile: join(memberDirectory, 'size'),
    sizeAskedFile: join(memberDirectory, 'size-asked'),
    removedMark: join(memberDirectory, 'removed'),
    returnedMark: join(memberDirectory, 'returned'),
    timelineFile: join(memberDirectory, 'timeline'),
    forceRefusedMark: join(memberDirectory, 'force-refused'),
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
