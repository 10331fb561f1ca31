import { execFileSync } from 'node:child_process';
import {
  type FSWatcher,
  mkdirSync,
  readdirSync,
  rmSync,
  statfsSync,
  statSync,
  watch,
} from 'node:fs';
import { basename, join } from 'node:path';
import { hasCode } from '../../src/storage/disk.js';
import { MIB } from './limits.js';

/** The files of the data directory, without the WAL. */
export interface StoreFiles {
  readonly count: number;
  readonly sizeBytes: number;
  /** The tables of revisions. */
  readonly tableBytes: number;
  readonly manifestsAndLogsBytes: number;
}

interface File {
  readonly path: string;
  readonly sizeBytes: number;
}

/** An ext4 on a loop device. On a tmpfs, the files would count as the member's memory. */
export class Volume {
  readonly dataDirectory: string;
  readonly imagePath: string;
  readonly #mountPoint: string;
  readonly #sizeBytes: number;
  readonly #watchers: FSWatcher[] = [];
  #tablesMade = 0;
  #takenBytes = 0;

  /** Exactly `sizeBytes` are free at first. The image is `${mountPoint}.img`. */
  constructor(mountPoint: string, sizeBytes: number) {
    const image = `${mountPoint}.img`;
    this.imagePath = image;
    this.#mountPoint = mountPoint;
    this.#sizeBytes = sizeBytes;
    this.dataDirectory = join(mountPoint, 'data');
    mkdirSync(mountPoint);
    run('truncate', `--size=${Math.ceil((1.2 * sizeBytes) / MIB) + 64}M`, image);
    run('mkfs.ext4', '-q', '-m0', '-b4096', image);
    run('mount', '-o', 'loop', image, mountPoint);
    const surplusBytes = Math.floor(this.readFreeBytes() - sizeBytes);
    run('fallocate', `--length=${surplusBytes}`, join(mountPoint, 'surplus'));
  }

  /** In both LevelDBs, since {@link countTables}. */
  get tablesMade(): number {
    return this.#tablesMade;
  }

  readFreeBytes(): number {
    const { bavail, bsize } = statfsSync(this.#mountPoint);
    return bavail * bsize;
  }

  /** Takes more space, as another program would. */
  take(sizeBytes: number): void {
    this.#takenBytes += sizeBytes;
    run('fallocate', `--length=${this.#takenBytes}`, join(this.#mountPoint, 'taken'));
  }

  giveBack(): void {
    this.#takenBytes = 0;
    rmSync(join(this.#mountPoint, 'taken'), { force: true });
  }

  /** What all but the WAL takes, with deleted files that are still open. It is cheap enough to be polled. */
  readStoreBytes(): number {
    const wal = (): number => sum(filesIn(join(this.dataDirectory, 'member/wal')));
    // A purge between the readings must not count against the store.
    const [before, freeBytes, after] = [wal(), this.readFreeBytes(), wal()];
    return this.#sizeBytes - freeBytes - Math.max(before, after);
  }

  readStoreFiles(): StoreFiles {
    const files = filesIn(this.dataDirectory, 'wal');
    const manifestsAndLogs = files.filter(({ path }) => /\/(MANIFEST|LOG)[^/]*$/.test(path));
    return {
      count: files.length,
      sizeBytes: sum(files),
      tableBytes: sum(files.filter(({ path }) => /\/backend\/\d+\.ldb$/.test(path))),
      manifestsAndLogsBytes: sum(manifestsAndLogs),
    };
  }

  /** Call it when both LevelDBs exist. Their files are watched, because no record of old tables may last. */
  countTables(): void {
    for (const directory of ['member/backend', 'member/backend/metadata']) {
      let highest = 0;
      const watcher = watch(join(this.dataDirectory, directory), (event, name) => {
        const number = Number(/^(\d+)\.ldb$/.exec(name ?? '')?.[1]);
        if (event !== 'rename' || !(number > highest)) return;
        highest = number;
        this.#tablesMade++;
      });
      this.#watchers.push(watcher);
    }
  }

  /** No process may have a file open. */
  unmount(): void {
    for (const watcher of this.#watchers) watcher.close();
    run('umount', this.#mountPoint);
  }
}

function run(command: string, ...args: string[]): void {
  execFileSync(command, args, { stdio: 'pipe' });
}

const sum = (files: readonly File[]): number =>
  files.reduce((total, { sizeBytes }) => total + sizeBytes, 0);

/** The member deletes files meanwhile. The sizes are those of the allocated blocks. */
function filesIn(path: string, leftOut?: string): File[] {
  try {
    if (basename(path) === leftOut) return [];
    const stats = statSync(path);
    if (!stats.isDirectory()) return [{ path, sizeBytes: stats.blocks * 512 }];
    return readdirSync(path).flatMap((entry) => filesIn(join(path, entry), leftOut));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return [];
    throw error;
  }
}
