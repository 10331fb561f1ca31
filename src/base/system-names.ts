/**
 * Looks names up as Go's resolver does. Node's queries of DNS know no search list or aliases, keep the name servers that
 * the process has started with, and may wait for a minute.
 */
import dns, { type SrvRecord } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP, SocketAddress } from 'node:net';
import { hostname } from 'node:os';
import { backgroundClock, type Clock } from './clock.js';

/** What resolv.conf(5) says. */
interface Settings {
  readonly domains: readonly string[];
  readonly minDots: number;
  /** For one query to one server. */
  readonly timeoutMs: number;
  readonly attempts: number;
  readonly serverCount: number;
}

/** How to ask the name servers. The signal is aborted when the caller stops waiting. */
export type Asking = Pick<Settings, 'timeoutMs' | 'attempts'> & { readonly signal: AbortSignal };

/** What the operating system offers. */
export interface NameSources {
  /** Empty if the file cannot be read. */
  readText(path: '/etc/hosts' | '/etc/resolv.conf'): Promise<string>;
  hostname(): string;
  /** `family` is 4, 6, or 0 for both. */
  lookup(host: string, family: number): Promise<string[]>;
  resolveSrv(name: string, asking: Asking): Promise<SrvRecord[]>;
  reverse(address: string, asking: Asking): Promise<string[]>;
}

/** The options and limits of resolv.conf(5). */
const OPTIONS = {
  ndots: { usual: 1, least: 0, most: 15 },
  timeout: { usual: 5, least: 1, most: 30 },
  attempts: { usual: 2, least: 1, most: 5 },
};
const MAX_SERVERS = 3;
/** A lookup that takes longer may be waiting for a thread. Most are faster, and read no file. */
const SLOW_LOOKUP_MS = 500;

class LookupTimeoutError extends Error {
  /** As in Node's own queries. */
  readonly code = 'ETIMEOUT';

  constructor(name: string) {
    super(`DNS lookup of ${name}: i/o timeout`);
  }
}

/** The time for all attempts to find one name. */
const limitMsOf = ({ timeoutMs, attempts, serverCount }: Settings): number =>
  timeoutMs * attempts * serverCount;

function searchList(name: string, { domains, minDots }: Settings): string[] {
  if (name.endsWith('.')) return [name];
  const longer = domains.filter((domain) => domain !== '.').map((domain) => `${name}.${domain}`);
  return name.split('.').length > minDots ? [name, ...longer] : [...longer, name];
}

/** The one spelling of an IP address; undefined for a name. */
export function canonicalAddress(host: string): string | undefined {
  if (isIP(host) !== 6) return isIP(host) === 4 ? host : undefined;
  const [, given = '', zone = ''] = /^([^%]*)(.*)$/.exec(host) ?? [];
  const { address } = new SocketAddress({ address: given, family: 'ipv6' });
  return address.replace(/^::ffff:(?=\d+\.)/, '') + zone;
}

export class SystemNames {
  readonly #sources: NameSources;
  readonly #clock: Pick<Clock, 'setTimeout'>;
  /** The system's lookups that are under way, by name and family. */
  readonly #lookups = new Map<string, Promise<string[]>>();

  constructor(sources: NameSources, clock: Pick<Clock, 'setTimeout'> = backgroundClock) {
    this.#sources = sources;
    this.#clock = clock;
  }

  /**
   * The addresses of a name, in the system's order. The C library follows the present settings, but cannot be cancelled,
   * and Node gives it at most half of its threads. So callers share a lookup, and the wait for a thread has a limit too.
   */
  async lookup(host: string, family: number): Promise<string[]> {
    const key = `${host} ${family}`;
    const query =
      this.#lookups.get(key) ??
      this.#sources.lookup(host, family).finally(() => this.#lookups.delete(key));
    this.#lookups.set(key, query);
    const early = await this.#within(SLOW_LOOKUP_MS, query);
    if (early !== undefined) return early;
    const listed = (await this.#listed(host)).filter((at) => family === 0 || isIP(at) === family);
    if (listed.length > 0) return listed;
    const settings = await this.#settings();
    const limitMs = limitMsOf(settings) * searchList(host, settings).length;
    const late = await this.#within(limitMs - SLOW_LOOKUP_MS, query);
    if (late === undefined) throw new LookupTimeoutError(host);
    return late;
  }

  /** All addresses of a host, those of IPv4 first. */
  async addresses(host: string): Promise<string[]> {
    const literal = canonicalAddress(host);
    if (literal !== undefined) return [literal];
    // Go finds a name with a final dot in the hosts file; the C library does not.
    const listed = host.endsWith('.') ? await this.#listed(host) : [];
    const found = listed.length > 0 ? listed : await this.lookup(host, 0);
    return found
      .map((address) => canonicalAddress(address) ?? address)
      .sort((one, other) => isIP(one) - isIP(other));
  }

  /** Every name and alias that the hosts file has for an address, or else its names in DNS. */
  async reverse(address: string): Promise<string[]> {
    const wanted = canonicalAddress(address) ?? address;
    const listed = (await this.#hosts()).filter((line) => line.address === wanted);
    const names = listed.flatMap((line) => line.names);
    if (names.length > 0) return names;
    const settings = await this.#settings();
    return await this.#ask(wanted, settings, (asking) => this.#sources.reverse(wanted, asking));
  }

  /**
   * The records of the first name of the search list that has any.
   * @throws the error for the name as it was given
   */
  async resolveSrv(name: string): Promise<SrvRecord[]> {
    let failure: unknown;
    const settings = await this.#settings();
    for (const candidate of searchList(name, settings)) {
      try {
        return await this.#ask(candidate, settings, (asking) =>
          this.#sources.resolveSrv(candidate, asking),
        );
      } catch (error) {
        if (candidate === name) failure = error;
      }
    }
    throw failure;
  }

  async #ask<T>(
    name: string,
    settings: Settings,
    query: (asking: Asking) => Promise<T[]>,
  ): Promise<T[]> {
    const waiting = new AbortController();
    try {
      const answer = await this.#within(
        limitMsOf(settings),
        query({ ...settings, signal: waiting.signal }),
      );
      if (answer === undefined) throw new LookupTimeoutError(name);
      return answer;
    } finally {
      waiting.abort();
    }
  }

  /** Undefined if the time is up first. */
  #within<T>(limitMs: number, query: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const cancel = this.#clock.setTimeout(() => resolve(undefined), limitMs);
      query.then(resolve, reject).finally(cancel);
    });
  }

  async #settings(): Promise<Settings> {
    let domains = /\.(.+)/.exec(this.#sources.hostname())?.slice(1) ?? [];
    let serverCount = 0;
    const options: string[] = [];
    for (const [keyword, ...words] of await this.#linesOf('/etc/resolv.conf')) {
      if (keyword === 'search') domains = words;
      if (keyword === 'domain') domains = words.slice(0, 1);
      if (keyword === 'nameserver') serverCount++;
      if (keyword === 'options') options.push(...words);
    }
    const option = (name: keyof typeof OPTIONS): number => {
      const { usual, least, most } = OPTIONS[name];
      const text = options.findLast((word) => word.startsWith(`${name}:`))?.slice(name.length + 1);
      if (text === undefined) return usual;
      return Math.max(least, Math.min(Number.parseInt(text, 10) || 0, most));
    };
    return {
      domains,
      minDots: option('ndots'),
      timeoutMs: 1000 * option('timeout'),
      attempts: option('attempts'),
      serverCount: Math.max(1, Math.min(serverCount, MAX_SERVERS)),
    };
  }

  /** The addresses that the hosts file has for a name. */
  async #listed(host: string): Promise<string[]> {
    const name = host.toLowerCase().replace(/\.$/, '');
    return (await this.#hosts())
      .filter(({ names }) => names.some((known) => known.toLowerCase() === name))
      .map(({ address }) => address);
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

/** The name servers that the system has now. Only a new resolver reads them. */
export const nameServers = (): string[] => new Resolver().getServers();

/** When Node asks again by default. A lost packet should not cost the 5 s of resolv.conf. */
const RETRY_AFTER_MS = 2000;

/** Kept while the settings stay, because it learns which servers do not answer. */
let current: { readonly key: string; readonly resolver: Resolver; callers: number } | undefined;

function resolverFor({ timeoutMs, attempts, signal }: Asking): Resolver {
  // Node notices a timeout late, and must reach each server within the caller's limit. That limit ends the tries.
  const timeout = Math.min(0.9 * timeoutMs, RETRY_AFTER_MS);
  const resolver = new Resolver({ timeout, tries: 2 * attempts + 1 });
  const key = [...resolver.getServers(), timeoutMs, attempts].join();
  if (current?.key !== key) current = { key, resolver, callers: 0 };
  const used = current;
  used.callers++;
  signal.addEventListener('abort', () => {
    // An open query would keep the process alive. Node cancels only all at once.
    if (--used.callers === 0) used.resolver.cancel();
  });
  return used.resolver;
}

export const systemNames = new SystemNames({
  readText: (path) => readFile(path, 'utf8').catch(() => ''),
  hostname: () => hostname(),
  lookup: (host, family) =>
    new Promise((resolve, reject) => {
      dns.lookup(host, { family, all: true }, (error, found) =>
        error ? reject(error) : resolve(found.map(({ address }) => address)),
      );
    }),
  resolveSrv: (name, asking) => resolverFor(asking).resolveSrv(name),
  reverse: (address, asking) => resolverFor(asking).reverse(address),
});
