/**
 * Programs such as k0s take `member/snap/db` as the sign that a member has joined its cluster. Where
 * no etcd has its database there, a short text stands in. It must never be empty or a database:
 * etcd would start on either, and restore either, without this member's data.
 */
import { join } from 'node:path';
import { errorText } from '../base/errors.js';
import { DATABASE } from '../base/layout.js';
import type { Logger } from '../base/logger.js';
import { type Disk, readFully } from '../storage/disk.js';
import { writeSmallFile } from '../storage/write-blocks.js';

/** The file is known by this line, so it cannot change. */
const FIRST_LINE = Buffer.from('This is a member of kvorum, and this file is not its database.\n');
const ADVICE = Buffer.from(
  'The data is in ../backend and in the log. For a copy, run "etcdctl snapshot save".\n' +
    'To go on with etcd, run "kvorum migrate --to etcd".\n',
);

/** Replaces the `db` in `snapDirectory` in one step, if there is one. */
export function writeMarker(snapDirectory: string, disk: Disk): Promise<void> {
  return writeSmallFile(disk, join(snapDirectory, DATABASE), `${FIRST_LINE}${ADVICE}`);
}

/** Writes the marker if there is no `db`. The member itself needs none, so it starts without one if the disk is full. */
export async function tryToWriteMarker(
  snapDirectory: string,
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
): Promise<void> {
  if (await disk.exists(join(snapDirectory, DATABASE))) return;
  await writeMarker(snapDirectory, disk).catch((error: unknown) => {
    logger.warn('cannot mark the data directory for other programs', { error: errorText(error) });
  });
}

/** False also if the file cannot be read; the code that then opens it as a database reports why. */
export async function isMarker(path: string, disk: Pick<Disk, 'open'>): Promise<boolean> {
  const head = Buffer.alloc(FIRST_LINE.length);
  try {
    const file = await disk.open(path, 'read');
    await readFully(file, head, 0).finally(() => file.close());
  } catch {
    return false;
  }
  return head.equals(FIRST_LINE);
}

/** The path of the database that an etcd has left in `snapDirectory`; undefined if there is none. */
export async function findEtcdDatabase(
  snapDirectory: string,
  disk: Disk,
): Promise<string | undefined> {
  const path = join(snapDirectory, DATABASE);
  return (await disk.exists(path)) && !(await isMarker(path, disk)) ? path : undefined;
}
