import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import type { Disk } from '../disk.js';
import type { CheckedDatabase } from './checked-database.js';
import { assertNoDamageNoted } from './damage-note.js';
import { type DatabaseOptions, hasDatabases, METADATA_TABLE_BYTES } from './database.js';
import { openInFormat } from './format.js';
import { openLevelDatabase } from './level-start.js';
import { SizeEstimate } from './size.js';
import type { CommitLimits } from './split-database.js';
import { Views } from './views.js';
import { WriteQueue, type WriteQueueDependencies } from './write-queue.js';

export interface BackendOptions {
  /** The directory of LevelDB; created if missing. */
  readonly path: string;
  /** Maximum time that a record waits in the buffer (default 100). */
  readonly batchIntervalMs?: number;
  /** Records that trigger a flush; at most 2,000 (`DUE_RECORDS`). Twice as many trigger a commit. */
  readonly batchLimit?: number;
  /** The size of LevelDB's block cache (default 32 MiB, less in a small container). */
  readonly cacheSizeBytes?: number;
  /**
   * `Backend.isFull` is true while at least this many bytes are not flushed (default 64 MiB, less in a small
   * container).
   */
  readonly maxUnflushedBytes?: number;
}

const DEFAULT_BATCH_INTERVAL_MS = 100;
const DEFAULT_BATCH_LIMIT = 10_000;
const DEFAULT_CACHE_BYTES = knob(
  'open-store.DEFAULT_CACHE_BYTES',
  memoryLimitBytes(32 << 20, 1 / 32),
  [4096],
);
const DEFAULT_MAX_UNFLUSHED_BYTES = knob(
  'open-store.DEFAULT_MAX_UNFLUSHED_BYTES',
  memoryLimitBytes(64 << 20, 1 / 16),
  [200, 1000, 4000],
);
/** The list of deleted records is shortened when it has this size. */
export const DEFAULT_LIST_LIMIT_BYTES = knob(
  'open-store.DEFAULT_LIST_LIMIT_BYTES',
  memoryLimitBytes(32 << 20, 1 / 64),
  [100, 2000],
);
const COMMIT_BYTES = knob('open-store.COMMIT_BYTES', 64 << 20, [2000]);
/** How often to look at the size of the manifests, while the store is in use. */
const MANIFEST_CHECK_INTERVAL_MS = 1000;
/**
 * Each memtable becomes a table that is never merged, so a larger one saves no work, only files. At most two are in
 * memory, and in the logs that the next start reads.
 */
export const MEMTABLE_BYTES = knob('open-store.MEMTABLE_BYTES', 4 << 20, [64 << 10]);
export const METADATA_MEMORY_BYTES = knob('open-store.METADATA_MEMORY_BYTES', 1 << 20, [64 << 10]);

/** By default 5 s, 20,000 records or 64 MiB. */
export function commitLimitsOf({
  batchIntervalMs = DEFAULT_BATCH_INTERVAL_MS,
  batchLimit = DEFAULT_BATCH_LIMIT,
}: BackendOptions): CommitLimits {
  return {
    intervalMs: 50 * Math.min(batchIntervalMs, DEFAULT_BATCH_INTERVAL_MS),
    records: 2 * batchLimit,
    sizeBytes: COMMIT_BYTES.value,
  };
}

/** @throws OldStoreError, BackendLockedError, BackendFormatError, BackendCorruptError */
export async function openDatabase(
  options: BackendOptions,
  dependencies: { readonly disk: Disk; readonly logger: Logger; readonly clock: Clock },
): Promise<CheckedDatabase> {
  const { path, cacheSizeBytes = DEFAULT_CACHE_BYTES.value } = options;
  const { disk } = dependencies;
  await assertNoDamageNoted(disk, path);
  const open = hasDatabases(disk) ? disk.openDatabase : openLevelDatabase;
  const optionsOf = (directory: string): DatabaseOptions =>
    directory === path
      ? { path, cacheSizeBytes, memtableBytes: MEMTABLE_BYTES.value }
      : {
          path: directory,
          cacheSizeBytes: METADATA_MEMORY_BYTES.value,
          memtableBytes: METADATA_MEMORY_BYTES.value,
          tableBytes: METADATA_TABLE_BYTES,
        };
  return await openInFormat(path, {
    ...dependencies,
    limits: commitLimitsOf(options),
    open: (directory) => open(optionsOf(directory), dependencies),
  });
}

export interface OpenStoreDependencies extends Omit<WriteQueueDependencies, 'onFlushed'> {
  readonly database: CheckedDatabase;
  readonly logger: Logger;
}

/** One open database with all that belongs to it. A snapshot replaces the whole of it. */
export class OpenStore {
  readonly database: CheckedDatabase;
  readonly size: SizeEstimate;
  readonly queue: WriteQueue;
  readonly views: Views;
  /** Whether nothing was written since LevelDB was opened. All records are in its tables then. */
  isUntouched = true;
  readonly #dependencies: OpenStoreDependencies;
  #isCounted = false;
  /** When to look at the manifests next; never while a look is under way. */
  #checkManifestsAtMs = 0;

  constructor(options: BackendOptions, dependencies: OpenStoreDependencies) {
    const { database, clock } = dependencies;
    this.#dependencies = dependencies;
    this.database = database;
    this.size = new SizeEstimate(database.inner, clock);
    this.queue = new WriteQueue(
      {
        batchIntervalMs: options.batchIntervalMs ?? DEFAULT_BATCH_INTERVAL_MS,
        batchLimit: options.batchLimit ?? DEFAULT_BATCH_LIMIT,
        maxUnflushedBytes: options.maxUnflushedBytes ?? DEFAULT_MAX_UNFLUSHED_BYTES.value,
      },
      {
        ...dependencies,
        onFlushed: () => {
          this.refreshSizeIfStale();
          this.reopenIfDue();
        },
      },
    );
    this.views = new Views({ database, queue: this.queue, clock });
  }

  refreshSizeIfStale(): void {
    this.size.refreshIfStale(this.queue.unflushedBytes);
  }

  /** Call it when LevelDB may have written tables. It bounds the manifests and the `LOG` files. */
  reopenIfDue(): void {
    const { clock, logger } = this.#dependencies;
    if (clock.nowMs() < this.#checkManifestsAtMs) return;
    this.#checkManifestsAtMs = Number.POSITIVE_INFINITY;
    void this.#reopenParts()
      .catch((error: unknown) => {
        if (this.queue.isStopped) return;
        logger.warn("backend: failed to shorten LevelDB's manifest", { error: errorText(error) });
      })
      .finally(() => {
        this.#checkManifestsAtMs = clock.nowMs() + MANIFEST_CHECK_INTERVAL_MS;
      });
  }

  /** One at a time, so that the lock of the other keeps all processes out. Writes wait in the queue meanwhile. */
  async #reopenParts(): Promise<void> {
    const { inner } = this.database;
    for (const part of [inner.metadata, inner.revisions]) {
      if (!(await part.needsReopening())) continue;
      await this.views.holdBack(async () => {
        const resume = await this.queue.flushAndPause();
        await inner.reopen(part).finally(resume);
      });
    }
  }

  /** Counts the records of the key bucket, unless that has passed before. */
  async checkComplete(): Promise<void> {
    if (this.#isCounted) return;
    await this.views.checkComplete();
    this.#isCounted = true;
  }
}
