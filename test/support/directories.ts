import { setMaxListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../src/storage/disk.js';
import type { Cleanup } from './cleanup.js';

const MAX_ATTEMPTS = 5;

/**
 * A new empty directory, removed when the test (or suite) that `cleanup` stands for has ended. It is in memory,
 * unless scripts/tests/directories.mjs lists the test's file.
 */
export function temporaryDirectory(cleanup: Cleanup): string {
  const directory = makeTemporaryDirectory();
  removeLast(cleanup, directory);
  return directory;
}

/** A test's hooks run first to last, and a log fails when its file is deleted. Its signal comes after all of them. */
function removeLast(cleanup: Cleanup, directory: string): void {
  const signal = 'signal' in cleanup ? cleanup.signal : undefined;
  cleanup.after(() => {
    if (!(signal instanceof AbortSignal) || signal.aborted) return removeDirectory(directory);
    setMaxListeners(0, signal);
    signal.addEventListener('abort', () => removeDirectory(directory));
  });
}

/** A new empty directory for a caller that removes it itself. */
export function makeTemporaryDirectory(): string {
  return mkdtempSync(join(tmpdir(), 'kvorum-test-'));
}

/** Removes a directory with all it holds; one that is gone already is fine. */
export function removeDirectory(directory: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
      return;
    } catch (error) {
      // A database that is not closed yet may have created a file meanwhile. Node tries again without removing it.
      if (!hasCode(error, 'ENOTEMPTY') || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}
