import { FlagValueError } from '../base/go/text.js';
import { SIZE_EXAMPLES } from '../base/sizes.js';
import { misspelledName } from '../base/spelling.js';
import { adviceOf, invalidConfig, type Notice, StartError } from './errors.js';
import type { FlagSet } from './flag-set.js';
import { FLAG_NAMES, FLAG_TABLE, type FlagName, isFlagName } from './flags.js';
import { findLegacyFlag } from './legacy-flags.js';

/** Keys of nested sections in a configuration file, with their flags. */
const NESTED: Readonly<Record<string, Readonly<Record<string, FlagName>>>> = {
  'client-transport-security': {
    'cert-file': 'cert-file',
    'key-file': 'key-file',
    'client-cert-file': 'client-cert-file',
    'client-key-file': 'client-key-file',
    'client-cert-auth': 'client-cert-auth',
    'trusted-ca-file': 'trusted-ca-file',
    'auto-tls': 'auto-tls',
    'allowed-cn': 'client-cert-allowed-cn',
    'allowed-hostname': 'client-cert-allowed-hostname',
    'skip-client-san-verification': 'skip-client-san-verification',
  },
  'peer-transport-security': {
    'cert-file': 'peer-cert-file',
    'key-file': 'peer-key-file',
    'client-cert-file': 'peer-client-cert-file',
    'client-key-file': 'peer-client-key-file',
    'client-cert-auth': 'peer-client-cert-auth',
    'trusted-ca-file': 'peer-trusted-ca-file',
    'auto-tls': 'peer-auto-tls',
    'allowed-cn': 'peer-cert-allowed-cn',
    'allowed-hostname': 'peer-cert-allowed-hostname',
    'skip-client-san-verification': 'peer-skip-client-san-verification',
  },
  'socket-options': {
    'reuse-port': 'socket-reuse-port',
    'reuse-address': 'socket-reuse-address',
  },
  'discovery-config': { token: 'discovery-token' },
  'discovery-config.client': {
    endpoints: 'discovery-endpoints',
    'request-timeout': 'discovery-request-timeout',
    'dial-timeout': 'discovery-dial-timeout',
    'keepalive-time': 'discovery-keepalive-time',
    'keepalive-timeout': 'discovery-keepalive-timeout',
  },
  'discovery-config.client.secure': {
    cert: 'discovery-cert',
    key: 'discovery-key',
    cacert: 'discovery-cacert',
    'server-name': 'discovery-server-name',
    'insecure-transport': 'discovery-insecure-transport',
    'insecure-skip-tls-verify': 'discovery-insecure-skip-tls-verify',
  },
  'discovery-config.client.auth': {
    username: 'discovery-user',
    password: 'discovery-password',
  },
};

/**
 * Flags without a top-level key in a configuration file: those in nested sections, and those that can only be
 * set as flags.
 */
const NOT_TOP_LEVEL: ReadonlySet<string> = new Set([
  ...Object.values(NESTED).flatMap((keys) => Object.values(keys)),
  ...['config-file', 'version', 'discovery-fallback', 'client-crl-file', 'peer-crl-file'],
  ...['raft-read-timeout', 'raft-write-timeout'],
]);

function typeName(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'boolean') return 'bool';
  if (typeof value === 'bigint' || typeof value === 'number') return `number ${value}`;
  return typeof value === 'string' ? 'string' : 'object';
}

function wrongType(value: unknown, target: string, advice?: string): StartError {
  const reason = `json: cannot unmarshal ${typeName(value)} into ${target}`;
  return invalidConfig(`error unmarshaling JSON: while decoding JSON: ${reason}`, advice);
}

/**
 * Parses YAML (including JSON) as etcd does: YAML 1.1, exact integers, and the last of two equal keys wins.
 * @throws StartError exit code 1
 */
async function parseYaml(text: string): Promise<unknown> {
  // Loaded only if there is a file, because loading the parser takes time.
  const { parseDocument } = await import('yaml');
  const document = parseDocument(text, {
    version: '1.1',
    uniqueKeys: false,
    intAsBigInt: true,
    // Keep dates as strings.
    customTags: (tags) =>
      tags.filter((tag) => typeof tag === 'string' || tag.tag !== 'tag:yaml.org,2002:timestamp'),
  });
  const error = document.errors[0];
  if (error !== undefined) {
    const line = error.linePos?.[0].line ?? 1;
    const cause = error.message.split(/ at line|\n/)[0];
    throw invalidConfig(`error converting YAML to JSON: yaml: line ${line}: ${cause}`);
  }
  return document.toJS({ maxAliasCount: 100 });
}

type Mapping = Readonly<Record<string, unknown>>;

function isMapping(value: unknown): value is Mapping {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Sets `flags` from the text of a configuration file. Unknown keys are ignored, and null keeps the default.
 * @returns a warning for each key that looks like a misspelling
 * @throws StartError exit code 1
 */
export async function applyFile(text: string, flags: FlagSet): Promise<Notice[]> {
  const root = await parseYaml(text);
  if (root === null || root === undefined) return [];
  if (!isMapping(root)) throw wrongType(root, 'Go value of type embed.configYAML');
  if ('peer-transport-security' in root && root['peer-transport-security'] === null) {
    throw invalidConfig('invalid peer-transport-security');
  }
  for (const [key, value] of Object.entries(root)) {
    const name = key.toLowerCase();
    if (name in NESTED) applyNested(name, value, flags);
    else if (isFlagName(name) && !NOT_TOP_LEVEL.has(name)) applyValue(name, name, value, flags);
    else if (!isFlagName(name)) applyLegacy(name, value, flags);
  }
  return misspelledKeys(root, '');
}

/** The keys that a section has; '' is the top level. */
function keysOf(section: string): string[] {
  const prefix = section === '' ? '' : `${section}.`;
  const inner = Object.keys(NESTED)
    .filter((name) => name.startsWith(prefix))
    .map((name) => name.slice(prefix.length));
  const own =
    section === ''
      ? FLAG_NAMES.filter((name) => !NOT_TOP_LEVEL.has(name))
      : Object.keys(NESTED[section] ?? {});
  return [...own, ...inner.filter((name) => !name.includes('.'))];
}

function misspelledKeys(mapping: Mapping, section: string): Notice[] {
  const known = keysOf(section);
  const pathOf = (name: string): string => (section === '' ? name : `${section}.${name}`);
  return Object.entries(mapping).flatMap(([key, value]): Notice[] => {
    const name = key.toLowerCase();
    if (known.includes(name)) {
      return pathOf(name) in NESTED && isMapping(value) ? misspelledKeys(value, pathOf(name)) : [];
    }
    const near = misspelledName(name, known);
    const meant = nestedKeyOf(name) ?? (near === undefined ? undefined : pathOf(near));
    if (meant === undefined || findLegacyFlag(name) !== undefined) return [];
    const fields = { key: pathOf(key), advice: `Did you mean ${meant}?` };
    return [{ level: 'warn', message: 'unknown key in the configuration file is ignored', fields }];
  });
}

/** The key of a flag that a file has in a section: `cert-file` at the top level has no effect. */
function nestedKeyOf(flag: string): string | undefined {
  for (const [section, keys] of Object.entries(NESTED)) {
    const key = Object.keys(keys).find((name) => keys[name] === flag);
    if (key !== undefined) return `${section}.${key}`;
  }
  return undefined;
}

function applyNested(section: string, value: unknown, flags: FlagSet): void {
  if (value === null || value === undefined) return;
  if (!isMapping(value)) throw wrongType(value, `Go struct field ${section}`);
  for (const [key, item] of Object.entries(value)) {
    const name = key.toLowerCase();
    const target = NESTED[section]?.[name];
    if (target !== undefined) applyValue(`${section}.${name}`, target, item, flags);
    else if (`${section}.${name}` in NESTED) applyNested(`${section}.${name}`, item, flags);
  }
}

function applyValue<Name extends FlagName>(
  key: string,
  name: Name,
  value: unknown,
  flags: FlagSet,
): void {
  if (value === null || value === undefined) return;
  const flag = FLAG_TABLE[name];
  try {
    const parsed = flag.fromFile(value, flags.values[name]);
    if (parsed === undefined) {
      const advice = flag.kind === 'size' ? SIZE_EXAMPLES : undefined;
      throw wrongType(value, `Go struct field ${key} of type ${flag.fileType}`, advice);
    }
    flags.setValue(name, parsed);
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    throw refusedValue(name, error);
  }
}

/** etcd prints an invalid URL list as plain text, and other invalid values as a failed validation. */
function refusedValue(name: string, error: FlagValueError): StartError {
  if (!name.includes('urls')) return invalidConfig(error.message, adviceOf(error));
  const text = `unexpected error setting up ${name}: ${error.message}`;
  return new StartError(text, 1, { text: `${text}\n` });
}

/** Keys of older releases; they accept only simple values. */
function applyLegacy(name: string, value: unknown, flags: FlagSet): void {
  if (!name.startsWith('experimental-') || flags.lookup(name) === undefined) return;
  if (value === null || typeof value === 'object') return;
  // In a file, durations are integer nanoseconds; everywhere else they use Go's notation.
  const inNanoseconds = typeof value === 'bigint' && /-(?:time|interval|duration)$/.test(name);
  try {
    flags.set(name, inNanoseconds ? `${value}ns` : String(value));
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    throw invalidConfig(`${name}: ${error.message}`);
  }
}
