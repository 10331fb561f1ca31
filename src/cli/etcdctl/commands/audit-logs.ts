/** Reads the files of `--audit-log` for `history`. */
import { createReadStream } from 'node:fs';
import { access, constants, readdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type Author, AuthorSearch, type SoughtVersion } from '../../../audit/index.js';
import { backupsOf, PACKED } from '../../../logging/rotating-file.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import { openErrorText } from '../file-errors.js';

/** More than the line of the largest transaction. A file without line breaks must not fill the memory. */
const MAX_LINE_BYTES = 16 * 1024 * 1024;

/**
 * The authors of a key's versions (newest first) by revision, from the logs at `paths` and their old files.
 * @throws CommandError if a file cannot be read
 */
export async function searchAuditLogs(
  paths: readonly string[],
  key: Buffer,
  versions: readonly SoughtVersion[],
): Promise<Map<number, Author>> {
  const search = new AuthorSearch(key, versions);
  const oldestSought = versions.at(-1)?.revision ?? 0;
  for (const path of paths) {
    try {
      await searchLog(path, search, oldestSought);
    } catch (error) {
      throw new CommandError(EXIT.error, openErrorText(path, error));
    }
  }
  return search.authors;
}

async function searchLog(path: string, search: AuthorSearch, oldestSought: number): Promise<void> {
  const stats = await stat(path).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
    // After a rotation there are only old files, until the member opens the name again.
    if ((await backupsOf(path)).length === 0 && (await logrotateFilesOf(path)).length === 0)
      throw error;
    return undefined;
  });
  // Reading a pipe would take its lines away from their real reader.
  if (stats !== undefined && !stats.isFile()) throw new Error('not a regular file');
  if (await searchBack([path], search, oldestSought)) return;
  // Listed only now, to include a file that was rotated meanwhile.
  const oldFiles = (await backupsOf(path)).map(({ name }) => join(dirname(path), name));
  await searchBack(oldFiles, search, oldestSought);
  await searchBack(await logrotateFilesOf(path), search, oldestSought);
}

/** `audit.log.1`, `audit.log.2.gz` and `audit.log-20261217`, newest first. */
async function logrotateFilesOf(path: string): Promise<string[]> {
  const own = basename(path);
  const names = new Set(await readdir(dirname(path)));
  const found: { file: string; writtenMs: number }[] = [];
  for (const name of names) {
    if (!name.startsWith(own) || !/^[.-][\d-]+(?:\.gz)?$/.test(name.slice(own.length))) continue;
    const isUnfinished = name.endsWith(PACKED) && names.has(name.slice(0, -PACKED.length));
    const file = join(dirname(path), name);
    // Files that this user cannot read must not hide the authors in the others.
    const stats = await access(file, constants.R_OK)
      .then(() => stat(file))
      .catch(() => undefined);
    if (stats?.isFile() && !isUnfinished) found.push({ file, writtenMs: stats.mtimeMs });
  }
  return found.sort((a, b) => b.writtenMs - a.writtenMs).map(({ file }) => file);
}

/** Goes back to the first file that is older than all that is sought; false if there is none. */
async function searchBack(
  files: readonly string[],
  search: AuthorSearch,
  oldestSought: number,
): Promise<boolean> {
  for (const file of files) {
    let oldestSeen = Number.POSITIVE_INFINITY;
    await readLines(file, (line) => {
      oldestSeen = Math.min(oldestSeen, search.take(line) ?? oldestSeen);
    }).catch((error: NodeJS.ErrnoException) => {
      // It has just been renamed, compressed or removed.
      if (error.code !== 'ENOENT') throw error;
    });
    if (oldestSeen < oldestSought) return true;
  }
  return false;
}

function readLines(path: string, take: (line: string) => void): Promise<void> {
  const split = async (chunks: AsyncIterable<Buffer>): Promise<void> => {
    let rest: Buffer = Buffer.alloc(0);
    for await (const chunk of chunks) {
      const bytes = Buffer.concat([rest, chunk]);
      const end = bytes.lastIndexOf('\n') + 1;
      for (const line of bytes.toString('utf8', 0, end).split('\n')) take(line);
      rest = bytes.subarray(end);
      if (rest.length > MAX_LINE_BYTES) throw new Error('not an audit log');
    }
    take(rest.toString());
  };
  const file = createReadStream(path);
  return path.endsWith(PACKED) ? pipeline(file, createGunzip(), split) : pipeline(file, split);
}
