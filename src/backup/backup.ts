import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { LogFields, Logger } from '../base/logger.js';
import type { Entry } from '../raft/index.js';
import { type BaseImage, BaseWriter } from './base-writer.js';
import { identifiesHistory, KnownPieces } from './known-pieces.js';
import { encodeLogPart } from './log-piece.js';
import { namedPiece, type Position } from './pieces.js';
import type { BackupStorage } from './storage/storage.js';
import { Timeline } from './timeline.js';

/** Interval at which the store's position is recorded. Moments can be distinguished with this precision. */
const MARK_INTERVAL_MS = 100;
/** Interval of checks whether there is something to write. */
const POLL_INTERVAL_MS = 250;
/** A log file is written when its first entry has this age … */
const LOG_AGE_MS = 2000;
/** … and if it is missing, the next member writes it this much later. */
const RANK_DELAY_MS = 1000;
/** Maximum size of a log file, unless a single entry is larger. It is in memory while it is being written. */
const LOG_BYTES = 4 << 20;
/** A member whose clock is behind the last saved time waits this much longer, so that another one writes. */
const BEHIND_MS = 10_000;
/** Interval at which a single member checks whether another cluster has started a new history. */
const LOOK_INTERVAL_MS = 30_000;
/** If a base is missing, each member waits this long for the previous one to save it. */
const BASE_RANK_DELAY_MS = 900_000;
/** How long to wait for other members to save entries that this member does not have. */
const UNKNOWN_MS = 15_000;
/** Interval at which a member confirms that it has applied everything its cluster has committed. */
const CONFIRM_INTERVAL_MS = 3000;
/** If that fails for this long, the times that it records are too late. Restores accept a state that is 10 s older. */
const UNCONFIRMED_MS = 10_000;
/** How far back to search for an entry that identifies a new history. */
const TELLING_ENTRIES = 100;
/** Pause between attempts while the storage is unavailable. */
const RETRY_MS = 2000;
const WARN_INTERVAL_MS = 60_000;
/** Unsaved entries are kept in memory for at most this long; later they are read from disk. */
const HOLD_MS = 10_000;
/** If the backup is this far behind, a warning is logged. */
const LATE_MS = 60_000;
/** Maximum time that a stop waits until the last writes are saved. */
const STOP_MS = 3000;

export interface BackupOptions {
  /** Interval at which a new base is saved. */
  readonly baseIntervalMs: number;
  /** Older moments can no longer be restored, because their files are deleted; 0 keeps all. */
  readonly retentionMs: number;
}

/** The member whose cluster is saved. */
export interface BackupSource {
  /** The cluster's id. */
  readonly cluster: string;
  /**
   * The number of members that should write the backup before this one does: 0 for the first follower, the highest for
   * the leader.
   */
  readonly rank: number;
  readonly isAlone: boolean;
  /** The last applied entry, and the newest revision. */
  readonly position: Omit<Position, 'unixMs'>;
  /** The last entry in its log when it started, and when that was written. */
  readonly earlier?: Pick<Position, 'index' | 'unixMs'> | undefined;
  /**
   * Returns applied entries of its log: as many as fit into the limit, but at least one. Undefined if the log no longer
   * contains the first.
   */
  entries(first: number, last: number, limitBytes: number): Promise<readonly Entry[] | undefined>;
  /** Keeps the entries after `index` in memory for a while, until the function that is returned is called. */
  hold(index: number): () => void;
  openBase(): Promise<BaseImage>;
  /** Whether it has applied everything that its cluster has committed; false if that cannot be confirmed. */
  isCurrent(): Promise<boolean>;
}

export interface BackupDependencies {
  readonly storage: BackupStorage;
  readonly source: BackupSource;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Continuously backs up a cluster (`--backup-url`): regularly the whole store (a base), and all entries of the Raft log
 * in between, so that every moment can be restored.
 *
 * All members run this without coordination. Entries are the same on all members, so saving one twice does no harm. The
 * first follower writes entries that are two seconds old. The others check the storage when these should have been
 * written, and write what is missing. The first one checks, too: entries that it saved again after a pause would get wrong
 * times.
 *
 * No request waits for the backup. While the storage is unavailable, entries stay in the log and are saved later. If the
 * log was truncated in the meantime, the backup continues with a new base, and the moments in between cannot be
 * restored.
 */
export class Backup {
  readonly #dependencies: BackupDependencies;
  readonly #known: KnownPieces;
  readonly #bases: BaseWriter;
  readonly #timeline = new Timeline();
  /** Whether the member is being asked if it has caught up. */
  #isAsking = false;
  /** When it was last asked that and had. */
  #confirmedMs = Number.NEGATIVE_INFINITY;
  /**
   * All entries up to this one are in the backup or can no longer be saved; undefined until the storage has been checked.
   */
  #saved: Position | undefined;
  #savedIn = '';
  /** This member wrote the newest files, so it saves the bases too. */
  #hasWritten = false;
  #release: (() => void) | undefined;
  #lookedMs = Number.NEGATIVE_INFINITY;
  /** A history that may not belong to this member's log, and since when it has not grown. */
  #unknown = { name: '', sinceMs: 0 };
  /** Since when the newest entries have had no base, so that they cannot be restored. */
  #baselessSinceMs: number | undefined;
  /** The first entry that the log no longer contains and that was never saved; reset by the next log file. */
  #lostFrom: number | undefined;
  /** Since when other members have had time to save the next entries, which this one's log no longer contains. */
  #leftSinceMs: number | undefined;
  #failure: string | undefined;
  #quietUntilMs = Number.NEGATIVE_INFINITY;
  #cancelMarks: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #isStopping = false;
  #wake: () => void = () => {};
  #logBytes = 0;
  #failures = 0;

  constructor(options: BackupOptions, dependencies: BackupDependencies) {
    this.#dependencies = dependencies;
    const { cluster } = dependencies.source;
    this.#known = new KnownPieces({ ...dependencies, cluster });
    this.#bases = new BaseWriter(options, { ...dependencies, known: this.#known });
  }

  readonly #ownEntry = async (index: number): Promise<Entry | undefined> =>
    (await this.#dependencies.source.entries(index, index, 0))?.[0];

  start(): void {
    const { clock, source } = this.#dependencies;
    // Nothing changed between the last write and the start. If the store is behind the log, the revision is not known yet.
    if (source.earlier) {
      const { index, revision } = source.position;
      const earlier = {
        ...source.earlier,
        revision: index === source.earlier.index ? revision : 0,
      };
      this.#timeline.add(earlier, clock.nowMs());
      if (source.isAlone) this.#timeline.caughtUp(source.earlier.index);
    }
    this.#cancelMarks = clock.setInterval(() => this.#mark(), MARK_INTERVAL_MS);
    this.#running = this.#run();
  }

  /** Saves what is still to be saved, if that can be done soon. The member must not be stopped before. */
  async stop(): Promise<void> {
    this.#cancelMarks?.();
    this.#isStopping = true;
    this.#wake();
    let cancel = (): void => {};
    const late = new Promise<void>((resolve) => {
      cancel = this.#dependencies.clock.setTimeout(resolve, STOP_MS);
    });
    await Promise.race([Promise.all([this.#running, this.#bases.stop()]), late]);
    cancel();
    this.#release?.();
    // A write may not come back. Nobody reads the base for it any more.
    await this.#bases.closeImage();
    this.#dependencies.storage.close?.();
  }

  /** For how long there have been writes that cannot be restored from the backup, as far as this member knows. */
  get behindMs(): number {
    return Math.max(this.#unsavedMs, this.#baselessMs);
  }

  /** The age of the oldest unsaved entry, independent of changes to the system time. */
  get #unsavedMs(): number {
    const nowMs = this.#dependencies.clock.nowMs();
    return nowMs - (this.#timeline.oldestMs ?? nowMs);
  }

  get #baselessMs(): number {
    const nowMs = this.#dependencies.clock.nowMs();
    return nowMs - (this.#baselessSinceMs ?? nowMs);
  }

  /** The error of the last attempt to use the storage; undefined if it succeeded. */
  get failure(): string | undefined {
    return this.#failure ?? this.#bases.failure;
  }

  /** Number of failed attempts. */
  get failures(): number {
    return this.#failures + this.#bases.failures;
  }

  /** Bytes that this member has written since its start. */
  get writtenBytes(): number {
    return this.#logBytes + this.#bases.writtenBytes;
  }

  /** The time of the newest saved base; undefined if none is known. */
  get baseUnixMs(): number | undefined {
    return this.#known.base?.unixMs;
  }

  #mark(): void {
    const { source, clock } = this.#dependencies;
    this.#timeline.add({ ...source.position, unixMs: clock.unixMs() }, clock.nowMs());
    this.#checkCaughtUp();
    this.#baselessSinceMs = this.#known.needsBase
      ? (this.#baselessSinceMs ?? clock.nowMs())
      : undefined;
    // It may take long, so unsaved entries will be read from disk instead.
    if (this.behindMs > HOLD_MS) this.#release?.();
    // A hanging write may never fail; only the delay shows the problem.
    if (this.behindMs > LATE_MS) this.#warn('the backup is late', {});
  }

  /**
   * After a start, or after it was cut off, a member applies entries later than they were written, until it has caught up.
   */
  #checkCaughtUp(): void {
    const { source, clock } = this.#dependencies;
    const askedMs = clock.nowMs();
    const isTimed = (): boolean => this.#timeline.timedFrom !== Number.POSITIVE_INFINITY;
    // Nobody else writes anything.
    if (source.isAlone && isTimed()) this.#confirmedMs = askedMs;
    const sinceMs = askedMs - this.#confirmedMs;
    if (sinceMs > UNCONFIRMED_MS) this.#timeline.fellBehind();
    if (this.#isAsking || (isTimed() && sinceMs < CONFIRM_INTERVAL_MS)) return;
    this.#isAsking = true;
    void source.isCurrent().then((isCurrent) => {
      this.#isAsking = false;
      // A late answer only tells what was committed when the member was asked.
      if (!isCurrent || clock.nowMs() - askedMs > UNCONFIRMED_MS) return;
      this.#confirmedMs = askedMs;
      if (!isTimed()) this.#timeline.caughtUp(source.position.index);
    });
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const isWell = await this.#attempt(() => this.#turn());
      await this.#pause(isWell ? POLL_INTERVAL_MS : RETRY_MS);
    }
    // With several members, another one continues.
    const isLast = this.#dependencies.source.isAlone && this.#saved !== undefined;
    if (isLast && this.#failure === undefined) await this.#attempt(() => this.#writeLogs());
  }

  async #pause(durationMs: number): Promise<void> {
    if (this.#isStopping) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#dependencies.clock.setTimeout(resolve, durationMs);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Returns whether the work succeeded. Failures are logged from time to time, and the caller tries again. */
  async #attempt(work: () => Promise<void>): Promise<boolean> {
    const { logger, storage } = this.#dependencies;
    try {
      await work();
      if (this.#failure !== undefined) logger.info('the backup goes on', { url: storage.url });
      this.#failure = undefined;
      return true;
    } catch (error) {
      this.#failures++;
      // When the storage is back, all members need time to notice it.
      this.#leftSinceMs = undefined;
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

  async #turn(): Promise<void> {
    const { source, clock } = this.#dependencies;
    const sinceLookMs = clock.nowMs() - this.#lookedMs;
    const patienceMs = LOG_AGE_MS + RANK_DELAY_MS * source.rank;
    // Another cluster may have begun a history of its own there, which this member's log is no part of.
    const isSettled = this.#saved !== undefined && this.#savedIn === this.#known.history;
    if (isSettled) {
      const mustStepIn = this.#baselessMs > LOOK_INTERVAL_MS + BASE_RANK_DELAY_MS * source.rank;
      if (this.#hasWritten || mustStepIn) this.#bases.saveIfDue();
      const awaitsBase = this.#known.needsBase && sinceLookMs >= LOOK_INTERVAL_MS;
      if (this.#unsavedMs < patienceMs && !awaitsBase) return;
    }
    // Others may have written. Even the first member cannot know: its machine may have been paused, with all its clocks.
    if (!isSettled || !source.isAlone || sinceLookMs >= LOOK_INTERVAL_MS) {
      if (sinceLookMs < LOG_AGE_MS || !(await this.#look(patienceMs))) return;
    }
    const isBehind = !source.isAlone && clock.unixMs() < (this.#known.lastLog?.unixMs ?? 0);
    if (this.#unsavedMs >= patienceMs + (isBehind ? BEHIND_MS : 0)) await this.#writeLogs();
  }

  /** Checks what other members have written. Returns false if this member must wait before it writes. */
  async #look(patienceMs: number): Promise<boolean> {
    const { source, clock } = this.#dependencies;
    this.#mark();
    const ownership = await this.#known.look(this.#ownEntry);
    this.#lookedMs = clock.nowMs();
    if (ownership === 'own') {
      const { history, beforeDamage } = this.#known;
      const last = beforeDamage ?? (await this.#findEnd());
      // Entries that were saved in another history must be saved in this one too.
      const isNew = this.#savedIn !== history;
      if (last !== undefined && (isNew || last.index > (this.#saved?.index ?? -1))) {
        this.#savedUpTo(last);
        this.#hasWritten = false;
      }
      // Other members do not know of the damage. They soon write on behind it.
      if (beforeDamage !== undefined) await this.#writeLogs();
      this.#known.beforeDamage = undefined;
      return true;
    }
    if (ownership === 'unknown' && !(await this.#checkForeignHistory()) && this.#mayMeet())
      return false;
    if (source.rank > 0 && this.#unsavedMs < patienceMs) return false;
    return this.#begin();
  }

  /**
   * The piece after which the next log begins. That is the last log even if there is a newer base: without the entries in
   * between, no moment between the two could be restored. The base, if this member's log no longer has them.
   */
  async #findEnd(): Promise<Position | undefined> {
    const { last, lastLog } = this.#known;
    if (lastLog === undefined || lastLog === last) return last;
    const next = lastLog.index + 1;
    const isThere =
      next > this.#dependencies.source.position.index || (await this.#ownEntry(next)) !== undefined;
    return isThere ? lastLog : last;
  }

  /** Starts a new history, unless another member has just done so, or the old one is this member's after all. */
  async #begin(): Promise<boolean> {
    const { source, clock, logger, storage } = this.#dependencies;
    const { history } = this.#known;
    // Restores use the newest history, so it must not start with the old state of a disconnected member.
    if (!(await source.isCurrent())) return false;
    // After a power failure, the member had to apply the saved entries again before they could be compared.
    const ownership = await this.#known.look(this.#ownEntry);
    if (ownership === 'own' || this.#known.history !== history) return false;
    const { last } = this.#known;
    if (ownership === 'other' && this.#saved !== undefined) {
      const fields = { url: storage.url, advice: 'give each cluster a storage of its own' };
      logger.warn('another cluster with the same id is saved there, too', fields);
    }
    const { index, revision } = source.position;
    const first = await this.#findTelling(index);
    if (ownership === 'unknown' && last !== undefined && last.index < first - 1) {
      logger.warn(
        'what follows the end of the backup is no longer in the log, so a new backup begins',
        {
          ...{ url: storage.url, 'last-saved-index': last.index, 'first-index': first },
          advice: 'if another cluster uses this storage, too, give each one of its own',
        },
      );
      this.#lostFrom = last.index + 1;
    }
    const unixMs = clock.unixMs();
    this.#known.begin(unixMs);
    this.#savedUpTo({ index: first - 1, revision, unixMs });
    this.#hasWritten = true;
    // The first log identifies the history for the other members.
    await this.#writeLogs();
    return true;
  }

  /** The last entry that identifies this log; if there is none, the next one. */
  async #findTelling(last: number): Promise<number> {
    for (let index = last; index > last - TELLING_ENTRIES; index--) {
      const entry = await this.#ownEntry(index);
      if (entry === undefined) break;
      if (identifiesHistory(entry)) return index;
    }
    return last + 1;
  }

  /** Whether the history in the backup has more entries than this cluster has committed, as after a restore. */
  async #checkForeignHistory(): Promise<boolean> {
    const { source } = this.#dependencies;
    const { last } = this.#known;
    const isAhead = (): boolean => last !== undefined && last.index > source.position.index;
    return isAhead() && (await source.isCurrent()) && isAhead();
  }

  /** Whether it is worth waiting for a history and this member's log to have an entry in common. */
  #mayMeet(): boolean {
    const { source, clock } = this.#dependencies;
    if (source.isAlone) return false;
    const { last, history } = this.#known;
    const name = last?.name ?? history;
    if (name !== this.#unknown.name) this.#unknown = { name, sinceMs: clock.nowMs() };
    if (source.position.index === last?.index) {
      // Nothing has changed since then. The next entry will show whether the history is this member's.
      this.#timeline.saved(last.index);
      return true;
    }
    return clock.nowMs() - this.#unknown.sinceMs < UNKNOWN_MS * (source.rank + 1);
  }

  async #writeLogs(): Promise<void> {
    // This records the exact end of the last log.
    this.#mark();
    const { index } = this.#dependencies.source.position;
    while (this.#saved !== undefined && this.#saved.index < index) {
      if (!(await this.#writeLog(this.#saved, index))) return;
      this.#hasWritten = true;
    }
  }

  /**
   * Writes the entries after a position, up to an entry or the size limit of a log. Returns false if it must wait.
   *
   * If the clock was set back, the log ends there. Its name tells only the time of its end, by which restores find out that
   * times have occurred twice.
   */
  async #writeLog(saved: Position, lastIndex: number): Promise<boolean> {
    const { storage, source } = this.#dependencies;
    const first = saved.index + 1;
    const end = Math.min(lastIndex, this.#timeline.lastBeforeSetBack(first) ?? lastIndex);
    const entries = await source.entries(first, end, LOG_BYTES);
    const index = entries?.at(-1)?.index;
    if (entries === undefined || index === undefined) return this.#skip(first);
    const marks = this.#timeline.upTo(index);
    const unixMs = this.#timeline.timeOf(index) ?? saved.unixMs;
    const revision = Math.max(saved.revision, marks.at(-1)?.revision ?? 0);
    const { history, folder } = this.#known;
    const { cluster } = source;
    const { timedFrom } = this.#timeline;
    const part = { entries, marks, lostFrom: this.#lostFrom, timedFrom };
    const file = await encodeLogPart(part, { cluster, history });
    const sizeBytes = file.reduce((sum, block) => sum + block.length, 0);
    const piece = namedPiece({
      ...{ kind: 'log', cluster, history, folder },
      ...{ first, index, revision, unixMs, sizeBytes },
    });
    await storage.write(piece.name, file, sizeBytes);
    this.#logBytes += sizeBytes;
    this.#lostFrom = undefined;
    this.#known.add(piece);
    this.#savedUpTo(piece);
    return true;
  }

  /**
   * Handles entries that are no longer in this member's log, because the storage was unavailable for too long or the member
   * received a snapshot. Other members may still have them and get time to save them. False if it has to wait.
   */
  async #skip(firstIndex: number): Promise<boolean> {
    const { source, clock, logger } = this.#dependencies;
    const ownership = await this.#known.look(this.#ownEntry);
    const { last } = this.#known;
    if (ownership !== 'own') {
      // The next turn determines which history that is.
      this.#saved = undefined;
      return false;
    }
    if (last !== undefined && last.index >= firstIndex) {
      this.#savedUpTo(last);
      return false;
    }
    // The age of the entries does not count: after an outage, all members need time to notice that the storage is back.
    this.#leftSinceMs ??= clock.nowMs();
    if (!source.isAlone && clock.nowMs() - this.#leftSinceMs < UNKNOWN_MS) return false;
    const position = { ...source.position, unixMs: clock.unixMs() };
    logger.warn('the backup has a gap: the log no longer has what was to be saved next', {
      ...{ 'first-index': firstIndex, 'last-index': position.index },
      behind: `${Math.round(this.behindMs / 1000)}s`,
    });
    this.#lostFrom ??= firstIndex;
    this.#known.skipTo(position.index + 1);
    this.#savedUpTo(position);
    return true;
  }

  #savedUpTo(position: Position): void {
    const release = this.#release;
    this.#saved = position;
    this.#savedIn = this.#known.history;
    this.#leftSinceMs = undefined;
    this.#release = this.#dependencies.source.hold(position.index);
    release?.();
    this.#timeline.saved(position.index);
  }
}
