/** What `statfs` means for this process: in which unit it counts, and whether the reserve for root is ours. */
import type { Clock } from '../base/clock.js';
import { devicesWithOwnReserve, EXT4_KEPT_BLOCKS, EXT4_TYPE } from './ext4-reserve.js';

export interface FileSystemSpace {
  /** What this process may use; infinite if the file system reports no size. */
  readonly freeBytes: number;
  /** The free space beyond that. */
  readonly reservedBytes: number;
  readonly sizeBytes: number;
}

/** The answer of `statfs`. Not every runtime reports `frsize`. */
export interface BlockCounts {
  readonly type: number;
  readonly bsize: number;
  readonly frsize?: number;
  readonly blocks: number;
  readonly bfree: number;
  readonly bavail: number;
}

/** The calls to the operating system. */
export interface SpaceSource {
  statfs(path: string): Promise<BlockCounts>;
  /** The device of a file, as `major:minor`. */
  deviceOf(path: string): Promise<string>;
  /** A file in `/proc/self`. */
  readOwn(name: string): Promise<string>;
}

/**
 * Free space is measured each second and after each MiB of writes, and a machine can have thousands of mounts to read
 * through. With 5 s, an idle member needs a tenth more CPU time.
 */
export const MOUNTS_VALID_MS = 60_000;

export class SpaceMeter {
  readonly #isLinux: boolean;
  readonly #source: SpaceSource;
  readonly #clock: Pick<Clock, 'nowMs'>;
  #ownReserves: Promise<ReadonlySet<string>> = Promise.resolve(new Set());
  #mountsReadMs = -Infinity;
  /** By the path and its file system's size, since the mounts were read. A path through a descriptor can be reused. */
  readonly #devices = new Map<string, string>();

  constructor(
    { platform }: { readonly platform: NodeJS.Platform },
    { source, clock }: { readonly source: SpaceSource; readonly clock: Pick<Clock, 'nowMs'> },
  ) {
    this.#isLinux = platform === 'linux';
    this.#source = source;
    this.#clock = clock;
  }

  async measure(path: string): Promise<FileSystemSpace> {
    const counts = await this.#source.statfs(path);
    const { blocks, bfree, bavail } = counts;
    // ramfs, a tmpfs without a limit and some FUSE file systems report no blocks at all. They are not full.
    if (blocks === 0 && bavail === 0)
      return { freeBytes: Infinity, reservedBytes: 0, sizeBytes: 0 };
    // Blocks are counted in `frsize`. `bsize` is the best size for a write, which on virtiofs is 256 times as much.
    const unitBytes = counts.frsize || counts.bsize;
    const usable = (await this.#ownsReserve(path, counts)) ? bfree - EXT4_KEPT_BLOCKS : bavail;
    return {
      freeBytes: usable * unitBytes,
      reservedBytes: Math.max(0, bfree - usable) * unitBytes,
      sizeBytes: blocks * unitBytes,
    };
  }

  /** On other file systems, the blocks beyond `bavail` may be for metadata, or for the root of another machine. */
  async #ownsReserve(path: string, { type, blocks, bfree, bavail }: BlockCounts): Promise<boolean> {
    if (!this.#isLinux || type !== EXT4_TYPE || bfree - EXT4_KEPT_BLOCKS <= bavail) return false;
    if (this.#clock.nowMs() - this.#mountsReadMs >= MOUNTS_VALID_MS) {
      this.#mountsReadMs = this.#clock.nowMs();
      this.#devices.clear();
      // A passing failure, such as a lack of descriptors, must not make the disk look full.
      const known = this.#ownReserves;
      this.#ownReserves = devicesWithOwnReserve(this.#source).catch(() => {
        this.#mountsReadMs = -Infinity;
        return known;
      });
    }
    const key = `${path} ${blocks}`;
    const device = this.#devices.get(key) ?? (await this.#source.deviceOf(path));
    this.#devices.set(key, device);
    return (await this.#ownReserves).has(device);
  }
}
