import { readFileSync, statSync } from 'node:fs';
import { TlsError } from './errors.js';

const READ_FAILURES: Readonly<Record<string, readonly [string, string]>> = {
  ENOENT: ['open', 'no such file or directory'],
  EACCES: ['open', 'permission denied'],
  ENOTDIR: ['open', 'not a directory'],
  EISDIR: ['read', 'is a directory'],
};

/** Size limit of a file; revocation lists may be long. */
export const MAX_FILE_BYTES = 64 * 1024 * 1024;

/**
 * The content of a file.
 * @throws TlsError in Go's wording
 */
export function readTlsFile(path: string): Buffer {
  try {
    if (statSync(path).size > MAX_FILE_BYTES) {
      throw new TlsError(`${path}: file too large`, { files: [path] });
    }
    return readFileSync(path);
  } catch (error) {
    if (error instanceof TlsError) throw error;
    const { code = '', message } = error as NodeJS.ErrnoException;
    const [call, reason] = READ_FAILURES[code] ?? ['open', message];
    throw new TlsError(`${call} ${path}: ${reason}`, { cause: error, files: [path] });
  }
}

/**
 * The version of a set of files, to detect changes without reading them. Follows symbolic links, because kubelet updates
 * files by changing links.
 */
export function fileVersions(paths: readonly string[]): string {
  let text = '';
  for (const path of paths) {
    const stat = statSync(path, { throwIfNoEntry: false });
    if (stat === undefined) text += 'absent;';
    else text += `${stat.dev} ${stat.ino} ${stat.size} ${stat.mtimeMs} ${stat.ctimeMs};`;
  }
  return text;
}
