import { type Disk, hasCode, readFully } from './disk.js';

const PAGE_BYTES = 4096;

/** Whether the data is gone, so that another attempt would not bring it either. */
export const isUnreadable = (error: unknown): boolean =>
  hasCode(error, 'EIO') || hasCode(error, 'ENOENT');

/**
 * Yields a file in new buffers of `chunkBytes`, with zeros for the pages that the disk cannot read.
 * `onUnreadable` gets the offset at which each of those pages ends.
 */
export async function* readPastErrors(
  disk: Disk,
  path: string,
  chunkBytes: number,
  onUnreadable?: (endOffset: number) => void,
): AsyncGenerator<Buffer> {
  await using file = await disk.open(path, 'read');
  const read = (target: Buffer, position: number): Promise<number | undefined> =>
    readFully(file, target, position).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return undefined;
    });
  const sizeBytes = await file.sizeBytes();
  for (let position = 0; position < sizeBytes; position += chunkBytes) {
    const chunk = Buffer.alloc(Math.min(chunkBytes, sizeBytes - position));
    if ((await read(chunk, position)) === undefined) {
      for (let at = 0; at < chunk.length; at += PAGE_BYTES) {
        const page = chunk.subarray(at, at + PAGE_BYTES);
        if ((await read(page, position + at)) === undefined)
          onUnreadable?.(position + at + page.length);
      }
    }
    yield chunk;
  }
}
