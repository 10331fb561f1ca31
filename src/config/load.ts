import { accessSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { withCause } from '../base/errors.js';
import { FlagValueError, goQuote, parseGoBoolean } from '../base/go/text.js';
import { eventFields } from '../base/log-events.js';
import { MAX_PIPE_BYTES, readPipe } from '../base/pipes.js';
import { didYouMean, misspelledName } from '../base/spelling.js';
import { reasonOf } from '../base/system-errors.js';
import { buildConfig } from './build.js';
import type { Config } from './config.js';
import { applyEnvironment, type Environment } from './environment.js';
import {
  adviceOf,
  invalidConfig,
  type Notice,
  StartError,
  type Unmet,
  usageError,
} from './errors.js';
import { gatesNotNeeded } from './feature-gates.js';
import { applyFile } from './file.js';
import { FlagSet } from './flag-set.js';
import { FLAG_NAMES, FLAG_TABLE, type FlagValues } from './flags.js';
import { USAGE } from './help.js';
import {
  judge,
  keyWithoutBackup,
  type Machine,
  settleDirectories,
  settleLocations,
  takeBesideFile,
  unknownVariables,
  walDirectoryOf,
} from './protections.js';
import { parseUrls } from './urls.js';
import { DEFAULT_NAME, validate } from './validate.js';
import { memberVariables } from './variables.js';

export interface LoadDependencies extends Machine {
  /** @throws an error with a `code` if the file cannot be read */
  readonly readTextFile: (path: string) => Promise<string>;
  /** The machine's own address; undefined if unknown. */
  readonly detectDefaultHost: () => string | undefined;
}

/** The real file system and network. */
export const systemDependencies: LoadDependencies = {
  readTextFile: async (path) =>
    legacyHookDecode((await readPipe(path, MAX_PIPE_BYTES)) ?? (await readFile(path))),
  detectDefaultHost,
  hasLog,
  isAccessible(path, mode) {
    try {
      accessSync(path, mode);
      return true;
    } catch {
      return false;
    }
  },
};

export function hasLog(walDir: string): boolean {
  return existsSync(walDir) && readdirSync(walDir).some((name) => name.endsWith('.wal'));
}

/** What the user requested. `notices` must be logged before anything else. */
export type LaunchRequest =
  | { readonly action: 'help' }
  | { readonly action: 'version' }
  | { readonly action: 'start'; readonly config: Config; readonly notices: readonly Notice[] };

/**
 * Determines the configuration from the arguments (without the program's name), the ETCD_* variables and the
 * configuration file.
 * @throws StartError with the program's output and exit code
 */
export async function loadConfig(
  argv: readonly string[],
  environment: Environment,
  dependencies: LoadDependencies = systemDependencies,
): Promise<LaunchRequest> {
  const flags = new FlagSet();
  const { helpWanted, positional } = parseCommandLine(argv, flags);
  if (helpWanted) return { action: 'help' };
  if (positional !== undefined) {
    const reason = `${goQuote(positional)} is not a valid flag`;
    throw invalidConfig(reason, adviceForPositional(positional));
  }
  if (flags.values.version) return { action: 'version' };
  const file = flags.values['config-file'] || environment.ETCD_CONFIG_FILE || '';
  const unmet = unknownVariables(environment);
  if (file === '') {
    const notices = applyEnvironment(environment, flags, unmet);
    return start(flags, notices, { environment, unmet }, dependencies);
  }
  const fromFile = new FlagSet();
  const ignored = await applyFile(await readConfigFile(file, dependencies), fromFile, unmet);
  // Zero is allowed in a file, but not as a flag.
  fromFile.values['self-signed-cert-validity'] ||= 1;
  const sources = { environment, unmet, besideFile: flags };
  return start(fromFile, [fileNotice(file), ...ignored], sources, dependencies);
}

function fileNotice(path: string): Notice {
  const message =
    'loaded server configuration, other configuration command line flags and environment ' +
    'variables will be ignored if provided';
  return { level: 'info', message, fields: { path } };
}

async function readConfigFile(path: string, dependencies: LoadDependencies): Promise<string> {
  try {
    return await dependencies.readTextFile(path);
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    throw withCause(
      invalidConfig(`${code === 'EISDIR' ? 'read' : 'open'} ${path}: ${reasonOf(error)}`),
      error,
    );
  }
}

interface Sources {
  readonly environment: Environment;
  readonly unmet: Unmet[];
  /** The command line, if the settings are those of a configuration file. */
  readonly besideFile?: FlagSet;
}

function start(
  flags: FlagSet,
  gathered: readonly Notice[],
  { environment, unmet, besideFile }: Sources,
  dependencies: LoadDependencies,
): LaunchRequest {
  const notices = [...gathered];
  try {
    const { values, given } = flags;
    unmet.push(...settleDirectories(values, environment, dependencies));
    const member = { hasData: hasData(values, dependencies), machine: dependencies };
    notices.push(...flags.applyLegacyValues(member.hasData));
    if (besideFile) unmet.push(...takeBesideFile(flags, besideFile, environment, member));
    unmet.push(...settleLocations(values, environment, member), ...keyWithoutBackup(values));
    const discovers =
      values['discovery-srv'] !== '' ||
      values['discovery-srv-name'] !== '' ||
      values['discovery-endpoints'].length > 0;
    if (discovers && !given.has('initial-cluster')) values['initial-cluster'] = '';
    const advertiseMissing =
      !besideFile && given.has('listen-client-urls') && !given.has('advertise-client-urls');
    notices.push(...validate(values, advertiseMissing));
    notices.push(...judge(unmet, values, member.hasData));
    notices.push(...deprecations(given));
    notices.push(...notNeeded(flags));
    const hasDefaultPeerUrl = isDefaultUrl(values, 'initial-advertise-peer-urls');
    notices.push(...applyDefaultHost(values, dependencies));
    const guessedPeerUrls = hasDefaultPeerUrl ? guessedPeerUrlsOf(values) : [];
    followName(values);
    if (values['data-dir'] === '') {
      const fields = eventFields('default-setting', { 'data-dir': `${values.name}.etcd` });
      notices.push({ level: 'warn', message: "'data-dir' was empty; using default", fields });
    }
    const config = {
      ...buildConfig(values),
      guessedPeerUrls,
      variables: memberVariables(values, environment),
    };
    return { action: 'start', config: Object.freeze(config), notices };
  } catch (error) {
    if (error instanceof StartError) error.notices = notices;
    throw error;
  }
}

function hasData(values: FlagValues, { hasLog }: Machine): boolean {
  try {
    return hasLog?.(walDirectoryOf(values)) === true;
  } catch {
    // A directory that cannot be read is not known to be empty. The start reports it.
    return true;
  }
}

/** If only the name was given, the initial cluster consists of this member. */
function followName(values: FlagValues): void {
  const untouched = FLAG_TABLE['initial-cluster'].defaultValue;
  if (values.name === DEFAULT_NAME || values['initial-cluster'] !== untouched) return;
  const name = values.name || DEFAULT_NAME;
  const peers = values['initial-advertise-peer-urls'].urls;
  values['initial-cluster'] = peers.map((url) => `${name}=${url.text}`).join(',');
}

/** As in etcd, a setting that repeats the default counts as missing: sample configuration files do that. */
function isDefaultUrl(
  values: FlagValues,
  flag: 'initial-advertise-peer-urls' | 'advertise-client-urls',
): boolean {
  const { urls } = values[flag];
  return urls.length === 1 && urls[0]?.text === FLAG_TABLE[flag].defaultText;
}

/** For a member without `--initial-advertise-peer-urls`. Its machine's address is no guess if `--initial-cluster` names it. */
function guessedPeerUrlsOf(values: FlagValues): string[] {
  const urls = values['initial-advertise-peer-urls'].urls.map(({ text }) => text);
  if (isDefaultUrl(values, 'initial-advertise-peer-urls')) return urls;
  const listed = values['initial-cluster'].split(',');
  return urls.filter((url) => !listed.includes(`${values.name}=${url}`));
}

/**
 * A member that listens on 0.0.0.0 but advertises the default localhost could not be reached from other
 * machines, so it advertises the machine's own address.
 */
function applyDefaultHost(values: FlagValues, dependencies: LoadDependencies): Notice[] {
  const pairs = [
    ['listen-peer-urls', 'initial-advertise-peer-urls'],
    ['listen-client-urls', 'advertise-client-urls'],
  ] as const;
  const notices: Notice[] = [];
  for (const [listening, advertised] of pairs) {
    const listen = values[listening].urls[0]?.host ?? '';
    if (!isDefaultUrl(values, advertised)) continue;
    if (!/^0\.0\.0\.0:/.test(listen)) continue;
    const host = dependencies.detectDefaultHost();
    if (host === undefined) continue;
    const urls = parseUrls(`http://${host}:${listen.slice('0.0.0.0:'.length)}`);
    values[advertised] = { spellings: urls.map((url) => url.text), urls };
    const message = 'detected default host for advertise';
    if (notices.length === 0) notices.push({ level: 'info', message, fields: { host } });
  }
  return notices;
}

const DEPRECATED: Readonly<Record<string, string>> = {
  'max-snapshots': '--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.',
  'v2-deprecation':
    '--v2-deprecation is deprecated and scheduled for removal in v3.8. ' +
    'The default value is enforced, ignoring user input.',
};

function deprecations(given: ReadonlySet<string>): Notice[] {
  return Object.entries(DEPRECATED)
    .filter(([name]) => given.has(name))
    .map(([, message]) => ({ level: 'warn', message, fields: {} }));
}

/** One log line for each flag or gate that was changed but has no effect here, with the reason. */
function notNeeded({ values }: FlagSet): Notice[] {
  const flags = FLAG_NAMES.flatMap((name) => {
    const { notNeeded: reason, defaultValue } = FLAG_TABLE[name];
    if (reason === undefined || values[name] === defaultValue) return [];
    return [`--${name} is not needed: ${reason}`];
  });
  const gates = gatesNotNeeded(values['feature-gates']).map((text) => `feature gate ${text}`);
  return [...flags, ...gates].map((message) => ({ level: 'info', message, fields: {} }));
}

/** A complete configuration: the defaults with `overrides`. For programs that embed the server. */
export function defaultConfig(overrides: Partial<Config> = {}): Config {
  return Object.freeze({ ...buildConfig(new FlagSet().values), ...overrides });
}

// The parser below does not use commander, because Go's flag package has other rules: it accepts
// `-name`, and stops at the first argument that is not a flag.

/** The command line's content other than flag values. */
interface CommandLine {
  readonly helpWanted: boolean;
  /** The first argument that is not a flag. Parsing stops there, as in Go's flag package. */
  readonly positional: string | undefined;
}

/**
 * Parses the arguments into `flags` with the rules of Go's flag package: one dash or two, `-f v` or `-f=v`,
 * booleans with or without a value, `--` ends the flags, and the last of repeated flags wins.
 * @throws StartError exit code 2, with the reason and the usage on stderr
 */
function parseCommandLine(argv: readonly string[], flags: FlagSet): CommandLine {
  for (let index = 0; index < argv.length; index++) {
    const argument = argv[index] as string;
    if (argument.length < 2 || !argument.startsWith('-')) {
      return { helpWanted: false, positional: argument };
    }
    if (argument === '--') return { helpWanted: false, positional: argv[index + 1] };
    const body = argument.slice(argument.startsWith('--') ? 2 : 1);
    if (/^[-=]/.test(body)) throw usageError(`bad flag syntax: ${argument}`, USAGE);
    const equals = body.indexOf('=');
    const name = equals < 0 ? body : body.slice(0, equals);
    let value = equals < 0 ? undefined : body.slice(equals + 1);
    const flag = flags.lookup(name);
    if (flag === undefined) {
      if (name === 'help' || name === 'h') return { helpWanted: true, positional: undefined };
      const advice = didYouMean(name, [...FLAG_NAMES, 'help'], '--');
      throw usageError(`flag provided but not defined: -${name}`, USAGE, advice);
    }
    if (flag.isBoolean) value ??= 'true';
    if (value === undefined) {
      index++;
      value = argv[index];
    }
    if (value === undefined) throw usageError(`flag needs an argument: -${name}`, USAGE);
    setFlag(flags, name, value, flag.isBoolean);
  }
  return { helpWanted: false, positional: undefined };
}

function setFlag(flags: FlagSet, name: string, value: string, isBoolean: boolean): void {
  try {
    flags.set(name, value);
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    const problem = isBoolean ? 'invalid boolean value' : 'invalid value';
    const where = isBoolean ? `-${name}` : `flag -${name}`;
    const reason = `${problem} ${goQuote(value)} for ${where}: ${error.message}`;
    throw usageError(reason, USAGE, adviceOf(error));
  }
}

/** What a user may have meant by a word that is not a flag. */
function adviceForPositional(word: string): string | undefined {
  if (parseGoBoolean(word) !== undefined) return `Write a boolean flag as --flag=${word}.`;
  const [name = ''] = word.split('=');
  const command = misspelledName(name, ['gateway', 'grpc-proxy']);
  if (command !== undefined) return `Did you mean ${command}, as the first word?`;
  const flag = misspelledName(name, [...FLAG_NAMES, 'help']);
  return flag === undefined ? undefined : `Did you mean --${flag}?`;
}

/**
 * The IPv4 address of the network interface with the default route (the one with the lowest metric). etcd
 * advertises it instead of the default `localhost`. Undefined if there is none.
 */
function detectDefaultHost(): string | undefined {
  try {
    const routes = readFileSync('/proc/net/route', 'utf8')
      .split('\n')
      .slice(1)
      .map((line) => line.split(/\s+/))
      .filter((fields) => fields[1] === '00000000' && fields[7] === '00000000')
      .sort((left, right) => Number(left[6]) - Number(right[6]));
    const name = routes[0]?.[0] ?? '';
    return networkInterfaces()[name]?.find((entry) => entry.family === 'IPv4')?.address;
  } catch {
    return undefined; // not Linux, or the routes cannot be read: keep localhost
  }
}
