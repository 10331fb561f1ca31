import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Logger, silentLogger } from '../../../src/base/logger.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';

/** The size of all files in a directory. A file with several names counts once. */
export function usedBytesOf(path: string): number {
  const sizes = new Map<number, number>();
  const add = (directory: string): void => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const file = join(directory, entry.name);
      try {
        if (entry.isDirectory()) add(file);
        else sizes.set(statSync(file).ino, statSync(file).size);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
  };
  add(path);
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}

/** A disk that reports the free space of a small volume with nothing but this directory on it. */
export class Volume {
  readonly #path: string;
  #sizeBytes = 0;
  readonly disk: Disk = { ...nodeDisk, freeBytes: async () => Math.max(1, this.freeBytes) };

  constructor(path: string, freeBytes: number) {
    this.#path = path;
    this.freeBytes = freeBytes;
  }

  get freeBytes(): number {
    return this.#sizeBytes - usedBytesOf(this.#path);
  }

  set freeBytes(freeBytes: number) {
    this.#sizeBytes = usedBytesOf(this.#path) + freeBytes;
  }
}

/** Adds the messages to `lines`. */
export function loggerInto(lines: string[]): Logger {
  const add = (message: string): void => void lines.push(message);
  const logger = { ...silentLogger, info: add, warn: add, error: add, child: () => logger };
  return logger;
}
