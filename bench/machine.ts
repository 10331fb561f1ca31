import { execFileSync } from 'node:child_process';
import { readFileSync, statfsSync } from 'node:fs';
import { cpus, release, tmpdir, totalmem } from 'node:os';
import { repositoryRoot } from '../test/support/repository.js';

/** What the numbers were measured on. */
export interface Machine {
  cpu: string;
  cores: number;
  memoryGigabytes: number;
  kernel: string;
  /** Device and file system of the data directories. */
  disk: string;
  node: string;
  commit: string;
}

export function describeMachine(): Machine {
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cores: cpus().length,
    memoryGigabytes: Math.round(totalmem() / 1e9),
    kernel: release(),
    disk: describeDisk(tmpdir()),
    node: process.version,
    commit: describeCommit(),
  };
}

function describeDisk(directory: string): string {
  const gigabytes = Math.round((statfsSync(directory).blocks * statfsSync(directory).bsize) / 1e9);
  const mounts = readFileSync('/proc/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
    .filter(([, path = '']) => `${directory}/`.startsWith(path === '/' ? '/' : `${path}/`))
    .sort(([, a = ''], [, b = '']) => b.length - a.length);
  return `${mounts[0]?.[2] ?? 'unknown'}, ${gigabytes} GB`;
}

/** Changed pages do not make it dirty, since each published run changes two. */
function describeCommit(): string {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { cwd: repositoryRoot, encoding: 'utf8' }).trim();
  try {
    const isDirty = git('status', '--porcelain', '--untracked-files=no', '--', ':!*.md') !== '';
    return git('describe', '--always') + (isDirty ? '-dirty' : '');
  } catch {
    return 'unknown';
  }
}
