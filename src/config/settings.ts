import { formatDuration } from '../base/go/duration.js';
import { SERVER_VERSION } from '../base/version.js';
import type { AutoCompaction, Config } from './config.js';
import { FEATURE_GATES } from './feature-gates.js';

/**
 * The effective settings of a member by flag name, for the first log line. Passwords and keys are omitted.
 */
export function describeSettings(config: Config): Record<string, unknown> {
  const textOf = ({ text }: { readonly text: string }): string => text;
  return {
    'etcd-version': SERVER_VERSION,
    name: config.name,
    'data-dir': config.dataDir,
    'wal-dir': config.walDir,
    'wal-dir-dedicated': config.walDir,
    'member-dir': `${config.dataDir}/member`,
    'initial-cluster': config.initialCluster,
    'initial-cluster-state': config.initialClusterState,
    'initial-cluster-token': config.initialClusterToken,
    'force-new-cluster': config.forceNewCluster,
    'initial-advertise-peer-urls': config.initialAdvertisePeerUrls,
    'listen-peer-urls': config.listenPeerUrls.map(textOf),
    'advertise-client-urls': config.advertiseClientUrls,
    'listen-client-urls': config.listenClientUrls.map(textOf),
    'listen-metrics-urls': config.listenMetricsUrls.map(textOf),
    cors: config.corsOrigins,
    'host-whitelist': config.hostWhitelist,
    ...limits(config),
    ...discovery(config.discovery),
  };
}

/** Without the token and the user, which may contain a password. */
function discovery(config: Config['discovery']): Record<string, unknown> {
  return {
    'discovery-endpoints': config.endpoints.map((one) => one.replace(/[^/]*@/, '')).join(),
    'discovery-dial-timeout': formatDuration(config.dialTimeoutMs),
    'discovery-request-timeout': formatDuration(config.requestTimeoutMs),
    'discovery-keepalive-time': formatDuration(config.keepaliveTimeMs),
    'discovery-keepalive-timeout': formatDuration(config.keepaliveTimeoutMs),
    'discovery-insecure-transport': config.insecureTransport,
    'discovery-insecure-skip-tls-verify': config.insecureSkipTlsVerify,
    'discovery-cert': config.certFile,
    'discovery-key': config.keyFile,
    'discovery-cacert': config.trustedCaFile,
  };
}

function limits(config: Config): Record<string, unknown> {
  return {
    'heartbeat-interval': formatDuration(config.heartbeatIntervalMs),
    'election-timeout': formatDuration(config.electionTimeoutMs),
    'pre-vote': config.preVote,
    'snapshot-count': config.snapshotCount,
    'snapshot-catchup-entries': config.snapshotCatchupEntries,
    'max-wals': config.maxWals,
    'quota-backend-bytes': config.quotaBackendBytes,
    'quota-memory-bytes': config.quotaMemoryBytes,
    'backend-cache-bytes': config.backendCacheBytes,
    'max-request-bytes': config.maxRequestBytes,
    'max-txn-ops': config.maxTxnOps,
    'max-concurrent-streams': config.maxConcurrentStreams,
    'max-learners': config.maxLearners,
    'auto-compaction-mode': config.autoCompaction.mode,
    'auto-compaction-retention': formatRetention(config.autoCompaction),
    'corrupt-check-time': formatDuration(config.corruptCheckTimeMs),
    'compact-hash-check-time': formatDuration(config.compactHashCheckTimeMs),
    'initial-election-tick-advance': config.initialElectionTickAdvance,
    'max-snapshots': config.maxSnapshots,
    'initial-corrupt-check': config.featureGates.InitialCorruptCheck,
    'corrupt-check-time-interval': formatDuration(config.corruptCheckTimeMs),
    'compact-check-time-interval': formatDuration(config.compactHashCheckTimeMs),
    'auto-compaction-interval': formatRetention(config.autoCompaction),
    'downgrade-check-interval': formatDuration(config.downgradeCheckTimeMs),
    'unsafe-no-fsync': config.unsafeNoFsync,
    'feature-gates': FEATURE_GATES.filter((gate) => config.featureGates[gate]),
  };
}

function formatRetention(autoCompaction: AutoCompaction): string {
  return autoCompaction.mode === 'revision'
    ? String(autoCompaction.retentionRevisions)
    : formatDuration(autoCompaction.retentionMs);
}
