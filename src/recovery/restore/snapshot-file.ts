import { createHash } from 'node:crypto';
import { basename, dirname, join, resolve } from 'node:path';
import { knob } from '../../base/knob.js';
import { DATABASE, memberLayoutOf, RETIRED_DATABASE } from '../../base/layout.js';
import { shellLine } from '../../base/shell-line.js';
import { RestoreError } from '../../server/errors.js';
import { isMarker } from '../../server/member-marker.js';
import { type BoltBucket, BoltFile } from '../../storage/bolt/index.js';
import type { Disk, DiskFile } from '../../storage/disk.js';

/** SHA-256. */
const DIGEST_BYTES = 32;
/**
 * Page sizes are multiples of this, so the remainder of the file size shows whether a digest follows the
 * pages.
 */
export const SECTOR_BYTES = 512;
const READ_BYTES = knob('snapshot-file.READ_BYTES', 1 << 20, [5000]);

/**
 * A database file of etcd or kvorum. Files written by `snapshot save` have a SHA-256 after the pages; the
 * database in etcd's data directory has none. Opened only for reading.
 */
export class SnapshotFile {
  readonly path: string;
  /** Whether a SHA-256 follows the pages. */
  readonly hasDigest: boolean;
  readonly #file: DiskFile;
  readonly #fileBytes: number;
  readonly #bolt: BoltFile;

  private constructor(path: string, file: DiskFile, fileBytes: number, bolt: BoltFile) {
    this.path = path;
    this.hasDigest = fileBytes % SECTOR_BYTES === DIGEST_BYTES;
    this.#file = file;
    this.#fileBytes = fileBytes;
    this.#bolt = bolt;
  }

  /**
   * Throws the disk's error, BoltCorruptError if this is not a database, or RestoreError if it only
   * seems to be that of a member.
   */
  static async open(path: string, disk: Pick<Disk, 'open' | 'exists'>): Promise<SnapshotFile> {
    await refuseStandIn(path, disk);
    const file = await disk.open(path, 'read');
    try {
      const bolt = await BoltFile.open(file);
      return new SnapshotFile(path, file, await file.sizeBytes(), bolt);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** The size of the used pages, without any data after them. */
  get sizeBytes(): number {
    return this.#bolt.sizeBytes;
  }

  /** All buckets, ordered by name. Throws BoltCorruptError, as scanning them does. */
  buckets(): Promise<BoltBucket[]> {
    return this.#bolt.buckets();
  }

  /** Throws RestoreError if the SHA-256 is missing or does not match the pages. */
  async checkDigest(): Promise<void> {
    if (!this.hasDigest) {
      throw new RestoreError('snapshot missing hash but --skip-hash-check=false');
    }
    const contentBytes = this.#fileBytes - DIGEST_BYTES;
    const hash = createHash('sha256');
    const block = Buffer.allocUnsafe(READ_BYTES.value);
    for (let position = 0; position < contentBytes;) {
      const wanted = Math.min(READ_BYTES.value, contentBytes - position);
      const count = await this.#file.read(block, 0, wanted, position);
      if (count === 0) throw new RestoreError(`${this.path} was truncated while it was read`);
      hash.update(block.subarray(0, count));
      position += count;
    }
    const expected = Buffer.alloc(DIGEST_BYTES);
    await this.#file.read(expected, 0, DIGEST_BYTES, contentBytes);
    const found = hash.digest();
    if (expected.equals(found)) return;
    throw new RestoreError(
      `expected sha256 ${expected.toString('hex')}, got ${found.toString('hex')}`,
    );
  }

  /** Reads every page with data. Throws BoltCorruptError. */
  async checkPages(): Promise<void> {
    for (const bucket of await this.buckets()) {
      for await (const _ of bucket.scan());
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file[Symbol.asyncDispose]();
  }
}

export const salvageCommand = (directory: string): string =>
  shellLine('etcdutl', 'snapshot', 'salvage', 'salvaged.db', `--data-dir=${directory}`);

/**
 * Scripts for etcd take `member/snap/db` for a member's data, which kvorum keeps elsewhere. Returns the
 * member's directory if `path` is such a file.
 */
export async function memberBehind(
  path: string,
  disk: Pick<Disk, 'open' | 'exists'>,
): Promise<string | undefined> {
  const { memberDirectory, snapDirectory, backendPath } = memberLayoutOf(resolve(path, '../..'));
  if (resolve(path) !== join(snapDirectory, DATABASE)) return undefined;
  return (await disk.exists(backendPath)) || (await isMarker(path, disk))
    ? memberDirectory
    : undefined;
}

async function refuseStandIn(path: string, disk: Pick<Disk, 'open' | 'exists'>): Promise<void> {
  const isRetired = basename(path) === RETIRED_DATABASE;
  const directory = await memberBehind(isRetired ? join(dirname(path), DATABASE) : path, disk);
  const advice =
    directory === undefined
      ? `With the member's data directory as DIR, run: ${salvageCommand('DIR')}`
      : `For a snapshot of its current data, run: ${salvageCommand(directory)}`;
  if (await isMarker(path, disk)) {
    throw new RestoreError(`${path} only marks a member of kvorum, and has no data. ${advice}`);
  }
  if (directory === undefined) return;
  throw new RestoreError(
    `${path} lacks what kvorum has written since it took this member over. ` +
      `To use the file as etcd left it, copy it to another directory. ${advice}`,
  );
}
