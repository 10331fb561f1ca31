import { errorText } from '../base/errors.js';
import { dial, within } from '../base/go/net.js';
import type { Logger } from '../base/logger.js';
import { splitHostPort } from '../config/urls.js';
import {
  type DiscoveredEndpoint,
  lookUpClientEndpoints,
  type SrvResolver,
} from '../discovery/srv-lookup.js';

export interface DiscoveryOptions {
  /** `--discovery-srv`; empty: no discovery. */
  readonly domain: string;
  /** `--discovery-srv-name`. */
  readonly serviceSuffix: string;
  /** Whether to accept servers without TLS and servers that cannot be reached. */
  readonly insecure: boolean;
}

export interface DiscoveryDependencies {
  readonly logger: Logger;
  readonly resolver: SrvResolver;
}

/** Time limit for the test connection to a discovered server. */
const REACH_TIMEOUT_MS = 5000;

/**
 * Finds the servers in the records `_etcd-client-ssl._tcp` and `_etcd-client._tcp` of a domain.
 * @throws Error if neither exists
 */
export async function discoverEndpoints(
  { domain, serviceSuffix, insecure }: DiscoveryOptions,
  { logger, resolver }: DiscoveryDependencies,
): Promise<DiscoveredEndpoint[]> {
  if (domain === '') return [];
  const found = await lookUpClientEndpoints(resolver, domain, serviceSuffix);
  const urls = found.map(({ url }) => url);
  logger.info('discovered cluster from SRV', { 'srv-server': domain, endpoints: urls });
  if (insecure) return found;
  const checked = await Promise.all(found.map(problemOf));
  const problems = checked.filter((problem) => problem !== undefined);
  if (problems.length > 0) {
    const fields = { 'srv-server': domain, error: problems.join(', ') };
    logger.warn('ignoring discovered endpoints that are insecure or unreachable', fields);
  }
  return found.filter((_, index) => checked[index] === undefined);
}

/** Returns why a server is not accepted; undefined if it is. */
async function problemOf({ url, host, port }: DiscoveredEndpoint): Promise<string | undefined> {
  if (!url.startsWith('https:')) return `${url} is insecure`;
  try {
    (await within(REACH_TIMEOUT_MS, (signal) => dial({ host, port }, { signal }))).destroy();
    return undefined;
  } catch (error) {
    return `${url}: ${errorText(error)}`;
  }
}

/** Parses `host:port`; undefined if it is invalid. */
export function parseHostPort(text: string): { host: string; port: number } | undefined {
  const { host = '', port = '' } = splitHostPort(text) ?? {};
  const number = Number(port);
  return /^\d+$/.test(port) && number <= 65_535 ? { host, port: number } : undefined;
}
