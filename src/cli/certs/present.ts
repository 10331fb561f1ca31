import { lstatSync } from 'node:fs';
import { hasCode } from '../../storage/disk.js';

/**
 * Whether `path` exists. A symbolic link counts even if its target is missing, as on a USB stick
 * that is not mounted.
 * @throws the system's error if that cannot be known, as in a directory of another user
 */
export function isPresent(path: string): boolean {
  try {
    lstatSync(path);
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ENOTDIR')) return false;
    throw error;
  }
}
