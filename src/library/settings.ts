import { eventOf } from '../base/log-events.js';
import {
  type Config,
  type FlagSettings,
  loadConfig,
  type Notice,
  reachable,
  StartError,
} from '../config/index.js';
import type { BoundUrls } from '../embed/index.js';

/** The lowest level of log lines that a server writes to standard error. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** Flags by name; later sets override earlier ones. */
export type FlagValues = Readonly<Record<string, unknown>>;

/** The settings of a server, and the log lines about them. */
export interface Settings {
  readonly config: Config;
  /** Undefined: no log. */
  readonly notices: readonly Notice[] | undefined;
  /** Fills in the advertised URLs that the flags do not set. */
  readonly settle: (config: Config, bound: BoundUrls) => Config;
}

/** A free port that only this machine can reach. */
export const FREE_URL = 'http://127.0.0.1:0';

/**
 * The configuration of a server started by a program: `defaults`, overridden by the given flags.
 * @throws Error with the command line's text if a flag is invalid
 */
export async function settingsOf(
  defaults: FlagSettings,
  {
    flags = {},
    log,
  }: { readonly flags?: FlagValues | undefined; readonly log?: string | undefined },
): Promise<Settings> {
  const given = Object.fromEntries(
    Object.entries(flags).filter(([, value]) => value !== undefined),
  );
  const logging = { 'log-format': 'console', ...(log === undefined ? {} : { 'log-level': log }) };
  const all: FlagValues = { ...logging, ...defaults, ...given };
  // The configuration requires advertised URLs if listen URLs are given. `settle` replaces them later.
  const urls = { 'advertise-client-urls': all['listen-client-urls'] };
  const argv = Object.entries({ ...urls, ...all }).map(([name, value]) => `--${name}=${value}`);
  const request = await loadConfig(argv, {}).catch((error: unknown) => {
    // A program shows the message, and not the report.
    if (error instanceof StartError && error.advice !== undefined) {
      error.message += `. ${error.advice}`;
    }
    throw error;
  });
  if (request.action !== 'start')
    throw new Error(`--${request.action} is only available on the command line`);
  const isLogged = log !== undefined || Object.keys(given).some((name) => name.startsWith('log-'));
  return {
    config: request.config,
    notices: isLogged
      ? request.notices.filter(({ fields }) => eventOf(fields) !== 'single-port')
      : undefined,
    settle: (config, bound) => ({ ...config, ...advertised(config, bound, given) }),
  };
}

/** Advertises the actual addresses, unless the flags set others. */
function advertised(config: Config, bound: BoundUrls, given: FlagValues): Partial<Config> {
  const chosen = (flag: keyof FlagSettings, urls: readonly string[], bound: readonly string[]) =>
    given[flag] === undefined ? bound.map(reachable) : urls;
  const { advertiseClientUrls: clients, initialAdvertisePeerUrls: peers, initialCluster } = config;
  const peerUrls = chosen('initial-advertise-peer-urls', peers, bound.peerUrls);
  // Empty: the members are found by other means.
  const isOwn = given['initial-cluster'] === undefined && initialCluster !== '';
  return {
    advertiseClientUrls: chosen('advertise-client-urls', clients, bound.clientUrls),
    initialAdvertisePeerUrls: peerUrls,
    ...(given['initial-advertise-peer-urls'] === undefined && { guessedPeerUrls: peerUrls }),
    initialCluster: isOwn ? clusterOf([{ name: config.name, peerUrls }]) : initialCluster,
  };
}

/** The members of a new cluster in the form of `--initial-cluster`. */
export const clusterOf = (
  members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[],
): string =>
  members.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join();
