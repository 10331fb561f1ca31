import type { Environment } from './environment.js';
import { invalidConfig, type Notice } from './errors.js';
import type { FlagValues } from './flags.js';

/** @throws StartError */
export function rootPasswordFile(values: FlagValues): string {
  const path = values['initial-root-password-file'];
  // The closed store and its log are put in place by renaming one folder.
  if (path !== '' && values['wal-dir'] !== '')
    throw invalidConfig('--initial-root-password-file cannot be combined with --wal-dir');
  return path;
}

/** With these variables, the scripts of Bitnami's image switch authentication on. */
export function foreignPasswordNotices(environment: Environment): Notice[] {
  const given = ['ETCD_ROOT_PASSWORD', 'ETCD_ROOT_PASSWORD_FILE'].filter(
    (name) => environment[name],
  );
  if (/^(?:no|false|0)$/i.test(environment.ALLOW_NONE_AUTHENTICATION ?? ''))
    given.push('ALLOW_NONE_AUTHENTICATION');
  return given.map((name) => ({
    level: 'warn',
    message: `${name} is ignored, and does not switch authentication on: for a new cluster, use --initial-root-password-file`,
    fields: {},
  }));
}
