/** An initial member's advertised peer URLs may be spelled differently in `--initial-cluster`. */
import { type Clock, sleep } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { canonicalAddress, type SystemNames, systemNames } from '../base/system-names.js';
import { currentMembers, type InitialCluster, verifyBootstrap } from '../config/bootstrap.js';
import type { Config } from '../config/config.js';
import { startFailed } from '../config/errors.js';

export interface OwnUrlDependencies {
  readonly clock: Pick<Clock, 'setTimeout'>;
  readonly logger: Logger;
  readonly names?: Pick<SystemNames, 'addresses'>;
}

/** The name of a new pod may take some seconds to appear in DNS. etcd waits as long. */
const LOOKUP_ATTEMPTS = 30;
const RETRY_MS = 1000;

/**
 * {@link verifyBootstrap}, where URLs are equal if their hosts have an address in common. Names
 * are resolved only if nothing else differs.
 * @throws StartError
 */
export async function verifyInitialMember(
  config: Config,
  dependencies: OwnUrlDependencies,
): Promise<InitialCluster> {
  const listed = currentMembers(config).get(config.name) ?? [];
  const own = config.initialAdvertisePeerUrls;
  const isInitialMember = config.initialClusterState === 'new';
  const isSame = isInitialMember && (await sameUrls(own, listed, dependencies));
  return verifyBootstrap(isSame ? { ...config, initialAdvertisePeerUrls: listed } : config);
}

async function sameUrls(
  own: readonly string[],
  listed: readonly string[],
  dependencies: OwnUrlDependencies,
): Promise<boolean> {
  if (own.length !== listed.length) return false;
  const open = without(listed, own);
  for (const url of without(own, listed)) {
    const matches = await Promise.all(open.map((other) => sameUrl(url, other, dependencies)));
    if (!matches.includes(true)) return false;
    open.splice(matches.indexOf(true), 1);
  }
  return open.length === 0;
}

function without(urls: readonly string[], others: readonly string[]): string[] {
  const keyOf = (url: string): string => (/^unix/i.test(url) ? url : url.toLowerCase());
  return urls.filter((url) => !others.some((other) => keyOf(other) === keyOf(url)));
}

async function sameUrl(one: string, other: string, dependencies: OwnUrlDependencies) {
  const [left, right] = [partsOf(one), partsOf(other)];
  if (left === undefined || left.rest !== right?.rest) return false;
  // As in etcd: it is the default of both flags, so one of them was forgotten.
  if (left.host === 'localhost' || right.host === 'localhost') return false;
  const [ours = [], theirs = []] = await Promise.all(
    [left, right].map(({ host }) => addressesOf(host, dependencies)),
  );
  return ours.some((address) => theirs.includes(address));
}

/** Undefined for a Unix socket. */
function partsOf(url: string): { host: string; rest: string } | undefined {
  const [, scheme, before, host, port, after] =
    /^(https?):\/\/([^?#]*@)?([^?#]+):(\d*)(.*)$/i.exec(url.trim()) ?? [];
  if (host === undefined) return undefined;
  const rest = [scheme?.toLowerCase(), before, Number(port), after].join(' ');
  return {
    host: host
      .replace(/^\[|\]$/g, '')
      .replace('%25', '%')
      .toLowerCase(),
    rest,
  };
}

async function addressesOf(
  host: string,
  { clock, logger, names = systemNames }: OwnUrlDependencies,
): Promise<string[]> {
  const literal = canonicalAddress(host);
  if (literal !== undefined) return [literal];
  for (let attempt = 1; ; attempt++) {
    try {
      return await names.addresses(host);
    } catch (error) {
      if (attempt === LOOKUP_ATTEMPTS) {
        const purpose = 'to compare --initial-advertise-peer-urls with --initial-cluster';
        throw startFailed(`failed to resolve ${host} ${purpose}: ${errorText(error)}`);
      }
      logger.warn('failed to resolve URL Host', { host, error: errorText(error) });
      await sleep(clock, RETRY_MS);
    }
  }
}
