import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { access, link, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { reasonOf } from '../../base/system-errors.js';
import { hasCode, nodeDisk, syncFile } from '../../storage/disk.js';
import { isPresent } from './present.js';

/** One file to write. A key is only for its owner, and never replaces a file. */
export interface FileWrite {
  readonly path: string;
  readonly text: string;
  readonly isKey: boolean;
  /** Only for its owner, like a key. Settings may get secrets. */
  readonly isPrivate?: boolean;
}

const TEMPORARY_NAME = /^\.kvorum-[\da-f]{16}\.tmp$/;
/** How FAT, shared directories and FUSE refuse links, permissions, or the sync of a directory. */
const UNSUPPORTED = ['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'EINVAL', 'EMLINK', 'EISDIR'];

const isUnsupported = (error: unknown): boolean => UNSUPPORTED.some((code) => hasCode(error, code));

function unlessUnsupported(error: unknown): void {
  if (!isUnsupported(error)) throw error;
}

export const isSystemError = (error: unknown): boolean =>
  error instanceof Error && 'errno' in error;

/**
 * Writes the files in their order. Each appears whole or not at all, for a member that reloads it
 * and after a crash. Returns the keys that the file system lets others read.
 */
export async function writeAll(writes: readonly FileWrite[]): Promise<string[]> {
  // A renewal should not stop halfway at a directory of another user.
  for (const { path } of writes) {
    const [existing = '.'] = directoriesDownTo(dirname(path));
    await access(existing, constants.W_OK).catch(failureOf(path));
  }
  const exposed: string[] = [];
  for (const each of writes) {
    await write(each).catch(failureOf(each.path));
    // Windows has permissions of another kind.
    if (!each.isKey || process.platform === 'win32') continue;
    if (((await stat(each.path)).mode & 0o044) !== 0) exposed.push(each.path);
  }
  return exposed;
}

const failureOf =
  (path: string) =>
  (cause: unknown): never => {
    if (!isSystemError(cause)) throw cause;
    const reason = hasCode(cause, 'EEXIST') ? 'another run has just made it' : reasonOf(cause);
    throw new Error(`cannot write ${path}: ${reason}`, { cause });
  };

async function write({ path, text, isKey, isPrivate }: FileWrite): Promise<void> {
  const directory = dirname(path);
  for (const each of directoriesDownTo(directory)) await nodeDisk.makeDirectory(each);
  // Temporary files of a killed run may contain a key.
  for (const name of await readdir(directory)) {
    if (TEMPORARY_NAME.test(name)) await rm(join(directory, name), { force: true });
  }
  const temporary = join(directory, `.kvorum-${randomBytes(8).toString('hex')}.tmp`);
  try {
    await writeNew(temporary, text, isKey || isPrivate ? 0o600 : 0o644);
    await (isKey ? placeKey : rename)(temporary, path);
  } finally {
    await rm(temporary, { force: true });
  }
  await nodeDisk.syncDirectory(directory).catch(unlessUnsupported);
}

/** Unlike a rename, this fails if another run has just made the key. */
async function placeKey(temporary: string, path: string): Promise<void> {
  try {
    await link(temporary, path);
  } catch (error) {
    unlessUnsupported(error);
    // Without links, an empty file reserves the name. `CertificatePlan` names one that a crash has left.
    await writeFile(path, '', { flag: 'wx', mode: 0o600 });
    await rename(temporary, path);
  }
}

/** From the last directory that exists to this one. */
function directoriesDownTo(path: string): string[] {
  const parent = dirname(path);
  return parent === path || isPresent(path) ? [path] : [...directoriesDownTo(parent), path];
}

async function writeNew(path: string, text: string, mode: number): Promise<void> {
  await using file = await open(path, 'wx', mode);
  // Whatever the umask: the member's user must be able to read a certificate that root has renewed.
  await file.chmod(mode).catch(unlessUnsupported);
  await file.writeFile(text);
  await syncFile(file);
}
