import { knob } from '../base/knob.js';
import type { Logger } from '../base/logger.js';
import type { Scope } from '../base/scope.js';
import { namedFile, type Position } from './file-names.js';
import type { KnownFiles } from './known-files.js';
import type { Recorder } from './recorder.js';
import { encodeSegment } from './segment.js';
import { type BackupSource, entryAt } from './source.js';
import type { BackupStorage } from './storage/storage.js';

/** Maximum size of a segment, unless one entry is larger. It is in memory while it is written. */
const SEGMENT_BYTES = knob('segment-writer.SEGMENT_BYTES', 4 << 20, [500, 4000]);
/** How long to wait for other members to save entries that this member does not have. */
export const OTHERS_SAVE_MS = 15_000;

export interface SegmentWriterDependencies {
  readonly storage: BackupStorage;
  readonly source: BackupSource;
  readonly known: KnownFiles;
  readonly recorder: Recorder;
  readonly clock: Scope;
  readonly logger: Logger;
}

/** Saves the entries of the member's log, from where the timeline ends. */
export class SegmentWriter {
  readonly #dependencies: SegmentWriterDependencies;
  /** All entries up to this one are in that timeline, or can no longer be saved. */
  #saved: { readonly position: Position; readonly timeline: string } | undefined;
  #release: (() => void) | undefined;
  /** The first entry that was lost before it was saved; reset by the next segment. */
  #lostFrom: number | undefined;
  /**
   * Since when this member has waited for others to save entries that its own log no longer has.
   */
  #leftSinceMs: number | undefined;
  /** This member wrote the newest segments, so it saves the full backups too. */
  isWriter = false;
  writtenBytes = 0;

  constructor(dependencies: SegmentWriterDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether it has found its position in some timeline. */
  get hasPosition(): boolean {
    return this.#saved !== undefined;
  }

  /** No entry up to this one is left to save in that timeline. */
  get savedIndex(): number {
    return this.#saved?.position.index ?? 0;
  }

  /** Whether that is the newest timeline. Another cluster may have begun one of its own. */
  get isInNewestTimeline(): boolean {
    return this.#saved?.timeline === this.#dependencies.known.timeline;
  }

  /** Continues after what another member, or an earlier process, has saved. */
  continueAfter(end: Position): void {
    // Entries that were saved in another timeline must be saved in this one too.
    if (this.isInNewestTimeline && end.index <= (this.#saved?.position.index ?? -1)) return;
    this.#savedUpTo(end);
    this.isWriter = false;
  }

  /** Writes the first segment of a new timeline, which identifies it for the other members. */
  async begin(before: Position, lostFrom: number | undefined): Promise<void> {
    this.#lostFrom = lostFrom ?? this.#lostFrom;
    this.#savedUpTo(before);
    this.isWriter = true;
    await this.writeAll();
  }

  /** Saves all that the member has applied, unless it has to wait for others. */
  async writeAll(): Promise<void> {
    const { recorder, source } = this.#dependencies;
    // This records the exact end of the last segment.
    recorder.mark();
    const applied = source.position;
    while (this.#saved !== undefined && this.#saved.position.index < applied.index) {
      if (!(await this.#writeOne(this.#saved.position, applied))) return;
      this.isWriter = true;
    }
  }

  /** Restarts the wait for the other members: they could not write during the outage either. */
  storageFailed(): void {
    this.#leftSinceMs = undefined;
  }

  /** Lets unsaved entries leave the memory; they will be read from disk. */
  releaseEntries(): void {
    this.#release?.();
  }

  /**
   * Writes the entries after a position, up to an entry or the size limit. False if it must wait.
   *
   * If the clock was set back, the segment ends there. A segment's name has only the time of its
   * end, and restores need that time to see that the clock went back.
   */
  async #writeOne(saved: Position, applied: BackupSource['position']): Promise<boolean> {
    const { storage, source, known, recorder } = this.#dependencies;
    const { applyTimes } = recorder;
    recorder.checkEarlier(saved);
    const first = saved.index + 1;
    const end = Math.min(applied.index, applyTimes.lastBeforeSetBack(first) ?? applied.index);
    const entries = await source.entries(first, end, SEGMENT_BYTES.value);
    const index = entries?.at(-1)?.index;
    if (entries === undefined || index === undefined) return this.#skip(first);
    const marks = applyTimes.upTo(index);
    const unixMs = applyTimes.timeOf(index) ?? saved.unixMs;
    // Entries from before the start have no marks.
    const reached = index === applied.index ? applied : marks.at(-1);
    const revision = Math.max(saved.revision, reached?.revision ?? 0);
    const { timeline, directory } = known;
    const { cluster } = source;
    const segment = { entries, marks, lostFrom: this.#lostFrom, timedFrom: applyTimes.timedFrom };
    const blocks = await encodeSegment(segment, { cluster, timeline });
    const sizeBytes = blocks.reduce((sum, block) => sum + block.length, 0);
    const file = namedFile({
      kind: 'segment',
      cluster,
      timeline,
      directory,
      first,
      index,
      revision,
      unixMs,
      sizeBytes,
    });
    await storage.write(file.name, blocks, sizeBytes);
    this.writtenBytes += sizeBytes;
    this.#lostFrom = undefined;
    known.add(file);
    this.#savedUpTo(file);
    return true;
  }

  /**
   * Handles entries that are no longer in this member's log, because the storage was unavailable
   * for too long or the member received a snapshot. Other members may still have them and get time
   * to save them. False if it has to wait.
   */
  async #skip(firstIndex: number): Promise<boolean> {
    const { source, known, recorder, clock, logger } = this.#dependencies;
    const ownership = await known.refresh((index) => entryAt(source, index));
    const { last } = known;
    if (ownership !== 'own') {
      // The next turn determines which timeline that is.
      this.#saved = undefined;
      return false;
    }
    if (last !== undefined && last.index >= firstIndex) {
      this.#savedUpTo(last);
      return false;
    }
    // The age of the entries does not count: see `storageFailed`.
    this.#leftSinceMs ??= clock.nowMs();
    if (!source.isAlone && clock.nowMs() - this.#leftSinceMs < OTHERS_SAVE_MS) return false;
    const position = { ...source.position, unixMs: clock.unixMs() };
    logger.warn('the backup has a gap: the log no longer has what was to be saved next', {
      'first-index': firstIndex,
      'last-index': position.index,
      behind: `${Math.round(recorder.unsavedMs / 1000)}s`,
    });
    this.#lostFrom ??= firstIndex;
    known.skipTo(position.index + 1);
    this.#savedUpTo(position);
    return true;
  }

  #savedUpTo(position: Position): void {
    const { source, known, recorder } = this.#dependencies;
    const release = this.#release;
    this.#saved = { position, timeline: known.timeline };
    this.#leftSinceMs = undefined;
    this.#release = source.retain(position.index);
    release?.();
    recorder.applyTimes.saved(position.index);
  }
}
