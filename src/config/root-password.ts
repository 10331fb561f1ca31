import { invalidConfig } from './errors.js';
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
