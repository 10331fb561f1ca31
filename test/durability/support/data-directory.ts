import {
  closeSync,
  copyFileSync,
  fstatSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../../src/storage/disk.js';

const FRAME_BYTES = 8;

/** Copies a data directory; log files of 64 MB that are mostly unwritten stay sparse. */
export function copyDataDirectory(from: string, to: string): void {
  mkdirSync(to, { recursive: true, mode: 0o700 });
  for (const name of readdirSync(from)) {
    const [source, target] = [join(from, name), join(to, name)];
    if (lstatSync(source).isDirectory()) copyDataDirectory(source, target);
    else if (name.endsWith('.wal')) copySparse(source, target);
    else copyFileSync(source, target);
  }
}

const MAX_LIVE_COPIES = 100;

/**
 * Copies a directory as it was at one moment, while LevelDB's threads and the thread pool may still change it. A mix
 * of two moments is nothing that a crash leaves.
 */
export function copyLiveDirectory(from: string, to: string): void {
  for (let attempt = 0; attempt < MAX_LIVE_COPIES; attempt++) {
    try {
      const before = listingOf(from);
      copyDataDirectory(from, to);
      if (listingOf(from) === before) return;
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    }
    rmSync(to, { recursive: true, force: true });
  }
  throw new Error(`${from} does not come to rest`);
}

function listingOf(directory: string): string {
  const lines = readdirSync(directory).map((name) => {
    const path = join(directory, name);
    const file = lstatSync(path);
    return file.isDirectory()
      ? `${path}\n${listingOf(path)}`
      : `${path} ${file.ino} ${file.size} ${file.mtimeMs}`;
  });
  return lines.join('\n');
}

const CHUNK_BYTES = 1 << 20;
const ZEROS = Buffer.alloc(CHUNK_BYTES);

function copySparse(from: string, to: string): void {
  const [source, target] = [openSync(from, 'r'), openSync(to, 'w', 0o600)];
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  for (let position = 0; ; position += CHUNK_BYTES) {
    const count = readSync(source, chunk, 0, CHUNK_BYTES, position);
    // Nothing follows a megabyte of zeros: it is the part that was not written yet.
    if (chunk.subarray(0, count).equals(ZEROS.subarray(0, count))) break;
    writeSync(target, chunk, 0, count, position);
  }
  ftruncateSync(target, fstatSync(source).size);
  closeSync(source);
  closeSync(target);
}

export const walDirectory = (dataDirectory: string): string => join(dataDirectory, 'member', 'wal');
export const snapDirectory = (dataDirectory: string): string =>
  join(dataDirectory, 'member', 'snap');
export const backendDirectory = (dataDirectory: string): string =>
  join(dataDirectory, 'member', 'backend');

/** The newest log file of a data directory. */
export function lastWalFile(dataDirectory: string): string {
  const directory = walDirectory(dataDirectory);
  const name = readdirSync(directory)
    .filter((each) => each.endsWith('.wal'))
    .sort()
    .at(-1);
  if (name === undefined) throw new Error(`no log in ${directory}`);
  return join(directory, name);
}

/** A record of a log file with its frame: `[start, end)` of the file. */
export interface Frame {
  readonly start: number;
  readonly end: number;
}

/** The records of a log file that is whole. */
export function framesOf(bytes: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let start = 0; start + FRAME_BYTES <= bytes.length;) {
    const length = bytes.readBigUInt64LE(start);
    if (length === 0n) break;
    const recordBytes = Number(length & 0xff_ffff_ffff_ffffn);
    const paddingBytes = length >> 63n === 1n ? Number((length >> 56n) & 7n) : 0;
    const end = start + FRAME_BYTES + recordBytes + paddingBytes;
    frames.push({ start, end });
    start = end;
  }
  return frames;
}
