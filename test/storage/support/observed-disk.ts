import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  renameSync,
  statSync,
  truncateSync,
  writeSync,
} from 'node:fs';
import { basename, join, relative, sep } from 'node:path';
import {
  type Disk,
  type DiskCallback,
  type DiskFile,
  nodeDisk,
} from '../../../src/storage/disk.js';

interface Range {
  readonly start: number;
  readonly end: number;
}

/** What of a file a loss of power takes. */
interface Durability {
  /** Written and not made durable. */
  unsynced: readonly Range[];
  /** How much was there when it was last synced. */
  syncedBytes: number;
}

/**
 * The operating system's files, with a look at everything before each change: what is there at that
 * moment is what a process that is killed then leaves. It knows what was not made durable, too.
 */
export class ObservedDisk implements Disk {
  readonly #beforeChange: (operation: string) => void;
  readonly #files = new Map<string, Durability>();

  constructor(beforeChange: (operation: string) => void) {
    this.#beforeChange = beforeChange;
  }

  readonly exists = nodeDisk.exists;
  readonly fileSizeBytes = nodeDisk.fileSizeBytes;
  readonly writtenUnixMs = nodeDisk.writtenUnixMs;
  readonly freeBytes = nodeDisk.freeBytes;
  readonly readDirectory = nodeDisk.readDirectory;
  readonly isLocked = nodeDisk.isLocked;

  open: Disk['open'] = async (path, mode, options) => {
    if (mode === 'create') this.#beforeChange(`create ${path}`);
    const file = await nodeDisk.open(path, mode, options);
    if (mode === 'read') return file;
    const known = mode === 'create' ? undefined : this.#files.get(path);
    const durability = known ?? { unsynced: [], syncedBytes: 0 };
    this.#files.set(path, durability);
    return this.#observe(file, path, durability);
  };

  makeDirectory(path: string): Promise<void> {
    this.#beforeChange(`make ${path}`);
    return nodeDisk.makeDirectory(path);
  }

  readonly link = nodeDisk.link;

  async rename(from: string, to: string): Promise<void> {
    this.#beforeChange(`rename ${from}`);
    // In one step with the names below: another operation may look at any time.
    renameSync(from, to);
    for (const [path, durability] of [...this.#files]) {
      if (path !== from && !path.startsWith(from + sep)) continue;
      this.#files.delete(path);
      this.#files.set(to + path.slice(from.length), durability);
    }
  }

  remove(path: string): Promise<void> {
    this.#beforeChange(`remove ${path}`);
    return nodeDisk.remove(path);
  }

  removeTree(path: string): Promise<void> {
    this.#beforeChange(`remove ${path}`);
    return nodeDisk.removeTree(path);
  }

  syncDirectory(path: string): Promise<void> {
    this.#beforeChange(`sync ${path}`);
    return nodeDisk.syncDirectory(path);
  }

  /**
   * Takes from `copy`, a copy of `directory` of now, what a loss of power may take: all that was written and
   * not synced. LevelDB's logs, which it writes itself, end where they were last synced.
   */
  losePower(directory: string, copy: string): void {
    for (const [path, { unsynced }] of this.#files) {
      const target = join(copy, relative(directory, path));
      if (unsynced.length === 0 || !existsSync(target)) continue;
      const file = openSync(target, 'r+');
      for (const { start, end } of unsynced)
        writeSync(file, Buffer.alloc(end - start), 0, null, start);
      closeSync(file);
    }
    for (const name of readdirSync(copy, { recursive: true, encoding: 'utf8' })) {
      if (!/^\d+\.log$/.test(basename(name))) continue;
      truncateSync(join(copy, name), this.#files.get(join(directory, name))?.syncedBytes ?? 0);
    }
  }

  #observe(file: DiskFile, path: string, durability: Durability): DiskFile {
    const written = (start: number, sizeBytes: number): Range => {
      const range = { start, end: start + sizeBytes };
      durability.unsynced = [...durability.unsynced, range];
      return range;
    };
    const synced = (ranges: readonly Range[]): void => {
      durability.unsynced = durability.unsynced.filter((range) => !ranges.includes(range));
    };
    return {
      read: (...request) => file.read(...request),
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
      [Symbol.asyncDispose]: () => file[Symbol.asyncDispose](),
      truncate: (sizeBytes) => {
        this.#beforeChange(`truncate ${path}`);
        return file.truncate(sizeBytes);
      },
      write: (bytes, sizeBytes, position, done) => {
        this.#beforeChange(`write ${path}`);
        written(position, sizeBytes);
        file.write(bytes, sizeBytes, position, done);
      },
      writeThrough: (bytes, sizeBytes, position, done, zeroBytes) => {
        this.#beforeChange(`write through ${path}`);
        const range = written(position, sizeBytes);
        const complete = after(done, () => synced([range]));
        file.writeThrough(bytes, sizeBytes, position, complete, zeroBytes);
      },
      sync: (done) => {
        this.#beforeChange(`sync ${path}`);
        const { unsynced } = durability;
        const sizeBytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
        const complete = after(done, () => {
          synced(unsynced);
          durability.syncedBytes = sizeBytes;
        });
        file.sync(complete);
      },
    };
  }
}

function after(done: DiskCallback, action: () => void): DiskCallback {
  return (error) => {
    if (error === null) action();
    done(error);
  };
}
