import { dirname, join } from 'node:path';
import { knob } from '../../base/knob.js';
import { type Disk, type DiskFile, hasCode } from '../../storage/disk.js';
import { whileSpaceLasts } from '../../storage/free-bytes.js';
import { makeDurableDirectory } from '../../storage/make-directory.js';
import { writeBlocks } from '../../storage/write-blocks.js';
import { BackupError, MissingFileError } from '../errors.js';
import type { BackupStorage, FileContent } from './storage.js';

/** Parts of a name: cluster, timeline, directory and file. */
const NAME_PARTS = 4;
/**
 * The suffix of files that are being written. If the process dies, its file remains until the
 * directory is removed.
 */
const PART_SUFFIX = '.part';
/** A new file system has this directory, and only root may read it. */
const LOST_AND_FOUND = 'lost+found';
const READ_BYTES = knob('directory.READ_BYTES', 1 << 20, [1000]);

/** A backup in a directory, for example on a network file system. */
export class DirectoryStorage implements BackupStorage {
  readonly url: string;
  readonly #root: string;
  readonly #disk: Disk;

  constructor(url: string, root: string, disk: Disk) {
    this.url = url;
    this.#root = root;
    this.#disk = disk;
  }

  async *list(dir: string, after = ''): AsyncGenerator<string> {
    const parts = dir === '' ? 1 : dir.split('/').length + 1;
    for (const entry of await this.#namesIn(dir)) {
      const name = dir === '' ? entry : `${dir}/${entry}`;
      if (parts < NAME_PARTS) {
        // Skip the directories before the one that contains `after`.
        if (name >= after.slice(0, name.length)) yield* this.list(name, after);
      } else if (name > after && !name.endsWith(PART_SUFFIX)) yield name;
    }
  }

  async *listAll(start: string, dir = ''): AsyncGenerator<string> {
    for (const entry of await this.#namesIn(dir)) {
      const name = dir === '' ? entry : `${dir}/${entry}`;
      // Hidden directories belong to the file server, like `.snapshot`, and may be huge.
      if (entry.startsWith('.')) continue;
      const isDirectory = await this.#disk.readDirectory(join(this.#root, name)).then(
        () => true,
        (error) => !hasCode(error, 'ENOTDIR'),
      );
      if (isDirectory) yield* this.listAll(start, name);
      // Reading a named pipe would wait for its writer.
      else if (name.startsWith(start) && !this.#disk.pipes?.isPipe(join(this.#root, name)))
        yield name;
    }
  }

  async write(name: string, content: FileContent): Promise<void> {
    const path = join(this.#root, name);
    const part = path + PART_SUFFIX;
    const file = await this.#create(part);
    try {
      // The directory may share its disk with the member, which must still be able to write.
      await writeBlocks(file, whileSpaceLasts(content, this.#disk, this.#root, 'table'));
    } catch (error) {
      await file.close();
      await this.#disk.removeTree(part);
      throw error;
    }
    await file.close();
    await this.#disk.rename(part, path);
    await this.#disk.syncDirectory(dirname(path));
  }

  async *read(name: string): AsyncGenerator<Buffer> {
    await using file = await this.#disk
      .open(join(this.#root, name), 'read')
      .catch(async (error) => {
        if (!hasCode(error, 'ENOENT')) throw error;
        await this.#mustBeThere();
        throw new MissingFileError(`${name} is missing`);
      });
    for (let position = 0; ;) {
      const block = Buffer.allocUnsafe(READ_BYTES.value);
      const count = await file.read(block, 0, READ_BYTES.value, position);
      if (count === 0) return;
      yield block.subarray(0, count);
      position += count;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) await this.#disk.removeTree(join(this.#root, name));
    const directories = new Set(names.map((name) => dirname(name)));
    for (const dir of [...directories, ...new Set([...directories].map((path) => dirname(path)))]) {
      const left = await this.#namesIn(dir);
      const isEmpty = left.every((name) => name.endsWith(PART_SUFFIX));
      if (isEmpty) await this.#disk.removeTree(join(this.#root, dir));
    }
  }

  async #create(path: string): Promise<DiskFile> {
    try {
      return await this.#disk.open(path, 'create');
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
      await this.#mustBeThere();
      await makeDurableDirectory(dirname(path), this.#disk);
      return this.#disk.open(path, 'create');
    }
  }

  /** Returns nothing if the directory does not exist. */
  async #namesIn(dir: string): Promise<string[]> {
    try {
      const names = await this.#disk.readDirectory(join(this.#root, dir));
      return names.filter((name) => name !== LOST_AND_FOUND);
    } catch (error) {
      if (!hasCode(error, 'ENOENT') && !hasCode(error, 'ENOTDIR')) throw error;
      await this.#mustBeThere();
      return [];
    }
  }

  /** The root is never created: if its file system is not mounted, another disk would be filled. */
  async #mustBeThere(): Promise<void> {
    if (await this.#disk.exists(this.#root)) return;
    throw new BackupError(
      `the directory ${this.#root} does not exist: create it, or mount its file system`,
    );
  }
}
