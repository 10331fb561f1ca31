import { createHash } from 'node:crypto';
import { join } from 'node:path';
import {
  copyPlain,
  isSingleObject,
  plainPathOf,
  REVISION_STEP,
  type SourceFile,
} from '../backup/index.js';
import { errorText } from '../base/errors.js';
import { knob } from '../base/knob.js';
import { DATABASE, layoutOf } from '../base/layout.js';
import { restoreSnapshot } from '../recovery/restore/restore-snapshot.js';
import { SECTOR_BYTES, SnapshotFile } from '../recovery/restore/snapshot-file.js';
import { BootstrapError, RestoreError } from '../server/errors.js';
import type { OwnBackup, Restorer, SavedCluster, ServerOptions } from '../server/options.js';
import { Bucket } from '../storage/backend/index.js';
import { BoltCorruptError } from '../storage/bolt/index.js';
import { type Disk, hasCode } from '../storage/disk.js';
import { makeDurableDirectory } from '../storage/make-directory.js';
import {
  InitialRestore,
  type InitialRestoreDependencies,
  type InitialRestoreOptions,
} from './initial-restore.js';

/** If the file is gone or unreadable, only this suffix distinguishes a snapshot from a backup. */
const SNAPSHOT_SUFFIX = /\.db(?:\.gz)?$/;
const READ_BYTES = knob('initial-snapshot.READ_BYTES', 1 << 20, [5000]);

type Options = InitialRestoreOptions & Pick<ServerOptions, 'dataDir' | 'backupUrl'>;

export interface InitialSnapshotDependencies extends InitialRestoreDependencies {
  /** The URL as a file: its path, or an object. */
  readonly file: SourceFile;
}

/**
 * Handles an `--initial-restore-url` that names a snapshot file, and otherwise treats it as a
 * backup. Only an initial member without data reads it, so the file may be deleted later. The
 * origin is the SHA-256 of the unpacked file.
 */
export class InitialSnapshot extends InitialRestore implements Restorer {
  readonly #options: Options;
  readonly #dependencies: InitialSnapshotDependencies;
  #isFile: boolean | undefined;

  constructor(options: Options, dependencies: InitialSnapshotDependencies) {
    super(options, dependencies);
    this.#options = options;
    this.#dependencies = dependencies;
  }

  override async allowsEmpty(): Promise<boolean> {
    return !(await this.#findFile()) && (await super.allowsEmpty());
  }

  /** The snapshot lists the members of the cluster that it was taken from, which is not this one. */
  override async savedCluster(scratchDirectory: string): Promise<SavedCluster | undefined> {
    return (await this.#findFile()) ? undefined : await super.savedCluster(scratchDirectory);
  }

  override async covers(own: OwnBackup): Promise<boolean> {
    return !(await this.#findFile()) && (await super.covers(own));
  }

  async snapshotUrl(): Promise<string | undefined> {
    return (await this.#findFile()) ? this.#dependencies.storage.url : undefined;
  }

  async snapshotArguments(): Promise<string[] | undefined> {
    const { file, disk } = this.#dependencies;
    // Printing advice must not wait for the network, so guess from the name.
    if (typeof file !== 'string')
      return (this.#isFile ?? this.#isNamedAsFile) ? ['DOWNLOADED_FILE'] : undefined;
    if (!(await this.#findFile())) return undefined;
    if (disk.pipes?.isPipe(file)) return ['SNAPSHOT_FILE'];
    const sizeBytes = await disk.fileSizeBytes(file).catch(() => 1);
    return sizeBytes % SECTOR_BYTES === 0 ? [file, '--skip-hash-check'] : [file];
  }

  override async restore(dataDir: string, origin: string | undefined): Promise<string> {
    if (!(await this.#findFile())) return await super.restore(dataDir, origin);
    const { scratchDirectory } = layoutOf(this.#options.dataDir);
    try {
      return await this.#restoreFile(await this.#fetch(scratchDirectory), dataDir, origin);
    } catch (error) {
      throw this.#explain(error);
    } finally {
      await this.#dependencies.disk.removeTree(scratchDirectory);
    }
  }

  get #isNamedAsFile(): boolean {
    const { file, storage } = this.#dependencies;
    const name = typeof file === 'string' ? file : file.name;
    return SNAPSHOT_SUFFIX.test(name) && storage.url !== this.#options.backupUrl;
  }

  #explain(cause: unknown): BootstrapError {
    const { url } = this.#dependencies.storage;
    const kind = cause instanceof BoltCorruptError ? ' is not a whole snapshot, plain or gzip' : '';
    const text = `--initial-restore-url: ${url}${kind}: ${errorText(cause)}`;
    return new BootstrapError(text, { cause });
  }

  async #findFile(): Promise<boolean> {
    this.#isFile ??= await this.#look();
    return this.#isFile;
  }

  async #look(): Promise<boolean> {
    const { file, disk, storage, hiddenStorage, clock } = this.#dependencies;
    if (typeof file !== 'string') {
      const question = {
        parts: [storage, hiddenStorage],
        clock,
        isNamed: this.#isNamedAsFile,
        isOptional: this.#options.isOptional,
      };
      return await isSingleObject(file, question).catch((error: unknown) => {
        throw this.#explain(error);
      });
    }
    return await disk.readDirectory(file).then(
      () => false,
      (error) => hasCode(error, 'ENOTDIR') || this.#isNamedAsFile,
    );
  }

  /** Returns the path at which the file can be read. */
  async #fetch(scratchDirectory: string): Promise<string> {
    const { file, disk } = this.#dependencies;
    const plain = await plainPathOf(file, disk);
    if (plain !== undefined) return plain;
    await makeDurableDirectory(scratchDirectory, disk);
    const path = join(scratchDirectory, DATABASE);
    await copyPlain(file, path, disk);
    return path;
  }

  async #restoreFile(path: string, dataDir: string, origin: string | undefined): Promise<string> {
    const { disk, logger, storage } = this.#dependencies;
    const { hasDigest } = await checkSnapshot(path, disk);
    const own = await originOf(path, disk);
    if (origin !== undefined && own !== origin) {
      throw new RestoreError(
        `it is ${own}, but another member has restored ${origin}: give all initial members the same file, and restart them`,
      );
    }
    const source = { snapshotPath: path, skipHashCheck: !hasDigest, revisionBump: REVISION_STEP };
    await restoreSnapshot({ ...this.#options, ...source, dataDir, walDir: '' }, this.#dependencies);
    if ((await originOf(path, disk)) !== own)
      throw new RestoreError('it has changed while it was read');
    if (this.#options.unixMs !== undefined || this.#options.cluster !== '') {
      logger.warn(
        'a snapshot has only one state, so --initial-restore-at and --initial-restore-cluster are ignored',
      );
    }
    if (!hasDigest) {
      logger.warn(
        'the snapshot has no checksum. A copy of member/snap/db is whole only if etcd was stopped in order',
        { url: storage.url },
      );
    }
    return own;
  }
}

/** The checks that a file without a digest needs besides those of its pages. */
async function checkSnapshot(path: string, disk: Disk): Promise<Pick<SnapshotFile, 'hasDigest'>> {
  const file = await SnapshotFile.open(path, disk);
  const buckets = await file.buckets().finally(() => file.close());
  if (!buckets.some(({ name }) => name === Bucket.key))
    throw new RestoreError('it is the database of another program');
  if (file.hasDigest) return file;
  if ((await disk.fileSizeBytes(path)) % SECTOR_BYTES !== 0)
    throw new RestoreError('it is cut off, or has bytes after its end: copy it again');
  if (await disk.isLocked(path))
    throw new RestoreError('a running etcd uses it: take a file from "etcdctl snapshot save"');
  return file;
}

async function originOf(path: string, disk: Disk): Promise<string> {
  const hash = createHash('sha256');
  const block = Buffer.allocUnsafe(READ_BYTES.value);
  await using file = await disk.open(path, 'read');
  for (let position = 0, count = 1; count > 0; position += count) {
    count = await file.read(block, 0, READ_BYTES.value, position);
    hash.update(block.subarray(0, count));
  }
  return JSON.stringify({ sha256: hash.digest('hex') });
}
