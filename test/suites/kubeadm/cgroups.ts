/** A child of this process's cgroup in every hierarchy of cgroup v1. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../../src/storage/disk.js';
import { waitUntil } from '../../support/wait.js';

/** A cgroup competes for the processors like one process, and a node has several busy ones. */
const CPU_SHARES = 4 * 1024;

const rowsOf = (path: string, separator: string): string[][] =>
  readFileSync(path, 'utf8')
    .split('\n')
    .map((line) => line.split(separator));

/** The directories of this process's cgroups; none on a machine with only cgroup v2. */
export function ownCgroups(): string[] {
  const own = rowsOf('/proc/self/cgroup', ':');
  return rowsOf('/proc/mounts', ' ').flatMap(([, mountPoint = '', type, options = '']) => {
    if (type !== 'cgroup') return [];
    const isOfMount = (controllers = ''): boolean =>
      controllers.split(',').every((name) => options.split(',').includes(name));
    const [, , path] = own.find(([, controllers]) => isOfMount(controllers)) ?? [];
    return path === undefined ? [] : [join(mountPoint, path)];
  });
}

/** Returns their directories. */
export function makeCgroups(name: string): string[] {
  return ownCgroups().map((parent) => {
    const directory = join(parent, name);
    mkdirSync(directory);
    // A new cpuset has no processors and no memory.
    for (const file of ['cpuset.cpus', 'cpuset.mems']) {
      if (!existsSync(join(directory, file))) continue;
      writeFileSync(join(directory, file), readFileSync(join(parent, file)));
    }
    const shares = join(directory, 'cpu.shares');
    if (existsSync(shares)) writeFileSync(shares, `${CPU_SHARES}`);
    return directory;
  });
}

/** Removes a cgroup with all below it, as soon as their processes have ended. */
export async function removeCgroup(directory: string): Promise<void> {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) await removeCgroup(join(directory, entry.name));
  }
  await waitUntil(`the processes of ${directory} to end`, () => {
    try {
      rmdirSync(directory);
      return true;
    } catch (error) {
      if (hasCode(error, 'EBUSY')) return false;
      throw error;
    }
  });
}
