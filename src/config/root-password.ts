import type { Environment } from './environment.js';
import { invalidConfig, type Notice } from './errors.js';
import type { FlagValues } from './flags.js';

/** @throws StartError */
export function rootPasswordFile(values: FlagValues): string {
  const path = values['initial-root-password-file'];
  // The initial store, with authentication enabled, and its WAL are put in place by renaming one
  // directory.
  if (path !== '' && values['wal-dir'] !== '')
    throw invalidConfig('--initial-root-password-file cannot be combined with --wal-dir');
  return path;
}

const OWN_VARIABLE = 'ETCD_INITIAL_ROOT_PASSWORD_FILE';
/** How Bitnami's image and the images of other databases name it. */
const PASSWORD_VARIABLE =
  /^(?:ETCD|KVORUM)_(?:INITIAL_)?(?:ROOT|ADMIN)_PASS(?:WORD|WD)?(?:_FILE)?$/;

const ignored = (name: string, advice: string): Notice => ({
  level: 'warn',
  message: `${name} is ignored, and does not switch authentication on: ${advice}`,
  fields: {},
});

/** A warning for each variable that was meant to switch authentication on, and does not. */
export function foreignPasswordNotices(environment: Environment): Notice[] {
  const given = Object.keys(environment).filter(
    (name) => PASSWORD_VARIABLE.test(name) && name !== OWN_VARIABLE && environment[name],
  );
  if (/^(?:no|false|0)$/i.test(environment.ALLOW_NONE_AUTHENTICATION ?? ''))
    given.push('ALLOW_NONE_AUTHENTICATION');
  const advice = `for a new cluster, put the password into a file, and give its path in --initial-root-password-file or ${OWN_VARIABLE}`;
  return given.map((name) => ignored(name, advice));
}

/**
 * A configuration file replaces all flags and variables, including the one that would enable
 * authentication.
 */
export function replacedPasswordNotices(
  environment: Environment,
  commandLine: FlagValues,
  file: FlagValues,
): Notice[] {
  const flag = 'initial-root-password-file';
  if (file[flag] !== '' || (commandLine[flag] === '' && !environment[OWN_VARIABLE])) return [];
  const name = commandLine[flag] === '' ? OWN_VARIABLE : `--${flag}`;
  return [ignored(name, `with --config-file, set ${flag} in that file`)];
}
