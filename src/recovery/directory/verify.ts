import { join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { type Layout, layoutOf, METADATA_DIRECTORY } from '../../base/layout.js';
import { silentLogger } from '../../base/logger.js';
import { RestoreError } from '../../server/errors.js';
import { findEtcdDatabase } from '../../server/member-marker.js';
import { StagingDirectory } from '../../server/snapshots/staging.js';
import {
  assertNoDamageNoted,
  type CheckProgress,
  checkOpening,
  checkStore,
} from '../../storage/backend/index.js';
import type { Disk } from '../../storage/disk.js';
import { Snapshotter } from '../../storage/snap/index.js';
import {
  newestSnapshotEntry,
  readLog,
  startingSnapshot,
  WalError,
  walExists,
} from '../../storage/wal/index.js';
import { checkConsistency, checkNeverHadLog } from './log-checks.js';
import type { Targets } from './new-member.js';

export interface VerifyDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/**
 * Looks for all damage that would end a start. It changes nothing, so the member may run.
 *
 * 1. The checksums of all tables are verified.
 * 2. The store is opened in a dry run, and its records are counted.
 * 3. The WAL is read as a start reads it, and compared with the store.
 *
 * Steps 2 and 3 compare files that are read at different moments. So what they find counts only if no
 * file has changed meanwhile.
 */
export class Verification {
  /** What could not be checked, or is not damage; one sentence each. */
  readonly notes: string[] = [];
  readonly #targets: Targets;
  readonly #layout: Layout;
  readonly #dependencies: VerifyDependencies;

  constructor(targets: Targets, dependencies: VerifyDependencies) {
    this.#targets = targets;
    this.#layout = layoutOf(targets.dataDir, targets.walDir);
    this.#dependencies = dependencies;
  }

  /**
   * Verifies one table in each step.
   * @throws RestoreError if there is no store, BackendCorruptError, BackendFormatError, WalError
   */
  async *run(): AsyncGenerator<CheckProgress> {
    const { disk } = this.#dependencies;
    const path = await this.#findStore();
    yield* checkStore(disk, path);
    await assertNoDamageNoted(disk, path);
    const before = await this.#describeFiles(path);
    try {
      await this.#checkLikeStart(path);
    } catch (error) {
      // A file's time is too coarse to show each write to the WAL.
      const mayHaveRaced = error instanceof WalError && (await this.#isInUse(path));
      if (!mayHaveRaced && before === (await this.#describeFiles(path))) throw error;
      this.notes.push('the member is running, so only its tables were checked: stop it for more');
    }
    if (await disk.exists(this.#layout.removedMark)) {
      this.notes.push('this member does not start: it was removed, or its data is outdated');
    }
  }

  /** After a crash, a start completes the installation of a snapshot: see `recoverStagedBackend`. */
  async #findStore(): Promise<string> {
    const { disk } = this.#dependencies;
    const { memberDirectory, walDirectory, backendPath } = this.#layout;
    const staging = new StagingDirectory(memberDirectory, disk);
    const staged = (await disk.exists(memberDirectory)) ? await staging.indexes() : [];
    if (staged.length > 0 && !(await disk.exists(backendPath))) {
      const { index } = await newestSnapshotEntry(disk, walDirectory);
      if (staged.includes(index)) return staging.finishedPath(index);
    }
    if (await disk.exists(backendPath)) return backendPath;
    throw new RestoreError(
      `${this.#targets.dataDir} is not the data directory of a kvorum: ${backendPath} is missing`,
    );
  }

  async #checkLikeStart(path: string): Promise<void> {
    const { disk } = this.#dependencies;
    const layout = this.#layout;
    const { walDirectory } = layout;
    const position = await checkOpening(path, this.#dependencies);
    const { consistentIndex } = position;
    if (!(await walExists(disk, walDirectory))) {
      if (this.#targets.walDir !== '') return await checkNeverHadLog(consistentIndex, layout, disk);
      this.notes.push(
        `there is no WAL in ${walDirectory}, and a start needs one: if it is elsewhere, set --wal-dir`,
      );
      return;
    }
    const first = await startingSnapshot(disk, walDirectory, consistentIndex);
    const { entries } = await readLog(disk, walDirectory, first);
    if (consistentIndex < first.index && (await this.#hasSuccessor(first.index))) return;
    const termOf = (index: number): number | undefined =>
      (index === first.index ? first : entries[index - first.index - 1])?.term;
    const lastIndex = first.index + entries.length;
    checkConsistency(position, { snapshotIndex: first.index, lastIndex, termOf }, layout);
  }

  /** Whether a start would replace the store: with a snapshot that it has received, or with etcd's database. */
  async #hasSuccessor(index: number): Promise<boolean> {
    const { disk } = this.#dependencies;
    const { memberDirectory, snapDirectory: directory } = this.#layout;
    const staging = new StagingDirectory(memberDirectory, disk);
    if (await staging.has(index)) {
      for await (const _ of checkStore(disk, staging.finishedPath(index)));
      await checkOpening(staging.finishedPath(index), this.#dependencies);
      return true;
    }
    const snapshotter = new Snapshotter({ directory }, { disk, logger: silentLogger });
    if (await disk.exists(snapshotter.databasePath(index))) return true;
    return (await findEtcdDatabase(directory, disk)) !== undefined;
  }

  /** A member releases each of its two locks from time to time, but never both. */
  async #isInUse(store: string): Promise<boolean> {
    for (const directory of [store, join(store, METADATA_DIRECTORY)]) {
      const lock = join(directory, 'LOCK');
      if (await this.#dependencies.disk.isLocked(lock).catch(() => false)) return true;
    }
    return false;
  }

  /** The names, sizes and times of all files that the checks depend on. */
  async #describeFiles(store: string): Promise<string> {
    const { disk } = this.#dependencies;
    const { memberDirectory, walDirectory } = this.#layout;
    const lines: string[] = [];
    const metadata = join(store, METADATA_DIRECTORY);
    for (const directory of [memberDirectory, store, metadata, walDirectory]) {
      for (const name of await disk.readDirectory(directory).catch(() => [])) {
        const path = join(directory, name);
        const facts = [disk.fileSizeBytes(path), disk.writtenUnixMs(path)];
        lines.push(`${path} ${await Promise.all(facts).catch(() => 'is gone')}`);
      }
    }
    return lines.join('\n');
  }
}
