/** All that a plan depends on, as plain values. */
import type { Standing } from '../peer/index.js';
import type { InitialMember, SnapshotFacts } from '../server/options.js';

/**
 * An origin names the state with which a cluster begins. All founders must have the same one: their
 * logs begin with the same entries, so Raft would not notice a difference. This one has no keys.
 */
export const EMPTY_ORIGIN = 'empty';
/** What `etcdutl` has restored. Nobody else can tell what that is. */
export const UNKNOWN_ORIGIN = 'unknown';
/** The same state with authentication on (`closed-founding.ts`), and the way back. */
export const closedOrigin = (origin: string): string => `closed ${origin}`;
export const plainOrigin = (origin: string): string => origin.replace(/^closed /, '');

/** A member that has never promised anything. */
export interface BlankDirectory {
  readonly kind: 'blank';
  /** It has begun to found another cluster than that of its flags. */
  readonly hasOtherFounding: boolean;
}

export interface WholeDirectory {
  readonly kind: 'whole';
  /** False if its log is empty, or has only what a first start has restored. */
  readonly hasCluster: boolean;
  readonly isVoter: boolean;
  /** It knows that it has left the cluster. */
  readonly isRemoved: boolean;
  /** Its own log does not have that removal. */
  readonly hasOnlyHeard?: boolean;
  /** How it has learned that its cluster goes on in another history. */
  readonly outdatedBy?: string | undefined;
  /** The `--force-new-cluster-once` that names the end of its log. */
  readonly occasion: string;
  /** Whether `--force-new-cluster-once` names this member and the end of its log. */
  readonly order: 'none' | 'current' | 'outdated';
  readonly address?: ChangedAddress | undefined;
}

/** The member advertises other peer URLs than its data, or a new list, has for it. */
export interface ChangedAddress {
  readonly id: string;
  readonly known: readonly string[];
  readonly advertised: readonly string[];
  /** A `--new-addresses` that is not spent has the advertised ones (`move`), or not (`mistaken`). */
  readonly order: 'none' | 'move' | 'mistaken';
  /** The names of all members. */
  readonly members: readonly string[];
  /** The value that `--new-addresses-backup` lacks; otherwise ''. */
  readonly missingBackupWord: string;
}

/** What is heard at one address of `--new-addresses`. */
export interface MoveAnswer extends InitialMember {
  /**
   * `yes`: it has the same list. `come`: it runs, and expects this member at its new address.
   * `parted`: it has another history.
   */
  readonly says: 'yes' | 'come' | 'no' | 'parted' | 'nothing';
  /** It has completed the move, so this member is a latecomer. */
  readonly hasArrived?: boolean;
  readonly problem: string;
  readonly id?: bigint | undefined;
  readonly isOwn: boolean;
  /** The data has some member at this address. */
  readonly isOld: boolean;
}

/** The log is sound; the store is damaged or missing. */
export interface DamagedDirectory {
  readonly kind: 'damaged';
  readonly problem: string;
  /** `short`: never truncated. `complete`: its files still have every entry. */
  readonly history: 'short' | 'complete' | 'partial';
  readonly hasOthers: boolean;
}

export interface UnusableDirectory {
  readonly kind: 'standby' | 'unfinished' | 'locked' | 'broken-log';
  readonly problem: string;
}

/** Its newest state is in the database of an etcd. */
export interface EtcdDirectory {
  readonly kind: 'etcd';
}

export type DirectoryFacts =
  | BlankDirectory
  | WholeDirectory
  | DamagedDirectory
  | UnusableDirectory
  | EtcdDirectory;

export interface StartFlags {
  readonly name: string;
  /** The names of `--initial-cluster`, sorted. */
  readonly founders: readonly string[];
  readonly isExisting: boolean;
  readonly autoReplace: boolean;
  /** `--cluster-size` */
  readonly isNumbered: boolean;
  readonly hasRestoreUrl: boolean;
  readonly hasBackupUrl: boolean;
  readonly hasRootPassword: boolean;
  readonly hasWalDir: boolean;
  readonly isForced: boolean;
  /** This process has had the member open before. */
  readonly isRestart: boolean;
  /** Why `--new-addresses` is of no use without data. */
  readonly listProblem?: string | undefined;
}

export interface PeerFacts extends InitialMember {
  readonly namedBy: 'flags' | 'backup' | 'data directory' | 'log';
  /** `silent` also if it answers for another cluster. */
  readonly stage: Standing['stage'] | 'silent';
  readonly origin: string;
  /** Why it counts as silent. */
  readonly problem: string;
  readonly clusterId?: bigint;
  /** It has no data either, and its flags would found another cluster than this member's. */
  readonly foundsOther?: boolean;
  /** It serves in the place of this member's history. */
  readonly hasTakenOver?: boolean;
}

/** What peers, backup and witness say. */
export interface Surroundings {
  readonly peers: readonly PeerFacts[];
  /** The clusters that count this member's address among theirs, as calls and the backup show. */
  readonly knownClusterIds?: readonly bigint[] | undefined;
  /** Whether `--backup-url` has data of this cluster. */
  readonly backup: 'none' | 'saved' | 'unreadable';
  /** Why the members that it names cannot be read just now; otherwise ''. */
  readonly backupProblem: string;
  /** False if there is a backup to restore, or has to be one. */
  readonly allowsEmpty: boolean;
  readonly snapshot?: SnapshotFacts | undefined;
  /** The others of whom the witness tells. */
  readonly witnessed: readonly string[];
  /** A quorum works without this member, and counts it among the members. */
  readonly isReplaceable: boolean;
  /** A quorum goes on without the id in this directory, with data that is this new; otherwise ''. */
  readonly clusterWithout: '' | 'as-new' | 'older';
  /** Since this start began, all others have told it that they know of no leader. */
  readonly hasSeenFounding: boolean;
  /** The member of this directory runs elsewhere. */
  readonly isCopy?: boolean;
  /** It has not moved, although its URLs read differently. */
  readonly isInPlace?: boolean;
  /** Only for a move. `unlisted`: the members that `--new-addresses` lacks. */
  readonly move?:
    | {
        readonly answers: readonly MoveAnswer[];
        readonly unlisted: readonly string[];
      }
    | undefined;
}

/** Nobody was asked. */
export const NOTHING: Surroundings = {
  peers: [],
  backup: 'none',
  backupProblem: '',
  allowsEmpty: true,
  witnessed: [],
  isReplaceable: false,
  clusterWithout: '',
  hasSeenFounding: false,
};

export type RepairKind = 'repair-from-log' | 'repair-from-peer' | 'repair-from-backup';

export interface PlanFailure {
  readonly text: string;
  /** Another attempt would end in the same way. */
  readonly isFinal: boolean;
}

/** What this start has done so far. */
export interface StartProgress {
  /** The origin that it has prepared and announced; '' if none. */
  origin: string;
  /** A wait forgets those that are not final. */
  failures: { [Kind in RepairKind | 'rejoin']?: PlanFailure };
  repairs: number;
  waits: number;
  hasConverted: boolean;
}
