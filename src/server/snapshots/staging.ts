import { join } from 'node:path';
import type { Disk } from '../../storage/disk.js';

const STAGED_NAME = /^backend-([0-9a-f]{16})$/;
const PART_NAME = /^backend-[0-9a-f]{16}\.part$/;
const PART_SUFFIX = '.part';

const hex16 = (index: number): string => index.toString(16).padStart(16, '0');

/**
 * The staged backends next to the live one, `member/backend-<index in 16 hex digits>`. Each contains the
 * complete state after that entry, durable and ready to be installed. While it is being written, it has the
 * suffix `.part`.
 */
export class StagingDirectory {
  readonly #directory: string;
  readonly #disk: Disk;

  /** `memberDirectory` is `<data-dir>/member`, which must exist. */
  constructor(memberDirectory: string, disk: Disk) {
    this.#directory = memberDirectory;
    this.#disk = disk;
  }

  /** The path of the finished backend for an index, whether it exists or not. */
  finishedPath(index: number): string {
    return join(this.#directory, `backend-${hex16(index)}`);
  }

  /** The path during writing. */
  partPath(index: number): string {
    return this.finishedPath(index) + PART_SUFFIX;
  }

  has(index: number): Promise<boolean> {
    return this.#disk.exists(this.finishedPath(index));
  }

  /** Durably renames the backend at {@link partPath}, which must be closed and synced, to its final name. */
  async finish(index: number): Promise<void> {
    await this.#disk.syncDirectory(this.partPath(index));
    await this.#disk.rename(this.partPath(index), this.finishedPath(index));
    await this.#disk.syncDirectory(this.#directory);
  }

  /** Indexes of the finished backends, ascending. */
  async indexes(): Promise<number[]> {
    const names = await this.#disk.readDirectory(this.#directory);
    return names.flatMap((name) => {
      const digits = STAGED_NAME.exec(name)?.[1];
      return digits === undefined ? [] : [Number.parseInt(digits, 16)];
    });
  }

  /** Removes all finished backends except those in `kept`. */
  async clean(kept: readonly number[] = []): Promise<void> {
    for (const index of await this.indexes()) {
      if (!kept.includes(index)) await this.#disk.removeTree(this.finishedPath(index));
    }
  }

  /** Whether there is an incomplete backend of an earlier process. */
  async hasParts(): Promise<boolean> {
    return (await this.#parts()).length > 0;
  }

  /** Removes incomplete backends. None may be in use. */
  async removeParts(): Promise<void> {
    for (const name of await this.#parts())
      await this.#disk.removeTree(join(this.#directory, name));
  }

  async #parts(): Promise<string[]> {
    const names = await this.#disk.readDirectory(this.#directory);
    return names.filter((name) => PART_NAME.test(name));
  }
}
