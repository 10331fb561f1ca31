import { join } from 'node:path';
import { crc32c } from '../../base/crc32c.js';
import { type Disk, readFully } from '../disk.js';
import { whileSpaceLasts } from '../free-bytes.js';
import { writeBlocks } from '../write-blocks.js';
import { CHECKPOINT_KEY, REMOVAL_KEY } from './buckets.js';
import { BackendCorruptError } from './errors.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import { contentOf, type StoreFile } from './store-files.js';

/** In the store's directory, where LevelDB ignores it. */
const CHECKPOINT_NAME = 'index.checkpoint';
/** Before each block: its length, and the CRC-32C of all blocks up to its end. */
const FRAME_BYTES = 8;
/** A file's size and last checksum. */
const SEAL_BYTES = 12;

export interface CheckpointOwner {
  readonly isBusy: boolean;
  whenNotFull(): Promise<void>;
  closeGroup(): void;
  sync(): Promise<void>;
}

/** The store's own records, which are not part of snapshots in etcd's format. */
export interface LocalRecords {
  get(key: Buffer): Buffer | undefined;
  put(key: Buffer, value: Buffer): void;
}

export interface CheckpointFileDependencies {
  readonly disk: Disk;
  readonly store: CheckpointOwner;
  readonly local: LocalRecords;
}

/**
 * A file of blocks with checksums that is bound to its store:
 *
 * 1. The blocks are written under another name, and synced.
 * 2. The file's seal is added to a record of the store, which is synced. A store that has the seal
 *    therefore has everything that the writer of the blocks has seen.
 * 3. The file is renamed.
 *
 * After a crash the old or the new file is in place, and the record has the seals of both.
 */
export class CheckpointFile {
  readonly #directory: string;
  readonly #path: string;
  readonly #partPath: string;
  readonly #disk: Disk;
  readonly #store: CheckpointOwner;
  readonly #local: LocalRecords;

  constructor(directory: string, { disk, store, local }: CheckpointFileDependencies) {
    this.#directory = directory;
    this.#path = join(directory, CHECKPOINT_NAME);
    this.#partPath = `${this.#path}.part`;
    this.#disk = disk;
    this.#store = store;
    this.#local = local;
  }

  /** The last revision given to {@link noteRemoval} since the first checkpoint; -1: none. */
  get removalRevision(): number {
    const stored = this.#local.get(REMOVAL_KEY);
    return stored === undefined ? -1 : decodeNumber(stored);
  }

  /**
   * Notes that records up to `revision` are about to be removed. Writes reach the disk in their
   * order, so a store that lacks one of these records has the note.
   */
  noteRemoval(revision: number): void {
    const hasCheckpoints = this.#local.get(CHECKPOINT_KEY) !== undefined;
    if (hasCheckpoints) this.#local.put(REMOVAL_KEY, encodeNumber(revision));
  }

  /** Replaces the file. If this rejects, as it does on a nearly full disk, the old one stays. */
  async write(blocks: AsyncIterable<Buffer>): Promise<void> {
    const partPath = this.#partPath;
    let crc = 0;
    let sizeBytes = 0;
    async function* frames(): AsyncGenerator<Buffer> {
      for await (const block of blocks) {
        crc = crc32c(block, crc);
        sizeBytes += FRAME_BYTES + block.length;
        const frame = Buffer.allocUnsafe(FRAME_BYTES);
        frame.writeUInt32BE(block.length, 0);
        frame.writeUInt32BE(crc, 4);
        yield* [frame, block];
      }
    }
    try {
      const file = await this.#disk.open(partPath, 'create');
      const content = whileSpaceLasts(frames(), this.#disk, this.#directory, 'optional');
      await writeBlocks(file, content).finally(() => file.close());
      await this.#seal(sealOf(sizeBytes, crc));
      await this.#disk.rename(partPath, this.#path);
    } catch (error) {
      await this.#disk.removeTree(partPath).catch(() => {});
      throw error;
    }
  }

  /** Resolves when the seal, and everything that was written before it, is durable. */
  async #seal(seal: Buffer): Promise<void> {
    const store = this.#store;
    while (store.isBusy) await store.whenNotFull();
    const newest = this.#local.get(CHECKPOINT_KEY)?.subarray(0, SEAL_BYTES) ?? Buffer.alloc(0);
    this.#local.put(CHECKPOINT_KEY, Buffer.concat([seal, newest]));
    store.closeGroup();
    await store.sync();
  }

  /**
   * The blocks; none if there is no file. Nothing that was read may be used before the end. It is called
   * when a store is loaded, so it also removes what an interrupted write has left.
   * @throws BackendCorruptError if the file is damaged or not this store's
   */
  async *read(): AsyncGenerator<Buffer, void> {
    if (await this.#disk.exists(this.#partPath)) await this.#disk.removeTree(this.#partPath);
    if (!(await this.#disk.exists(this.#path))) return;
    await using file = await this.#disk.open(this.#path, 'read');
    const sizeBytes = await file.sizeBytes();
    const readAt = async (position: number, lengthBytes: number): Promise<Buffer> => {
      if (position + lengthBytes > sizeBytes) throw this.#refusal('is cut off');
      const bytes = Buffer.allocUnsafe(lengthBytes);
      await readFully(file, bytes, position);
      return bytes;
    };
    let crc = 0;
    for (let position = 0; position < sizeBytes;) {
      const frame = await readAt(position, FRAME_BYTES);
      const block = await readAt(position + FRAME_BYTES, frame.readUInt32BE(0));
      crc = crc32c(block, crc);
      if (crc !== frame.readUInt32BE(4)) throw this.#refusal('has a wrong checksum');
      position += FRAME_BYTES + block.length;
      yield block;
    }
    if (!this.isSealed(sealOf(sizeBytes, crc))) throw this.#refusal("is not this store's");
  }

  /** The file as it is now, whatever replaces it; undefined if there is none. */
  async open(): Promise<(StoreFile & { close(): Promise<void> }) | undefined> {
    // The file is optional: without it, the receiver only starts more slowly.
    const file = await this.#disk.open(this.#path, 'read').catch(() => undefined);
    if (file === undefined) return undefined;
    const sizeBytes = await file.sizeBytes().catch(() => 0);
    const content = (buffer: Buffer): AsyncIterable<Buffer> => contentOf(file, sizeBytes, buffer);
    return { name: CHECKPOINT_NAME, sizeBytes, content, close: () => file.close() };
  }

  isSealed(seal: Buffer): boolean {
    const seals = this.#local.get(CHECKPOINT_KEY) ?? Buffer.alloc(0);
    return seal.equals(seals.subarray(0, SEAL_BYTES)) || seal.equals(seals.subarray(SEAL_BYTES));
  }

  remove(): Promise<void> {
    return this.#disk.removeTree(this.#path);
  }

  #refusal(problem: string): BackendCorruptError {
    return new BackendCorruptError(`${this.#path} ${problem}`);
  }
}

function sealOf(sizeBytes: number, crc: number): Buffer {
  const seal = Buffer.alloc(SEAL_BYTES);
  seal.writeBigUInt64BE(BigInt(sizeBytes));
  seal.writeUInt32BE(crc, 8);
  return seal;
}
