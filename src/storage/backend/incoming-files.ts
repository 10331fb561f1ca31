import { type Clock, nextTurn } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { type Disk, promised } from '../disk.js';
import { withCapacity } from '../with-capacity.js';
import { writeBlocks } from '../write-blocks.js';
import { verifyTable, verifyTableBytes } from './leveldb/index.js';

/**
 * One file arrives while two are written. More writes could occupy all four threads of Node's pool and delay the WAL.
 */
export const BUFFERS = 3;
/** A table ends a little after 8 MiB at most, unless it holds one huge batch. */
export const MAX_BUFFERED_BYTES = knob('incoming-files.MAX_BUFFERED_BYTES', 12 << 20, [1000]);

export interface IncomingFilesDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Rejects if the disk has no free space for so many more bytes. */
  readonly takeSpace?: ((sizeBytes: number) => Promise<void>) | undefined;
}

const isTable = (path: string): boolean => path.endsWith('.ldb');

/**
 * Stores the files of another member. Each arrives in a reused buffer, is verified there, and is written and
 * synced while the next ones arrive. A larger file goes to the disk first and is verified from there.
 *
 * Records are verified as well as blocks: a merge at the sender gives a damaged record a sound block.
 */
export class IncomingFiles {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #takeSpace: IncomingFilesDependencies['takeSpace'];
  /** Of the files that are being written. The free space may not show them yet. */
  #writingBytes = 0;
  /** Oldest first. Each gives its buffer back when its file is durable. */
  readonly #writing: Promise<Buffer>[] = [];

  constructor({ disk, clock, takeSpace }: IncomingFilesDependencies) {
    this.#takeSpace = takeSpace;
    this.#disk = disk;
    this.#clock = clock;
  }

  /**
   * Takes the next file; `content` has exactly `sizeBytes`.
   * @throws BackendCorruptError for a damaged table; the disk's errors, also of an earlier file
   */
  async add(path: string, sizeBytes: number, content: AsyncIterable<Buffer>): Promise<void> {
    if (sizeBytes > MAX_BUFFERED_BYTES.value) {
      const file = await this.#disk.open(path, 'create');
      await writeBlocks(file, content).finally(() => file.close());
      if (isTable(path)) await verifyTable(this.#disk, path);
      return;
    }
    const free = this.#writing.length < BUFFERS ? undefined : await this.#writing.shift();
    const buffer = withCapacity(free ?? Buffer.alloc(0), sizeBytes);
    let filledBytes = 0;
    for await (const piece of content) filledBytes += piece.copy(buffer, filledBytes);
    const bytes = buffer.subarray(0, filledBytes);
    if (isTable(path)) await this.#verify(path, bytes);
    this.#writingBytes += filledBytes;
    await this.#takeSpace?.(this.#writingBytes);
    const writing = this.#write(path, bytes).then(() => buffer);
    // A later call reports the error.
    writing.catch(() => {});
    this.#writing.push(writing);
  }

  /** Resolves when all files are durable. No file is open afterwards, even if it rejects. */
  async finish(): Promise<void> {
    await Promise.allSettled(this.#writing);
    await Promise.all(this.#writing);
  }

  #verify(path: string, bytes: Buffer): Promise<void> {
    const read = async (offset: number, sizeBytes: number): Promise<Buffer> => {
      await nextTurn(this.#clock);
      return bytes.subarray(offset, offset + sizeBytes);
    };
    return verifyTableBytes({ sizeBytes: bytes.length, read }, path);
  }

  async #write(path: string, bytes: Buffer): Promise<void> {
    await using file = await this.#disk.open(path, 'create');
    await promised((done) => file.write(bytes, bytes.length, 0, done));
    this.#writingBytes -= bytes.length;
    await promised((done) => file.sync(done));
  }
}
