import { FlagValueError, goQuote } from '../base/go/text.js';
import type { LogFields } from '../base/logger.js';
import { maskUrls, mayBeSecret } from '../base/secrets.js';
import { misspelledName, sameName } from '../base/spelling.js';
import { unquoted } from '../base/unquoted.js';
import { adviceOf, invalidConfig, type Notice, StartError, type Unmet } from './errors.js';
import type { FlagSet } from './flag-set.js';
import { FLAG_NAMES, isFlagName } from './flags.js';
import { findLegacyFlag, LEGACY_NAMES } from './legacy-flags.js';
import { FEATURE_OF, isUnknownToEtcd } from './own-variables.js';

export type Environment = Readonly<Record<string, string | undefined>>;

const CONFLICT =
  'conflicting environment variable is shadowed by corresponding command-line flag ' +
  '(either unset environment variable or disable flag))';

/**
 * The quotes are not removed, because a member may have its data in a directory with such a name.
 */
const QUOTES = 'the quotes around an environment variable are part of its value';
const QUOTES_ADVICE =
  'Unlike a shell, docker --env-file keeps quotes: write the value without them.';

/**
 * A variable's value as a shell would have read its line. systemd keeps a comment, and `docker --env-file`
 * also quotes and blanks.
 */
export const meantValue = (text: string): string =>
  unquoted(text.replace(/(?:^#|\s[#;]|#\s).*/s, ''));

/** The environment variable of a flag: `data-dir` is read from ETCD_DATA_DIR. */
export function variableName(flagName: string): string {
  return `ETCD_${flagName.toUpperCase().replaceAll('-', '_')}`;
}

/** Whether a key was given in place of its path. */
export const isKey = (flagName: string, value: string): boolean =>
  flagName.endsWith('key-file') && /PRIVATE KEY|^\s*[0-9a-f]{64}\s*$/i.test(value);

/** Hides passwords, tokens and keys in the log. */
function loggable(flagName: string, value: string): string {
  return isKey(flagName, value) || /password|user$|token$/.test(flagName) ? '***' : maskUrls(value);
}

/** A feature's details come last, when it is known whether the feature is in use. */
const NAMES = [...FLAG_NAMES, ...LEGACY_NAMES]
  .sort()
  .sort((one, other) => Number(one in FEATURE_OF) - Number(other in FEATURE_OF));

const REMOVE = 'Correct the setting, or remove it.';

const ignored = (variable: string, reason: string): Notice => ({
  level: 'warn',
  message: `${variable} is ignored: ${reason}`,
  fields: {},
});

/**
 * Sets flags that are not on the command line from ETCD_* variables, and adds to `unmet`.
 * @throws StartError exit code 1 if a value is invalid, or the flag was given another; but see own-variables.ts
 */
export function applyEnvironment(
  environment: Environment,
  flags: FlagSet,
  unmet: Unmet[],
): Notice[] {
  const notices: Notice[] = [];
  const fromCommandLine = new Map(
    [...flags.texts].map(([name, text]) => [variableName(name), text]),
  );
  const used = new Set<string>();
  let invalid: StartError | undefined;
  if (environment.ETCD_VERSION) {
    const fields = { key: 'ETCD_VERSION', value: environment.ETCD_VERSION };
    notices.push({ level: 'warn', message: 'cannot set special environment variable', fields });
    used.add('ETCD_VERSION');
  }
  for (const name of NAMES) {
    const variable = variableName(name);
    const value = environment[variable];
    const given = fromCommandLine.get(variable);
    if (value !== undefined && given !== undefined && given !== value && isUnknownToEtcd(name)) {
      used.add(variable);
      notices.push(ignored(variable, `--${name} is given too`));
    }
    if (!value || fromCommandLine.has(variable) || used.has(variable)) continue;
    used.add(variable);
    const feature = FEATURE_OF[name];
    if (feature?.isInUse(flags.values) === false) {
      const notice = ignored(variable, `it needs ${feature.needs}`);
      // The cluster would begin empty instead of with that state.
      if (/^initial-restore-(?:at|cluster)/.test(name)) unmet.push({ ...notice, advice: REMOVE });
      else notices.push(notice);
      continue;
    }
    const isQuoted = unquoted(value) !== value.trim();
    try {
      flags.set(name, value);
    } catch (error) {
      if (!(error instanceof FlagValueError)) throw error;
      if (feature === undefined && isUnknownToEtcd(name)) {
        const notice = ignored(variable, `invalid value ${goQuote(value)}: ${error.message}`);
        // Neither a limit nor a value with a comment is likely to belong to a deployment's script.
        const isOurs =
          isFlagName(name) && (/^(?:max|quota)-/.test(name) || meantValue(value) !== value);
        if (isOurs) unmet.push({ ...notice, advice: REMOVE });
        else notices.push(notice);
        continue;
      }
      const reason = `invalid value ${goQuote(value)} for ${variable}: ${error.message}`;
      invalid = invalidConfig(reason, isQuoted ? QUOTES_ADVICE : adviceOf(error));
      continue;
    }
    if (isQuoted) {
      const fields = { 'variable-name': variable, advice: QUOTES_ADVICE };
      notices.push({ level: 'warn', message: QUOTES, fields });
    }
    const fields = { 'variable-name': variable, 'variable-value': loggable(name, value) };
    notices.push({ level: 'info', message: 'recognized and used environment variable', fields });
  }
  try {
    notices.push(...checkLeftovers(environment, used, fromCommandLine));
    if (invalid !== undefined) throw invalid;
  } catch (error) {
    if (error instanceof StartError) error.notices = notices;
    throw error;
  }
  return notices;
}

/**
 * A variable that differs from its flag is an error, even if it is empty; old systemd units pass
 * variables on as flags. An unknown variable causes a warning.
 */
function checkLeftovers(
  environment: Environment,
  used: ReadonlySet<string>,
  fromCommandLine: ReadonlyMap<string, string>,
): Notice[] {
  const notices: Notice[] = [];
  for (const [variable, value] of Object.entries(environment)) {
    if (value === undefined || used.has(variable)) continue;
    if (fromCommandLine.get(variable) === value) continue;
    if (fromCommandLine.has(variable)) {
      const line = {
        level: 'fatal',
        message: CONFLICT,
        fields: { 'environment-variable': variable },
      } as const;
      throw new StartError(CONFLICT, 1, { line });
    }
    if (variable.startsWith('ETCD_')) {
      const shown = mayBeSecret(variable) ? '***' : maskUrls(value);
      const fields = { 'environment-variable': `${variable}=${shown}`, ...adviceFor(variable) };
      notices.push({ level: 'warn', message: 'unrecognized environment variable', fields });
    }
  }
  return notices;
}

function adviceFor(variable: string): { advice?: string } {
  const word = variable.slice('ETCD_'.length);
  // Images of other databases take a secret both in X and in X_FILE.
  const twin = word.endsWith('_FILE') ? word.slice(0, -'_FILE'.length) : `${word}_FILE`;
  const flag = misspelledName(word, FLAG_NAMES) ?? sameName(twin, FLAG_NAMES);
  // A known variable is left over if it is empty.
  if (flag === undefined || variableName(flag) === variable) return {};
  return { advice: `Did you mean ${variableName(flag)}?` };
}

/**
 * Adds to the fields of a failed start the variables that its error is about, by their flag or their value.
 * `notices` are those of {@link applyEnvironment}. Errors about etcd's flags keep etcd's text.
 */
export function namingVariables(fields: LogFields, notices: readonly Notice[]): LogFields {
  if (typeof fields.error !== 'string') return fields;
  let { error } = fields;
  const variables: string[] = [];
  for (const {
    fields: { 'variable-name': variable, 'variable-value': value },
  } of notices) {
    const name = NAMES.find((each) => variableName(each) === variable);
    if (name === undefined || typeof value !== 'string') continue;
    const legacy = findLegacyFlag(name);
    const flag = new RegExp(
      `--${legacy?.kind === 'renamed' ? legacy.target : name}(?![\\w-])`,
      'g',
    );
    const signs =
      legacy?.kind === 'gate'
        ? [legacy.gate]
        : [goQuote(value), `'${value}'`, `(${value})`, ` ${value}:`];
    if (!flag.test(error) && !signs.some((text) => error.includes(text))) continue;
    variables.push(variableName(name));
    if (isUnknownToEtcd(name)) error = error.replace(flag, variableName(name));
  }
  return variables.length === 0 ? fields : { ...fields, error, 'set-by': variables.join(', ') };
}
