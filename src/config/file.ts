import { FlagValueError } from '../base/go/text.js';
import { SIZE_EXAMPLES } from '../base/sizes.js';
import { misspelledName, nearestName } from '../base/spelling.js';
import { meantValue } from './environment.js';
import { adviceOf, invalidConfig, type Notice, StartError, type Unmet } from './errors.js';
import type { FlagSet } from './flag-set.js';
import { FLAG_NAMES, FLAG_TABLE, type FlagName, isFlagName } from './flags.js';
import { findLegacyFlag } from './legacy-flags.js';
import { asksFor, meantProtections } from './protections.js';
import { compareText } from './urls.js';
import { parseYaml, type YamlEntry, type YamlMapping, type YamlValue } from './yaml.js';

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
  'config-file',
  'version',
  'client-crl-file',
  'peer-crl-file',
  'raft-read-timeout',
  'raft-write-timeout',
]);

function typeName(value: YamlValue): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'boolean') return 'bool';
  if (typeof value === 'bigint' || typeof value === 'number') return `number ${value}`;
  return typeof value === 'string' ? 'string' : 'object';
}

function wrongType({ value, line }: YamlEntry, target: string, advice?: string): StartError {
  const reason = `json: cannot unmarshal ${typeName(value)} into ${target} (line ${line})`;
  return invalidConfig(`error unmarshaling JSON: while decoding JSON: ${reason}`, advice);
}

/**
 * Sets `flags` from the text of a configuration file. Null keeps the default. Adds to `unmet`.
 * @returns a warning for everything in the file that has no effect or is doubtful
 * @throws StartError exit code 1
 */
export async function applyFile(text: string, flags: FlagSet, unmet: Unmet[]): Promise<Notice[]> {
  const { root, unreadLine, controlLine } = await parseYaml(text);
  const notices = applySection('', { value: root, line: 1 }, flags, unmet);
  if (root === null) notices.push(warning('the configuration file has no settings', {}));
  if (controlLine !== undefined) {
    notices.push(warning('the configuration file has a control character', { line: controlLine }));
  }
  if (unreadLine !== undefined) {
    const message = 'only the first document of the configuration file is read';
    const advice = `Remove the --- above line ${unreadLine}.`;
    notices.push(warning(message, { line: unreadLine, advice }));
    for (const line of text.split(/\r\n?|\n/).slice(unreadLine - 1)) {
      const [, key = '', value = ''] = /^\s*([\w-]+):(.*)/.exec(line) ?? [];
      const meant = meantProtections(key, meantValue(value));
      if (meant.length > 0)
        unmet.push({ message: `${key} is ignored: ${message}`, advice, flags: meant });
    }
  }
  return notices;
}

const warning = (message: string, fields: Notice['fields']): Notice => ({
  level: 'warn',
  message,
  fields,
});

const pathOf = (section: string, name: string): string =>
  section === '' ? name : `${section}.${name}`;

/** `section` is '' for the top level. */
function applySection(section: string, entry: YamlEntry, flags: FlagSet, unmet: Unmet[]): Notice[] {
  if (entry.value === null) return [];
  if (!(entry.value instanceof Map)) {
    const target = section === '' ? 'value of type embed.configYAML' : `struct field ${section}`;
    throw wrongType(entry, `Go ${target}`, 'Write one "key: value" in each line.');
  }
  const notices: Notice[] = [];
  for (const [key, item] of inOrderOfEtcd(entry.value)) {
    const name = key.toLowerCase();
    const path = pathOf(section, name);
    const flag = flagOf(section, name);
    if (flag !== undefined) applyValue(path, flag, fromBase60(flag, item, notices), flags);
    else if (Object.hasOwn(NESTED, path)) notices.push(...applySection(path, item, flags, unmet));
    else if (section === '' && findLegacyFlag(name)) applyLegacy(name, item, flags);
    else {
      notices.push(unknownKey(section, key, item.line));
      unmet.push(...protectionsIn(section, name, item));
    }
  }
  return notices.sort((one, other) => Number(one.fields.line) - Number(other.fields.line));
}

/** Of `name` and `Name`, the former wins wherever it stands. */
const inOrderOfEtcd = (mapping: YamlMapping) =>
  [...mapping].sort(([one], [other]) => compareText(one, other));

function flagOf(section: string, name: string): FlagName | undefined {
  if (section === '') return isFlagName(name) && !NOT_TOP_LEVEL.has(name) ? name : undefined;
  const keys = NESTED[section] ?? {};
  return Object.hasOwn(keys, name) ? keys[name] : undefined;
}

/** The keys that a section has. */
function keysOf(section: string): string[] {
  const prefix = pathOf(section, '');
  const inner = Object.keys(NESTED)
    .filter((name) => name.startsWith(prefix))
    .map((name) => name.slice(prefix.length));
  const own =
    section === ''
      ? FLAG_NAMES.filter((name) => !NOT_TOP_LEVEL.has(name))
      : Object.keys(NESTED[section] ?? {});
  return [...own, ...inner.filter((name) => !name.includes('.'))];
}

function unknownKey(section: string, key: string, line: number): Notice {
  const advice = adviceForKey(section, key.toLowerCase());
  const fields = { key: pathOf(section, key), line, ...(advice === undefined ? {} : { advice }) };
  return warning('unknown key in the configuration file is ignored', fields);
}

/** What an unknown key, or a key below it, was meant to protect. */
function protectionsIn(section: string, name: string, { value, line }: YamlEntry): Unmet[] {
  if (value instanceof Map) {
    const home = misspelledName(name, Object.keys(NESTED));
    // One level is enough, and aliases may nest without end.
    const inner = [...value].filter(([, item]) => !(item.value instanceof Map));
    return inner.flatMap(([key, item]) => [
      ...protectionsIn(home ?? '', key, item),
      ...protectionsIn('', `${name}-${key}`, item),
    ]);
  }
  const text = Array.isArray(value) ? String(value.length) : String(value ?? '');
  const keys = NESTED[section] ?? {};
  const own = keys[misspelledName(name, Object.keys(keys), 1) ?? ''];
  // A section has no key for its revocation list.
  const word = name === 'crl-file' ? `${section.split('-')[0]}-${name}` : name;
  const flags = own === undefined ? meantProtections(word, text) : asksFor(own, text) ? [own] : [];
  const [flag] = flags;
  if (flag === undefined) return [];
  const message = `${name} in line ${line} of the configuration file is not a setting there`;
  return [
    {
      message,
      advice:
        (NOT_TOP_LEVEL.has(flag) && adviceForKey('', flag)) ||
        `Did you mean ${flag}, at the top level?`,
      flags,
    },
  ];
}

function adviceForKey(section: string, name: string): string | undefined {
  // `cert-file` at the top level has no effect, nor has `peer-cert-file` anywhere.
  for (const [home, keys] of Object.entries(NESTED)) {
    const key = Object.keys(keys).find((known) => keys[known] === name);
    if (key !== undefined) return `Did you mean ${home}.${key}?`;
  }
  if (name.endsWith('-crl-file')) return `A file cannot set --${name}. Give it beside the file.`;
  if (NOT_TOP_LEVEL.has(name)) return `A file cannot set --${name}.`;
  if (isFlagName(name)) return `Did you mean ${name}, without indentation?`;
  const near = nearestName(name, keysOf(section));
  return near === undefined ? undefined : `Did you mean ${pathOf(section, near)}?`;
}

/** In YAML 1.1, `5:00` is 300. Not for a duration, where that would be nanoseconds. */
function fromBase60(name: FlagName, entry: YamlEntry, notices: Notice[]): YamlEntry {
  const { value: text, line } = entry;
  if (!/^u?int/.test(FLAG_TABLE[name].fileType) || typeof text !== 'string') return entry;
  if (!/^\d{1,20}(?::[0-5]?\d){1,10}$/.test(text)) return entry;
  const value = text.split(':').reduce((sum, digit) => 60n * sum + BigInt(digit), 0n);
  const advice = `Write ${value}.`;
  notices.push(warning('a number in the configuration file is read in base 60', { line, advice }));
  return { value, line };
}

function applyValue<Name extends FlagName>(
  key: string,
  name: Name,
  entry: YamlEntry,
  flags: FlagSet,
): void {
  if (entry.value === null) return;
  const flag = FLAG_TABLE[name];
  try {
    const parsed = flag.fromFile(entry.value, flags.values[name]);
    if (parsed === undefined) {
      const target = `Go struct field ${key} of type ${flag.fileType}`;
      throw wrongType(entry, target, adviceForType(flag, entry.value));
    }
    flags.setValue(name, parsed);
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    throw refusedValue(name, error, entry.line);
  }
}

function adviceForType(flag: { kind: string; fileType: string }, value: YamlValue) {
  if (flag.kind === 'size') return SIZE_EXAMPLES;
  if (flag.kind === 'duration') return 'A duration has a unit: 500ms, 5s, 1h30m.';
  if (flag.fileType === '[]string') return 'Write a list of texts: ["a", "b"].';
  if (flag.fileType !== 'string') return undefined;
  return Array.isArray(value) ? 'Write one text: "a,b".' : 'Put the value in quotes.';
}

/** etcd prints an invalid URL list as plain text, and other invalid values as a failed validation. */
function refusedValue(name: string, error: FlagValueError, line: number): StartError {
  const reason = `${error.message} (line ${line})`;
  if (!name.includes('urls')) return invalidConfig(reason, adviceOf(error));
  const text = `unexpected error setting up ${name}: ${reason}`;
  return new StartError(text, 1, { text: `${text}\n` });
}

/** Keys of older releases are read like their flags. */
function applyLegacy(name: string, { value, line }: YamlEntry, flags: FlagSet): void {
  if (value === null || value === '' || value instanceof Map) return;
  let text = String(value);
  // In a file, a number for a duration means nanoseconds.
  if (
    typeof value === 'bigint' &&
    /^experimental-.*-(?:time|timeout|interval|duration)$/.test(name)
  ) {
    text += 'ns';
  }
  // Without quotes, these two words are booleans.
  if (name === 'proxy' && typeof value === 'boolean') text = value ? 'on' : 'off';
  try {
    flags.set(name, text);
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    throw invalidConfig(`${name}: ${error.message} (line ${line})`);
  }
}
