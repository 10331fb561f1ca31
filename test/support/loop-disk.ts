import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';

/** No blocks are reserved for root, so that a member and `df` agree on the free space. */
const MKFS_FLAGS = { ext4: ['-m0', '-b4096'], xfs: [] };
export type FileSystem = keyof typeof MKFS_FLAGS;

/** Runs a tool to its end and returns what it printed. */
export function runTool(command: string, ...args: string[]): string {
  return execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' }).trim();
}

/** A file system in a sparse image. It needs root, and a mount namespace that takes it away in the end. */
export class LoopDisk {
  readonly mountPoint: string;
  readonly imagePath: string;
  readonly dataDirectory: string;
  #takenBytes = 0;

  /** Creates the file system, but does not mount it. `mountPoint` must not exist. */
  constructor(mountPoint: string, fileSystem: FileSystem, imageMib: number) {
    this.mountPoint = mountPoint;
    this.imagePath = `${mountPoint}.img`;
    this.dataDirectory = join(mountPoint, 'data');
    mkdirSync(mountPoint);
    runTool('truncate', `--size=${imageMib}M`, this.imagePath);
    runTool(`mkfs.${fileSystem}`, '-q', ...MKFS_FLAGS[fileSystem], this.imagePath);
  }

  mount(): void {
    runTool('mount', '-o', 'loop', this.imagePath, this.mountPoint);
  }

  /** No process may have a file open. */
  unmount(): void {
    runTool('umount', this.mountPoint);
  }

  readFreeBytes(): number {
    const { bavail, bsize } = statfsSync(this.mountPoint);
    return bavail * bsize;
  }

  /** Takes all other space for good. */
  shrinkTo(freeBytes: number): void {
    this.#allocate('surplus', this.readFreeBytes() - freeBytes);
  }

  /** Takes more space, as another program would. */
  take(sizeBytes: number): void {
    this.#takenBytes += sizeBytes;
    this.#allocate('taken', this.#takenBytes);
  }

  giveBack(): void {
    this.#takenBytes = 0;
    rmSync(join(this.mountPoint, 'taken'), { force: true });
  }

  #allocate(name: string, sizeBytes: number): void {
    runTool('fallocate', `--length=${Math.floor(sizeBytes)}`, join(this.mountPoint, name));
  }
}
