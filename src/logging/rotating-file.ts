// Not pino-roll: the names of the files and the options must be those of etcd.
import { createReadStream, createWriteStream, readdirSync, renameSync, statSync } from 'node:fs';
import { rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import type { LogRotation } from '../config/index.js';

const DAY_MS = 24 * 60 * 60 * 1000;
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
  #sizeBytes: number;
  #cleaning: Promise<void> = Promise.resolve();

  constructor(options: RotatingFileOptions, dependencies: RotatingFileDependencies) {
    this.#options = options;
    this.#stream = dependencies.stream;
    this.#unixMs = dependencies.unixMs;
    this.#sizeBytes = sizeOf(options.path);
  }

  write(line: string): void {
    const lineBytes = Buffer.byteLength(line);
    const isFull = this.#sizeBytes + lineBytes > this.#options.maxSizeBytes;
    if (isFull && this.#sizeBytes > 0) this.#rotate();
    this.#sizeBytes += lineBytes;
    this.#stream.write(line);
  }

  /** The file was emptied or replaced, perhaps by another program. */
  shrankTo(sizeBytes: number): void {
    this.#sizeBytes = Math.min(this.#sizeBytes, sizeBytes);
  }

  /** Resolves when no old file is being compressed or removed. */
  settled(): Promise<void> {
    return this.#cleaning;
  }

  #rotate(): void {
    const { path } = this.#options;
    try {
      // The write in progress still goes to the old file; buffered lines go to the new one.
      renameSync(path, join(dirname(path), this.#backupName()));
    } catch {
      // Rotation has failed: let the file grow, and try again later.
      this.#sizeBytes /= 2;
      return;
    }
    this.#stream.reopen();
    this.#sizeBytes = 0;
    this.#cleaning = this.#cleaning.then(() => this.#clean()).catch(() => {});
  }

  /** The current time as file names show it: a local time is treated as if it were UTC. */
  get #nowMs(): number {
    const nowMs = this.#unixMs();
    const { usesLocalTime } = this.#options;
    return usesLocalTime ? nowMs - new Date(nowMs).getTimezoneOffset() * 60_000 : nowMs;
  }

  #backupName(): string {
    const { path, maxBackups } = this.#options;
    // The names decide which files are kept, so this one must be the latest even if the clock was set back.
    const [newest] = maxBackups > 0 ? backupsOf(path) : [];
    const atMs = Math.max(this.#nowMs, (newest?.atMs ?? 0) + 1);
    const time = new Date(atMs).toISOString().slice(0, -1).replaceAll(':', '-');
    const extension = extname(path);
    return `${basename(path, extension)}-${time}${extension}`;
  }

  /** Removes old files that exceed the limits, and compresses the others. */
  async #clean(): Promise<void> {
    const { path, maxBackups, maxAgeDays, compress } = this.#options;
    const directory = dirname(path);
    let kept = backupsOf(path);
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
export function backupsOf(path: string): Backup[] {
  const extension = extname(path);
  const prefix = `${basename(path, extension)}-`;
  const backups: Backup[] = [];
  for (const name of readdirSync(dirname(path))) {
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
