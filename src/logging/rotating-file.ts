// Not pino-roll: the names of the files and the options must be those of etcd.
import { createReadStream, createWriteStream, statSync } from 'node:fs';
import { readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import type { LogRotation } from '../config/index.js';

const DAY_MS = 24 * 60 * 60 * 1000;
/** Lines beyond this buffer are dropped while the output accepts nothing (a full pipe, a slow disk). */
export const MAXIMUM_BUFFER_BYTES = 16 * 1024 * 1024;
export const LINES_LOST = 'the output is blocked, and log lines are lost';
/** The ending of compressed files. */
export const PACKED = '.gz';

/** A buffered stream of lines that can switch to a new file of the same name. */
export interface LineStream {
  write(line: string): void;
  /** Closes the file and opens the one that now has its name. */
  reopen(): void;
}

export interface RotatingFileOptions extends LogRotation {
  readonly path: string;
}

export interface RotatingFileDependencies {
  /** Writes to `path`. */
  readonly stream: LineStream;
  /** Milliseconds since 1970. */
  readonly unixMs: () => number;
  readonly onFailure: (reason: string) => void;
}

/** An old log file. */
interface Backup {
  readonly name: string;
  /** The time in its name, read as UTC. */
  readonly atMs: number;
}

/**
 * A log file with rotation. A full file is renamed to a name with the time, `etcd-<time>.log`. Old files are
 * compressed and removed according to the options. If any of this fails, the log continues unchanged: a log
 * problem must not end the server.
 */
export class RotatingFile {
  readonly #options: RotatingFileOptions;
  readonly #stream: LineStream;
  readonly #unixMs: () => number;
  readonly #onFailure: (reason: string) => void;
  #sizeBytes: number;
  /** Set while the file is being renamed. That can take long if the disk hangs. */
  #rotation: Promise<void> | undefined;
  /** The lines that wait for the rotation. */
  #held: string[] = [];
  #bufferedBytes = 0;
  /** The time in the name of the last file that was put aside. */
  #namedMs = 0;
  #cleaning: Promise<void> = Promise.resolve();

  constructor(options: RotatingFileOptions, dependencies: RotatingFileDependencies) {
    this.#options = options;
    this.#stream = dependencies.stream;
    this.#unixMs = dependencies.unixMs;
    this.#onFailure = dependencies.onFailure;
    this.#sizeBytes = sizeOf(options.path);
  }

  write(line: string): void {
    const lineBytes = Buffer.byteLength(line);
    const isFull = this.#sizeBytes + lineBytes > this.#options.maxSizeBytes;
    if (isFull && this.#sizeBytes > 0) this.#rotation ??= this.#rotate();
    if (this.#rotation === undefined) this.#pass(line, lineBytes);
    else if (this.#bufferedBytes + lineBytes > MAXIMUM_BUFFER_BYTES) this.#onFailure(LINES_LOST);
    else {
      this.#held.push(line);
      this.#bufferedBytes += lineBytes;
    }
  }

  /** The file was emptied or replaced, perhaps by another program. */
  shrankTo(sizeBytes: number): void {
    this.#sizeBytes = Math.min(this.#sizeBytes, sizeBytes);
  }

  /** Resolves when the stream has all lines. */
  async flushed(): Promise<void> {
    while (this.#rotation !== undefined) await this.#rotation;
  }

  /** Resolves when no old file is being renamed, compressed or removed. */
  async settled(): Promise<void> {
    await this.flushed();
    await this.#cleaning;
  }

  #pass(line: string, lineBytes: number): void {
    this.#sizeBytes += lineBytes;
    this.#stream.write(line);
  }

  async #rotate(): Promise<void> {
    const { path } = this.#options;
    try {
      // The write in progress still goes to the old file; buffered lines go to the new one.
      await rename(path, join(dirname(path), await this.#backupName()));
      this.#stream.reopen();
      this.#sizeBytes = 0;
      this.#cleaning = this.#cleaning.then(() => this.#clean()).catch(() => {});
    } catch {
      // Rotation has failed: let the file grow, and try again later.
      this.#sizeBytes /= 2;
    }
    const [first, ...others] = this.#held;
    this.#held = [];
    this.#bufferedBytes = 0;
    this.#rotation = undefined;
    // Bypass the size check for the first line. After a failed rotation, it could start the next attempt at
    // once.
    if (first !== undefined) this.#pass(first, Buffer.byteLength(first));
    for (const line of others) this.write(line);
  }

  /** The current time as file names show it: a local time is treated as if it were UTC. */
  get #nowMs(): number {
    const nowMs = this.#unixMs();
    const { usesLocalTime } = this.#options;
    return usesLocalTime ? nowMs - new Date(nowMs).getTimezoneOffset() * 60_000 : nowMs;
  }

  async #backupName(): Promise<string> {
    const { path, maxBackups } = this.#options;
    // The names decide which files are kept, so this one must be the latest even if the clock was set back.
    const [newest] = maxBackups > 0 ? await backupsOf(path) : [];
    // Lines that were held may fill several files within a millisecond.
    const atMs = Math.max(this.#nowMs, (newest?.atMs ?? 0) + 1, this.#namedMs + 1);
    this.#namedMs = atMs;
    const time = new Date(atMs).toISOString().slice(0, -1).replaceAll(':', '-');
    const extension = extname(path);
    return `${basename(path, extension)}-${time}${extension}`;
  }

  /** Removes old files that exceed the limits, and compresses the others. */
  async #clean(): Promise<void> {
    const { path, maxBackups, maxAgeDays, compress } = this.#options;
    const directory = dirname(path);
    let kept = await backupsOf(path);
    const isTooOld = ({ atMs }: Backup) => atMs < this.#nowMs - maxAgeDays * DAY_MS;
    const surplus = new Set(maxBackups > 0 ? kept.slice(maxBackups) : []);
    if (maxAgeDays > 0) for (const backup of kept.filter(isTooOld)) surplus.add(backup);
    for (const { name } of surplus) await rm(join(directory, name), { force: true });
    kept = kept.filter((backup) => !surplus.has(backup));
    if (!compress) return;
    for (const { name } of kept) if (!name.endsWith(PACKED)) await pack(join(directory, name));
  }
}

/** The old files of the log at `path`, newest first. */
export async function backupsOf(path: string): Promise<Backup[]> {
  const extension = extname(path);
  const prefix = `${basename(path, extension)}-`;
  const backups: Backup[] = [];
  for (const name of await readdir(dirname(path))) {
    const plain = name.endsWith(PACKED) ? name.slice(0, -PACKED.length) : name;
    if (!plain.startsWith(prefix) || !plain.endsWith(extension)) continue;
    const time = plain.slice(prefix.length, plain.length - extension.length);
    const atMs = parseTime(time);
    if (atMs !== undefined) backups.push({ name, atMs });
  }
  return backups.sort((a, b) => b.atMs - a.atMs);
}

/** Parses the time in the name of an old log file; undefined if there is none. */
function parseTime(text: string): number | undefined {
  const parts = /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3})$/.exec(text);
  if (parts === null) return undefined;
  const atMs = Date.parse(`${parts[1]}:${parts[2]}:${parts[3]}Z`);
  return Number.isNaN(atMs) ? undefined : atMs;
}

/** Replaces a file with its compressed version. */
async function pack(path: string): Promise<void> {
  const { mode } = await stat(path);
  // The process may end meanwhile, and then an incomplete file must not pass for a complete one.
  const incomplete = `${path}${PACKED}.part`;
  try {
    await pipeline(createReadStream(path), createGzip(), createWriteStream(incomplete, { mode }));
  } catch (error) {
    await rm(incomplete, { force: true });
    throw error;
  }
  await rename(incomplete, `${path}${PACKED}`);
  await rm(path);
}

function sizeOf(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}
