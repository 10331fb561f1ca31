/** Recognises archives and snapshots by their first bytes, to say what a source is that cannot be read. */
import { basename, dirname, resolve } from 'node:path';
import { shellLine } from '../../base/shell-line.js';
import { BackupError } from '../errors.js';

/** A tar header has this size. */
export const HEAD_BYTES = 512;

interface Format {
  readonly what: string;
  readonly offset: number;
  readonly magic: string;
  readonly program: string;
}

/** Tar comes first: it begins with the name of a file, which may look like another format. */
const FORMATS: readonly Format[] = [
  { what: 'a tar archive', offset: 257, magic: 'ustar', program: 'tar' },
  { what: 'a zip archive', offset: 0, magic: 'PK\x03\x04', program: 'unzip' },
  { what: 'an xz archive', offset: 0, magic: '\xfd7zXZ\0', program: 'xz' },
  { what: 'a zstd archive', offset: 0, magic: '\x28\xb5\x2f\xfd', program: 'zstd' },
  { what: 'a bzip2 archive', offset: 0, magic: 'BZh', program: 'bzip2' },
];
const GZIP = { offset: 0, magic: '\x1f\x8b' };
const BOLT = { offset: 16, magic: '\xed\xda\x0c\xed' };
/** Node.js cannot look into xz, zstd and bzip2, so only the name shows a tar archive in them. */
const TAR_NAME = /\.(?:tar\.\w+|txz|tzst|tbz2?)$/i;
/** A new directory, so that unpacking overwrites nothing. */
const TARGET = 'unpacked';

const begins = (head: Buffer, { offset, magic }: Pick<Format, 'offset' | 'magic'>): boolean =>
  head.toString('latin1', offset, offset + magic.length) === magic;

export const isGzip = (head: Buffer): boolean => begins(head, GZIP);

export const isSnapshot = (head: Buffer): boolean => begins(head, BOLT);

/** Whether a file is a snapshot, or is packed and may contain one. */
export const mayBeSnapshot = (head: Buffer): boolean =>
  [BOLT, GZIP, ...FORMATS].some((format) => begins(head, format));

/** Where a file comes from. Only a path can be given to the program that unpacks it. */
export interface Origin {
  readonly name: string;
  readonly is: 'path' | 'pipe' | 'object';
}

/** @throws BackupError with the command that unpacks it, if a file that begins with `head` is an archive */
export function refuseArchive(head: Buffer, { name, is }: Origin, isInGzip = false): void {
  const format = FORMATS.find((each) => begins(head, each));
  if (format === undefined) return;
  const problem = `${format.what}${isInGzip ? ' in gzip' : ''}, not a snapshot`;
  if (is === 'pipe')
    throw new BackupError(`the pipe ${name} has ${problem}. Unpack it, and pass only the snapshot`);
  // An absolute path is not an option, and tar does not take it for a remote host if it has a colon.
  const path = is === 'path' ? resolve(name) : `./${name}`;
  // An archive may have come out of another one.
  const target = basename(dirname(path)) === TARGET ? `${TARGET}/inner` : TARGET;
  // Of these programs only tar also removes gzip.
  const unpack =
    isInGzip && format.program !== 'tar'
      ? `${shellLine('gzip', '-dc', path)} > ${target}/content`
      : unpackCommand(format.program, path, target);
  const steps = is === 'path' ? 'Unpack it' : 'Download it, unpack it';
  throw new BackupError(
    `${name} is ${problem}. ${steps}, and name the snapshot in it: mkdir ${target} && ${unpack}`,
  );
}

function unpackCommand(program: string, path: string, target: string): string {
  if (program === 'unzip') return shellLine('unzip', path, '-d', target);
  if (program === 'tar' || TAR_NAME.test(path)) return shellLine('tar', '-xf', path, '-C', target);
  return `${shellLine(program, '-dc', path)} > ${target}/snapshot.db`;
}
