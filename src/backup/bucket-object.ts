import type { Clock } from '../base/clock.js';
import { listBackupFiles } from './catalog.js';
import { isDenied, MissingFileError } from './errors.js';
import { type BucketObject, firstOf } from './storage/source-file.js';
import type { BackupStorage } from './storage/storage.js';

export interface ObjectQuestion {
  /** The same URL as a backup: with encryption and without. */
  readonly parts: readonly BackupStorage[];
  readonly clock: Clock;
  /** Its name looks like a file's. That decides if the bucket refuses to answer. */
  readonly isNamed: boolean;
  /** Whether such a file may be missing. */
  readonly isOptional: boolean;
}

/**
 * Whether a URL in a bucket names one object, and not a backup. The credentials may allow only the object, or only
 * what is below the prefix.
 */
export async function isSingleObject(
  { directory, name }: BucketObject,
  { parts, clock, isNamed, isOptional }: ObjectQuestion,
): Promise<boolean> {
  const skipDenial = (error: unknown): undefined => {
    if (!isNamed && !isDenied(error)) throw error;
  };
  for (const part of parts) {
    if (await firstOf(listBackupFiles(part, clock)).catch(skipDenial)) return false;
  }
  try {
    // Some services and tools keep an empty object for a directory.
    return Boolean((await firstOf(directory.read(name)))?.length) || isNamed;
  } catch (error) {
    if (error instanceof MissingFileError) return isNamed && !isOptional;
    // A listing also shows an object that may not be read.
    return isNamed || (await firstOf(directory.listAll?.(name) ?? []).catch(skipDenial)) === name;
  }
}
