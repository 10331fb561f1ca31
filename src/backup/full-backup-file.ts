import { createHash } from 'node:crypto';
import { DamageError } from './errors.js';
import type { BackupFile } from './file-names.js';
import { DIGEST_BYTES } from './full-backup-writer.js';
import type { BackupStorage } from './storage/storage.js';

/**
 * Yields the blocks of a full backup file, which ends with its digest.
 * @throws DamageError after the last block if the file is damaged
 */
export async function* readFullBackup(
  storage: BackupStorage,
  { name, sizeBytes }: BackupFile,
): AsyncGenerator<Buffer> {
  const contentBytes = sizeBytes - DIGEST_BYTES;
  const digest = createHash('sha256');
  const expected: Buffer[] = [];
  let position = 0;
  for await (const block of storage.read(name)) {
    const count = Math.min(block.length, Math.max(0, contentBytes - position));
    digest.update(block.subarray(0, count));
    if (count < block.length) expected.push(block.subarray(count));
    position += block.length;
    yield block;
  }
  if (position !== sizeBytes) {
    throw new DamageError(`${name} is damaged: it has ${position} bytes`);
  }
  if (!digest.digest().equals(Buffer.concat(expected))) {
    throw new DamageError(`${name} is damaged: its SHA-256 is another`);
  }
}
