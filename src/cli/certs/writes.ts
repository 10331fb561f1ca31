import { randomBytes } from 'node:crypto';
import { link, open, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { nodeDisk } from '../../storage/disk.js';

/** One file to write. A key is only for its owner, and never replaces a file. */
export interface Write {
  readonly path: string;
  readonly text: string;
  readonly isKey: boolean;
}

const TEMPORARY_NAME = /^\.kvorum-[\da-f]{16}\.tmp$/;

/**
 * Writes the files in their order. Each appears whole or not at all, for a member that reloads it
 * and after a crash.
 */
export async function writeAll(writes: readonly Write[]): Promise<void> {
  for (const { path, text, isKey } of writes) {
    const directory = dirname(path);
    await makeDirectories(directory);
    // Temporary files of a killed run may contain a key.
    for (const name of await readdir(directory)) {
      if (TEMPORARY_NAME.test(name)) await rm(join(directory, name), { force: true });
    }
    const temporary = join(directory, `.kvorum-${randomBytes(8).toString('hex')}.tmp`);
    try {
      await writeNew(temporary, text, isKey ? 0o600 : 0o644);
      // Unlike a rename, a link fails if another run has just made this key.
      await (isKey ? link : rename)(temporary, path);
    } finally {
      await rm(temporary, { force: true });
    }
    await nodeDisk.syncDirectory(directory);
  }
}

async function makeDirectories(path: string): Promise<void> {
  const parent = dirname(path);
  if (parent !== path && !(await nodeDisk.exists(parent))) await makeDirectories(parent);
  await nodeDisk.makeDirectory(path);
}

async function writeNew(path: string, text: string, mode: number): Promise<void> {
  const file = await open(path, 'wx', mode);
  try {
    // Whatever the umask: the member's user must be able to read a certificate that root has renewed.
    await file.chmod(mode);
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
}
