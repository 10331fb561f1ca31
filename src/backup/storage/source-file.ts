/**
 * Opens what a user names as a source: a path or a URL, of a backup or a file, plain or gzip. The
 * content decides which it is.
 */

import { posix, resolve } from 'node:path';
import querystring from 'node:querystring';
import { pipeline, Readable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { createGunzip } from 'node:zlib';
import type { Disk } from '../../storage/disk.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import { BackupError } from '../errors.js';
import {
  HEAD_BYTES,
  isGzip,
  isSnapshot,
  mayBeSnapshot,
  type Origin,
  refuseArchive,
} from './archives.js';
import { directoryOf, openStorage } from './open.js';
import type { BackupStorage } from './storage.js';

const GZIP_MAGIC_BYTES = 2;
/** Each costs a read. A directory of snapshots has one among its first files. */
const MAX_EXAMINED_FILES = 100;
const READ_BYTES = 1 << 20;

export interface BucketObject {
  readonly directory: Pick<BackupStorage, 'read' | 'listAll'>;
  readonly name: string;
}

/** A path on this machine, or an object in a bucket. */
export type SourceFile = string | BucketObject;

export const isUrl = (text: string): boolean => /^(?:[a-z\d]+:\/\/|file:|s3:)/i.test(text);

/** A path becomes a URL. An empty text does not become the working directory. */
export const sourceUrl = (text: string): string =>
  text === '' || isUrl(text) ? text : pathToFileURL(resolve(text)).href;

/**
 * The file that a URL would name. Undefined if it can only be a backup.
 * @throws BackupError for a URL other than `file:///path` or `s3://bucket/name`
 */
export async function sourceFileAt(
  url: string,
  purpose = 'a backup',
): Promise<SourceFile | undefined> {
  if (!/^s3:/i.test(url) || !URL.canParse(url)) return directoryOf(url, purpose);
  const parsed = new URL(url);
  const { pathname } = parsed;
  if (posix.basename(pathname) === '') return undefined;
  parsed.pathname = posix.dirname(pathname);
  return {
    directory: await openStorage(parsed.href),
    name: querystring.unescape(posix.basename(pathname)),
  };
}

/**
 * The path of a file that can be read where it is: it is on this machine, not compressed, and no pipe.
 * @throws BackupError if it is an archive
 */
export async function plainPathOf(file: SourceFile, disk: Disk): Promise<string | undefined> {
  if (typeof file !== 'string' || disk.pipes?.isPipe(file)) return undefined;
  const head = (await firstOf(blocksOf(file, disk, HEAD_BYTES))) ?? Buffer.alloc(0);
  refuseArchive(head, { name: file, is: 'path' });
  return isGzip(head) ? undefined : file;
}

/**
 * Downloads and unpacks a snapshot.
 * @throws BackupError if it is an archive, or a pipe without a snapshot
 */
export async function copyPlain(file: SourceFile, path: string, disk: Disk): Promise<void> {
  const { origin, blocks } = openSource(file, disk);
  const packed = await peek(blocks, GZIP_MAGIC_BYTES);
  if (packed.head.length === 0 && origin.is === 'pipe')
    throw new BackupError(`the pipe ${origin.name} is empty, or has been read before`);
  const plain = await peek(unpacked(packed.all), HEAD_BYTES);
  try {
    refuseArchive(plain.head, origin, isGzip(packed.head));
    // A device such as /dev/zero never ends.
    if (origin.is === 'pipe' && !isSnapshot(plain.head))
      throw new BackupError(`what comes from the pipe ${origin.name} is not a snapshot`);
    const copy = await disk.open(path, 'create');
    await writeBlocks(copy, plain.all).finally(() => copy.close());
  } finally {
    await plain.close();
  }
}

function openSource(
  file: SourceFile,
  disk: Disk,
): { origin: Origin; blocks: AsyncIterable<Buffer> } {
  if (typeof file !== 'string')
    return { origin: { name: file.name, is: 'object' }, blocks: file.directory.read(file.name) };
  const piped = disk.pipes?.blocksOfPipe(file);
  return {
    origin: { name: file, is: piped ? 'pipe' : 'path' },
    blocks: piped ?? blocksOf(file, disk),
  };
}

/** The name of a file in a directory or below a prefix that looks like a snapshot, plain or packed. */
export async function findSnapshotIn(
  directory: BucketObject['directory'],
): Promise<string | undefined> {
  let count = 0;
  for await (const name of directory.listAll?.('') ?? []) {
    if (++count > MAX_EXAMINED_FILES) break;
    const head = await firstOf(directory.read(name)).catch(() => undefined);
    if (head !== undefined && mayBeSnapshot(head)) return name;
  }
  return undefined;
}

/** Reads at least `sizeBytes` ahead, if there are as many. `all` begins with them again. */
async function peek(blocks: AsyncIterable<Buffer>, sizeBytes: number) {
  const iterator = blocks[Symbol.asyncIterator]();
  let head: Buffer = Buffer.alloc(0);
  while (head.length < sizeBytes) {
    const next = await iterator.next();
    if (next.done) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* all(): AsyncGenerator<Buffer> {
    try {
      yield head;
      yield* { [Symbol.asyncIterator]: () => iterator };
    } finally {
      await iterator.return?.();
    }
  }
  return { head, all: all(), close: () => iterator.return?.() };
}

/**
 * Unpacks gzip, and passes anything else on.
 * @throws BackupError if the gzip data is damaged or cut off
 */
export async function* unpacked(blocks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { head, all } = await peek(blocks, GZIP_MAGIC_BYTES);
  if (!isGzip(head)) return yield* all;
  try {
    // An error of either stream ends the iteration.
    yield* pipeline(Readable.from(all, { objectMode: false }), createGunzip(), () => {});
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (!code?.startsWith('Z_')) throw error;
    throw new BackupError(`the gzip data is damaged or cut off (${message})`);
  }
}

async function* blocksOf(path: string, disk: Disk, sizeBytes = READ_BYTES): AsyncGenerator<Buffer> {
  await using file = await disk.open(path, 'read');
  for (let position = 0; ;) {
    const block = Buffer.allocUnsafe(sizeBytes);
    const count = await file.read(block, 0, sizeBytes, position);
    if (count === 0) return;
    position += count;
    yield block.subarray(0, count);
  }
}

export async function firstOf<Item>(
  items: AsyncIterable<Item> | Item[],
): Promise<Item | undefined> {
  for await (const item of items) return item;
  return undefined;
}
