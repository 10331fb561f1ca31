import { spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

/** A store that is still open may create a file while its directory is removed. */
export const REMOVAL = { recursive: true, force: true, maxRetries: 5, retryDelay: 20 } as const;

/**
 * The name for a directory that holds a temporary store. On Windows, child processes inherit LevelDB's open `LOG`, and
 * then nobody can delete it. LevelDB opens none in a path that is not ASCII.
 */
export const removableName = (name: string): string =>
  process.platform === 'win32' ? `${name}\u00b7` : name;

/** Its input ends with the process that has started it. */
const REMOVER = `process.stdin.resume().on('close', () =>
  require('node:fs').rmSync(process.argv[1], ${JSON.stringify(REMOVAL)}))`;

/**
 * Removes a directory when the process is about to end, and cannot wait for a store in it to close. Windows does not
 * delete what LevelDB has open, so there another process does it right after this one. The store's path
 * must contain a {@link removableName}.
 */
export function removeAtExit(directory: string, platform = process.platform): void {
  if (platform !== 'win32') {
    rmSync(directory, REMOVAL);
    return;
  }
  spawn(process.execPath, ['-e', REMOVER, resolve(directory)], {
    // Windows does not delete a working directory either.
    cwd: dirname(process.execPath),
    // No preloaded modules; and in Electron, this path would start the application.
    env: { ELECTRON_RUN_AS_NODE: '1' },
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
    windowsHide: true,
  }).unref();
}
