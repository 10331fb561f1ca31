import { FlagValueError, goQuote } from '../base/go/text.js';
import { type MemberLists, movedLists } from '../base/new-addresses.js';
import { MAX_CLUSTER_SIZE, type NamedMember, numberedMembers } from '../base/numbered-members.js';
import type { Config } from './config.js';
import { startFailed } from './errors.js';
import { compareText, parseUrls } from './urls.js';

/** The members of a new cluster: name to its peer URLs, sorted. */
export type InitialCluster = ReadonlyMap<string, readonly string[]>;

/**
 * Parses `name=url,name=url,…`. A name that occurs several times has several URLs.
 * @throws StartError for an invalid URL
 */
export function parseInitialCluster(text: string, what = 'initial cluster'): InitialCluster {
  const members = new Map<string, string[]>();
  for (const item of text.split(',')) {
    if (item === '') continue;
    const equals = item.indexOf('=');
    const name = equals < 0 ? item : item.slice(0, equals);
    const url = equals < 0 ? '' : item.slice(equals + 1);
    members.set(name, [...(members.get(name) ?? []), url]);
  }
  try {
    for (const [name, urls] of members) {
      const parsed = urls.flatMap((url) => parseUrls(url)).map((url) => url.text);
      members.set(name, parsed.sort(compareText));
    }
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    throw startFailed(`error setting up ${what}: ${error.message}`);
  }
  return members;
}

type ListConfig = Pick<Config, 'initialCluster' | 'clusterSize'>;

/**
 * The members that a start expects. With `--cluster-size`, `firstMembers` are those of
 * `--initial-cluster`.
 * @throws StartError
 */
export function memberLists(
  config: ListConfig & Partial<Config>,
): MemberLists & { readonly newAddresses?: readonly NamedMember[] } {
  const lists = initialLists(config);
  if (!config.newAddresses) return lists;
  const newAddresses = parseNewAddresses(config.newAddresses);
  if (lists.firstMembers && numberedMembers(newAddresses, 1).length === 0) {
    throw startFailed(
      'with --cluster-size, the members in --new-addresses must be numbered like those in --initial-cluster',
    );
  }
  const {
    name = '',
    initialClusterState = 'new',
    initialAdvertisePeerUrls: advertisePeerUrls = [],
  } = config;
  return {
    ...lists,
    ...movedLists({ ...lists, name, initialClusterState, advertisePeerUrls, newAddresses }),
    newAddresses,
  };
}

const asList = (members: InitialCluster): NamedMember[] =>
  [...members].map(([name, peerUrls]) => ({ name, peerUrls }));

function parseNewAddresses(text: string): NamedMember[] {
  const items = text.split(/[\s,]+/).filter((item) => item !== '');
  const odd = items.length === 0 ? text : items.find((item) => !/^[^=]+=./.test(item));
  if (odd !== undefined) {
    throw startFailed(
      `--new-addresses lists members like m1=http://10.0.0.1:2380, not ${goQuote(odd)}`,
    );
  }
  const members = asList(parseInitialCluster(items.join(), '--new-addresses'));
  const urls = members.flatMap(({ peerUrls }) => peerUrls);
  const repeated = urls.find((url, index) => urls.indexOf(url) < index);
  if (repeated !== undefined) throw startFailed(`--new-addresses has ${repeated} twice`);
  return members;
}

function initialLists({ initialCluster, clusterSize = 0 }: ListConfig): MemberLists {
  const listed = asList(parseInitialCluster(initialCluster));
  if (clusterSize === 0) return { initialMembers: listed };
  if (clusterSize < 1 || clusterSize > MAX_CLUSTER_SIZE)
    throw startFailed(`--cluster-size must be from 1 to ${MAX_CLUSTER_SIZE}`);
  const initialMembers = numberedMembers(listed, clusterSize);
  if (initialMembers.length > 0) return { initialMembers, firstMembers: listed };
  throw startFailed(
    '--cluster-size needs an --initial-cluster whose names count from 0 or 1 and begin their host ' +
      'names, like db-0=http://db-0.example:2380,db-1=http://db-1.example:2380',
  );
}

/** The current {@link memberLists}, by name. */
export function currentMembers(config: Config): InitialCluster {
  return new Map(memberLists(config).initialMembers.map(({ name, peerUrls }) => [name, peerUrls]));
}

/** `name=url,…` in etcd's canonical order. */
export function formatInitialCluster(members: InitialCluster): string {
  const pairs = [...members].flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`));
  return pairs.sort(compareText).join(',');
}

const quoteAll = (urls: readonly string[]): string => `[${urls.map(goQuote).join(' ')}]`;

/** Whether the members of the cluster are found with a discovery service or DNS. */
export function usesDiscovery({ discovery }: Config): boolean {
  return discovery.endpoints.length > 0 || discovery.srvDomain !== '';
}

/**
 * Checks the settings of a member without data before it bootstraps or joins a cluster: its name must be in the
 * list with exactly the peer URLs that it advertises, and no URL may occur twice. If the data directory
 * already has a write-ahead log, these settings are not used.
 *
 * URLs are compared as text; `verifyInitialMember` (src/discovery) compares their addresses.
 * @throws StartError
 */
export function verifyBootstrap(config: Config): InitialCluster {
  // Discovery determines the members later, and they are checked then.
  if (usesDiscovery(config) && config.initialCluster === '') return new Map();
  const members = currentMembers(config);
  const listed = members.get(config.name);
  if (listed === undefined) {
    const name = goQuote(config.name);
    if (config.clusterSize)
      throw startFailed(`${name} is not within --cluster-size=${config.clusterSize}`);
    throw startFailed(`couldn't find local name ${name} in the initial cluster configuration`);
  }
  if (config.initialClusterState === 'new') checkAdvertised(config, listed);
  const urls = [...members.values()].flat();
  if (new Set(urls).size < urls.length) {
    throw startFailed(`initial cluster ${formatInitialCluster(members)} has duplicate url`);
  }
  return members;
}

function checkAdvertised(config: Config, listed: readonly string[]): void {
  const advertised = [...config.initialAdvertisePeerUrls].sort(compareText);
  const lengths = `len(${quoteAll(advertised)}) != len(${quoteAll(listed)})`;
  const own = advertised.map((url) => `${config.name}=${url}`).join(',');
  const missing = listed.filter((url) => !advertised.includes(url));
  if (missing.length > 0) {
    const pairs = missing.map((url) => `${config.name}=${url}`).join(',');
    const different = listed.findIndex((url, index) => url !== advertised[index]);
    const pair = `${goQuote(advertised[different] ?? '')} != ${goQuote(listed[different] ?? '')}`;
    const sameLength = listed.length === advertised.length;
    const detail = sameLength ? `resolved urls: ${pair}` : lengths;
    const flag = `--initial-advertise-peer-urls=${advertised.join(',')}`;
    throw startFailed(`--initial-cluster has ${pairs} but missing from ${flag} (${detail})`);
  }
  const unlisted = advertised.filter((url) => !listed.includes(url));
  if (unlisted.length > 0) {
    const problem = `--initial-advertise-peer-urls has ${unlisted.join(',')}`;
    throw startFailed(`${problem} but missing from --initial-cluster=${own}`);
  }
  if (listed.length !== advertised.length) {
    const problem = `failed to resolve ${advertised.join(',')} to match --initial-cluster=${own}`;
    throw startFailed(`${problem} (${lengths})`);
  }
}
