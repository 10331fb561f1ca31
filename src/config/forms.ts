/**
 * The forms in which programs may write a configuration. A program that compiles and runs once must
 * do so with every later version. So the required fields are named here, and every field that
 * {@link Config} gains is optional for programs and gets its default.
 */
import { misspelledName } from '../base/spelling.js';
import { formatAuthToken, parseAuthToken } from './auth-token.js';
import type { BackupConfig } from './backup.js';
import type { AuthTokenConfig, Config, DiscoveryConfig } from './config.js';
import { defaultConfig } from './load.js';

/** `Shape` with all but the named fields optional. */
type Requiring<Shape, Name extends keyof Shape> = Pick<Shape, Name> & Partial<Omit<Shape, Name>>;

// biome-ignore format: one name a line would fill two screens
type CommonField =
  | 'name' | 'dataDir' | 'walDir' | 'snapshotCount' | 'snapshotCatchupEntries' | 'maxWals'
  | 'heartbeatIntervalMs' | 'electionTimeoutMs' | 'initialElectionTickAdvance' | 'preVote'
  | 'unsafeNoFsync' | 'forceNewCluster' | 'memoryMlock' | 'listenClientUrls'
  | 'listenClientHttpUrls' | 'listenPeerUrls' | 'listenMetricsUrls' | 'advertiseClientUrls'
  | 'initialAdvertisePeerUrls' | 'initialCluster' | 'initialClusterState' | 'initialClusterToken'
  | 'strictReconfigCheck' | 'maxLearners' | 'quotaBackendBytes' | 'backendCacheBytes'
  | 'backendBatchIntervalMs' | 'backendBatchLimit' | 'bootstrapDefragThresholdMegabytes'
  | 'compactionBatchLimit' | 'compactionSleepIntervalMs' | 'autoCompaction' | 'corruptCheckTimeMs'
  | 'compactHashCheckTimeMs' | 'maxTxnOps' | 'maxRequestBytes' | 'maxConcurrentStreams'
  | 'grpcTransport' | 'grpcKeepaliveMinTimeMs' | 'grpcKeepaliveIntervalMs'
  | 'grpcKeepaliveTimeoutMs' | 'enableGrpcGateway' | 'watchProgressNotifyIntervalMs'
  | 'warningApplyDurationMs' | 'warningUnaryRequestDurationMs' | 'downgradeCheckTimeMs'
  | 'raftReadTimeoutMs' | 'raftWriteTimeoutMs' | 'socketReusePort' | 'clientTls' | 'peerTls'
  | 'cipherSuites' | 'tlsMinVersion' | 'tlsMaxVersion' | 'selfSignedCertValidityYears'
  | 'corsOrigins' | 'hostWhitelist' | 'bcryptCost' | 'enablePprof' | 'extensiveMetrics'
  | 'featureGates' | 'logging' | 'tracing';

type Backup = Requiring<
  BackupConfig,
  'url' | 'encryptionKeyFile' | 'baseIntervalMs' | 'retentionMs'
>;

/** What all forms have in common. */
interface Common
  extends Requiring<Omit<Config, 'authToken' | 'discovery' | 'backup'>, CommonField> {
  readonly discovery: Requiring<DiscoveryConfig, Exclude<keyof DiscoveryConfig, 'serverName'>>;
  readonly backup?: Backup;
}

/** The fields that only {@link TextConfig} has. */
interface TextFields {
  /** The lifetime of a `simple` token. */
  readonly authTokenTtlSeconds: number;
  /** Without effect: LevelDB has no free list. */
  readonly backendFreelistType: 'array' | 'map';
  /** Without effect: every listener sets SO_REUSEADDR. */
  readonly socketReuseAddress: boolean;
}

/** The `Config` of `kvorum`: `authToken` is the text of `--auth-token`. */
export interface TextConfig extends Common, TextFields {
  /** `simple`, or `jwt,` and its options. */
  readonly authToken: string;
}

type ParsedField = 'maxSnapshots' | 'leaderPriority' | 'listenUiUrls' | 'learnerReads' | 'auditLog';

/** The `Config` of `kvorum/embed`: `authToken` is parsed. */
export interface ParsedConfig extends Omit<Common, ParsedField>, Pick<Config, ParsedField> {
  readonly authToken: AuthTokenConfig;
  readonly discovery: DiscoveryConfig;
  readonly backup: Backup;
}

/** A configuration in either form. */
export interface AnyConfig extends Common, Partial<TextFields> {
  readonly authToken: string | AuthTokenConfig;
}

const TEXT_DEFAULTS: TextFields = {
  authTokenTtlSeconds: 300,
  backendFreelistType: 'map',
  socketReuseAddress: false,
};

/**
 * The defaults with `given`, in the form that the server uses.
 * @throws TypeError for a misspelled field; StartError for an invalid `authToken`
 */
export function completeConfig(given: Partial<AnyConfig> = {}): Config {
  const defaults = defaultConfig();
  refuseMisspelled(given, Object.keys({ ...defaults, ...TEXT_DEFAULTS }));
  const { authToken = 'simple', authTokenTtlSeconds = TEXT_DEFAULTS.authTokenTtlSeconds } = given;
  return Object.freeze({
    ...defaults,
    ...given,
    discovery: { ...defaults.discovery, ...given.discovery },
    backup: { ...defaults.backup, ...given.backup },
    authToken:
      typeof authToken === 'string' ? parseAuthToken(authToken, authTokenTtlSeconds) : authToken,
  });
}

/**
 * The defaults with `given`, with `authToken` as text.
 * @throws as {@link completeConfig}
 */
export function textConfig(given: Partial<AnyConfig> = {}): TextConfig {
  const config = completeConfig(given);
  const token = config.authToken;
  return Object.freeze({
    ...TEXT_DEFAULTS,
    ...config,
    ...(token.kind === 'simple' ? { authTokenTtlSeconds: token.ttlMs / 1000 } : {}),
    authToken: typeof given.authToken === 'string' ? given.authToken : formatAuthToken(token),
  });
}

/** Other unknown fields pass: a program may keep settings of its own in the same object. */
function refuseMisspelled(given: object, fields: readonly string[]): void {
  for (const name of Object.keys(given)) {
    const meant = fields.includes(name) ? undefined : misspelledName(name, fields);
    if (meant === undefined) continue;
    throw new TypeError(
      `a configuration has no field ${JSON.stringify(name)}. Did you mean ${meant}?`,
    );
  }
}
