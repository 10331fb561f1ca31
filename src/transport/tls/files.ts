import { readFileSync, statSync } from 'node:fs';
import { isPipe, keptContentOf, readPipeSync } from '../../base/pipes.js';
import { reasonOf } from '../../base/system-errors.js';
import { TlsError } from './errors.js';

/** Size limit of a file; revocation lists may be long. */
export const MAX_FILE_BYTES = 64 * 1024 * 1024;

/**
 * The content of a file, or what a pipe gave at its first reading.
 * @throws TlsError in Go's wording
 */
export function readTlsFile(path: string): Buffer {
  try {
    const piped = readPipeSync(path, MAX_FILE_BYTES);
    if (piped !== undefined) return piped;
    if (statSync(path).size > MAX_FILE_BYTES) {
      throw new TlsError(`${path}: file too large`, { files: [path] });
    }
    return readFileSync(path);
  } catch (error) {
    if (error instanceof TlsError) throw error;
    const call = (error as NodeJS.ErrnoException).code === 'EISDIR' ? 'read' : 'open';
    throw new TlsError(`${call} ${path}: ${reasonOf(error)}`, { cause: error, files: [path] });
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
    // A pipe is read only once, although writing to it changes its time.
    if (stat === undefined ? keptContentOf(path) : !stat.isFile() && isPipe(path)) text += 'pipe;';
    else if (stat === undefined) text += 'absent;';
    else text += `${stat.dev} ${stat.ino} ${stat.size} ${stat.mtimeMs} ${stat.ctimeMs};`;
  }
  return text;
}
