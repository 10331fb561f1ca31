import type { TokenOptions } from '../auth/index.js';
import type { BackupFile, BackupStorage, ConditionalRecords } from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import type { Logger } from '../base/logger.js';
import type { Random } from '../base/random.js';
import type { Config } from '../config/index.js';
import type { Call, PeerNetwork, Standing } from '../peer/index.js';
import type { Disk } from '../storage/disk.js';

/** An initial member of the cluster. */
export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The settings that a member takes from the configuration as they are. */
export const CONFIG_OPTIONS = [
  'name',
  'dataDir',
  'walDir',
  'initialClusterState',
  'initialClusterToken',
  'strictReconfigCheck',
  'maxLearners',
  'learnerReads',
  'forceNewCluster',
  'advertiseClientUrls',
  'preVote',
  'leaderPriority',
  'initialElectionTickAdvance',
  'snapshotCount',
  'snapshotCatchupEntries',
  'maxWals',
  'maxSnapshots',
  'unsafeNoFsync',
  'quotaBackendBytes',
  'backendCacheBytes',
  'backendBatchIntervalMs',
  'backendBatchLimit',
  'compactionBatchLimit',
  'compactionSleepIntervalMs',
  'autoCompaction',
  'maxRequestBytes',
  'maxTxnOps',
  'watchProgressNotifyIntervalMs',
  'warningApplyDurationMs',
  'downgradeCheckTimeMs',
  'corruptCheckTimeMs',
] as const;

/** The options of a member; see the flags of the same names. */
export interface ServerOptions extends Pick<Config, (typeof CONFIG_OPTIONS)[number]> {
  /** The initial members of a new cluster, including this one. Ignored if a WAL exists. */
  readonly initialMembers: readonly InitialMember[];
  /** Only with `--cluster-size`; see `InitialClusterOptions`. */
  readonly firstMembers?: readonly InitialMember[] | undefined;
  /** Only with `--new-addresses`; see `InitialClusterOptions`. */
  readonly originalMembers?: readonly InitialMember[] | undefined;
  /** The members' current addresses (`start/new-addresses.ts`). */
  readonly newAddresses?: readonly InitialMember[] | undefined;
  readonly newAddressesBackup?: string | undefined;
  /** The peer URLs of this member, for the other members. */
  readonly advertisePeerUrls: readonly string[];
  /**
   * How long a first start listens for requests from an existing cluster before it bootstraps a new
   * one; absent or 0: not at all.
   */
  readonly listenForCallsMs?: number;
  /** No setting names the advertised peer URL, so its cluster may know this member by any name. */
  readonly mayLackPeerUrl?: boolean;
  /** The system has chosen the peer port, so a cluster that dials it means an earlier process. */
  readonly hasRandomPeerPort?: boolean;
  /** Without data, get a new identity from the cluster, and give one to others that ask. */
  readonly autoReplace?: boolean;
  /**
   * A force token: forces a new cluster only if it matches this member and the end of its Raft log.
   */
  readonly forceNewClusterOnce?: string | undefined;
  readonly tickMs: number;
  /** Ticks without a leader until an election. */
  readonly electionTicks: number;
  /** Idle connections to other members are closed after this time. */
  readonly peerTimeoutMs: number;
  /** The size at which a new WAL file is started (default: etcd's 64 MB). */
  readonly walSegmentBytes?: number;
  /** 0 or undefined: from the available memory; negative: none. */
  readonly quotaMemoryBytes?: number;
  /** Without a flag. The simulation switches these off in some members, which then talk as an etcd does. */
  readonly fewerMessages?: boolean;
  readonly followerCommits?: boolean;
  readonly stampsProposals?: boolean;
  readonly appliesAhead?: boolean;
  /** Defragment at the start if that frees at least this many bytes; 0: never. */
  readonly bootstrapDefragThresholdBytes: number;
  /** Compare the data with that of other members before serving clients. */
  readonly initialCorruptCheck: boolean;
  /** The shortest time between the comparisons that lead to a repair; absent or 0: never. */
  readonly stateCheckIntervalMs?: number;
  /** The time between two checks of all checksums of the store; absent or 0: never. */
  readonly scrubIntervalMs?: number;
  /** Where continuous backups are, for the advice if the data is lost. */
  readonly backupUrl?: string;
  readonly backupKeyFile?: string;
  /** How often it compares the hashes of compactions; 0: never. */
  readonly compactHashCheckTimeMs: number;
  /** Regularly write the remaining time of long leases to the log. */
  readonly leaseCheckpoints: boolean;
  /** Accept revocations of leases even when other requests are refused because there are too many. */
  readonly prefersLeaseEnds: boolean;
  /** Report "not serving" in gRPC's health checks during a defragmentation. */
  readonly pausesOnDefragment: boolean;
  /** The type of tokens for users that have logged in. */
  readonly tokens: TokenOptions;
  /** The cost factor of password hashes, the base-2 logarithm of the number of rounds. */
  readonly bcryptCost: number;
  /** A new cluster begins with authentication on, and root gets the password in this file. */
  readonly initialRootPasswordFile?: string | undefined;
}

export interface ServerDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
  /** The connections to other members. */
  readonly network: PeerNetwork;
  /** The file system for WAL and snapshot files (default: the operating system's). */
  readonly disk?: Disk;
  /** Answers on the peer port while this member has not opened its data. `autoReplace` and `restorer` need it. */
  readonly peerAnswers?: {
    report(standing: Standing): void;
    listen?(): void;
    readonly calls?: readonly Call[];
  };
  /** Restores the backup or snapshot from which a new cluster starts (`--initial-restore-url`). */
  readonly restorer?: Restorer;
  /** The location of `--backup-url`. */
  readonly backup?: BackupStorage | undefined;
  readonly repairs?: Repairs;
  readonly activity?: StartActivity;
  readonly witness?: WitnessPlace | undefined;
}

/** What a start does or waits for, until the data is open. `kvorum status` shows it. */
export interface StartActivity {
  text: string;
  /** It has no data, and other members are silent; `text` names them. */
  waitsForMembers: boolean;
}

/** Where the witness of a cluster of two is (`--witness-url`). */
export interface WitnessPlace {
  readonly url: string;
  readonly records: ConditionalRecords;
}

/** The repairs of a member's store. It outlives the member, which is reopened for each one. */
export interface Repairs {
  /** The call that has ended the last run (`start/late-calls.ts`), until the data is open again. */
  lateCall?: Call | undefined;
  /** From the moment when damage is found until the data is open again. */
  isUnderWay: boolean;
  completed: number;
  /** Whether this process has had the member open. */
  hasOpened?: boolean;
  /** Ends a start. */
  readonly signal: AbortSignal;
}

/** A cluster as the end of its backup describes it. */
export interface SavedCluster {
  /**
   * Undefined if the backup is of another cluster. Its members may still conflict with this one's.
   */
  readonly clusterId?: bigint | undefined;
  readonly members: readonly InitialMember[];
  readonly newestFile: string;
}

/** The data that `--backup-url` has of a member's own cluster. */
export interface OwnBackup {
  /** More than one, if the cluster was restored with other flags. */
  readonly clusters: readonly string[];
  readonly last: BackupFile;
}

/** A backup or snapshot to restore at the first start. Its methods throw BootstrapError. */
export interface Restorer {
  /** The arguments with which `etcdutl backup restore` restores its newest state. */
  readonly commandArguments?: readonly string[];
  /** The arguments for `etcdutl snapshot restore`; undefined if the source is a backup. */
  snapshotArguments?(): Promise<readonly string[] | undefined>;
  /** Undefined if the source is a backup. */
  snapshotUrl?(): Promise<string | undefined>;
  /** Whether the source has that data too, or is of a cluster that came after it. Call `savedCluster` first. */
  covers?(own: OwnBackup): Promise<boolean>;
  /** Undefined if the new cluster is a copy of the saved one, and does not take its place. */
  savedCluster?(scratchDirectory: string): Promise<SavedCluster | undefined>;
  /** Whether there is no backup, and the cluster may begin without one. */
  allowsEmpty(): Promise<boolean>;
  /**
   * Creates a data directory, and returns the origin, which identifies its initial state. Given the
   * origin of another member, it restores exactly that state.
   */
  restore(dataDir: string, origin: string | undefined): Promise<string>;
}

/** Time limit of a request before its client gets an error: 5 s plus two election timeouts. */
export function requestTimeoutMs(options: ServerOptions): number {
  return 5000 + 2 * options.electionTicks * options.tickMs;
}

/** The shortest TTL of a lease in seconds: ceil(1.5 × election timeout). */
export function minLeaseTtlSeconds(
  options: Pick<ServerOptions, 'electionTicks' | 'tickMs'>,
): number {
  return Math.ceil((3 * options.electionTicks * options.tickMs) / 2 / 1000);
}
