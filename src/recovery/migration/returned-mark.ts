/**
 * `migrate --to etcd` leaves one member in two directories. If both ran, it would vote twice, and one of them would serve
 * old data. So the old directory has a mark, and whichever is used first is the member.
 */
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { errorText } from '../../base/errors.js';
import {
  DATABASE,
  layoutOf,
  type MemberLayout,
  UNFINISHED_FOR_ETCD,
  UNFINISHED_MEMBER,
} from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import { shellLine } from '../../base/shell-line.js';
import { type Disk, readWholeFile } from '../../storage/disk.js';
import { makeDurableDirectory } from '../../storage/make-directory.js';
import { writeSmallFile } from '../../storage/write-blocks.js';
import { readDatabasePosition } from './etcd-database.js';
import { findLockedFile } from './retire.js';

/** It has a path and two numbers. */
const MAX_MARK_BYTES = 65_536;

type Marked = Pick<MemberLayout, 'memberDirectory' | 'returnedMark'>;

interface Dependencies {
  readonly disk: Disk;
  readonly logger: Logger;
}

const databaseIn = (dataDir: string): string => join(layoutOf(dataDir).snapDirectory, DATABASE);

/** Never rejects: a full disk may be the reason to leave. */
export async function markReturned(
  { returnedMark }: Marked,
  outputDir: string,
  { disk, logger }: Dependencies,
): Promise<void> {
  const position = await readDatabasePosition(disk, databaseIn(outputDir));
  const text = JSON.stringify({ outputDir: resolve(outputDir), position });
  await writeSmallFile(disk, returnedMark, text).catch((error: unknown) =>
    logger.warn('cannot mark the old directory: never start it again', { error: errorText(error) }),
  );
}

/**
 * Makes a marked directory the member again, if no server has started on the other one. That one is left as after an
 * interrupted conversion, on which nothing starts. Otherwise returns why this one must not be used.
 */
export async function reclaimReturned(
  { memberDirectory, returnedMark }: Marked,
  { disk, logger }: Dependencies,
): Promise<string | undefined> {
  if (!(await disk.exists(returnedMark))) return undefined;
  let other = 'another directory';
  try {
    const bytes = await readWholeFile(disk, returnedMark, MAX_MARK_BYTES);
    const { outputDir, position } = JSON.parse(Buffer.from(bytes).toString());
    other = String(outputDir);
    const [output, database] = [layoutOf(other), databaseIn(other)];
    if (
      isDeepStrictEqual(position, await readDatabasePosition(disk, database)) &&
      !(await findLockedFile(database, output.walDirectory, disk))
    ) {
      await makeDurableDirectory(join(other, UNFINISHED_MEMBER), disk);
      await disk.rename(output.memberDirectory, join(other, UNFINISHED_FOR_ETCD));
      await disk.syncDirectory(other);
      await disk.remove(returnedMark);
      await disk.syncDirectory(memberDirectory);
      logger.info('withdrew the unused result of "migrate --to etcd"', { path: other });
      return undefined;
    }
  } catch {
    // The other directory is out of reach, so it may be in use.
  }
  return (
    `"migrate --to etcd" has moved this member to ${other}, which has been used or is out of reach: start the member on that data. ` +
    `Only if no server has served from it, delete it, and run: ${shellLine('rm', returnedMark)}`
  );
}
