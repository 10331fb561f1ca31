import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { asError } from '../../base/errors.js';

const BLOCK_BYTES = 1024 * 1024;
const LENGTH_BYTES = 4;

/** Records that are written once and read several times, without staying in memory. */
export interface Spool {
  add(record: Buffer): Promise<void>;
  /** Records that are added meanwhile may be among them. */
  records(): AsyncIterable<Buffer>;
}

/** Beyond its first block it uses a file without a name, so not even a kill leaves secrets behind. */
export class FileSpool implements Spool {
  readonly #directory: string;
  readonly #blockSizes: number[] = [];
  #file: FileHandle | undefined;
  #pending: Buffer[] = [];
  #pendingBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async add(record: Buffer): Promise<void> {
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32LE(record.length);
    this.#pending.push(length, record);
    this.#pendingBytes += LENGTH_BYTES + record.length;
    if (this.#pendingBytes < BLOCK_BYTES) return;
    try {
      this.#file ??= await this.#create();
      await this.#file.appendFile(Buffer.concat(this.#pending));
    } catch (error) {
      const reason = asError(error).message;
      throw new Error(
        `cannot write in ${this.#directory} (${reason}). Choose a directory with --temp-dir`,
      );
    }
    this.#blockSizes.push(this.#pendingBytes);
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  async *records(): AsyncGenerator<Buffer> {
    let position = 0;
    for (const sizeBytes of this.#blockSizes) {
      const block = Buffer.allocUnsafe(sizeBytes);
      const read = await this.#file?.read(block, 0, sizeBytes, position);
      if (read?.bytesRead !== sizeBytes) throw new Error('the temporary file is cut off');
      position += sizeBytes;
      yield* recordsOf(block);
    }
    yield* recordsOf(Buffer.concat(this.#pending));
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }

  async #create(): Promise<FileHandle> {
    const path = join(this.#directory, `kvorum-plan-${randomUUID()}`);
    const file = await open(path, 'ax+', 0o600);
    await unlink(path);
    return file;
  }
}

function* recordsOf(block: Buffer): Generator<Buffer> {
  for (let at = 0; at < block.length;) {
    const start = at + LENGTH_BYTES;
    at = start + block.readUInt32LE(at);
    yield block.subarray(start, at);
  }
}
