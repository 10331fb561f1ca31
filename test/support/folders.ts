import { setMaxListeners } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../src/storage/disk.js';
import type { Cleanup } from './cleanup.js';

const MAX_ATTEMPTS = 5;

/** A new empty folder, removed when the test (or suite) that `cleanup` stands for has ended. */
export function temporaryFolder(cleanup: Cleanup): string {
  const folder = makeTemporaryFolder();
  removeLast(cleanup, folder);
  return folder;
}

/**
 * The same in memory where Linux has a folder there, for tests that make thousands of files and never ask what a disk
 * keeps: half of their time went to the file system.
 */
export function temporaryFolderInMemory(cleanup: Cleanup): string {
  const parent = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
  const folder = mkdtempSync(join(parent, 'kvorum-test-'));
  removeLast(cleanup, folder);
  return folder;
}

/** A test's hooks run first to last, and a log fails when its file is deleted. Its signal comes after all of them. */
function removeLast(cleanup: Cleanup, folder: string): void {
  const signal = 'signal' in cleanup ? cleanup.signal : undefined;
  cleanup.after(() => {
    if (!(signal instanceof AbortSignal) || signal.aborted) return removeFolder(folder);
    setMaxListeners(0, signal);
    signal.addEventListener('abort', () => removeFolder(folder));
  });
}

/** A new empty folder for a caller that removes it itself. */
export function makeTemporaryFolder(): string {
  return mkdtempSync(join(tmpdir(), 'kvorum-test-'));
}

/** Removes a folder with all it holds; one that is gone already is fine. */
export function removeFolder(folder: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
      return;
    } catch (error) {
      // A database that is not closed yet may have created a file meanwhile. Node tries again without removing it.
      if (!hasCode(error, 'ENOTEMPTY') || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}
