import { execFileSync } from 'node:child_process';
import type { TestContext } from 'node:test';
import { makeTemporaryDirectory, removeDirectory } from './directories.js';

/** A small file system of its own; undefined after the test was skipped where that is not allowed. */
export function mountedDirectory(context: TestContext, options: string): string | undefined {
  const dir = makeTemporaryDirectory();
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', dir], { stdio: 'pipe' });
  } catch (error) {
    removeDirectory(dir);
    context.skip(`mounting a tmpfs is not permitted here: ${String(error).split('\n')[0]}`);
    return undefined;
  }
  context.after(() => {
    execFileSync('umount', ['--lazy', dir], { stdio: 'pipe' });
    removeDirectory(dir);
  });
  return dir;
}

export function remount(dir: string, options: string): void {
  execFileSync('mount', ['-o', `remount,${options}`, dir], { stdio: 'pipe' });
}
