import { readFileSync } from 'node:fs';
import { JwtKeyError, jwtSigning, type TokenOptions } from '../auth/index.js';
import { isLocalUrl } from '../base/local-url.js';
import type { Logger } from '../base/logger.js';
import { MAX_PIPE_BYTES, readPipeSync } from '../base/pipes.js';
import { reasonOf } from '../base/system-errors.js';
import { memberLists } from '../config/bootstrap.js';
import {
  type AuthTokenConfig,
  type Config,
  describeFeatures,
  type ListenUrl,
  startFailed,
} from '../config/index.js';
import type { MemberHttpOptions } from '../http/index.js';
import { CONFIG_OPTIONS, type ServerOptions } from '../server/index.js';

const MEBIBYTE = 2 ** 20;

/**
 * etcd and kvorum dial a lost member every 100 ms. If its machine was off, TCP repeats a pending
 * attempt after a second.
 */
const LISTEN_FOR_CALLS_MS = 1500;
/** On loopback, no attempt is pending. */
const LISTEN_ON_LOOPBACK_MS = 500;

const DEFAULT_PEER_ADDRESS = /\/\/(?:localhost|127\.0\.0\.1|\[::1\]):2380$/;

const hasRandomPort = (url: ListenUrl): boolean => url.kind === 'tcp' && url.port === 0;

/**
 * A start on loopback is usually that of a test or a developer, and must be quick. It waits only if it
 * advertises the default URL and listens elsewhere. `start/late-calls.ts` covers the other starts.
 */
function listenForCallsMs({
  listenPeerUrls,
  initialAdvertisePeerUrls: advertised,
}: Config): number {
  const fixed = listenPeerUrls.filter((url) => !hasRandomPort(url));
  if (![...advertised, ...fixed.map(({ text }) => text)].every(isLocalUrl))
    return LISTEN_FOR_CALLS_MS;
  const lacksUrl =
    advertised.join() === 'http://localhost:2380' &&
    fixed.length > 0 &&
    !fixed.some(({ text }) => DEFAULT_PEER_ADDRESS.test(text));
  return lacksUrl ? LISTEN_ON_LOOPBACK_MS : 0;
}

/** A program may have replaced the guessed URLs of a loaded configuration with its own. */
const mayLackPeerUrl = ({ initialAdvertisePeerUrls, guessedPeerUrls }: Config): boolean =>
  initialAdvertisePeerUrls.every((url) => guessedPeerUrls.includes(url));

/** The settings for src/server. */
export function serverOptions(config: Config, logger: Logger): ServerOptions {
  return {
    ...pick(config, CONFIG_OPTIONS),
    ...memberLists(config),
    advertisePeerUrls: config.initialAdvertisePeerUrls,
    listenForCallsMs: listenForCallsMs(config),
    mayLackPeerUrl: mayLackPeerUrl(config),
    hasRandomPeerPort: config.listenPeerUrls.every(hasRandomPort),
    autoReplace: config.autoReplace || Boolean(config.clusterSize),
    forceNewClusterOnce: config.forceNewClusterOnce,
    newAddressesBackup: config.newAddressesBackup,
    tickMs: config.heartbeatIntervalMs,
    electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
    peerTimeoutMs: Math.max(config.raftReadTimeoutMs, config.raftWriteTimeoutMs),
    quotaMemoryBytes: config.quotaMemoryBytes,
    bootstrapDefragThresholdBytes: config.bootstrapDefragThresholdMegabytes * MEBIBYTE,
    initialCorruptCheck: config.featureGates.InitialCorruptCheck,
    stateCheckIntervalMs: config.stateCheckIntervalMs,
    scrubIntervalMs: config.scrubIntervalMs,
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
    slowRangeMs: config.warningApplyDurationMs,
    corsOrigins: config.corsOrigins,
    hostWhitelist: config.hostWhitelist,
    features: describeFeatures(config.featureGates),
  };
}

const BCRYPT_COSTS = { min: 4, max: 31, default: 10 };

/**
 * The authentication settings: type of tokens, with the key files loaded, and the cost of password hashes.
 * @throws StartError if a key cannot be read or used
 */
function authOptions(
  { authToken, bcryptCost }: Config,
  logger: Logger,
): Pick<ServerOptions, 'tokens' | 'bcryptCost'> {
  const { min, max, default: usual } = BCRYPT_COSTS;
  const isUsable = bcryptCost >= min && bcryptCost <= max;
  if (!isUsable) {
    const fields = { 'min-cost': min, 'max-cost': max, 'default-cost': usual };
    const message = 'use default bcrypt cost instead of the invalid given cost';
    logger.warn(message, { ...fields, 'given-cost': bcryptCost });
  }
  return { tokens: tokenOptions(authToken, logger), bcryptCost: isUsable ? bcryptCost : usual };
}

function tokenOptions(config: AuthTokenConfig, logger: Logger): TokenOptions {
  if (config.kind !== 'jwt') return config;
  const { kind, ttlMs, signMethod, unknownOptions } = config;
  if (unknownOptions.length > 0) logger.warn('unknown JWT options', { keys: unknownOptions });
  const files = {
    publicKey: readKeyFile('pub-key', config.publicKeyFile, logger),
    privateKey: readKeyFile('priv-key', config.privateKeyFile, logger),
  };
  try {
    return { kind, ttlMs, signing: jwtSigning(signMethod, files) };
  } catch (error) {
    if (error instanceof JwtKeyError) throw startFailed(error.message);
    throw error;
  }
}

function readKeyFile(option: string, path: string, logger: Logger): Buffer {
  if (path === '') return Buffer.alloc(0);
  try {
    return readPipeSync(path, MAX_PIPE_BYTES) ?? readFileSync(path);
  } catch (error) {
    // Without the path: somebody may have given the key itself.
    logger.error('a key of --auth-token cannot be read', { option, error: reasonOf(error) });
    throw startFailed('auth: invalid auth options');
  }
}
