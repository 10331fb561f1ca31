/**
 * The forms in which programs may write a configuration. A program that compiles and runs once must
 * do so with every later version. So the required fields are named here, and every field that
 * {@link Config} gains is optional for programs and gets its default.
 */
import { misspelledName, sameName } from '../base/spelling.js';
import { formatAuthToken, parseAuthToken } from './auth-token.js';
import type { BackupConfig } from './backup.js';
import type { AuthTokenConfig, Config, DiscoveryConfig } from './config.js';
import { defaultConfig } from './load.js';
import type { ListenUrl } from './urls.js';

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
 * The defaults with `fields`, in the form that the server uses.
 * @throws TypeError for a field that is misspelled or of another type; StartError for an invalid `authToken`
 */
export function completeConfig(fields: Partial<AnyConfig> = {}): Config {
  const defaults = defaultConfig();
  const models = { ...defaults, ...TEXT_DEFAULTS, authToken: undefined };
  const given = withoutUndefined(checkedFields(fields, models));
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

function withoutUndefined<Shape extends object>(fields: Shape): Partial<Shape> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Partial<Shape>;
}

/**
 * Does for JavaScript what the compiler does for TypeScript: the text 'false' would be true. A
 * field whose default is undefined may hold anything.
 */
function checkedFields<Shape extends object>(given: Shape, defaults: object, prefix = ''): Shape {
  const known = new Map<string, unknown>(Object.entries(defaults));
  let checked = given;
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (!known.has(name)) checkUnknownField(given, name, [...known.keys()], prefix);
    const model = known.get(name);
    if (model === undefined) continue;
    const path = prefix + name;
    const type = typeName(model);
    let taken = value;
    if (typeName(value) !== type) taken = converted(value, type, path);
    else if (type === 'an object') taken = checkedFields(value, model as object, `${path}.`);
    if (/^listen.*Urls$/.test(path) && !value.every(hasAddress)) {
      throw new TypeError(`${path} takes objects like ${LISTEN_URL_EXAMPLE}`);
    }
    if (taken !== value) checked = { ...checked, [name]: taken };
  }
  return checked;
}

/**
 * A program may keep settings of its own in the same object. But a misspelled field of ours, such
 * as `trustedCAFile`, must not be ignored.
 */
function checkUnknownField(given: object, name: string, known: string[], prefix: string): void {
  const meant = misspelledName(name, known);
  if (meant === undefined) return;
  const text = `a configuration has no field ${JSON.stringify(prefix + name)}. Did you mean ${meant}?`;
  const isLost =
    sameName(name, known) !== undefined && Reflect.get(given, name) !== Reflect.get(given, meant);
  if (isLost) throw new TypeError(text);
  process.emitWarning(text);
}

/** Takes a value of another type, with a warning, if JavaScript reads it as it is meant: '100', or 1 for true. */
function converted(value: unknown, type: string, path: string): unknown {
  const text = `${path} must be ${type}`;
  let result: unknown;
  if (type === 'a number' && /^-?\d+(?:\.\d+)?$/.test(String(value))) result = Number(value);
  else if (type === 'a boolean' && (!value || /^(?:1|true|yes|on)$/i.test(String(value))))
    result = Boolean(value);
  else if (type === 'a string' && typeof value === 'number') result = String(value);
  else throw new TypeError(text);
  process.emitWarning(text);
  return result;
}

function typeName(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

const LISTEN_URL_EXAMPLE =
  "{ kind: 'tcp', text: 'http://127.0.0.1:2379', secure: false, address: '127.0.0.1', port: 2379 }";

/** Without an address, Node.js would listen on all of them. */
const hasAddress = (url: ListenUrl | undefined): boolean =>
  typeof (url?.kind === 'unix' ? url.path : url?.address) === 'string';
