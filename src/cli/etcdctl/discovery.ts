import { goQuote } from '../../base/go/text.js';
import { systemNames } from '../../base/system-names.js';
import { lookUpClientEndpoints } from '../../discovery/srv-lookup.js';

export interface DiscoveryOptions {
  readonly domain: string;
  /** The suffix of the service: `etcd-client-<name>`. */
  readonly serviceName: string;
  /** Whether to accept endpoints without TLS. */
  readonly insecure: boolean;
}

/**
 * The servers in a domain's SRV records, those with TLS first. `onIgnored` is called for each server that was
 * skipped because it has no TLS.
 * @throws Error if there are no records
 */
export async function discoverEndpoints(
  { domain, serviceName, insecure }: DiscoveryOptions,
  onIgnored: (line: string) => void,
): Promise<string[]> {
  const found = await lookUpClientEndpoints(systemNames, domain, serviceName);
  const endpoints = found.map(({ url }) => url);
  if (insecure) return endpoints;
  return endpoints.filter((endpoint) => {
    if (endpoint.startsWith('https:')) return true;
    onIgnored(`ignoring discovered insecure endpoint ${goQuote(endpoint)}\n`);
    return false;
  });
}
