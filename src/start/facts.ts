/** Everything that a plan depends on, as plain values. */
import type { Standing } from '../peer/index.js';
import type { InitialMember } from '../server/options.js';

/**
 * An origin identifies the initial state of a cluster: the empty store, a snapshot file, or one
 * moment of a backup. All initial members must have the same one. Raft would not notice a
 * difference, because their logs begin with the same entries. This is the origin of the empty
 * store.
 */
export const EMPTY_ORIGIN = 'empty';
/** The origin of data that `etcdutl` has restored. It leaves no record of its source. */
export const UNKNOWN_ORIGIN = 'unknown';
/**
 * The origin of the same state with authentication enabled (`initial-auth.ts`), and the reverse.
 */
export const originWithAuth = (origin: string): string => `closed ${origin}`;
export const plainOrigin = (origin: string): string => origin.replace(/^closed /, '');

/** The directory of a member that has never voted or acknowledged an entry. */
export interface BlankDirectory {
  readonly kind: 'blank';
  /** An earlier start began to bootstrap a cluster, with other flags than today's. */
  readonly hasOtherBootstrap: boolean;
}

/**
 * What an earlier refusal asks of a later start with the same settings:
 * - `beside-quorum`: the others had no newer writes yet. They get time to answer.
 * - `behind`: they had. They get that time, too, and their machines must show that they are gone.
 * - `overtaken`: these settings never act.
 */
export const FORCE_REFUSALS = ['beside-quorum', 'behind', 'overtaken'] as const;
export type ForceRefusal = (typeof FORCE_REFUSALS)[number];

export interface WholeDirectory {
  readonly kind: 'whole';
  /** False if its Raft log is empty, or has only what `--initial-restore-url` has restored. */
  readonly hasCluster: boolean;
  readonly isVoter: boolean;
  /** It knows that it has left the cluster. */
  readonly isRemoved: boolean;
  /** With `isRemoved`: only another member has reported the removal, and its own store lacks it. */
  readonly hasOnlyHeard?: boolean;
  /** Set if its cluster continues on another timeline: how this member found that out. */
  readonly outdatedBy?: string | undefined;
  /** The value of `--force-new-cluster-once` that matches the end of its Raft log. */
  readonly forceToken: string;
  /**
   * Whether `--force-new-cluster-once` is unset, matches the end of this member's log, or does not.
   */
  readonly forceOnce: 'none' | 'current' | 'outdated';
  /** Set if an earlier start has refused the same settings to force. */
  readonly forceRefusal?: ForceRefusal | undefined;
  /** Whether its last run was without `--force-new-cluster`; undefined if that is not known. */
  readonly ranWithoutForce?: boolean | undefined;
  readonly address?: ChangedAddress | undefined;
  /** It is a cluster of one to which no client has written, and another cluster has dialed it. */
  readonly givesWay?: boolean;
}

/** The member advertises other peer URLs than its data, or `--new-addresses`, has for it. */
export interface ChangedAddress {
  readonly id: string;
  readonly known: readonly string[];
  readonly advertised: readonly string[];
  /**
   * What `--new-addresses` means for this member:
   * - `none`: it is unset, or has already been applied.
   * - `move`: it lists the advertised URLs, so the member moves there.
   * - `mistaken`: it has not been applied, and does not list them.
   */
  readonly flag: 'none' | 'move' | 'mistaken';
  /** The names of all members. */
  readonly members: readonly string[];
  /** The value that `--new-addresses-backup` must be set to; '' if it already has it. */
  readonly requiredBackupConfirmation: string;
}

/** The answer from one address of `--new-addresses`. */
export interface MoveAnswer extends InitialMember {
  /**
   * - `same-list`: it has the same `--new-addresses`.
   * - `expects-us`: it runs, and already has this member at its new address.
   * - `other-list`: it disagrees about the move; `problem` says how.
   * - `diverged`: it is on another timeline.
   * - `silent`: no member of this cluster with data answers there.
   */
  readonly reply: 'same-list' | 'expects-us' | 'other-list' | 'diverged' | 'silent';
  /** It has completed the move without this member. */
  readonly hasArrived?: boolean;
  readonly problem: string;
  /** Its peer certificate is not valid for this address. */
  readonly lacksCertificate?: boolean;
  readonly id?: bigint | undefined;
  readonly isOwn: boolean;
  /** Before the move, some member had this address. */
  readonly isOld: boolean;
}

/** The WAL is intact; the store is damaged or missing. */
export interface DamagedDirectory {
  readonly kind: 'damaged';
  readonly problem: string;
  /**
   * How far back the WAL reaches:
   * - `short`: it was never truncated.
   * - `complete`: it was truncated, but its files still have every entry.
   * - `partial`: the first entries are gone.
   */
  readonly wal: 'short' | 'complete' | 'partial';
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
  BlankDirectory | WholeDirectory | DamagedDirectory | UnusableDirectory | EtcdDirectory;

export interface StartFlags {
  readonly name: string;
  /** The names of `--initial-cluster`, sorted. */
  readonly initialNames: readonly string[];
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
  /** Why this `--new-addresses` cannot work on a member without data. */
  readonly listProblem?: string | undefined;
}

export interface PeerFacts extends InitialMember {
  readonly namedBy: 'flags' | 'backup' | 'data directory' | 'log';
  /** A member that answers for another cluster also counts as `silent`. */
  readonly stage: Standing['stage'] | 'silent';
  readonly origin: string;
  /** Why it counts as silent. */
  readonly problem: string;
  readonly clusterId?: bigint;
  /** It has no data either, and its flags would bootstrap another cluster than this member's. */
  readonly bootstrapsOther?: boolean;
  /**
   * It serves a cluster that has replaced this member's, by a restore or by removing this member.
   */
  readonly hasTakenOver?: boolean;
  /** It has committed a request that this member lacks. */
  readonly isAhead?: boolean;
  /** Its machine neither answers nor refuses the connection, so the member may be running. */
  readonly isUnreachable?: boolean;
  /** It does not campaign, because it lacks committed entries. */
  readonly isHeldBack?: boolean;
  /** It has no data, and `--initial-cluster-state=existing`. */
  readonly onlyJoins?: boolean;
}

export interface UnadvertisedAddress {
  /** The `host:port` that was dialed. */
  readonly host: string;
  readonly advertised: readonly string[];
  readonly clusterId: string;
  readonly callerUrls: readonly string[];
}

/** What peers, backup and witness say. */
export interface Surroundings {
  readonly peers: readonly PeerFacts[];
  /**
   * The clusters that have a member at this address, according to incoming requests and the backup.
   */
  readonly knownClusterIds?: readonly bigint[] | undefined;
  /** Set if a cluster has dialed this member at an address that its settings lack. */
  readonly unadvertised?: UnadvertisedAddress | undefined;
  /** Whether `--backup-url` has files of this cluster. */
  readonly backup: 'none' | 'saved' | 'unreadable';
  /** Set if clients' writes are among them: whether `--initial-restore-url` would bring those back. */
  readonly savedWrites?: 'restored' | 'lost' | undefined;
  /** Directories around this one that were restored for this member, and that none has started on. */
  readonly unusedRestores?: readonly string[];
  /** Why the backup cannot be read now; otherwise ''. */
  readonly backupProblem: string;
  /** False if `--initial-restore-url` has a backup, or is not optional. */
  readonly allowsEmpty: boolean;
  /** Set if `--initial-restore-url` names a snapshot file. */
  readonly snapshotUrl?: string | undefined;
  /** The other members according to the witness. */
  readonly witnessed: readonly string[];
  /** A quorum works without this member, and counts it among the members. */
  readonly isReplaceable: boolean;
  /**
   * Set if a quorum runs without the member id in this directory: whether that cluster's revision
   * is at least this member's (`as-new`), or lower.
   */
  readonly clusterWithout: '' | 'as-new' | 'older';
  /** Since this start began, all other members have reported that they never had a leader. */
  readonly hasSeenBootstrap: boolean;
  /** For a forced start: how many surveys in a row have found no voter unreachable. */
  readonly reachableSurveys?: number;
  /** This directory is a copy: its member is running at another address. */
  readonly isCopy?: boolean;
  /** It has not moved: its old and new URLs lead to the same address. */
  readonly isInPlace?: boolean;
  /** Only for a move. `unlisted`: the members that `--new-addresses` lacks. */
  readonly move?:
    | {
        readonly answers: readonly MoveAnswer[];
        readonly unlisted: readonly string[];
      }
    | undefined;
}

/** The surroundings when nobody was asked. */
export const NOTHING: Surroundings = {
  peers: [],
  backup: 'none',
  backupProblem: '',
  allowsEmpty: true,
  witnessed: [],
  isReplaceable: false,
  clusterWithout: '',
  hasSeenBootstrap: false,
};

export type RepairKind = 'repair-from-log' | 'repair-from-peer' | 'repair-from-backup';

export interface PlanFailure {
  readonly text: string;
  /** Another attempt would end in the same way. */
  readonly isFinal: boolean;
}

/** What this start has done so far. */
export interface StartProgress {
  /** The origin that it has prepared and reported; '' if none. */
  origin: string;
  /** The failed attempts. After a wait, those that are not final are tried again. */
  failures: { [Kind in RepairKind | 'rejoin']?: PlanFailure };
  repairs: number;
  waits: number;
  hasConverted: boolean;
}
