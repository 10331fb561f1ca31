/** etcd's SRV records (RFC 2782). etcdctl loads this file too, so it imports nothing large. */
import type { SrvRecord } from 'node:dns';
import { asError } from '../base/errors.js';

export interface SrvResolver {
  /** @throws if there is no such record */
  resolveSrv(name: string): Promise<SrvRecord[]>;
}

/** The address of a server, with its priority and weight. */
export interface ServiceRecord {
  readonly host: string;
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
}

export interface DiscoveredEndpoint extends ServiceRecord {
  /** `https://host:port`, or `http:` for servers without TLS. */
  readonly url: string;
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export function joinHostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** The name of a service with `--discovery-srv-name`, if that is given. */
export function serviceName(service: string, suffix: string): string {
  return suffix === '' ? service : `${service}-${suffix}`;
}

/**
 * The servers of one service, by priority.
 * @throws Error if there is no such record
 */
export async function lookUpService(
  resolver: SrvResolver,
  { service, domain, scheme }: { service: string; domain: string; scheme: 'http' | 'https' },
): Promise<DiscoveredEndpoint[]> {
  const records = await resolver.resolveSrv(`_${service}._tcp.${domain}`);
  return records
    .toSorted((one, other) => one.priority - other.priority)
    .map(({ name, port, priority, weight }) => {
      const host = name.replace(/\.$/, '');
      return { url: `${scheme}://${joinHostPort(host, port)}`, host, port, priority, weight };
    });
}

/**
 * The servers in a domain's records `_etcd-client-ssl._tcp` and `_etcd-client._tcp`, in this order.
 * @throws Error if neither exists
 */
export async function lookUpClientEndpoints(
  resolver: SrvResolver,
  domain: string,
  suffix: string,
): Promise<DiscoveredEndpoint[]> {
  const lookUp = (service: string, scheme: 'http' | 'https') =>
    lookUpService(resolver, { service: serviceName(service, suffix), domain, scheme }).catch(
      asError,
    );
  const [secured, plain] = await Promise.all([
    lookUp('etcd-client-ssl', 'https'),
    lookUp('etcd-client', 'http'),
  ]);
  if (secured instanceof Error && plain instanceof Error) {
    throw new Error(`dns lookup errors: ${secured.message} and ${plain.message}`);
  }
  return [secured, plain].flatMap((found) => (found instanceof Error ? [] : found));
}
