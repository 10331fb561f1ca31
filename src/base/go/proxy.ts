/** Chooses a proxy from the environment by the rules of Go's `http.ProxyFromEnvironment`. */

import { BlockList, isIP } from 'node:net';
import { domainToASCII } from 'node:url';

const THIS_MACHINE = ['127.0.0.0/8', '::1'];

/** The proxy for an http or https URL; undefined if it is reached directly. */
export function proxyFor(target: URL, environment: NodeJS.ProcessEnv): URL | undefined {
  const isSecure = target.protocol === 'https:';
  const host = target.hostname.replace(/^\[|\]$/g, '');
  const port = target.port || (isSecure ? '443' : '80');
  // Go reads one of the two lists, and curl the other. A host in either is meant to be exempt.
  const { NO_PROXY, no_proxy } = environment;
  const entries = [...THIS_MACHINE, NO_PROXY, no_proxy]
    .join()
    .toLowerCase()
    .match(/[^,\s]+/g);
  if (host === 'localhost' || entries?.some((entry) => exempts(entry, host, port)))
    return undefined;
  const read = (name: string) => parseProxy(environment[name] || environment[name.toLowerCase()]);
  // Go has no ALL_PROXY. It often names a SOCKS proxy, for other programs.
  const general = read('ALL_PROXY');
  return (
    read(isSecure ? 'HTTPS_PROXY' : 'HTTP_PROXY') ??
    (general?.protocol.startsWith('http') ? general : undefined)
  );
}

function parseProxy(text = ''): URL | undefined {
  const url = text.includes('://') ? text : `http://${text}`;
  return URL.canParse(url) ? new URL(url) : undefined;
}

/** Whether an entry of NO_PROXY covers a host. A malformed one covers none. */
function exempts(entry: string, host: string, port: string): boolean {
  const [, network, bits] = /^(.*)\/(\d+)$/.exec(entry) ?? [];
  if (network !== undefined) return isInNetwork(host, network, Number(bits));
  const [, inBrackets, plain, onlyPort] = /^(?:\[(.*)\]|([^:]*))(?::(\d*))?$/.exec(entry) ?? [];
  if (onlyPort && onlyPort !== port) return false;
  const name = inBrackets ?? plain ?? entry;
  if (isIP(name) !== 0) return isInNetwork(host, name);
  if (name === '*') return true;
  const domain = domainToASCII(name.replace(/^\*/, ''));
  if (domain === '' || isIP(host) !== 0) return false;
  return /^[.*]/.test(name) ? host.endsWith(domain) : `.${host}`.endsWith(`.${domain}`);
}

function isInNetwork(host: string, network: string, bits?: number): boolean {
  const familyOf = (address: string) => (isIP(address) === 6 ? 'ipv6' : 'ipv4');
  const allBits = isIP(network) === 6 ? 128 : 32;
  if (isIP(host) === 0 || isIP(network) === 0 || (bits ?? 0) > allBits) return false;
  const list = new BlockList();
  list.addSubnet(network, bits ?? allBits, familyOf(network));
  return list.check(host, familyOf(host));
}
