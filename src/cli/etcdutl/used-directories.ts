import { resolve } from 'node:path';
import { shellLine } from '../../base/shell-line.js';
import { findUsedDirectories, type RestoreTarget } from '../../recovery/directory/neighbours.js';
import { nodeDisk } from '../../storage/disk.js';
import type { UtlContext } from './context.js';

/** Call it before the restore: the warning also explains why a directory is not empty. */
export async function warnOfUsedDirectories(
  target: RestoreTarget,
  terminal: Pick<UtlContext['terminal'], 'writeError'>,
): Promise<void> {
  const own = shellLine(`--data-dir=${resolve(target.dataDir)}`);
  for (const path of await findUsedDirectories(target, nodeDisk)) {
    terminal.writeError(
      `warning: ${path} is a member's data directory, and that member will not see data in ${resolve(target.dataDir)}. ` +
        `Start it with ${own}; or stop it, move the content of its directory elsewhere, and run this with ${shellLine(`--data-dir=${path}`)}\n`,
    );
  }
}
