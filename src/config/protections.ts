/**
 * Protections and locations that were asked for, but would not be in effect. They end the start of a
 * member without data, which has nothing to lose yet. A member with data has run like this before, so
 * it gets a warning.
 */
import { constants } from 'node:fs';
import { dirname } from 'node:path';
import { FlagValueError, goQuote, parseGoBoolean } from '../base/go/text.js';
import { layoutOf } from '../base/layout.js';
import { misspelledName, sameName } from '../base/spelling.js';
import { backupConfig } from './backup.js';
import { type Environment, meantValue, variableName } from './environment.js';
import { invalidConfig, type Notice, StartError, type Unmet } from './errors.js';
import type { FlagSet } from './flag-set.js';
import { FLAG_NAMES, FLAG_TABLE, type FlagName, type FlagValues, isFlagName } from './flags.js';
import { FEATURE_OF, isUnknownToEtcd } from './own-variables.js';

export interface Machine {
  /** Whether a directory has a write-ahead log; if absent, none has. */
  readonly hasLog?: (walDir: string) => boolean;
  /** Whether a path exists, and allows the access of `mode`; if absent, none does. */
  readonly isAccessible?: (path: string, mode?: number) => boolean;
}

/** Flags whose absence leaves data unprotected, or puts it elsewhere. */
// biome-ignore format: one name a line would fill a screen
const PROTECTIONS: readonly FlagName[] = [
  'data-dir', 'wal-dir', 'witness-url', 'audit-log', 'initial-root-password-file', 'auth-token',
  'backup-url', 'backup-encryption-key-file', 'backup-retention',
  'initial-restore-url', 'initial-restore-at', 'initial-restore-cluster',
  'cert-file', 'auto-tls', 'trusted-ca-file', 'client-cert-auth', 'client-crl-file',
  'client-cert-allowed-cn', 'client-cert-allowed-hostname',
  'peer-cert-file', 'peer-auto-tls', 'peer-trusted-ca-file', 'peer-client-cert-auth', 'peer-crl-file',
  'peer-cert-allowed-cn', 'peer-cert-allowed-hostname',
  'cipher-suites', 'tls-min-version', 'cors', 'host-whitelist',
];

/** A trusted CA also demands certificates, and each side has two ways to get its own. */
const standInFor = (flag: FlagName): string =>
  flag.endsWith('auto-tls')
    ? flag.replace('auto-tls', 'cert-file')
    : flag.replace('cert-file', 'auto-tls').replace('client-cert-auth', 'trusted-ca-file');

const isSet = (values: FlagValues, flag: FlagName): boolean =>
  values[flag] !== FLAG_TABLE[flag].defaultValue;

const isInEffect = (values: FlagValues, flag: FlagName): boolean =>
  FLAG_NAMES.some((name) => [flag, standInFor(flag)].includes(name) && isSet(values, name)) ||
  // Scripts have variables of this name, and without a backup it protects nothing.
  (flag === 'backup-retention' && values['backup-url'] === '') ||
  // A member that joins gets its users from the cluster.
  (flag === 'initial-root-password-file' && values['initial-cluster-state'] === 'existing');

/** Whether `text` switches a protection on. */
export const asksFor = (flag: FlagName, text: string): boolean =>
  PROTECTIONS.includes(flag) &&
  !['', FLAG_TABLE[flag].defaultText].includes(text) &&
  parseGoBoolean(text) !== false;

/**
 * The protections that a mistyped name asks for. Deployments have names of their own, so only one slip
 * counts, and in kvorum's own names a word too few or too many.
 */
export function meantProtections(word: string, text: string): FlagName[] {
  return PROTECTIONS.filter((flag) => {
    const shorter = [/-file$/, /initial-|encryption-/].map((part) => flag.replace(part, ''));
    const others = isUnknownToEtcd(flag) ? [...shorter, `${flag}-file`, `${flag}-path`] : [];
    const meant = misspelledName(word, [flag], flag.length > 4 ? 1 : 0) ?? sameName(word, others);
    return meant !== undefined && asksFor(flag, text);
  });
}

/** @throws StartError for a member without data */
export function judge(unmet: readonly Unmet[], values: FlagValues, hasData: boolean): Notice[] {
  return unmet
    .filter(({ flags = [] }) => !flags.some((flag) => isFlagName(flag) && isInEffect(values, flag)))
    .map(({ message, advice }) => {
      if (!hasData) throw invalidConfig(message, advice);
      return { level: 'warn', message, fields: { advice } };
    });
}

/** How Bitnami's image and the images of other databases name root's password. */
const PASSWORD_VARIABLE =
  /^(?:ETCD|KVORUM)_(?:INITIAL_)?(?:ROOT|ADMIN)_PASS(?:WORD|WD)?(?:_FILE)?$/;

/** Variables that no flag has, and that are meant for a protection. */
export function unknownVariables(environment: Environment): Unmet[] {
  const known = new Set(FLAG_NAMES.map(variableName));
  return Object.entries(environment).flatMap(([variable, text]): Unmet | [] => {
    if (!text || known.has(variable)) return [];
    const deniesNone = variable === 'ALLOW_NONE_AUTHENTICATION' && /^(?:no|false|0)$/i.test(text);
    if (deniesNone || PASSWORD_VARIABLE.test(variable)) {
      return {
        message: `${variable} does not switch authentication on`,
        advice:
          'For a new cluster, put the password into a file, and give its path in --initial-root-password-file or ETCD_INITIAL_ROOT_PASSWORD_FILE.',
        flags: ['initial-root-password-file'],
      };
    }
    const word = /^(?:ETCD|KVORUM)_(.+)/.exec(variable)?.[1];
    const flags = word === undefined ? [] : meantProtections(word, text);
    if (flags.length === 0) return [];
    const advice = `Did you mean ${flags.map(variableName).join(' or ')}? If not, unset it.`;
    return { message: `${variable} is not a setting`, advice, flags };
  });
}

/** kvorum's own protections, and the revocation lists, which a file cannot set. */
const BESIDE_A_FILE = /^(?:backup-|witness|audit|initial-r)|-crl-/;

/**
 * A configuration file replaces etcd's flags and variables. Those of {@link BESIDE_A_FILE} fill in what it
 * leaves out. They must not stop a member with data, which has run without them.
 */
export function takeBesideFile(
  file: FlagSet,
  { texts }: FlagSet,
  environment: Environment,
  { hasData, machine }: { readonly hasData: boolean; readonly machine: Machine },
): Unmet[] {
  const textOf = (flag: string): string => texts.get(flag) ?? environment[variableName(flag)] ?? '';
  const key = file.values['backup-encryption-key-file'] || textOf('backup-encryption-key-file');
  return FLAG_NAMES.flatMap((flag): Unmet | [] => {
    const text = textOf(flag);
    if (text === '' || isSet(file.values, flag)) return [];
    if (hasData && flag.startsWith('initial-')) return [];
    // A detail goes with its URL: a deployment's own variable must not shorten the retention.
    const url = FEATURE_OF[flag]?.needs.slice('--'.length);
    if (BESIDE_A_FILE.test(flag) && (url === undefined || textOf(url) !== '')) {
      const { values } = file;
      try {
        file.set(flag, text);
        if (!hasData || isUsable(values, flag, text, key, machine)) return [];
      } catch (error) {
        if (!(error instanceof FlagValueError || error instanceof StartError)) throw error;
      }
      file.setValue(flag, FLAG_TABLE[flag].defaultValue);
    }
    if (!asksFor(flag, text)) return [];
    return {
      message: `${texts.has(flag) ? `--${flag}` : variableName(flag)} is ignored beside --config-file`,
      advice: 'Put the setting into that file, or remove it.',
      flags: [flag],
    };
  });
}

/** @throws StartError for invalid settings of the backup */
function isUsable(
  values: FlagValues,
  flag: FlagName,
  text: string,
  key: string,
  { isAccessible }: Machine,
): boolean {
  backupConfig(values);
  const isReadable = (path: string): boolean => isAccessible?.(path, constants.R_OK) === true;
  if (flag.endsWith('-file')) return isReadable(text);
  // Without its key, the backup would be in plain text.
  if (flag === 'backup-url' && key !== '' && !isReadable(key)) return false;
  const meant = meantValue(text);
  if (flag.endsWith('-url')) return /^(?:s3:\/\/.|file:\/\/\/)/.test(meant);
  if (flag !== 'audit-log' || /^std(?:out|err)$/.test(meant)) return true;
  return isAccessible?.(dirname(meant), constants.W_OK) === true;
}

export const walDirectoryOf = (values: FlagValues): string =>
  layoutOf(dataDirectoryOf(values), values['wal-dir']).walDirectory;

const dataDirectoryOf = (values: FlagValues): string => values['data-dir'] || `${values.name}.etcd`;

/** Undefined unless the flag has the value of its variable, and that has more than was meant. */
function meantFor(flag: FlagName, values: FlagValues, environment: Environment) {
  const text = environment[variableName(flag)];
  if (!text || text !== values[flag] || meantValue(text) === text) return undefined;
  return meantValue(text);
}

/** Whether the file or directory exists in whose name the meant value ends, like `/mnt/disk #2`. */
function isRealName(text: string, meant: string, { isAccessible }: Machine): boolean {
  const end = text.indexOf('/', text.indexOf(meant) + meant.length);
  return isAccessible?.(end < 0 ? text : text.slice(0, end)) === true;
}

const misread = (flag: FlagName, text: string, meant: string, more = ''): Unmet => ({
  message: `${variableName(flag)} is ${goQuote(text)}: a comment, quotes or blanks are part of its value`,
  advice: `Write ${variableName(flag)}=${meant} alone on its line.${more}`,
});

/** Of a directory with a comment in its name and the one that was meant, takes the one that has the data. */
export function settleDirectories(
  values: FlagValues,
  environment: Environment,
  machine: Machine,
): Unmet[] {
  return (['data-dir', 'name', 'wal-dir'] as const).flatMap((flag) => {
    const meant = meantFor(flag, values, environment);
    if (meant === undefined || (flag === 'name' && values['data-dir'] !== '')) return [];
    const hasData = (text: string): boolean => {
      const tried = { ...values, [flag]: text };
      if (flag === 'wal-dir') return machine.hasLog?.(walDirectoryOf(tried)) === true;
      const { snapDirectory, walDirectory } = layoutOf(dataDirectoryOf(tried));
      return [snapDirectory, walDirectory].some((path) => machine.isAccessible?.(path));
    };
    const text = values[flag];
    if (hasData(text)) return [];
    if (hasData(meant)) values[flag] = meant;
    else if (isRealName(text, meant, machine)) return [];
    return misread(flag, text, meant, ' If that is its name, create the directory first.');
  });
}

/**
 * The same for the other locations. A member with data writes where it was meant to. It keeps its witness,
 * which the other member must share.
 */
export function settleLocations(
  values: FlagValues,
  environment: Environment,
  { hasData, machine }: { readonly hasData: boolean; readonly machine: Machine },
): Unmet[] {
  const flags = ['backup-url', 'witness-url', 'initial-restore-url', 'audit-log'] as const;
  return flags.flatMap((flag) => {
    const text = values[flag];
    const meant = meantFor(flag, values, environment);
    if (meant === undefined || isRealName(text, meant, machine)) return [];
    // A URL drops blanks at its ends, and all from the # on.
    const place = URL.canParse(text) ? new URL(text).href.replace(/#.*/s, '') : undefined;
    if (place !== undefined && place === URL.parse(meant)?.href) return [];
    if (hasData && /backup|audit/.test(flag)) values[flag] = meant;
    const earlier = place === undefined ? '' : ` What was written with this line is at ${place}`;
    return misread(flag, text, meant, earlier);
  });
}

/** A key shows that a backup was meant, whose own line may have been lost. */
export function keyWithoutBackup(values: FlagValues): Unmet[] {
  if (values['backup-encryption-key-file'] === '') return [];
  const message = '--backup-encryption-key-file is set, but there is no backup';
  const advice = 'Set --backup-url, or remove the key.';
  return [{ message, advice, flags: ['backup-url', 'initial-restore-url'] }];
}
