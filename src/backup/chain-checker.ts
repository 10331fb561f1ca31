import { errorText } from '../base/errors.js';
import { type BackOff, backOffMs, type Scope } from '../base/scope.js';
import { listBackupFiles, segmentsAfter } from './catalog.js';
import { DamageError } from './errors.js';
import type { BackupFile } from './file-names.js';
import { readFullBackup } from './full-backup-file.js';
import { writeHash } from './hash-record.js';
import type { Damage } from './known-files.js';
import { readSegment } from './segment.js';
import { SegmentList } from './segment-list.js';
import type { SegmentWriterDependencies } from './segment-writer.js';

/**
 * Pause between two listings. It grows with the number of files: a busy day's 43,000 segments need
 * 43 calls to S3, and add 86 s.
 */
const LIST_REST_MS = 10_000;
const LIST_REST_MS_PER_FILE = 2;
const MAX_LIST_RETRY_MS = 4000;
/** The pace of reading back: an eighth of that of writing a full backup, and 20 files a second. */
const READ_BYTES_PER_MS = 8000;
const READ_MS_PER_FILE = 50;
/**
 * Pause between two readings. Buckets charge for bytes and for requests, so the average is limited
 * to 50 kB or one file a second.
 */
const READ_REST_MS = 15_000;
const READ_REST_BYTES_PER_MS = 50;
const READ_REST_MS_PER_FILE = 1000;
const MAX_READ_REST_MS = 86_400_000;
/** Each attempt reads the full backup from its start. */
const MAX_READ_RETRY_MS = 600_000;

/** The files that a restore of the newest state reads, as they were listed. */
interface ListedChain {
  readonly full: BackupFile;
  readonly segments: SegmentList;
  /** The last file that follows the full backup without a gap. */
  readonly end: BackupFile;
  readonly fileCount: number;
}

/**
 * Checks again and again that the newest state could be restored. A write that has succeeded proves
 * little: disks are replaced, lifecycle rules delete, bits flip.
 *
 * - Every member **lists** the chain from the newest full backup to the newest segment that it knows.
 * - One member also **reads** it **back**, and records a hash of its store for rehearsals.
 *
 * What is missing or damaged becomes `KnownFiles.damage`, which makes a new full backup due.
 */
export class ChainChecker {
  readonly #dependencies: SegmentWriterDependencies;
  readonly #listing: PeriodicJob;
  readonly #reading: PeriodicJob;
  /** No file of the chain had a name up to this one, so listings begin after it. */
  #startAfter = '';
  /** The chain from the last listing in which no file was missing. */
  #chain: ListedChain | undefined;
  /** The full backups with which each job last began, and the last hash. A new full backup is checked at once. */
  readonly #done = { listed: '', read: '', hashed: '' };
  /** The newest moment for which all files were found, and none damaged. */
  restorableUnixMs: number | undefined;
  damageCount = 0;

  constructor(dependencies: SegmentWriterDependencies) {
    this.#dependencies = dependencies;
    this.#listing = new PeriodicJob(MAX_LIST_RETRY_MS, dependencies.clock);
    this.#reading = new PeriodicJob(MAX_READ_RETRY_MS, dependencies.clock);
  }

  get failure(): string | undefined {
    return this.#listing.failure ?? this.#reading.failure;
  }

  get failures(): number {
    return this.#listing.failures + this.#reading.failures;
  }

  /** Starts the checks that are due. Call it only while the newest timeline is this member's. */
  checkIfDue(readsBack: boolean): void {
    const { full, last, lacksFullBackup, damage } = this.#dependencies.known;
    if (full === undefined || last === undefined || lacksFullBackup) return;
    this.#listing.startIfDue(
      () => this.#checkPresence(full, last),
      this.#done.listed !== full.name,
    );
    const chain = this.#chain;
    // An error of a member that no longer reads back would never be cleared.
    if (!readsBack) this.#reading.failure = undefined;
    if (!readsBack || chain?.full !== full || damage !== undefined) return;
    if (this.#listing.failure !== undefined) return;
    this.#reading.startIfDue(() => this.#readBack(chain), this.#done.read !== full.name);
  }

  /** Both files were stored before the listing begins, so it must show them. */
  async #checkPresence(full: BackupFile, last: BackupFile): Promise<number> {
    const { source, known, recorder, clock, logger, storage } = this.#dependencies;
    this.#done.listed = full.name;
    const isAllSaved = recorder.isCaughtUp && last.index >= source.position.index;
    const startUnixMs = clock.unixMs();
    let chain = await this.#list(full, this.#startAfter);
    // A member that was behind may have written into an earlier directory.
    if ((chain?.end.index ?? -1) < last.index) chain = await this.#list(full, '');
    if (known.full !== full) return 0;
    if (chain === undefined) {
      this.#report({ kind: 'missing', text: `${full.name} is missing`, index: full.index });
    } else if (chain.end.index < last.index) {
      const text = `the segment after ${chain.end.name} is missing`;
      this.#report({ kind: 'missing', text, index: last.index });
    } else {
      this.#chain = chain;
      if (known.damage?.kind === 'missing') {
        known.damage = undefined;
        logger.info('the missing files of the backup are back', { url: storage.url });
      }
      if (!known.needsFullBackup)
        this.restorableUnixMs = isAllSaved ? startUnixMs : chain.end.unixMs;
    }
    return LIST_REST_MS + (chain?.fileCount ?? 0) * LIST_REST_MS_PER_FILE;
  }

  /** Undefined if the full backup is not there. */
  async #list(full: BackupFile, after: string): Promise<ListedChain | undefined> {
    const { storage, clock } = this.#dependencies;
    const segments = new SegmentList(full);
    let hasFullBackup = false;
    let fileCount = 0;
    const directory = `${full.cluster}/${full.timeline}`;
    this.#startAfter = after;
    for await (const file of listBackupFiles(storage, clock, directory, after)) {
      clock.signal.throwIfAborted();
      if (file.name === full.name) hasFullBackup = true;
      else if (file.kind === 'segment' && file.index > full.index) segments.add(file);
      else {
        if (fileCount === 0) this.#startAfter = file.name;
        continue;
      }
      fileCount++;
    }
    let end = full;
    for (const segment of segmentsAfter({ segments }, full)) end = segment;
    return hasFullBackup ? { full, segments, end, fileCount } : undefined;
  }

  async #readBack(chain: ListedChain): Promise<number> {
    const { storage, known, clock } = this.#dependencies;
    const { full } = chain;
    this.#done.read = full.name;
    await this.#recordHash(full);
    let file = full;
    let readBytes = full.sizeBytes;
    try {
      for await (const block of readFullBackup(storage, full)) {
        await clock.sleep(block.length / READ_BYTES_PER_MS);
        if (known.full !== full) return 0;
      }
      for (file of segmentsAfter(chain, full)) {
        await readSegment(storage, file);
        readBytes += file.sizeBytes;
        await clock.sleep(Math.max(READ_MS_PER_FILE, file.sizeBytes / READ_BYTES_PER_MS));
        if (known.full !== full) return 0;
      }
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      // Unlike a missing file, an unreadable one must not count as fixed when the next listing
      // shows it.
      const damage: Damage = { kind: 'unreadable', text: error.message, index: file.index };
      if (known.full === full) this.#report(damage);
      return 0;
    }
    const restMs = readBytes / READ_REST_BYTES_PER_MS + chain.fileCount * READ_REST_MS_PER_FILE;
    return Math.min(READ_REST_MS + restMs, MAX_READ_REST_MS);
  }

  async #recordHash(full: BackupFile): Promise<void> {
    const { storage, source, clock, logger } = this.#dependencies;
    const { index, revision } = source.position;
    const state = `${full.name} ${revision}`;
    if (index < full.index || state === this.#done.hashed) return;
    try {
      const hash = await source.hash();
      clock.signal.throwIfAborted();
      await writeHash(storage, full, { ...hash, index: source.position.index });
      this.#done.hashed = state;
    } catch (error) {
      clock.signal.throwIfAborted();
      // Restores do not need it.
      logger.warn('the backup could not record a hash of the store', { error: errorText(error) });
    }
  }

  #report(damage: Damage): void {
    const { known, logger, storage } = this.#dependencies;
    this.restorableUnixMs = undefined;
    if (known.damage !== undefined) return;
    known.damage = damage;
    this.damageCount++;
    const fields = { url: storage.url, error: damage.text };
    logger.error('the backup cannot be restored until a new full backup is saved', fields);
  }
}

/** The pause after a failure doubles with each further one. */
const FIRST_RETRY_MS = 2000;

/** Work that runs again and again beside the backup's loop, one run at a time. */
class PeriodicJob {
  readonly #scope: Scope;
  readonly #backOff: BackOff;
  #failuresInRow = 0;
  #isRunning = false;
  #dueMs = Number.NEGATIVE_INFINITY;
  /** The error of the last run; undefined if it succeeded. */
  failure: string | undefined;
  failures = 0;

  constructor(maxRetryMs: number, scope: Scope) {
    this.#backOff = { firstMs: FIRST_RETRY_MS, longestMs: maxRetryMs };
    this.#scope = scope;
  }

  /**
   * `work` returns how long to pause after it. `isUrgent` skips that pause, but not the pause after
   * a failure.
   */
  startIfDue(work: () => Promise<number>, isUrgent: boolean): void {
    const mayStartEarly = isUrgent && this.failure === undefined;
    const isDue = mayStartEarly || this.#scope.nowMs() >= this.#dueMs;
    if (isDue && !this.#isRunning && !this.#scope.isClosed) void this.#run(work);
  }

  async #run(work: () => Promise<number>): Promise<void> {
    this.#isRunning = true;
    let restMs: number;
    try {
      restMs = await work();
      this.failure = undefined;
      this.#failuresInRow = 0;
    } catch (error) {
      this.failure = errorText(error);
      this.failures++;
      restMs = backOffMs(this.#backOff, ++this.#failuresInRow);
    }
    this.#dueMs = this.#scope.nowMs() + restMs;
    this.#isRunning = false;
  }
}
