/**
 * The file system as a dependency. The interface contains only what the WAL and the snapshot files need, so
 * that a simulation can implement it and tear writes, lose unsynced data, or fail. Writes and syncs take
 * callbacks because they are frequent; all other methods return promises.
 */

import * as fs from 'node:fs';
import {
  link,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  statfs,
  unlink,
} from 'node:fs/promises';
import { promisify } from 'node:util';
import { type Clock, sleep, systemClock } from '../base/clock.js';
import { blocksOfPipe, isPipe, readPipe } from '../base/pipes.js';
import { deviceNumbersOf, isLocked, refusesLock } from './file-locks.js';
import { SpaceMeter, type SpaceSource } from './file-system-space.js';

/** Called once, with `null` on success, and never during the call that received it. */
export type DiskCallback = (error: Error | null) => void;

/**
 * The mode in which a file is opened: `read`, `write` (must exist), `create` (created, or emptied if it
 * exists).
 */
export type OpenMode = 'read' | 'write' | 'create';

/** One open file. Offsets and sizes are bytes. */
export interface DiskFile {
  /**
   * Writes `bytes[0, sizeBytes)` at `position`; a partial write is an error. Do not modify the bytes until
   * `done` is called. After an error, the content of the range is unknown.
   */
  write(bytes: Uint8Array, sizeBytes: number, position: number, done: DiskCallback): void;
  /** Makes the written data and the size durable (fdatasync). After an error, never try it again. */
  sync(done: DiskCallback): void;
  /**
   * Writes data that is durable when `done` is called. This does not make earlier {@link write} calls
   * durable, which need a {@link sync}. Best for files opened with `writesThrough`. Also writes `zeroBytes`
   * zeros after the bytes, where the file must contain zeros or a hole. This helps callers that write
   * consecutive ranges, because a write into a hole takes longer.
   */
  writeThrough(
    bytes: Uint8Array,
    sizeBytes: number,
    position: number,
    done: DiskCallback,
    zeroBytes?: number,
  ): void;
  /**
   * Reads up to `sizeBytes` into `target[offset…]`; resolves to the number of bytes, 0 at the end of the
   * file.
   */
  read(target: Uint8Array, offset: number, sizeBytes: number, position: number): Promise<number>;
  /** Truncates the file to `sizeBytes`, or extends it with zeros. */
  truncate(sizeBytes: number): Promise<void>;
  sizeBytes(): Promise<number>;
  /** The size of this file if it still has a name, `path` or another. A simulated disk has no other programs. */
  sizeBytesAt?(path: string): Promise<number | undefined>;
  /** Whether `path` leads to this file. */
  isAt?(path: string): Promise<boolean>;
  close(): Promise<void>;
  /**
   * Closes a file that was only read, or has been synced. An error of closing loses nothing then, and is ignored:
   * `await using` would wrap it and the block's own error in a SuppressedError, which has no `code`.
   */
  [Symbol.asyncDispose](): Promise<void>;
}

export interface OpenOptions {
  /** Permissions of a new file (default 0600). */
  readonly permissions?: number;
  /** The file is mainly used with {@link DiskFile.writeThrough}. */
  readonly writesThrough?: boolean;
}

/** A directory for a library that works on files by path. */
export interface PinnedDirectory {
  /** Leads to the same directory until {@link release}, if the system allows. */
  readonly path: string;
  release(): Promise<void>;
}

/** Access to files by path. Errors are those of node:fs, with their `code`. */
export interface Disk {
  open(path: string, mode: OpenMode, options?: OpenOptions): Promise<DiskFile>;
  exists(path: string): Promise<boolean>;
  fileSizeBytes(path: string): Promise<number>;
  /** When the file was last modified, in system time; undefined if unknown. */
  writtenUnixMs(path: string): Promise<number | undefined>;
  /**
   * The space that this process may use on the file system of `path`; infinite if that reports no size. Decide by
   * `freeBytesIn` (`free-bytes.ts`), which checks a report of 0.
   */
  freeBytes(path: string): Promise<number>;
  /** The free space beyond that: a reserve that is not known to be for this process. */
  reservedBytes?(path: string): Promise<number>;
  /** The size of that file system; 0 if it reports none. */
  sizeBytes?(path: string): Promise<number>;
  /** The names of the entries in ascending order. */
  readDirectory(path: string): Promise<string[]>;
  /** Creates the directory with mode 0700; no error if it exists. `makeDirectory` creates a durable one. */
  makeDirectory(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a second path, which stays when the first one is removed. */
  link(from: string, to: string): Promise<void>;
  /** As on Windows: while LevelDB has a file open, none of its paths may be removable. */
  readonly keepsOpenFiles?: boolean;
  /** Removes one file. */
  remove(path: string): Promise<void>;
  /** Removes a file, or a directory with its content; no error if it does not exist. */
  removeTree(path: string): Promise<void>;
  /** Whether a process holds a lock on a file; see `file-locks.ts`. */
  isLocked(path: string): Promise<boolean>;
  /** Makes creations, renames and removals in the directory durable (fsync). */
  syncDirectory(path: string): Promise<void>;
  /** Only the disk of a member has this and the next method; see `anchored-disk.ts`. */
  pin?(directory: string): Promise<PinnedDirectory>;
  /** A path of the member at which another program has put something else. */
  findReplaced?(): Promise<string | undefined>;
  /** For paths that users give; see `base/pipes.ts`. A simulated disk has no pipes. */
  readonly pipes?: {
    isPipe(path: string): boolean;
    readPipe(path: string, limitBytes: number): Promise<Buffer | undefined>;
    blocksOfPipe(path: string): AsyncIterable<Buffer> | undefined;
  };
}

const fstat = promisify(fs.fstat);
const openDescriptor = promisify(fs.open);

const OPEN_FLAGS = { read: 'r', write: 'r+', create: 'w+' } as const;

class NodeFile implements DiskFile {
  readonly #descriptor: number;
  /**
   * The same file, opened again with O_DSYNC: each write is durable when it returns, like with a following
   * fdatasync. This needs one pass through the thread pool instead of two (measured: 120 µs instead of 145 µs
   * for a record of 350 bytes).
   */
  readonly #throughDescriptor: number | undefined;

  constructor(descriptor: number, throughDescriptor: number | undefined) {
    this.#descriptor = descriptor;
    this.#throughDescriptor = throughDescriptor;
  }

  write(bytes: Uint8Array, sizeBytes: number, position: number, done: DiskCallback): void {
    writeAll(this.#descriptor, bytes, 0, sizeBytes, position, done);
  }

  sync(done: DiskCallback): void {
    fs.fdatasync(this.#descriptor, done);
  }

  writeThrough(
    bytes: Uint8Array,
    sizeBytes: number,
    position: number,
    done: DiskCallback,
    zeroBytes = 0,
  ): void {
    const descriptor = this.#throughDescriptor;
    if (descriptor !== undefined) {
      if (zeroBytes > 0) writeWithZeros(descriptor, bytes, sizeBytes, zeroBytes, position, done);
      else writeAll(descriptor, bytes, 0, sizeBytes, position, done);
      return;
    }
    this.write(bytes, sizeBytes, position, (error) => {
      if (error === null) this.sync(done);
      else done(error);
    });
  }

  read(target: Uint8Array, offset: number, sizeBytes: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(this.#descriptor, target, offset, sizeBytes, position, (error, count) => {
        if (error !== null) reject(error);
        else resolve(count);
      });
    });
  }

  truncate(sizeBytes: number): Promise<void> {
    return promised((done) => fs.ftruncate(this.#descriptor, sizeBytes, done));
  }

  async sizeBytes(): Promise<number> {
    return (await fstat(this.#descriptor)).size;
  }

  async sizeBytesAt(path: string): Promise<number | undefined> {
    try {
      const options = { bigint: true } as const;
      const own = await fstat(this.#descriptor, options);
      // Some file systems count no links.
      const hasName = own.nlink > 0n || own.ino === (await stat(path, options)).ino;
      return hasName ? Number(own.size) : undefined;
    } catch (error) {
      if (hasCode(error, 'ENOENT')) return undefined;
      throw error;
    }
  }

  async isAt(path: string): Promise<boolean> {
    const own = await fstat(this.#descriptor, { bigint: true });
    const found = await stat(path, { bigint: true }).catch(() => undefined);
    return found?.ino === own.ino && found.dev === own.dev;
  }

  async close(): Promise<void> {
    const syncedDescriptor = this.#throughDescriptor;
    if (syncedDescriptor !== undefined) await promised((done) => fs.close(syncedDescriptor, done));
    await promised((done) => fs.close(this.#descriptor, done));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }
}

/** The kernel may write less than requested; further calls write the rest. */
function writeAll(
  descriptor: number,
  bytes: Uint8Array,
  offset: number,
  sizeBytes: number,
  position: number,
  done: DiskCallback,
): void {
  fs.write(descriptor, bytes, offset, sizeBytes - offset, position, (error, written) => {
    if (error !== null) done(error);
    else if (offset + written >= sizeBytes) done(null);
    else if (written === 0) done(new Error('the disk wrote no data'));
    else writeAll(descriptor, bytes, offset + written, sizeBytes, position + written, done);
  });
}

let zeros = new Uint8Array(0);

/** A hole reads as zeros too, so it does not matter if some of the zeros are not written. */
function writeWithZeros(
  descriptor: number,
  bytes: Uint8Array,
  sizeBytes: number,
  zeroBytes: number,
  position: number,
  done: DiskCallback,
): void {
  if (zeros.length < zeroBytes) zeros = new Uint8Array(zeroBytes);
  const buffers = [bytes.subarray(0, sizeBytes), zeros.subarray(0, zeroBytes)];
  fs.writev(descriptor, buffers, position, (error, written) => {
    if (error !== null) done(error);
    else if (written >= sizeBytes) done(null);
    else writeAll(descriptor, bytes, written, sizeBytes, position + written, done);
  });
}

/** Converts a call with a {@link DiskCallback} to a promise. */
export function promised(call: (done: DiskCallback) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    call((error) => {
      if (error === null || error === undefined) resolve();
      else reject(error);
    });
  });
}

/** Use this instead of `FileHandle.sync()`, which throws under Yarn's Plug'n'Play. */
export function syncFile({ fd }: { readonly fd: number }): Promise<void> {
  return promised((done) => fs.fsync(fd, done));
}

export const systemSpaceSource: SpaceSource = {
  statfs: (path) => statfs(path),
  deviceOf: async (path) => deviceNumbersOf((await stat(path, { bigint: true })).dev).join(':'),
  readOwn: (name) => readFile(`/proc/self/${name}`, 'utf8'),
};

function spaceOn(
  platform: NodeJS.Platform,
): Pick<Disk, 'freeBytes' | 'reservedBytes' | 'sizeBytes'> {
  const meter = new SpaceMeter({ platform }, { source: systemSpaceSource, clock: systemClock });
  return {
    freeBytes: async (path) => (await meter.measure(path)).freeBytes,
    reservedBytes: async (path) => (await meter.measure(path)).reservedBytes,
    sizeBytes: async (path) => (await meter.measure(path)).sizeBytes,
  };
}

/** Two seconds in all. */
const IN_USE = { attempts: 40, pauseMs: 50 };

/**
 * Windows renames no directory while a file in it is open, and reports that like a missing right. A virus scanner, or
 * the last read of a store that has been closed, needs the file only for a moment.
 */
export async function whenUnused(
  work: () => Promise<void>,
  clock: Clock = systemClock,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      const isInUse = hasCode(error, 'EPERM') || hasCode(error, 'EBUSY');
      if (!isInUse || attempt === IN_USE.attempts) throw error;
    }
    await sleep(clock, IN_USE.pauseMs);
  }
}

/** The file system of an operating system, through Node's thread pool. */
export const diskOf = (platform: NodeJS.Platform): Disk => ({
  // Only etcd locks the files of a WAL.
  isLocked: async (path) => (await isLocked(path)) || (path.endsWith('.wal') && refusesLock(path)),
  pipes: { isPipe, readPipe, blocksOfPipe },
  async open(path, mode, { permissions = 0o600, writesThrough = false } = {}) {
    const descriptor = await openDescriptor(path, OPEN_FLAGS[mode], permissions);
    // Elsewhere, the file is written and synced in two steps. On macOS, O_DSYNC leaves the data in
    // the drive's cache, whereas Node's sync flushes that (F_FULLFSYNC). Windows lacks the flag.
    if (!writesThrough || platform !== 'linux') return new NodeFile(descriptor, undefined);
    try {
      const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC;
      return new NodeFile(descriptor, await openDescriptor(path, flags, permissions));
    } catch (error) {
      await promised((done) => fs.close(descriptor, done));
      throw error;
    }
  },
  async exists(path) {
    try {
      await stat(path);
      return true;
    } catch (error) {
      if (hasCode(error, 'ENOENT')) return false;
      throw error;
    }
  },
  async fileSizeBytes(path) {
    return (await stat(path)).size;
  },
  async writtenUnixMs(path) {
    return Math.ceil((await stat(path)).mtimeMs);
  },
  ...spaceOn(platform),
  async readDirectory(path) {
    return (await readdir(path)).sort();
  },
  async makeDirectory(path) {
    try {
      // Do not use the recursive option: on file systems that refuse directories it never returns, and it
      // reports every failure as ENOENT.
      await mkdir(path, { mode: 0o700 });
    } catch (error) {
      const isThere = await stat(path).then(
        (found) => found.isDirectory(),
        () => false,
      );
      if (!isThere) throw error;
    }
  },
  rename: platform === 'win32' ? (from, to) => whenUnused(() => rename(from, to)) : rename,
  link,
  keepsOpenFiles: platform === 'win32',
  remove: unlink,
  async removeTree(path) {
    await rm(path, { recursive: true, force: true });
  },
  async syncDirectory(path) {
    // Windows refuses to sync a directory that is open for reading. NTFS has a journal for names.
    if (platform === 'win32') return;
    await using directory = await open(path, 'r');
    await syncFile(directory);
  },
});

export const nodeDisk: Disk = diskOf(process.platform);

/** Whether `error` is a system error with this code, for example `ENOENT`. */
export function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code;
}

/** The whole content of a small file; larger files than `limitBytes` are refused. */
export async function readWholeFile(
  disk: Disk,
  path: string,
  limitBytes: number,
): Promise<Uint8Array> {
  await using file = await disk.open(path, 'read');
  const size = await file.sizeBytes();
  if (size > limitBytes) throw new RangeError(`${path} has ${size} bytes, more than ${limitBytes}`);
  const bytes = new Uint8Array(size);
  return bytes.subarray(0, await readFully(file, bytes, 0));
}

/** Like {@link readWholeFile}, for a path that a user has given, which may be a pipe. */
export async function readFileOrPipe(
  disk: Disk,
  path: string,
  limitBytes: number,
): Promise<Uint8Array> {
  return (await disk.pipes?.readPipe(path, limitBytes)) ?? readWholeFile(disk, path, limitBytes);
}

/** Node.js cannot read 2 GiB at once. */
const MAX_READ_BYTES = 1 << 30;

/** Reads from `position` until `target` is full or the file ends; resolves to the number of bytes. */
export async function readFully(
  file: DiskFile,
  target: Uint8Array,
  position: number,
): Promise<number> {
  let filledBytes = 0;
  while (filledBytes < target.length) {
    const missingBytes = Math.min(target.length - filledBytes, MAX_READ_BYTES);
    const count = await file.read(target, filledBytes, missingBytes, position + filledBytes);
    if (count === 0) break;
    filledBytes += count;
  }
  return filledBytes;
}
