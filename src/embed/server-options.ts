import type { Logger } from '../base/logger.js';
import { memberLists } from '../config/bootstrap.js';
import { type Config, describeFeatures } from '../config/index.js';
import type { MemberHttpOptions } from '../http/index.js';
import type { ServerOptions } from '../server/index.js';
import { authOptions } from './auth-options.js';
import { isLocalUrl } from './exposure.js';

const MEBIBYTE = 2 ** 20;

/** The defaults of the flags, for a program whose configuration lacks these fields. */
const DEFAULT_STATE_CHECK_MS = 5 * 60_000;
const DEFAULT_SCRUB_MS = 24 * 60 * 60_000;

/**
 * etcd and kvorum dial a lost member every 100 ms. If its machine was off, TCP repeats the attempt
 * that is under way after a second.
 */
const LISTEN_FOR_CALLS_MS = 1500;

/** The settings for src/server. */
export function serverOptions(config: Config, logger: Logger): ServerOptions {
  return {
    name: config.name,
    dataDir: config.dataDir,
    walDir: config.walDir,
    ...memberLists(config),
    initialClusterState: config.initialClusterState,
    initialClusterToken: config.initialClusterToken,
    advertisePeerUrls: config.initialAdvertisePeerUrls,
    listenForCallsMs: config.initialAdvertisePeerUrls.every(isLocalUrl) ? 0 : LISTEN_FOR_CALLS_MS,
    strictReconfigCheck: config.strictReconfigCheck,
    maxLearners: config.maxLearners,
    learnerReads: config.learnerReads,
    autoReplace: config.autoReplace === true || Boolean(config.clusterSize),
    forceNewCluster: config.forceNewCluster,
    forceNewClusterOnce: config.forceNewClusterOnce,
    newAddressesBackup: config.newAddressesBackup,
    advertiseClientUrls: config.advertiseClientUrls,
    tickMs: config.heartbeatIntervalMs,
    electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
    preVote: config.preVote,
    leaderPriority: config.leaderPriority,
    initialElectionTickAdvance: config.initialElectionTickAdvance,
    peerTimeoutMs: Math.max(config.raftReadTimeoutMs, config.raftWriteTimeoutMs),
    snapshotCount: config.snapshotCount,
    snapshotCatchupEntries: config.snapshotCatchupEntries,
    maxWals: config.maxWals,
    maxSnapshots: config.maxSnapshots,
    unsafeNoFsync: config.unsafeNoFsync,
    quotaBackendBytes: config.quotaBackendBytes,
    quotaMemoryBytes: config.quotaMemoryBytes ?? 0,
    backendCacheBytes: config.backendCacheBytes,
    backendBatchIntervalMs: config.backendBatchIntervalMs,
    backendBatchLimit: config.backendBatchLimit,
    bootstrapDefragThresholdBytes: config.bootstrapDefragThresholdMegabytes * MEBIBYTE,
    compactionBatchLimit: config.compactionBatchLimit,
    compactionSleepIntervalMs: config.compactionSleepIntervalMs,
    autoCompaction: config.autoCompaction,
    maxRequestBytes: config.maxRequestBytes,
    maxTxnOps: config.maxTxnOps,
    watchProgressNotifyIntervalMs: config.watchProgressNotifyIntervalMs,
    warningApplyDurationMs: config.warningApplyDurationMs,
    downgradeCheckTimeMs: config.downgradeCheckTimeMs,
    initialCorruptCheck: config.featureGates.InitialCorruptCheck,
    stateCheckIntervalMs: config.stateCheckIntervalMs ?? DEFAULT_STATE_CHECK_MS,
    scrubIntervalMs: config.scrubIntervalMs ?? DEFAULT_SCRUB_MS,
    backupUrl: config.backup.url,
    backupKeyFile: config.backup.encryptionKeyFile,
    corruptCheckTimeMs: config.corruptCheckTimeMs,
    compactHashCheckTimeMs: config.featureGates.CompactHashCheck
      ? config.compactHashCheckTimeMs
      : 0,
    leaseCheckpoints: config.featureGates.LeaseCheckpoint,
    prefersLeaseEnds: config.featureGates.PriorityRequest,
    pausesOnDefragment: config.featureGates.StopGRPCServiceOnDefrag,
    initialRootPasswordFile: config.initialRootPasswordFile,
    ...authOptions(config, logger),
  };
}

/** The settings for src/http. */
export function httpOptions(config: Config): MemberHttpOptions {
  return {
    measuresLatency: config.extensiveMetrics,
    warningDurationMs: config.warningUnaryRequestDurationMs,
    corsOrigins: config.corsOrigins,
    hostWhitelist: config.hostWhitelist,
    features: describeFeatures(config.featureGates),
  };
}
