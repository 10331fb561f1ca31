import { basename, dirname } from 'node:path';
import type { Disk, DiskCallback, DiskFile, OpenMode } from '../../../src/storage/disk.js';
import { FileTree, TreeDisk } from '../../sim/file-tree.js';
import { type Node, SECTOR_BYTES, SimFile } from '../../sim/files.js';

/** How a call goes wrong. */
export interface Fault {
  /** Which calls count: `write`, `sync`, `truncate`, `rename`, `syncDirectory`. */
  readonly operation: string;
  /** The call of that kind, from 0, that fails; all later ones work again. */
  readonly callNumber: number;
}

/**
 * The simulation's files without its clock and dice: the test chooses the faults, and the sectors that survive
 * a loss of power. Directory changes are durable at once; what matters here are file contents.
 */
export class MemoryDisk extends TreeDisk implements Disk {
  readonly #calls = new Map<string, number>();
  fault: Fault | undefined;
  /** Number of syncs that succeeded. */
  syncCount = 0;
  writeCount = 0;

  constructor() {
    super(new FileTree());
  }

  /** Throws if this call of the operation is the one to fail. */
  check(operation: string): void {
    const callNumber = this.#calls.get(operation) ?? 0;
    this.#calls.set(operation, callNumber + 1);
    if (this.fault?.operation === operation && this.fault.callNumber === callNumber) {
      throw Object.assign(new Error(`${operation} failed: EIO`), { code: 'EIO' });
    }
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    if (mode === 'create') this.setContent(path, Buffer.alloc(0));
    return new OpenMemoryFile(this, this.tree.file(path));
  }

  async freeBytes(): Promise<number> {
    return Number.MAX_SAFE_INTEGER;
  }

  override async rename(from: string, to: string): Promise<void> {
    this.check('rename');
    await super.rename(from, to);
  }

  protected async change(directory: string, change: (entries: Map<string, Node>) => void) {
    this.tree.directory(directory).change(change);
  }

  async syncDirectory(): Promise<void> {
    this.check('syncDirectory');
  }

  /** Paths of all files, sorted. */
  paths(): string[] {
    return [...this.tree.root.paths('')];
  }

  /** What a file holds now. */
  content(path: string): Buffer {
    const file = this.tree.file(path);
    const content = Buffer.alloc(file.sizeBytes);
    file.read(content, 0, content.length, 0);
    return content;
  }

  setContent(path: string, content: Uint8Array): void {
    const file = new SimFile();
    file.writeThrough(content, 0);
    this.tree.directory(dirname(path)).change((entries) => entries.set(basename(path), file));
  }

  /**
   * Power is lost: a new disk with what was synced, and of each sector written since only those that
   * `keepsSector` lets through.
   */
  afterPowerLoss(keepsSector: () => boolean): MemoryDisk {
    const disk = new MemoryDisk();
    this.tree.root.copyTo(disk.tree.root);
    for (const path of this.paths()) {
      const [written, content] = [this.content(path), this.tree.file(path).syncedContent()];
      for (let start = 0; start < written.length; start += SECTOR_BYTES) {
        const sector = written.subarray(start, start + SECTOR_BYTES);
        const isChanged = !sector.equals(content.subarray(start, start + sector.length));
        if (isChanged && keepsSector()) sector.copy(content, start);
      }
      disk.setContent(path, content);
    }
    return disk;
  }
}

class OpenMemoryFile implements DiskFile {
  readonly #disk: MemoryDisk;
  readonly #file: SimFile;

  constructor(disk: MemoryDisk, file: SimFile) {
    this.#disk = disk;
    this.#file = file;
  }

  write(bytes: Uint8Array, sizeBytes: number, position: number, done: DiskCallback): void {
    this.#later('write', done, () => {
      this.#disk.writeCount++;
      this.#file.write(bytes.subarray(0, sizeBytes), position);
    });
  }

  sync(done: DiskCallback): void {
    this.#later('sync', done, () => {
      this.#disk.syncCount++;
      this.#file.sync();
    });
  }

  writeThrough(
    bytes: Uint8Array,
    sizeBytes: number,
    position: number,
    done: DiskCallback,
    zeroBytes = 0,
  ): void {
    this.#assertHole(position + sizeBytes, zeroBytes);
    this.write(bytes, sizeBytes, position, (error) => {
      if (error === null)
        this.#later('sync', done, () => this.#keep(bytes.subarray(0, sizeBytes), position));
      else done(error);
    });
  }

  /** Zeros go where there are some, and do not make the file longer. */
  #assertHole(start: number, zeroBytes: number): void {
    const found = Buffer.alloc(zeroBytes);
    if (
      this.#file.read(found, 0, zeroBytes, start) < zeroBytes ||
      !found.equals(Buffer.alloc(zeroBytes))
    )
      throw new Error(`${zeroBytes} zeros at ${start} change the file`);
  }

  #keep(bytes: Uint8Array, position: number): void {
    this.#disk.syncCount++;
    this.#file.writeThrough(bytes, position);
  }

  #later(operation: string, done: DiskCallback, action: () => void): void {
    setImmediate(() => {
      try {
        this.#disk.check(operation);
        action();
      } catch (error) {
        done(error instanceof Error ? error : new Error(String(error)));
        return;
      }
      done(null);
    });
  }

  async read(
    target: Uint8Array,
    offset: number,
    sizeBytes: number,
    position: number,
  ): Promise<number> {
    return this.#file.read(target, offset, sizeBytes, position);
  }

  async truncate(sizeBytes: number): Promise<void> {
    this.#disk.check('truncate');
    this.#file.truncate(sizeBytes);
  }

  async sizeBytes(): Promise<number> {
    return this.#file.sizeBytes;
  }

  async close(): Promise<void> {}

  async [Symbol.asyncDispose](): Promise<void> {}
}
