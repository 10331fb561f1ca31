import type { ClientLimits } from '../base/client-limits.js';
import type { BackupConfig } from './backup.js';
import type { FeatureGate } from './feature-gates.js';
import type { InitialRestoreConfig } from './initial-restore.js';
import type { LogRotation } from './log-rotation.js';
import type { ListenUrl } from './urls.js';

/** The type of tokens that clients receive when they log in. */
export type AuthTokenConfig =
  | { readonly kind: 'none' }
  | { readonly kind: 'simple'; readonly ttlMs: number }
  | {
      readonly kind: 'jwt';
      readonly signMethod: string;
      /** Empty if not set. */
      readonly privateKeyFile: string;
      readonly publicKeyFile: string;
      readonly ttlMs: number;
      /** Options that are not known and have no effect. */
      readonly unknownOptions: readonly string[];
    };

/** TLS files and rules of one side (clients or peers). Empty strings: not set. */
export interface TlsConfig {
  readonly certFile: string;
  readonly keyFile: string;
  /** Certificate for connections that this member opens; if empty, the server's certificate is used. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  readonly clientCertAuth: boolean;
  /** Setting this requires client certificates even without `clientCertAuth`. */
  readonly trustedCaFile: string;
  readonly revocationListFile: string;
  readonly allowedCommonNames: readonly string[];
  readonly allowedHostnames: readonly string[];
  readonly autoTls: boolean;
  readonly skipClientSanVerification: boolean;
}

export interface DiscoveryConfig {
  readonly token: string;
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly insecureTransport: boolean;
  readonly insecureSkipTlsVerify: boolean;
  readonly certFile: string;
  readonly keyFile: string;
  readonly trustedCaFile: string;
  /** The name that the certificate of the service must have; empty: that of the endpoint. */
  readonly serverName: string;
  readonly user: string;
  readonly password: string;
  readonly srvDomain: string;
  readonly srvName: string;
}

export interface LoggingConfig {
  readonly level: 'debug' | 'info' | 'warn' | 'error' | 'fatal';
  readonly format: 'json' | 'console';
  /** `stderr`, `stdout`, `systemd/journal` and file paths. */
  readonly outputs: readonly string[];
  /** Rotation of the only file among the outputs; undefined: no rotation. */
  readonly rotation: LogRotation | undefined;
}

export interface TracingConfig {
  readonly enabled: boolean;
  readonly address: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly samplingRatePerMillion: number;
}

/** What automatic compaction keeps; a retention of 0 disables it. */
export type AutoCompaction =
  | { readonly mode: 'periodic'; readonly retentionMs: number }
  | { readonly mode: 'revision'; readonly retentionRevisions: number };

/** The complete configuration of a member: validated, with defaults filled in, and frozen. */
export interface Config {
  readonly name: string;
  readonly dataDir: string;
  /** Empty: `member/wal` in the data directory. */
  readonly walDir: string;
  /** Number of entries after which the Raft log is truncated. */
  readonly snapshotCount: number;
  /** Number of entries kept when the Raft log is truncated, for members that lag slightly. */
  readonly snapshotCatchupEntries: number;
  /** Number of WAL files kept; 0: all. */
  readonly maxWals: number;
  /** Number of snapshot files kept; 0: all. */
  readonly maxSnapshots: number;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  /** Shorten the wait for the first election when other members are reachable. */
  readonly initialElectionTickAdvance: boolean;
  readonly preVote: boolean;
  /** The member with the highest priority becomes the leader; 0 for members without one, such as etcd. */
  readonly leaderPriority: number;
  readonly unsafeNoFsync: boolean;
  /** Make this member the only one of its cluster, with the data that it has. */
  readonly forceNewCluster: boolean;
  readonly forceNewClusterOnce?: string;
  readonly newAddresses?: string;
  readonly newAddressesBackup?: string;
  readonly memoryMlock: boolean;

  readonly listenClientUrls: readonly ListenUrl[];
  readonly listenClientHttpUrls: readonly ListenUrl[];
  readonly listenPeerUrls: readonly ListenUrl[];
  readonly listenMetricsUrls: readonly ListenUrl[];
  /** Addresses of the web UI (`--ui`); empty: it is off. */
  readonly listenUiUrls: readonly ListenUrl[];
  readonly advertiseClientUrls: readonly string[];
  readonly initialAdvertisePeerUrls: readonly string[];
  /** The peer URLs that the member has chosen because no setting names its own; otherwise empty. */
  readonly guessedPeerUrls: readonly string[];
  /** `name=url,…` as given; {@link parseInitialCluster} parses it. Empty with discovery. */
  readonly initialCluster: string;
  /** Whether a member without data bootstraps a new cluster with the others or joins a running one. */
  readonly initialClusterState: 'new' | 'existing';
  readonly initialClusterToken: string;
  /** Refuse membership changes that could cost the cluster its quorum. */
  readonly strictReconfigCheck: boolean;
  readonly maxLearners: number;
  /** Serve linearizable reads and watches even as a learner. */
  readonly learnerReads: boolean;
  readonly autoReplace: boolean;
  /** 0: the members are not numbered. */
  readonly clusterSize?: number;
  /** Empty: no witness. */
  readonly witnessUrl?: string;
  readonly initialRestore?: InitialRestoreConfig | undefined;
  readonly discovery: DiscoveryConfig;

  /** Size limit of the store (2 GiB by default); negative: no limit. */
  readonly quotaBackendBytes: number;
  /** Memory limit of the key index; 0: by the machine's memory; negative: no limit. */
  readonly quotaMemoryBytes: number;
  /** Limits of watches, leases, users, roles and waiting locks; absent ones have their defaults. */
  readonly clientLimits?: Partial<ClientLimits>;
  readonly backendCacheBytes: number;
  readonly backendBatchIntervalMs: number;
  readonly backendBatchLimit: number;
  /** Defragment at the start if that frees at least this much; 0: never. */
  readonly bootstrapDefragThresholdMegabytes: number;
  readonly compactionBatchLimit: number;
  readonly compactionSleepIntervalMs: number;
  readonly autoCompaction: AutoCompaction;
  /** The shortest time between two comparisons of the members' keys; 0: never. */
  readonly stateCheckIntervalMs: number;
  /** The time between two checks of all checksums of the store; 0: never. */
  readonly scrubIntervalMs: number;
  /** How often the leader compares the data of all members; 0: never. */
  readonly corruptCheckTimeMs: number;
  readonly compactHashCheckTimeMs: number;

  readonly maxTxnOps: number;
  readonly maxRequestBytes: number;
  readonly maxConcurrentStreams: number;
  /** The gRPC transport: `@grpc/grpc-js`, or our own HTTP/2 implementation. */
  readonly grpcTransport: 'grpc-js' | 'native';
  readonly grpcKeepaliveMinTimeMs: number;
  /** 0: no keepalive pings. */
  readonly grpcKeepaliveIntervalMs: number;
  readonly grpcKeepaliveTimeoutMs: number;
  readonly enableGrpcGateway: boolean;
  readonly watchProgressNotifyIntervalMs: number;
  readonly warningApplyDurationMs: number;
  readonly warningUnaryRequestDurationMs: number;
  /** How often to check whether a downgrade has finished. */
  readonly downgradeCheckTimeMs: number;
  readonly raftReadTimeoutMs: number;
  readonly raftWriteTimeoutMs: number;
  readonly socketReusePort: boolean;

  readonly clientTls: TlsConfig;
  readonly peerTls: TlsConfig;
  /** Names as in Go; if empty, the TLS library chooses. */
  readonly cipherSuites: readonly string[];
  readonly tlsMinVersion: 'TLSv1.2' | 'TLSv1.3';
  readonly tlsMaxVersion: 'TLSv1.2' | 'TLSv1.3';
  readonly selfSignedCertValidityYears: number;
  /** Origins; `*` allows all. */
  readonly corsOrigins: readonly string[];
  /** Host names; `*` allows all. */
  readonly hostWhitelist: readonly string[];

  readonly authToken: AuthTokenConfig;
  readonly bcryptCost: number;
  /** A new cluster begins with authentication on, and root gets the password in this file. */
  readonly initialRootPasswordFile?: string;

  /** A file, stdout or stderr; empty: no audit log. */
  readonly auditLog: string;
  readonly backup: BackupConfig;
  readonly enablePprof: boolean;
  /** Latency histograms of every RPC (`--metrics=extensive`). */
  readonly extensiveMetrics: boolean;
  readonly featureGates: Readonly<Record<FeatureGate, boolean>>;
  readonly logging: LoggingConfig;
  readonly tracing: TracingConfig;
  /** What `member add --settings-file` gets from this member. Only `loadConfig` knows it. */
  readonly variables?: MemberVariables;
}

/** A member's settings as variables. */
export interface MemberVariables {
  /** The settings that differ from the defaults and also suit another member. Never includes secrets. */
  readonly shared: Readonly<Record<string, string>>;
  /** The names of all other variables that are set: secrets, and settings that suit only this member. */
  readonly withheld: readonly string[];
  /** What suits only this member: its addresses and directories, and other variables with an empty value. */
  readonly own?: Readonly<Record<string, string>>;
}
