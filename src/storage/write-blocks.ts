import { dirname } from 'node:path';
import { knob } from '../base/knob.js';
import { type Disk, type DiskFile, promised } from './disk.js';
import { withCapacity } from './with-capacity.js';

/** Small blocks are combined to this size, in one reused buffer. */
const WRITE_BYTES = knob('write-blocks.WRITE_BYTES', 1 << 20, [1]);
/**
 * The file is synced after this many bytes. Syncing more at once would block other writers on the same disk.
 */
const SYNC_BYTES = knob('write-blocks.SYNC_BYTES', 8 << 20, [20_000]);

/**
 * Writes blocks to a file, one after the other from its start. The data is durable when the promise resolves.
 * A block is not used any more when the next one is requested.
 */
export async function writeBlocks(
  file: DiskFile,
  content: Iterable<Buffer> | AsyncIterable<Buffer>,
  onProgress?: (writtenBytes: number) => void,
): Promise<void> {
  let position = 0;
  let syncedBytes = 0;
  let buffer: Buffer = Buffer.alloc(0);
  let waitingBytes = 0;
  const flush = async (): Promise<void> => {
    await promised((done) => file.write(buffer, waitingBytes, position, done));
    position += waitingBytes;
    waitingBytes = 0;
    onProgress?.(position);
  };
  for await (const block of content) {
    buffer = withCapacity(buffer, waitingBytes + block.length, waitingBytes);
    waitingBytes += block.copy(buffer, waitingBytes);
    if (waitingBytes < WRITE_BYTES.value) continue;
    await flush();
    if (position - syncedBytes < SYNC_BYTES.value) continue;
    await promised((done) => file.sync(done));
    syncedBytes = position;
  }
  if (waitingBytes > 0) await flush();
  await promised((done) => file.sync(done));
}

/** Creates or replaces a file durably. A crash leaves the old content or the new one. */
export async function writeSmallFile(disk: Disk, path: string, text: string): Promise<void> {
  const file = await disk.open(`${path}.tmp`, 'create');
  await writeBlocks(file, [Buffer.from(text)]).finally(() => file.close());
  await disk.rename(`${path}.tmp`, path);
  await disk.syncDirectory(dirname(path));
}
