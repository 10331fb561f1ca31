import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { REMOVAL, removableName, removeAtExit } from '../base/remove-at-exit.js';

const directories = new Set<string>();

function removeAll(): void {
  let failure: unknown;
  for (const directory of directories) {
    try {
      removeAtExit(directory);
    } catch (error) {
      failure ??= error;
    }
  }
  if (failure !== undefined) throw failure;
}

/** Creates an empty directory for a server. It is deleted at the latest when the process exits. */
export function makeTemporaryDirectory(): string {
  // Register the cleanup at once, because the process may exit at any time.
  const directory = mkdtempSync(join(tmpdir(), removableName('kvorum-')));
  if (directories.size === 0) process.on('exit', removeAll);
  directories.add(directory);
  return directory;
}

export async function removeTemporaryDirectory(directory: string): Promise<void> {
  await rm(directory, REMOVAL);
  directories.delete(directory);
  if (directories.size === 0) process.off('exit', removeAll);
}
