import { type FSWatcher, readdirSync, statSync, watch } from 'node:fs';
import { basename, join } from 'node:path';
import { hasCode } from '../../../src/storage/disk.js';
import { LoopDisk } from '../../support/loop-disk.js';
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
export class Volume extends LoopDisk {
  readonly #sizeBytes: number;
  readonly #watchers: FSWatcher[] = [];
  #tablesMade = 0;

  /** Exactly `sizeBytes` are free at first. */
  constructor(mountPoint: string, sizeBytes: number) {
    super(mountPoint, 'ext4', Math.ceil((1.2 * sizeBytes) / MIB) + 64);
    this.#sizeBytes = sizeBytes;
    this.mount();
    this.shrinkTo(sizeBytes);
  }

  /** In both LevelDBs, since {@link countTables}. */
  get tablesMade(): number {
    return this.#tablesMade;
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

  override unmount(): void {
    for (const watcher of this.#watchers) watcher.close();
    super.unmount();
  }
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
