import { createHash } from 'node:crypto';
import { errorText } from '../base/errors.js';
import { knob } from '../base/knob.js';
import type { Logger } from '../base/logger.js';
import { type BackOff, backOffMs, type Scope } from '../base/scope.js';
import { expiredFiles, expiredPlainFiles, type RetentionOptions } from './expired.js';
import { namedFile } from './file-names.js';
import type { KnownFiles } from './known-files.js';
import type { OwnLineage } from './own-lineage.js';
import { OTHERS_SAVE_MS, type SegmentWriter } from './segment-writer.js';
import type { BackupSource, StoreImage } from './source.js';
import type { BackupStorage } from './storage/storage.js';

/**
 * The size of the SHA-256 digest behind the database, as in the files of `etcdctl snapshot save`.
 */
export const DIGEST_BYTES = 32;
const WRITE_BYTES = knob('full-backup-writer.WRITE_BYTES', 1 << 18, [1]);
/**
 * Speed limit for writing a full backup, so that disk, network and processor stay free for clients. 30 GB
 * take eight minutes.
 */
const MAX_BYTES_PER_MS = 64_000;
/**
 * A new full backup is saved when the segments are larger than the last one, but not before they reach
 * this size.
 */
const MIN_SEGMENT_BYTES = knob('full-backup-writer.MIN_SEGMENT_BYTES', 64 << 20, [10_000]);
const RETRY: BackOff = { firstMs: 2000, longestMs: 30_000 };
/**
 * A storage that damages every full backup gets the next one after a pause, which doubles up to an hour.
 */
const REPAIR: BackOff = { firstMs: 10_000, longestMs: 3_600_000 };
/**
 * If the storage accepts no data for this long, the full backup is abandoned: while it is open, the
 * store frees no space. On a slow link, a part of 16 MiB takes minutes. This is also the interval
 * of the check.
 */
export const STALL_MS = 600_000;
/** Interval at which a full backup checks whether the segments before it are saved. */
const POLL_INTERVAL_MS = 50;

export interface FullBackupWriterDependencies {
  readonly storage: BackupStorage;
  readonly source: Pick<BackupSource, 'cluster' | 'openImage'>;
  readonly known: KnownFiles;
  readonly ownLineage: Pick<OwnLineage, 'writeAgain'>;
  readonly segments: Pick<SegmentWriter, 'savedIndex'>;
  /** Its close cancels the current write. */
  readonly clock: Scope;
  readonly logger: Logger;
}

/** Saves the whole store regularly, and then removes files that are no longer needed. */
export class FullBackupWriter {
  readonly #options: RetentionOptions;
  readonly #dependencies: FullBackupWriterDependencies;
  #saving: Promise<void> | undefined;
  #image: StoreImage | undefined;
  /** When the storage last accepted data of the full backup. */
  #takenMs = 0;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #failuresInRow = 0;
  /**
   * True at the start, because an earlier process may have been interrupted while deleting files.
   */
  #mustRemove = true;
  /**
   * When a full backup was last saved because of damage, and how often that has happened in a row.
   */
  #repair = { savedMs: Number.NEGATIVE_INFINITY, count: 0 };
  /** When a full backup last began to wait for the segments before it. */
  waitedAtMs: number | undefined;
  failure: string | undefined;
  failures = 0;
  writtenBytes = 0;

  constructor(options: RetentionOptions, dependencies: FullBackupWriterDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /**
   * Starts saving a full backup if the last one is too old or the log has grown too much, or deletes
   * expired files.
   */
  saveIfDue(): void {
    const { clock, logger, storage } = this.#dependencies;
    if (this.#saving !== undefined || clock.isClosed) return;
    if (clock.nowMs() < this.#notBeforeMs) return;
    const isDue = this.#isDue();
    if (!isDue && !this.#mustRemove) return;
    this.#saving = (isDue ? this.#save() : this.#removeOld())
      .then(() => {
        this.failure = undefined;
        this.#failuresInRow = 0;
      })
      .catch((error: unknown) => {
        if (clock.isClosed) return;
        this.failures++;
        this.failure = errorText(error);
        this.#notBeforeMs = clock.nowMs() + backOffMs(RETRY, ++this.#failuresInRow);
        const fields = { url: storage.url, error: this.failure };
        const what = isDue ? 'save the whole store' : 'remove its old parts';
        logger.warn(`the backup could not ${what}`, fields);
      })
      .finally(() => {
        this.#saving = undefined;
      });
  }

  /** Resolves when the current write has ended. */
  async whenIdle(): Promise<void> {
    await this.#saving;
  }

  /** Closes the full backup that is being written. */
  async closeImage(): Promise<void> {
    await this.#image?.close();
  }

  #isDue(): boolean {
    const { clock, known } = this.#dependencies;
    const { full, lacksFullBackup, damage, segmentBytes, lastSegment } = known;
    if (known.isShared) return false;
    if (full === undefined || lacksFullBackup) return true;
    if (damage !== undefined)
      return clock.nowMs() >= this.#repair.savedMs + backOffMs(REPAIR, this.#repair.count);
    // Nothing was written since then: another full backup would be the same.
    if (lastSegment === undefined || lastSegment.index <= full.index) return false;
    // If the full backup is from the future, the clock was wrong when it was saved.
    const isOld = Math.abs(clock.unixMs() - full.unixMs) >= this.#options.baseIntervalMs;
    return isOld || segmentBytes > Math.max(full.sizeBytes, MIN_SEGMENT_BYTES.value);
  }

  async #save(): Promise<void> {
    const { storage, source, known, clock, logger } = this.#dependencies;
    const { timeline } = known;
    const startMs = clock.nowMs();
    if (known.damage !== undefined) await this.#dependencies.ownLineage.writeAgain();
    const image = await source.openImage();
    this.#image = image;
    this.#takenMs = clock.nowMs();
    const cancelWatch = clock.setInterval(() => this.#giveUpIfStalled(image), STALL_MS);
    try {
      clock.signal.throwIfAborted();
      const { index, revision } = image;
      await this.#awaitSegments(index);
      // The listing before those segments may have shown that this member must not write here.
      if (known.timeline !== timeline || known.isShared || known.lacksKey) return;
      // Of two full backups at one index, restores use the later. So this one must sort after a
      // damaged one, even if that was saved with a wrong clock.
      const unixMs = Math.max(
        image.unixMs,
        known.full?.index === index ? known.full.unixMs + 1 : 0,
      );
      const file = namedFile({
        kind: 'full',
        cluster: source.cluster,
        timeline,
        directory: index,
        first: index,
        index,
        revision,
        unixMs,
        sizeBytes: image.sizeBytes + DIGEST_BYTES,
      });
      await storage.write(file.name, this.#fileOf(image), file.sizeBytes);
      this.writtenBytes += file.sizeBytes;
      if (known.damage !== undefined) this.#noteRepair();
      // From now on, segments are written to its directory.
      if (known.timeline === timeline) known.add(file);
      const took = `${((clock.nowMs() - startMs) / 1000).toFixed(1)}s`;
      const fields = { name: file.name, revision, bytes: file.sizeBytes, took };
      logger.info('the backup has a new full backup', fields);
    } finally {
      cancelWatch();
      this.#image = undefined;
      await image.close();
    }
    this.#mustRemove = true;
  }

  /**
   * Only segments can be compared with a log. If a timeline ended with a full backup, nobody could
   * continue it after this member's death. But segments that are far behind must not hold it up.
   */
  async #awaitSegments(index: number): Promise<void> {
    const { segments, clock } = this.#dependencies;
    if (segments.savedIndex >= index) return;
    const startMs = clock.nowMs();
    this.waitedAtMs = startMs;
    while (segments.savedIndex < index && clock.nowMs() - startMs < OTHERS_SAVE_MS)
      await clock.sleep(POLL_INTERVAL_MS);
  }

  #noteRepair(): void {
    const savedMs = this.#dependencies.clock.nowMs();
    const isAgain = savedMs - this.#repair.savedMs < 2 * REPAIR.longestMs;
    this.#repair = { savedMs, count: isAgain ? this.#repair.count + 1 : 1 };
  }

  #giveUpIfStalled(image: StoreImage): void {
    const { clock, logger, storage } = this.#dependencies;
    if (this.#image !== image || clock.nowMs() - this.#takenMs < STALL_MS) return;
    this.#image = undefined;
    logger.warn('a full backup is abandoned: the storage accepts no more data', {
      url: storage.url,
    });
    void image.close();
  }

  /** The database and its digest, at limited speed. */
  async *#fileOf(image: StoreImage): AsyncGenerator<Buffer> {
    const { clock } = this.#dependencies;
    const digest = createHash('sha256');
    const startMs = clock.nowMs();
    let blocks: Buffer[] = [];
    let waitingBytes = 0;
    let writtenBytes = 0;
    const mustGoOn = (): void => {
      clock.signal.throwIfAborted();
      if (this.#image !== image) throw new Error('the storage took nothing for too long');
      this.#takenMs = clock.nowMs();
    };
    for await (const block of image.blocks()) {
      digest.update(block);
      // The next block may overwrite this one.
      blocks.push(Buffer.from(block));
      waitingBytes += block.length;
      if (waitingBytes < WRITE_BYTES.value) continue;
      yield Buffer.concat(blocks, waitingBytes);
      writtenBytes += waitingBytes;
      blocks = [];
      waitingBytes = 0;
      const earlyMs = writtenBytes / MAX_BYTES_PER_MS - (clock.nowMs() - startMs);
      if (earlyMs > 0) await clock.sleep(earlyMs);
      mustGoOn();
    }
    mustGoOn();
    yield Buffer.concat([...blocks, digest.digest()]);
  }

  /**
   * Removes files that are no longer needed, until a new full backup is due: removing millions can take
   * hours.
   */
  async #removeOld(): Promise<void> {
    const { storage, source, known, clock, logger } = this.#dependencies;
    let files = 0;
    if (this.#options.retentionMs > 0) {
      for await (const names of expiredFiles(storage, source.cluster, clock, this.#options)) {
        clock.signal.throwIfAborted();
        await storage.remove(names);
        files += names.length;
        // The rest is removed after that full backup.
        if (this.#isDue()) break;
      }
    }
    const newest = { cluster: source.cluster, timeline: known.timeline };
    for await (const names of files > 0 ? expiredPlainFiles(storage, newest, clock) : []) {
      clock.signal.throwIfAborted();
      await storage.plain?.remove(names);
      files += names.length;
    }
    if (files > 0) logger.info('removed old parts of the backup', { files });
    this.#mustRemove = false;
  }
}
