import { readFileSync, type Stats, statSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { keptContentOf, readPipeSync } from '../../base/pipes.js';
import { reasonOf } from '../../base/system-errors.js';
import { TlsError } from './errors.js';

/** Size limit of a file; revocation lists may be long. */
export const MAX_FILE_BYTES = 64 * 1024 * 1024;

/** Gives the content of a file, or throws a TlsError. */
export type ReadFile = (path: string) => Buffer;

/**
 * The content of a file, or what a pipe gave when it was first read. This blocks, so use it only at startup.
 * @throws TlsError in Go's wording
 */
export function readTlsFile(path: string): Buffer {
  try {
    const piped = readPipeSync(path, MAX_FILE_BYTES);
    if (piped !== undefined) return piped;
    checkSize(path, statSync(path));
    return readFileSync(path);
  } catch (error) {
    throw failureOf(path, error);
  }
}

function checkSize(path: string, { size }: Stats): void {
  if (size > MAX_FILE_BYTES) throw new TlsError(`${path}: file too large`, { files: [path] });
}

function failureOf(path: string, error: unknown): TlsError {
  if (error instanceof TlsError) return error;
  const call = (error as NodeJS.ErrnoException).code === 'EISDIR' ? 'read' : 'open';
  return new TlsError(`${call} ${path}: ${reasonOf(error)}`, { cause: error, files: [path] });
}

/** A pipe has no version: it is read only once, although writing to it changes its time. */
function versionOf(stats: Stats | undefined): string {
  if (!stats?.isFile()) return 'none';
  return `${stats.dev} ${stats.ino} ${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`;
}

/**
 * A file that may change while the program runs. Only its first reading blocks. Symbolic links are followed, because
 * kubelet updates files by changing links.
 */
export class ChangingFile {
  readonly path: string;
  readonly first: { readonly version: string; readonly content: Buffer };
  readonly #wasPipe: boolean;

  /** @throws TlsError */
  constructor(path: string) {
    this.path = path;
    let stats: Stats | undefined;
    try {
      stats = statSync(path);
    } catch {
      // `readTlsFile` below reports the error.
    }
    this.first = { version: versionOf(stats), content: readTlsFile(path) };
    this.#wasPipe = keptContentOf(path) !== undefined;
  }

  /** Detects changes without reading the file. */
  async version(): Promise<string> {
    return versionOf(await stat(this.path).catch(() => undefined));
  }

  /** @throws TlsError in Go's wording */
  async read(): Promise<Buffer> {
    const { path } = this;
    try {
      if (this.#wasPipe && (await this.version()) === 'none') return this.first.content;
      const stats = await stat(path);
      // Opening a pipe would wait for a writer.
      if (!stats.isFile() && !stats.isDirectory()) throw new Error('not a regular file');
      checkSize(path, stats);
      return await readFile(path);
    } catch (error) {
      throw failureOf(path, error);
    }
  }
}
