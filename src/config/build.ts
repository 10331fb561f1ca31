import type { ClientLimits } from '../base/client-limits.js';
import { asError } from '../base/errors.js';
import { parseDurationNanoseconds } from '../base/go/duration.js';
import { goQuote } from '../base/go/text.js';
import { parseAuthToken } from './auth-token.js';
import { backupConfig } from './backup.js';
import type {
  AutoCompaction,
  Config,
  DiscoveryConfig,
  LoggingConfig,
  TlsConfig,
} from './config.js';
import { invalidConfig, startFailed } from './errors.js';
import { resolveGates } from './feature-gates.js';
import { FLAG_TABLE, type FlagValues } from './flags.js';
import { initialRestoreConfig } from './initial-restore.js';
import { parseLogRotation } from './log-rotation.js';
import { rootPasswordFile } from './root-password.js';
import { type ListenUrl, parseUrls, toListenUrl } from './urls.js';
import { LOG_LEVELS } from './validate.js';

const GIBIBYTE = 2 ** 30;
const MINIMUM_RAFT_TIMEOUT_MS = 5000;
const HOUR_MS = 3_600_000;
const UI_PORT = 2382;

function clientTls(values: FlagValues): TlsConfig {
  return {
    certFile: values['cert-file'],
    keyFile: values['key-file'],
    clientCertFile: values['client-cert-file'],
    clientKeyFile: values['client-key-file'],
    clientCertAuth: values['client-cert-auth'],
    trustedCaFile: values['trusted-ca-file'],
    revocationListFile: values['client-crl-file'],
    allowedCommonNames: values['client-cert-allowed-cn'],
    allowedHostnames: values['client-cert-allowed-hostname'],
    autoTls: values['auto-tls'],
    skipClientSanVerification: values['skip-client-san-verification'],
  };
}

function peerTls(values: FlagValues): TlsConfig {
  return {
    certFile: values['peer-cert-file'],
    keyFile: values['peer-key-file'],
    clientCertFile: values['peer-client-cert-file'],
    clientKeyFile: values['peer-client-key-file'],
    clientCertAuth: values['peer-client-cert-auth'],
    trustedCaFile: values['peer-trusted-ca-file'],
    revocationListFile: values['peer-crl-file'],
    allowedCommonNames: values['peer-cert-allowed-cn'],
    allowedHostnames: values['peer-cert-allowed-hostname'],
    autoTls: values['peer-auto-tls'],
    skipClientSanVerification: values['peer-skip-client-san-verification'],
  };
}

function discovery(values: FlagValues): DiscoveryConfig {
  return {
    token: values['discovery-token'],
    endpoints: values['discovery-endpoints'],
    dialTimeoutMs: values['discovery-dial-timeout'],
    requestTimeoutMs: values['discovery-request-timeout'],
    keepaliveTimeMs: values['discovery-keepalive-time'],
    keepaliveTimeoutMs: values['discovery-keepalive-timeout'],
    insecureTransport: values['discovery-insecure-transport'],
    insecureSkipTlsVerify: values['discovery-insecure-skip-tls-verify'],
    certFile: values['discovery-cert'],
    keyFile: values['discovery-key'],
    trustedCaFile: values['discovery-cacert'],
    serverName: values['discovery-server-name'],
    user: values['discovery-user'],
    password: values['discovery-password'],
    srvDomain: values['discovery-srv'],
    srvName: values['discovery-srv-name'],
  };
}

function logging(values: FlagValues): LoggingConfig {
  const outputs = values['log-outputs'];
  // If one output is /dev/null, nothing is logged, as in etcd.
  const targets = outputs.includes('/dev/null')
    ? ['/dev/null']
    : outputs.map((output) => (output === 'default' ? 'stderr' : output));
  return {
    level: LOG_LEVELS[values['log-level'].toLowerCase()] ?? 'info',
    format: values['log-format'] === 'console' ? 'console' : 'json',
    outputs: [...new Set(targets)],
    rotation: values['enable-log-rotation']
      ? parseLogRotation(values['log-rotation-config-json'])
      : undefined,
  };
}

/**
 * A plain number means hours (periodic) or revisions; anything else must be a duration.
 * @throws StartError
 */
function autoCompaction(values: FlagValues): AutoCompaction {
  const retention = values['auto-compaction-retention'] || '0';
  const mode = values['auto-compaction-mode'] === 'revision' ? 'revision' : 'periodic';
  if (/^\+?\d+$/.test(retention)) {
    const count = Number(retention);
    if (mode === 'revision') return { mode, retentionRevisions: count };
    return { mode, retentionMs: count * HOUR_MS };
  }
  try {
    const nanoseconds = Number(parseDurationNanoseconds(retention));
    // In revision mode, etcd uses a duration's number of nanoseconds as the number of revisions.
    if (mode === 'revision') return { mode, retentionRevisions: nanoseconds };
    return { mode, retentionMs: nanoseconds / 1e6 };
  } catch (error) {
    const cause = asError(error).message;
    throw startFailed(`error parsing CompactionRetention: ${cause}`);
  }
}

/** `--ui` alone serves the web UI on this machine only, with TLS if the client port uses it. */
function uiUrls(values: FlagValues): ListenUrl[] {
  const { urls } = values['listen-ui-urls'];
  if (urls.length > 0 || !values.ui) return urls.map(toListenUrl);
  const scheme = values['cert-file'] !== '' || values['auto-tls'] ? 'https' : 'http';
  return parseUrls(`${scheme}://localhost:${UI_PORT}`).map(toListenUrl);
}

function checkCipherSuites(names: readonly string[]): void {
  const unknown = names.find((name) => !CIPHER_SUITES.has(name));
  if (unknown !== undefined) throw startFailed(`unexpected TLS cipher suite ${goQuote(unknown)}`);
}

function deepFreeze<Value>(value: Value): Value {
  if (typeof value === 'object' && value !== null && !Object.isFrozen(value)) {
    Object.freeze(value);
    for (const item of Object.values(value)) deepFreeze(item);
  }
  return value;
}

/**
 * Converts validated flag values to the configuration. Zeros that mean "default" are replaced.
 * @throws StartError for values that etcd refuses only when the server starts
 */
export function buildConfig(values: FlagValues): Config {
  checkCipherSuites(values['cipher-suites']);
  const config: Config = {
    name: values.name,
    dataDir: values['data-dir'] || `${values.name}.etcd`,
    walDir: values['wal-dir'],
    snapshotCount: values['snapshot-count'],
    snapshotCatchupEntries: values['snapshot-catchup-entries'],
    maxWals: values['max-wals'],
    maxSnapshots: values['max-snapshots'],
    heartbeatIntervalMs: values['heartbeat-interval'],
    electionTimeoutMs: values['election-timeout'],
    initialElectionTickAdvance: values['initial-election-tick-advance'],
    preVote: values['pre-vote'],
    leaderPriority: values['leader-priority'],
    unsafeNoFsync: values['unsafe-no-fsync'],
    forceNewCluster: values['force-new-cluster'],
    forceNewClusterOnce: forceToken(values['force-new-cluster-once']),
    newAddresses: values['new-addresses'],
    newAddressesBackup: values['new-addresses-backup'],
    memoryMlock: values['memory-mlock'],
    listenClientUrls: values['listen-client-urls'].urls.map(toListenUrl),
    listenClientHttpUrls: values['listen-client-http-urls'].urls.map(toListenUrl),
    listenPeerUrls: values['listen-peer-urls'].urls.map(toListenUrl),
    listenMetricsUrls: values['listen-metrics-urls'].urls.map(toListenUrl),
    listenUiUrls: uiUrls(values),
    advertiseClientUrls: values['advertise-client-urls'].urls.map((url) => url.text),
    initialAdvertisePeerUrls: values['initial-advertise-peer-urls'].urls.map((url) => url.text),
    guessedPeerUrls: [FLAG_TABLE['initial-advertise-peer-urls'].defaultText],
    initialCluster: values['initial-cluster'],
    initialClusterState: values['initial-cluster-state'] === 'existing' ? 'existing' : 'new',
    initialClusterToken: values['initial-cluster-token'],
    strictReconfigCheck: values['strict-reconfig-check'],
    maxLearners: values['max-learners'],
    learnerReads: values['learner-reads'],
    autoReplace: values['auto-replace'],
    clusterSize: values['cluster-size'],
    witnessUrl: values['witness-url'],
    initialRestore: initialRestoreConfig(values),
    initialRootPasswordFile: rootPasswordFile(values),
    discovery: discovery(values),
    quotaBackendBytes: values['quota-backend-bytes'] || 2 * GIBIBYTE,
    quotaMemoryBytes: values['quota-memory-bytes'],
    clientLimits: clientLimits(values),
    backendCacheBytes: values['backend-cache-bytes'],
    grpcTransport: values['experimental-grpc-transport'] === 'native' ? 'native' : 'grpc-js',
    backendBatchIntervalMs: values['backend-batch-interval'] || 100,
    backendBatchLimit: values['backend-batch-limit'] || 10000,
    bootstrapDefragThresholdMegabytes: values['bootstrap-defrag-threshold-megabytes'],
    compactionBatchLimit: values['compaction-batch-limit'] || 1000,
    compactionSleepIntervalMs: values['compaction-sleep-interval'] || 10,
    autoCompaction: autoCompaction(values),
    stateCheckIntervalMs: values['state-check-interval'],
    scrubIntervalMs: values['scrub-interval'],
    corruptCheckTimeMs: values['corrupt-check-time'],
    compactHashCheckTimeMs: values['compact-hash-check-time'],
    maxTxnOps: values['max-txn-ops'],
    maxRequestBytes: values['max-request-bytes'],
    maxConcurrentStreams: values['max-concurrent-streams'],
    grpcKeepaliveMinTimeMs: values['grpc-keepalive-min-time'],
    grpcKeepaliveIntervalMs: values['grpc-keepalive-interval'],
    grpcKeepaliveTimeoutMs: values['grpc-keepalive-timeout'],
    enableGrpcGateway: values['enable-grpc-gateway'],
    watchProgressNotifyIntervalMs: values['watch-progress-notify-interval'] || 600_000,
    warningApplyDurationMs: values['warning-apply-duration'],
    warningUnaryRequestDurationMs: values['warning-unary-request-duration'] || 300,
    downgradeCheckTimeMs: values['downgrade-check-time'],
    raftReadTimeoutMs: Math.max(values['raft-read-timeout'], MINIMUM_RAFT_TIMEOUT_MS),
    raftWriteTimeoutMs: Math.max(values['raft-write-timeout'], MINIMUM_RAFT_TIMEOUT_MS),
    socketReusePort: values['socket-reuse-port'],
    clientTls: clientTls(values),
    peerTls: peerTls(values),
    cipherSuites: values['cipher-suites'],
    tlsMinVersion: values['tls-min-version'] === 'TLS1.3' ? 'TLSv1.3' : 'TLSv1.2',
    tlsMaxVersion: values['tls-max-version'] === 'TLS1.2' ? 'TLSv1.2' : 'TLSv1.3',
    selfSignedCertValidityYears: values['self-signed-cert-validity'],
    corsOrigins: values.cors.spellings,
    hostWhitelist: values['host-whitelist'],
    authToken: parseAuthToken(values['auth-token'], values['auth-token-ttl']),
    bcryptCost: values['bcrypt-cost'],
    auditLog: values['audit-log'],
    backup: backupConfig(values),
    enablePprof: values['enable-pprof'],
    extensiveMetrics: values.metrics === 'extensive',
    featureGates: resolveGates(values['feature-gates']),
    logging: logging(values),
    tracing: {
      enabled: values['enable-distributed-tracing'],
      address: values['distributed-tracing-address'],
      serviceName: values['distributed-tracing-service-name'],
      instanceId: values['distributed-tracing-instance-id'],
      samplingRatePerMillion: values['distributed-tracing-sampling-rate'],
    },
  };
  return deepFreeze(config);
}

function clientLimits(values: FlagValues): ClientLimits {
  return {
    maxWatches: values['max-watches'],
    maxWatchBytes: values['max-watch-bytes'],
    maxWaitingLocks: values['max-waiting-locks'],
    maxWaitingLockBytes: values['max-waiting-lock-bytes'],
    maxClientPercent: values['max-client-percent'],
    maxLeases: values['max-leases'],
    maxUsers: values['max-users'],
    maxRoles: values['max-roles'],
    maxAuthBytes: values['max-auth-bytes'],
  };
}

function forceToken(text: string): string {
  if (text === '' || /^.+@\d+\.\d+(\.[0-9a-f]+)?$/s.test(text)) return text;
  throw invalidConfig(
    '--force-new-cluster-once takes the force token: the field "force-token" in the line "restarting local member" of the ' +
      `survivor's log, like m1@7.4711.9c2e01ab, not ${goQuote(text)}`,
  );
}

/** The TLS cipher suites by Go's names; `--cipher-suites` accepts only these. */
const CIPHER_SUITES: ReadonlySet<string> = new Set([
  'TLS_RSA_WITH_RC4_128_SHA',
  'TLS_RSA_WITH_3DES_EDE_CBC_SHA',
  'TLS_RSA_WITH_AES_128_CBC_SHA',
  'TLS_RSA_WITH_AES_256_CBC_SHA',
  'TLS_RSA_WITH_AES_128_CBC_SHA256',
  'TLS_RSA_WITH_AES_128_GCM_SHA256',
  'TLS_RSA_WITH_AES_256_GCM_SHA384',
  'TLS_ECDHE_ECDSA_WITH_RC4_128_SHA',
  'TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA',
  'TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA',
  'TLS_ECDHE_RSA_WITH_RC4_128_SHA',
  'TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA',
  'TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA',
  'TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA',
  'TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256',
  'TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256',
  'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256',
  'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256',
  'TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384',
  'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
  'TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256',
  'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256',
  // Two short names that etcd adds.
  'TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305',
  'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305',
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
]);
