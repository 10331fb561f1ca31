import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NativeProgram, runTool } from './native-program.js';
import type { DiskKind } from './surroundings.js';

/** Only what was written takes memory. */
const IMAGE_SIZE = '8G';

/** ext4 on a loop device on `slow-disk.c`. Use it only within `runIsolated`. */
export class SlowDisk {
  readonly directory: string;
  readonly #program: NativeProgram;
  #settings = [0, 0, 0];

  private constructor(directory: string, program: NativeProgram) {
    this.directory = directory;
    this.#program = program;
  }

  /** At first it is as fast as it can be. */
  static async mount(): Promise<SlowDisk> {
    const root = mkdtempSync(join(tmpdir(), 'disk-'));
    const [image, fuse, directory] = [join(root, 'image'), join(root, 'fuse'), join(root, 'ext4')];
    mkdirSync(fuse);
    mkdirSync(directory);
    // Lazy initialization would write during the measurement.
    runTool('mkfs.ext4', '-q', '-E', 'lazy_itable_init=0,lazy_journal_init=0', image, IMAGE_SIZE);
    const program = await NativeProgram.start('slow-disk', [image, fuse], 'fuse3');
    // A loop device that `mount` has set up goes with its mount.
    runTool('mount', '-t', 'ext4', '-o', 'loop', join(fuse, 'disk'), directory);
    // Otherwise it does one I/O at a time, and caches reads.
    runTool('losetup', '--direct-io=on', runTool('findmnt', '-no', 'SOURCE', directory));
    return new SlowDisk(directory, program);
  }

  imitate({ syncMs, ioMs, megabytesPerSecond }: Omit<DiskKind, 'title'>): void {
    this.#settings = [syncMs * 1000, ioMs * 1000, megabytesPerSecond];
    this.#program.set(...this.#settings);
  }

  /** No read, write or flush ends until {@link resume}. */
  hang(): void {
    this.#program.set(...this.#settings, 1);
  }

  resume(): void {
    this.#program.set(...this.#settings, 0);
  }
}
