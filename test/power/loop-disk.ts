import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
} from 'node:fs';
import { join } from 'node:path';

export const FILE_SYSTEMS = ['ext4', 'xfs'] as const;
export type FileSystem = (typeof FILE_SYSTEMS)[number];

/** The image is sparse. */
const IMAGE_SIZE = '2G';

function run(command: string, ...args: string[]): void {
  execFileSync(command, args, { stdio: 'pipe' });
}

/** A file system on a loop device, which can lose all that it has not yet written to that device. */
export class LoopDisk {
  readonly mountPoint: string;
  readonly #image: string;
  #mounted: { readonly root: number; readonly xfsIo: ChildProcess } | undefined;

  /** Creates the file system and mounts it. `mountPoint` must not exist, and must contain no symbolic link. */
  constructor(mountPoint: string, fileSystem: FileSystem) {
    this.mountPoint = mountPoint;
    this.#image = `${mountPoint}.img`;
    mkdirSync(mountPoint);
    run('truncate', `--size=${IMAGE_SIZE}`, this.#image);
    run(`mkfs.${fileSystem}`, '-q', this.#image);
    this.#mount();
  }

  /** Makes all files durable. */
  sync(): void {
    run('sync', '--file-system', this.mountPoint);
  }

  /** Stops all I/O at once. Without `-f`, xfs_io sends the shutdown ioctl with NOLOGFLUSH, also to ext4. */
  async shutDown(): Promise<void> {
    assert.ok(this.#mounted, `${this.mountPoint} is not mounted`);
    const { root, xfsIo } = this.#mounted;
    this.#assertOwn(root);
    xfsIo.stdin?.end('shutdown\n');
    await once(xfsIo, 'exit');
    const write = () => mkdirSync(join(this.mountPoint, 'probe'));
    assert.throws(write, { code: /^(EIO|EROFS)$/ }, `${this.mountPoint} was not shut down`);
  }

  /** Replays the journal, as a reboot does. No process may have a file open. */
  async remount(): Promise<void> {
    await this.#unmount();
    this.#mount();
  }

  async remove(): Promise<void> {
    await this.#unmount();
    rmSync(this.#image);
  }

  #mount(): void {
    run('mount', '-o', 'loop', this.#image, this.mountPoint);
    const root = openSync(this.mountPoint, 'r');
    this.#assertOwn(root);
    // It starts now and waits for its command, because some phases are shorter than the start of a program.
    const xfsIo = spawn('xfs_io', ['-x', '/proc/self/fd/3'], {
      stdio: ['pipe', 'ignore', 'inherit', root],
    });
    this.#mounted = { root, xfsIo };
  }

  async #unmount(): Promise<void> {
    if (this.#mounted === undefined) return;
    const { root, xfsIo } = this.#mounted;
    this.#mounted = undefined;
    if (xfsIo.kill()) await once(xfsIo, 'exit');
    closeSync(root);
    run('umount', this.mountPoint);
  }

  /**
   * The ioctl stops whichever file system a descriptor belongs to, even the machine's root. So xfs_io gets no path
   * that could lead elsewhere, but the descriptor that is checked here.
   */
  #assertOwn(root: number): void {
    const { dev, ino } = fstatSync(root);
    const mounted = statSync(this.mountPoint);
    // Linux's encoding of device numbers, as in makedev(3).
    const device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`;
    const backingFile = `/sys/dev/block/${device}/loop/backing_file`;
    const isOwn =
      mounted.dev === dev &&
      mounted.ino === ino &&
      existsSync(backingFile) &&
      readFileSync(backingFile, 'utf8') === `${this.#image}\n`;
    assert.ok(isOwn, `${this.mountPoint} is not the mount point of ${this.#image}`);
  }
}
