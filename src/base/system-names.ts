/** Looks names up as Go's resolver does. Node's queries of DNS know no search list or aliases. */
import type { SrvRecord } from 'node:dns';
import { lookup, resolveSrv, reverse } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP, SocketAddress } from 'node:net';
import { hostname } from 'node:os';

/** What the operating system offers. */
export interface NameSources {
  /** Empty if the file cannot be read. */
  readText(path: '/etc/hosts' | '/etc/resolv.conf'): Promise<string>;
  hostname(): string;
  lookup(host: string): Promise<string[]>;
  resolveSrv(name: string): Promise<SrvRecord[]>;
  reverse(address: string): Promise<string[]>;
}

/** The limit of `ndots` in resolv.conf(5). */
const MAX_DOTS = 15;

/** The one spelling of an IP address; undefined for a name. */
export function canonicalAddress(host: string): string | undefined {
  if (isIP(host) !== 6) return isIP(host) === 4 ? host : undefined;
  const [, given = '', zone = ''] = /^([^%]*)(.*)$/.exec(host) ?? [];
  const { address } = new SocketAddress({ address: given, family: 'ipv6' });
  return address.replace(/^::ffff:(?=\d+\.)/, '') + zone;
}

export class SystemNames {
  readonly #sources: NameSources;

  constructor(sources: NameSources) {
    this.#sources = sources;
  }

  /** All addresses of a host, those of IPv4 first. */
  async addresses(host: string): Promise<string[]> {
    const literal = canonicalAddress(host);
    if (literal !== undefined) return [literal];
    // Go finds a name with a final dot in the hosts file; the C library does not.
    const name = host.toLowerCase().slice(0, -1);
    const listed = (host.endsWith('.') ? await this.#hosts() : [])
      .filter(({ names }) => names.some((known) => known.toLowerCase() === name))
      .map(({ address }) => address);
    const found = listed.length > 0 ? listed : await this.#sources.lookup(host);
    return found
      .map((address) => canonicalAddress(address) ?? address)
      .sort((one, other) => isIP(one) - isIP(other));
  }

  /** Every name and alias that the hosts file has for an address, or else its names in DNS. */
  async reverse(address: string): Promise<string[]> {
    const wanted = canonicalAddress(address) ?? address;
    const listed = (await this.#hosts()).filter((line) => line.address === wanted);
    const names = listed.flatMap((line) => line.names);
    return names.length > 0 ? names : this.#sources.reverse(wanted);
  }

  /**
   * The records of the first name of the search list that has any.
   * @throws the error for the name as it was given
   */
  async resolveSrv(name: string): Promise<SrvRecord[]> {
    let failure: unknown;
    for (const candidate of await this.#searchList(name)) {
      try {
        return await this.#sources.resolveSrv(candidate);
      } catch (error) {
        if (candidate === name) failure = error;
      }
    }
    throw failure;
  }

  async #searchList(name: string): Promise<string[]> {
    if (name.endsWith('.')) return [name];
    let domains = /\.(.+)/.exec(this.#sources.hostname())?.slice(1) ?? [];
    let minDots = 1;
    for (const [keyword, ...words] of await this.#linesOf('/etc/resolv.conf')) {
      if (keyword === 'search') domains = words;
      if (keyword === 'domain') domains = words.slice(0, 1);
      const dots = keyword === 'options' && words.findLast((word) => word.startsWith('ndots:'));
      if (dots) minDots = Math.min(Number.parseInt(dots.slice('ndots:'.length), 10) || 0, MAX_DOTS);
    }
    const longer = domains.filter((domain) => domain !== '.').map((domain) => `${name}.${domain}`);
    return name.split('.').length > minDots ? [name, ...longer] : [...longer, name];
  }

  async #hosts(): Promise<{ address: string; names: string[] }[]> {
    return (await this.#linesOf('/etc/hosts')).flatMap(([first = '', ...names]) => {
      const address = canonicalAddress(first);
      return address === undefined ? [] : { address, names };
    });
  }

  /** The words of each line, without comments. */
  async #linesOf(path: Parameters<NameSources['readText']>[0]): Promise<string[][]> {
    const lines = (await this.#sources.readText(path)).split('\n');
    return lines.map((line) => line.replace(/#.*/s, '').trim().split(/\s+/));
  }
}

export const systemNames = new SystemNames({
  readText: (path) => readFile(path, 'utf8').catch(() => ''),
  hostname,
  lookup: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  resolveSrv,
  reverse,
});
