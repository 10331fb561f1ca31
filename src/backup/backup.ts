import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { LogFields, Logger } from '../base/logger.js';
import { Scope } from '../base/scope.js';
import { ChainChecker } from './chain-checker.js';
import { FullBackupWriter } from './full-backup-writer.js';
import { KnownFiles } from './known-files.js';
import { OwnLineage } from './own-lineage.js';
import { Recorder } from './recorder.js';
import { SegmentWriter } from './segment-writer.js';
import { LIST_INTERVAL_MS, SingleWriter } from './single-writer.js';
import type { BackupSource } from './source.js';
import type { BackupStorage } from './storage/storage.js';
import { TimelineFinder } from './timeline-finder.js';

/**
 * Interval at which the store's position is recorded. This is the precision of a restore to a time.
 */
export const MARK_INTERVAL_MS = 100;
/** Interval of checks whether there is something to write. */
const POLL_INTERVAL_MS = 250;
/** A segment is written when its first entry has this age … */
const SEGMENT_AGE_MS = 2000;
/** … and if it is missing, the next member writes it this much later. */
const RANK_DELAY_MS = 1000;
/** A member whose clock is behind the last saved time waits this much longer, for another one. */
const CLOCK_BEHIND_DELAY_MS = 10_000;
/** The first member may take this long for a missing full backup, before another one steps in. */
const FULL_BACKUP_DELAY_MS = 30_000;
/** If a full backup is missing, each member waits this long for the previous one to save it. */
const FULL_BACKUP_RANK_DELAY_MS = 900_000;
/** Pause between attempts while the storage is unavailable. */
const RETRY_MS = 2000;
const WARN_INTERVAL_MS = 60_000;
/** Unsaved entries are kept in memory for at most this long; later they are read from disk. */
export const RETENTION_MS = 10_000;
/** If the backup is this far behind, a warning is logged. */
const LATE_MS = 60_000;
/** Maximum time that a stop waits until the last writes are saved. */
const STOP_MS = 3000;

export interface BackupOptions {
  /** Interval at which a new full backup is saved. */
  readonly baseIntervalMs: number;
  /** Older moments can no longer be restored, because their files are deleted; 0 keeps all. */
  readonly retentionMs: number;
}

export interface BackupDependencies {
  readonly storage: BackupStorage;
  readonly source: BackupSource;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The parts of a backup that do the work. */
interface Jobs {
  readonly recorder: Recorder;
  readonly ownLineage: OwnLineage;
  readonly writer: SingleWriter;
  readonly finder: TimelineFinder;
  readonly segments: SegmentWriter;
  readonly fullBackups: FullBackupWriter;
  readonly checker: ChainChecker;
}

/**
 * Continuously backs up a cluster (`--backup-url`): regularly the whole store (a full backup), and all
 * entries of the Raft log in between (segments), so that every moment can be restored. This class
 * decides when each job runs, and sums up their health.
 *
 * All members run this without coordination. Entries are the same on all members, so saving one
 * twice does no harm. The first follower writes entries that are two seconds old. The others list
 * the storage when these should have been written, and write what is missing. The first one lists,
 * too: entries that it saved again after a pause would get wrong times.
 *
 * No request waits for the backup. While the storage is unavailable, entries stay in the log and
 * are saved later. If the log was truncated in the meantime, the backup continues with a new full backup,
 * and the moments in between cannot be restored.
 */
export class Backup {
  readonly #dependencies: BackupDependencies;
  readonly #scope: Scope;
  readonly #known: KnownFiles;
  readonly #jobs: Jobs;
  /** Since when the newest entries have had no full backup, so that they cannot be restored. */
  #noFullBackupSinceMs: number | undefined;
  #failure: string | undefined;
  #failures = 0;
  #quietUntilMs = Number.NEGATIVE_INFINITY;
  #running: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(options: BackupOptions, dependencies: BackupDependencies) {
    this.#dependencies = dependencies;
    this.#scope = new Scope(dependencies.clock);
    this.#known = new KnownFiles({ ...dependencies, cluster: dependencies.source.cluster });
    const recorder = new Recorder(dependencies);
    const ownLineage = new OwnLineage({ ...dependencies, known: this.#known });
    const shared = {
      ...dependencies,
      known: this.#known,
      recorder,
      ownLineage,
      clock: this.#scope,
    };
    const segments = new SegmentWriter(shared);
    const writer = new SingleWriter(shared);
    this.#jobs = {
      recorder,
      ownLineage,
      segments,
      writer,
      finder: new TimelineFinder({ ...shared, segments, writer }),
      fullBackups: new FullBackupWriter(options, { ...shared, segments }),
      checker: new ChainChecker(shared),
    };
  }

  start(): void {
    this.#jobs.recorder.start();
    this.#scope.setInterval(() => this.#mark(), MARK_INTERVAL_MS);
    this.#running = this.#run();
  }

  /** Saves what is left, if that can be done soon. The member must not be stopped before. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const { clock, storage } = this.#dependencies;
    const { segments, fullBackups } = this.#jobs;
    this.#scope.close();
    const grace = new Scope(clock);
    await Promise.race([
      Promise.all([this.#running, fullBackups.whenIdle()]),
      grace.sleep(STOP_MS).catch(() => {}),
    ]);
    grace.close();
    segments.releaseEntries();
    // A write to the storage may hang forever. Release the store's snapshot anyway.
    await fullBackups.closeImage();
    storage.close?.();
  }

  /** For how long there have been writes that cannot be restored, as far as this member knows. */
  get behindMs(): number {
    const { unsavedMs, applyTimes } = this.#jobs.recorder;
    // Writes get their time at the next mark, and 0 must mean that all are saved.
    const hasUnmarked = this.#dependencies.source.position.index > applyTimes.lastIndex;
    return Math.max(unsavedMs, this.#noFullBackupMs, hasUnmarked ? 1 : 0);
  }

  /** The error of the last attempt to use the storage; undefined if it succeeded. */
  get failure(): string | undefined {
    return this.#failure ?? this.#jobs.fullBackups.failure ?? this.#jobs.checker.failure;
  }

  /** Number of failed attempts. */
  get failures(): number {
    return this.#failures + this.#jobs.fullBackups.failures + this.#jobs.checker.failures;
  }

  /** Whether the newest entries follow a saved full backup without a gap. */
  get hasFullBackup(): boolean {
    return !this.#known.lacksFullBackup;
  }

  /** Which file keeps the newest state from being restored; undefined if none is known to. */
  get damage(): string | undefined {
    return this.#known.damage?.text;
  }

  /** Why a restore would give other data than this cluster's; undefined if it would not. */
  get conflict(): string | undefined {
    return this.#jobs.ownLineage.warning ?? this.#jobs.writer.conflict;
  }

  /** How often this member has found damage. */
  get damageCount(): number {
    return this.#jobs.checker.damageCount;
  }

  /** The newest moment that is known to be restorable; undefined if there is none. */
  get restorableUnixMs(): number | undefined {
    return this.conflict === undefined ? this.#jobs.checker.restorableUnixMs : undefined;
  }

  /** Bytes of full backups and segments that this member has written since its start. */
  get writtenBytes(): number {
    return this.#jobs.segments.writtenBytes + this.#jobs.fullBackups.writtenBytes;
  }

  /** The time of the newest saved full backup; undefined if none is known. */
  get fullBackupUnixMs(): number | undefined {
    return this.#known.full?.unixMs;
  }

  get #noFullBackupMs(): number {
    const nowMs = this.#dependencies.clock.nowMs();
    return nowMs - (this.#noFullBackupSinceMs ?? nowMs);
  }

  #mark(): void {
    this.#jobs.recorder.mark();
    this.#noFullBackupSinceMs = this.#known.needsFullBackup
      ? (this.#noFullBackupSinceMs ?? this.#dependencies.clock.nowMs())
      : undefined;
    if (this.behindMs > RETENTION_MS) this.#jobs.segments.releaseEntries();
    // A hanging write may never fail; only the delay shows the problem.
    if (this.behindMs > LATE_MS) this.#warn('the backup is late', {});
  }

  async #run(): Promise<void> {
    const { segments, finder } = this.#jobs;
    while (!this.#scope.isClosed) {
      const isWell = await this.#attempt(() => this.#turn());
      await this.#scope.sleep(isWell ? POLL_INTERVAL_MS : RETRY_MS).catch(() => {});
    }
    // With several members, another one continues.
    const isLast = this.#dependencies.source.isAlone && segments.hasPosition;
    if (!isLast || this.#failure !== undefined) return;
    await this.#attempt(async () => {
      if (segments.isInNewestTimeline || (await finder.find(0))) await segments.writeAll();
    });
  }

  async #turn(): Promise<void> {
    const { source, clock } = this.#dependencies;
    const { recorder, finder, segments, fullBackups, checker } = this.#jobs;
    const sinceListingMs = clock.nowMs() - finder.listedMs;
    const isListingDue = sinceListingMs >= LIST_INTERVAL_MS;
    // A full backup that waits for the next segment gets it at once.
    const { waitedAtMs } = fullBackups;
    const isUrgent = waitedAtMs !== undefined && finder.listedMs <= waitedAtMs;
    const patienceMs = SEGMENT_AGE_MS + RANK_DELAY_MS * source.rank;
    const isSettled = segments.isInNewestTimeline && !this.#known.lacksKey;
    if (isSettled) {
      const mustStepIn =
        this.#noFullBackupMs > FULL_BACKUP_DELAY_MS + FULL_BACKUP_RANK_DELAY_MS * source.rank;
      if (segments.isWriter || mustStepIn) fullBackups.saveIfDue();
      // In an idle cluster, nobody may have written since the start.
      checker.checkIfDue(segments.isWriter || source.rank === 0);
      if (recorder.unsavedMs < patienceMs && !isListingDue && !isUrgent) return;
    }
    if (sinceListingMs < SEGMENT_AGE_MS && !isUrgent) return;
    // List the storage, because others may have written. That goes for the first member too: its
    // machine may have been paused, or copied.
    if (!(await finder.find(patienceMs))) return;
    const isClockBehind =
      !source.isAlone && clock.unixMs() < (this.#known.lastSegment?.unixMs ?? 0);
    const dueMs = (isUrgent ? 0 : patienceMs) + (isClockBehind ? CLOCK_BEHIND_DELAY_MS : 0);
    if (recorder.unsavedMs >= dueMs) await segments.writeAll();
  }

  /** Returns whether the work succeeded. Failures are logged from time to time. */
  async #attempt(work: () => Promise<void>): Promise<boolean> {
    const { logger, storage } = this.#dependencies;
    try {
      await work();
      if (this.#failure !== undefined) logger.info('the backup goes on', { url: storage.url });
      this.#failure = undefined;
      const { failure: error } = this.#jobs.checker;
      if (error !== undefined) this.#warn('the backup cannot be checked', { error });
      const { conflict: reason } = this;
      if (reason !== undefined)
        this.#warn("a restore may not give this cluster's data", { reason });
      return true;
    } catch (error) {
      this.#failures++;
      this.#jobs.segments.storageFailed();
      this.#failure = errorText(error);
      this.#warn('the backup waits: its storage cannot be used', { error: this.#failure });
      return false;
    }
  }

  #warn(message: string, fields: LogFields): void {
    const { clock, logger, storage } = this.#dependencies;
    if (clock.nowMs() < this.#quietUntilMs) return;
    this.#quietUntilMs = clock.nowMs() + WARN_INTERVAL_MS;
    const behind = `${Math.round(this.behindMs / 1000)}s`;
    logger.warn(message, { url: storage.url, behind, ...fields });
  }
}
