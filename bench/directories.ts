import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Linux's file system in memory. */
const MEMORY = '/dev/shm';

const roots = new Map<string, string>();

/** A new empty directory below one that is removed when this process ends. TMPDIR chooses the disk. */
export function benchDirectory(parent = tmpdir()): string {
  let root = roots.get(parent);
  if (root === undefined) {
    const created = mkdtempSync(join(parent, 'kvorum-bench-'));
    process.once('exit', () => removeBenchDirectory(created));
    root = created;
    roots.set(parent, root);
  }
  return mkdtempSync(join(root, 'run-'));
}

/** A directory that stands for another machine's: what is written there does not keep the disk busy. */
export function remoteDirectory(): string {
  return benchDirectory(existsSync(MEMORY) ? MEMORY : undefined);
}

export function removeBenchDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
}
