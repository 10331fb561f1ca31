import { crc32c } from '../../base/crc32c.js';
import { readRecordKey } from '../../mvcc/record.js';
import {
  codeOfRevisionKey,
  isRevisionKey,
  isTombstoneCode,
  mainOfRevisionKey,
} from '../../mvcc/revision-key.js';
import { RestoreError } from '../../server/errors.js';
import { nodeDisk } from '../../storage/disk.js';
import { SnapshotFile } from './snapshot-file.js';

/** The output of `snapshot status` for a file. */
export interface SnapshotStatus {
  /** CRC-32C of the names, keys and values of all buckets. */
  readonly hash: number;
  /** The newest revision; 0 if there is none. */
  readonly revision: number;
  /** Number of keys that exist at that revision. */
  readonly totalKey: number;
  readonly totalSizeBytes: number;
  /** `3.7.0`; empty for files of servers before 3.6. */
  readonly version: string;
}

const STORAGE_VERSION = Buffer.from('storageVersion');

/** Reads a whole snapshot file. Throws the error of node:fs, or BoltCorruptError. */
export async function snapshotStatus(path: string): Promise<SnapshotStatus> {
  await using file = await SnapshotFile.open(path, nodeDisk);
  const live = new Set<string>();
  let hash = 0;
  let revision = 0;
  let version = '';
  for (const bucket of await file.buckets()) {
    hash = crc32c(Buffer.from(bucket.name, 'latin1'), hash);
    for await (const batch of bucket.scan()) {
      for (const [key, value] of batch) {
        hash = crc32c(value, crc32c(key, hash));
        if (bucket.name === 'meta' && key.equals(STORAGE_VERSION)) version = value.toString();
        if (bucket.name !== 'key') continue;
        revision = countKey(live, key, value);
      }
    }
  }
  return { hash, revision, totalKey: live.size, totalSizeBytes: file.sizeBytes, version };
}

/** Processes one change; returns its revision. */
function countKey(live: Set<string>, key: Buffer, record: Buffer): number {
  if (!isRevisionKey(key)) {
    throw new RestoreError(`invalid revision in the key bucket: ${key.toString('hex')}`);
  }
  const name = readRecordKey(record);
  if (isTombstoneCode(codeOfRevisionKey(key))) live.delete(name);
  else live.add(name);
  return mainOfRevisionKey(key);
}
