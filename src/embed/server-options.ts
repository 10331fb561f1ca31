import type { Logger } from '../base/logger.js';
import { memberLists } from '../config/bootstrap.js';
import { type Config, describeFeatures } from '../config/index.js';
import type { MemberHttpOptions } from '../http/index.js';
import { CONFIG_OPTIONS, type ServerOptions } from '../server/index.js';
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
    ...pick(config, CONFIG_OPTIONS),
    ...memberLists(config),
    advertisePeerUrls: config.initialAdvertisePeerUrls,
    listenForCallsMs: config.initialAdvertisePeerUrls.every(isLocalUrl) ? 0 : LISTEN_FOR_CALLS_MS,
    autoReplace: config.autoReplace === true || Boolean(config.clusterSize),
    forceNewClusterOnce: config.forceNewClusterOnce,
    newAddressesBackup: config.newAddressesBackup,
    tickMs: config.heartbeatIntervalMs,
    electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
    peerTimeoutMs: Math.max(config.raftReadTimeoutMs, config.raftWriteTimeoutMs),
    quotaMemoryBytes: config.quotaMemoryBytes ?? 0,
    bootstrapDefragThresholdBytes: config.bootstrapDefragThresholdMegabytes * MEBIBYTE,
    initialCorruptCheck: config.featureGates.InitialCorruptCheck,
    stateCheckIntervalMs: config.stateCheckIntervalMs ?? DEFAULT_STATE_CHECK_MS,
    scrubIntervalMs: config.scrubIntervalMs ?? DEFAULT_SCRUB_MS,
    backupUrl: config.backup.url,
    backupKeyFile: config.backup.encryptionKeyFile,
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

function pick<Key extends keyof Config>(config: Config, keys: readonly Key[]): Pick<Config, Key> {
  return Object.fromEntries(keys.map((key) => [key, config[key]])) as Pick<Config, Key>;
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
