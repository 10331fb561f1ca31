import { formatDuration } from '../base/go/duration.js';
import type { AutoCompaction, Config } from './config.js';
import { FEATURE_GATES } from './feature-gates.js';

/**
 * The effective settings of a member by flag name, for the first log line. Passwords and keys are omitted.
 */
export function describeSettings(config: Config): Record<string, unknown> {
  const textOf = ({ text }: { readonly text: string }): string => text;
  return {
    name: config.name,
    'data-dir': config.dataDir,
    'wal-dir': config.walDir,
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
    'quota-memory-bytes': config.quotaMemoryBytes ?? 0,
    'backend-cache-bytes': config.backendCacheBytes,
    'max-request-bytes': config.maxRequestBytes,
    'max-txn-ops': config.maxTxnOps,
    'max-concurrent-streams': config.maxConcurrentStreams,
    'max-learners': config.maxLearners,
    'auto-compaction-mode': config.autoCompaction.mode,
    'auto-compaction-retention': formatRetention(config.autoCompaction),
    'corrupt-check-time': formatDuration(config.corruptCheckTimeMs),
    'compact-hash-check-time': formatDuration(config.compactHashCheckTimeMs),
    'unsafe-no-fsync': config.unsafeNoFsync,
    'feature-gates': FEATURE_GATES.filter((gate) => config.featureGates[gate]),
  };
}

function formatRetention(autoCompaction: AutoCompaction): string {
  return autoCompaction.mode === 'revision'
    ? String(autoCompaction.retentionRevisions)
    : formatDuration(autoCompaction.retentionMs);
}
