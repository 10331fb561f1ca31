import { resolveSrv } from 'node:dns/promises';
import { goQuote } from '../../base/go/text.js';
import { CommandError, EXIT } from '../framework/exit.js';

export interface DiscoveryOptions {
  readonly domain: string;
  /** The suffix of the service: `etcd-client-<name>`. */
  readonly serviceName: string;
  /** Whether to accept endpoints without TLS. */
  readonly insecure: boolean;
}

/** Finds the endpoints of one service; returns the error if the lookup fails. */
async function lookUp(service: string, scheme: string, domain: string) {
  try {
    const records = await resolveSrv(`_${service}._tcp.${domain}`);
    records.sort((a, b) => a.priority - b.priority);
    return records.map(({ name, port }) => `${scheme}://${name.replace(/\.$/, '')}:${port}`);
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

/**
 * The servers in a domain's SRV records, those with TLS first. `onIgnored` is called for each server that was
 * skipped because it has no TLS.
 * @throws CommandError if there are no records
 */
export async function discoverEndpoints(
  { domain, serviceName, insecure }: DiscoveryOptions,
  onIgnored: (line: string) => void,
): Promise<string[]> {
  const suffix = serviceName === '' ? '' : `-${serviceName}`;
  const [secured, plain] = await Promise.all([
    lookUp(`etcd-client-ssl${suffix}`, 'https', domain),
    lookUp(`etcd-client${suffix}`, 'http', domain),
  ]);
  if (secured instanceof Error && plain instanceof Error) {
    const problem = `dns lookup errors: ${secured.message} and ${plain.message}`;
    throw new CommandError(EXIT.error, problem);
  }
  const endpoints = [secured, plain].flatMap((list) => (list instanceof Error ? [] : list));
  if (insecure) return endpoints;
  return endpoints.filter((endpoint) => {
    if (endpoint.startsWith('https:')) return true;
    onIgnored(`ignoring discovered insecure endpoint ${goQuote(endpoint)}\n`);
    return false;
  });
}
