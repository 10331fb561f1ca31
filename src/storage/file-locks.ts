import { mkdtempDisposable, readFile, realpath, stat, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';

/**
 * Whether a process holds a lock on a file, as etcd does on its WAL and its database. Linux lists all locks
 * by device and inode in /proc/locks. The result is false on other systems, and on file systems such as
 * btrfs, where the list contains another device number. Node itself cannot lock files in this way.
 */
export async function isLocked(path: string): Promise<boolean> {
  const locks = await readFile('/proc/locks', 'utf8').catch(() => '');
  const { dev, ino } = await stat(path, { bigint: true });
  const [major, minor] = deviceNumbersOf(dev);
  const hex = (value: bigint): string => value.toString(16).padStart(2, '0');
  return locks.includes(` ${hex(major)}:${hex(minor)}:${ino} `);
}

/**
 * Whether the kernel refuses a write lock on a file, which also shows an etcd on btrfs, or on another client of NFS.
 * Node cannot ask for such a lock, but LevelDB does for its file `LOCK`, before it finds that there is no database.
 * False if that cannot be tried. It would release a lock of this process, so it is only for etcd's files.
 */
export async function refusesLock(path: string): Promise<boolean> {
  const prefix = join(tmpdir(), 'kvorum-lock-');
  await using directory = await mkdtempDisposable(prefix).catch(() => undefined);
  if (directory === undefined) return false;
  try {
    const { Level } = await import('level');
    await symlink(await realpath(path), join(directory.path, 'LOCK'));
    await new Level(directory.path, { createIfMissing: false }).open();
    return false;
  } catch (error) {
    return (
      error instanceof Error && /LOCK: Resource temporarily unavailable/.test(`${error.cause}`)
    );
  }
}

/** Linux's two numbers in the `dev` of a file. */
export function deviceNumbersOf(dev: bigint): [major: bigint, minor: bigint] {
  return [
    ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn),
    (dev & 0xffn) | ((dev >> 12n) & ~0xffn),
  ];
}

/** The directories that this process has reserved for itself. */
const reserved = new Set<string>();

/**
 * Reserves a directory for one part of this process. Returns the function that releases it, or undefined if another part
 * has it.
 *
 * A lock on a file in it does not help here: it keeps out other processes only. Worse, a process loses all its locks on
 * a file when it closes any descriptor of that file, so a second attempt to take a lock releases it.
 */
export async function reserveDirectory(path: string): Promise<(() => void) | undefined> {
  const directory = await uniquePath(resolve(path));
  if (reserved.has(directory)) return undefined;
  reserved.add(directory);
  return () => reserved.delete(directory);
}

/** The path without symbolic links. The directory need not exist yet. */
async function uniquePath(path: string): Promise<string> {
  const parent = dirname(path);
  if (parent === path) return path;
  return realpath(path).catch(async () => join(await uniquePath(parent), basename(path)));
}
