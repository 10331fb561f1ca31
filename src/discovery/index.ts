import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import { layoutOf } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { nameServers, systemNames } from '../base/system-names.js';
import {
  type Config,
  formatInitialCluster,
  parseInitialCluster,
  StartError,
  startFailed,
  usesDiscovery,
  verifyBootstrap,
} from '../config/index.js';
import { memberId } from '../membership/index.js';
import { nodeDisk, walExists } from '../storage/wal/index.js';
import { membersFromSrv, type Resolver } from './srv-records.js';

export type { Resolver } from './srv-records.js';

export interface DiscoveryDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly resolver: Resolver;
}

/** This machine's DNS resolver; its errors have etcd's texts. */
export const systemResolver: Resolver = {
  resolveSrv: (name) => systemNames.resolveSrv(name).catch((error) => failLookup(name, error)),
  async lookup(host) {
    const [address = host] = await systemNames
      .addresses(host)
      .catch((error) => failLookup(host, error));
    return address;
  },
};

const LOOKUP_FAILURES: Readonly<Record<string, string>> = {
  ENOTFOUND: 'no such host',
  ENODATA: 'no such host',
  ESERVFAIL: 'server misbehaving',
  ETIMEOUT: 'i/o timeout',
};

function failLookup(name: string, error: NodeJS.ErrnoException): never {
  const reason = LOOKUP_FAILURES[error.code ?? ''];
  if (reason === undefined) throw error;
  const [server = 'an unknown server'] = nameServers();
  // Node includes the port only if it is not the default one.
  const hasPort = /^(\d+\.\d+\.\d+\.\d+|\[.*\]):\d+$/.test(server);
  const address = hasPort ? server : `${server.includes(':') ? `[${server}]` : server}:53`;
  throw new Error(`lookup ${name} on ${address}: ${reason}`, { cause: error });
}

/**
 * Returns the configuration with the initial cluster filled in, if `--discovery-srv` or
 * `--discovery-endpoints` determine it. This waits until the other members have registered, without a time
 * limit. A member that has a log already knows its cluster.
 * @throws StartError
 */
export async function discoverCluster(
  config: Config,
  dependencies: DiscoveryDependencies,
): Promise<Config> {
  if (!usesDiscovery(config)) return config;
  const walDir = layoutOf(config.dataDir, config.walDir).walDirectory;
  const isKnown = await walExists(nodeDisk, walDir);
  if (config.discovery.srvDomain !== '') {
    return isKnown ? config : await discoverBySrv(config, dependencies);
  }
  if (!isKnown) return await discoverByRegistry(config, dependencies);
  dependencies.logger.warn(
    'discovery token is ignored since cluster already initialized; valid logs are found',
    { 'wal-dir': walDir },
  );
  return config;
}

async function discoverBySrv(
  config: Config,
  { logger, resolver }: DiscoveryDependencies,
): Promise<Config> {
  const { discovery, name, initialAdvertisePeerUrls } = config;
  const { srvDomain: domain, srvName: serviceSuffix } = discovery;
  let initialCluster: string;
  try {
    initialCluster = await membersFromSrv(
      { name, domain, serviceSuffix, advertisePeerUrls: initialAdvertisePeerUrls },
      { resolver, logger },
    );
  } catch (error) {
    throw startFailed(`error setting up initial cluster: ${errorText(error)}`);
  }
  const listed = parseInitialCluster(initialCluster).get(name);
  if (listed === undefined) {
    const member = JSON.stringify(name);
    const reason = `cannot find local etcd member ${member} in SRV records`;
    throw startFailed(`error setting up initial cluster: ${reason}`);
  }
  const found = { ...config, initialCluster };
  // SRV records contain host names where URLs may contain addresses. The records of this member were found by
  // comparing addresses, so the text comparison is needed only if some are missing.
  const isComplete = listed.length === initialAdvertisePeerUrls.length;
  verifyBootstrap(isComplete ? { ...found, initialAdvertisePeerUrls: listed } : found);
  return found;
}

async function discoverByRegistry(config: Config, tools: DiscoveryDependencies): Promise<Config> {
  const { token, endpoints } = config.discovery;
  if (config.initialClusterState === 'existing') {
    throw startFailed('discovery URL should not be set when joining existing initial cluster');
  }
  const { clock, logger } = tools;
  logger.info('Bootstrapping cluster using v3 discovery.');
  let initialCluster: string;
  try {
    initialCluster = await joinByRegistry(config, clock, logger);
  } catch (error) {
    const reason = `failed to join discovery cluster (${errorText(error)})`;
    logger.warn('failed to bootstrap; discovery token was already used', {
      'discovery-token': token,
      'discovery-endpoints': endpoints,
      error: reason,
    });
    const message = 'do not reuse discovery token; generate a new one to bootstrap a cluster';
    throw new StartError(reason, 1, { line: { level: 'warn', message, fields: {} } });
  }
  const members = parseInitialCluster(initialCluster);
  const urls = [...members.values()].flat();
  if (new Set(urls).size < urls.length) {
    throw startFailed(`discovery cluster ${formatInitialCluster(members)} has duplicate url`);
  }
  const found = { ...config, initialCluster, initialClusterToken: token };
  // Two members with the same name would be treated as one member with the URLs of both.
  verifyBootstrap(found);
  return found;
}

async function joinByRegistry(config: Config, clock: Clock, logger: Logger): Promise<string> {
  const { discovery, name, initialAdvertisePeerUrls } = config;
  const { token, endpoints } = discovery;
  // Loaded only if needed, because the gRPC client takes time to load.
  const { RegistryClient } = await import('./registry-client.js');
  const { ClusterRegistry } = await import('./registry.js');
  const client = new RegistryClient(discovery);
  const registry = new ClusterRegistry(
    {
      token,
      memberId: memberId(initialAdvertisePeerUrls, token),
      self: formatInitialCluster(new Map([[name, initialAdvertisePeerUrls]])),
    },
    { registry: client, clock, logger },
  );
  const fields = { 'discovery-token': token, 'discovery-endpoints': endpoints.join() };
  try {
    const cluster = await registry.join();
    logger.info('discovery joined cluster successfully', { ...fields, cluster });
    requireUrls(cluster);
    return cluster;
  } catch (error) {
    const line = { ...fields, cluster: '', error: errorText(error) };
    logger.error('discovery failed to join cluster', line);
    throw error;
  } finally {
    client.close();
  }
}

function requireUrls(cluster: string): void {
  try {
    parseInitialCluster(cluster);
  } catch (error) {
    throw new Error('discovery: invalid peer URL', { cause: error });
  }
}
