/**
 * The write-ahead log, with methods for appending: group commit over segment files in etcd's format. One
 * synced write makes everything durable that was appended meanwhile.
 */

import { join } from 'node:path';
import type { Clock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { formatDuration } from '../../base/go/duration.js';
import { invariant } from '../../base/invariant.js';
import type { Logger } from '../../base/logger.js';
import type { Entry, HardState } from '../../raft/types.js';
import type { Disk, DiskCallback, DiskFile } from '../disk.js';
import { promised } from '../disk.js';
import type { AppendCallback, Chunk, LogPosition } from './append-buffer.js';
import { AppendBuffer } from './append-buffer.js';
import { WalClosedError, WalFailedError, WalQueueFullError, WalSnapshotError } from './errors.js';
import { EntryMarks, type LogPiece, type PieceRequest, readPiece } from './read-ahead.js';
import { MAX_ENTRY_OVERHEAD_BYTES, MAX_RECORD_OVERHEAD_BYTES } from './record-encoder.js';
import { SegmentGuard } from './segment-guard.js';
import type { Segment } from './segments.js';
import { listSegments } from './segments.js';
import { SyncMark, SyncMarkWriter } from './sync-mark.js';
import type { WalSnapshot } from './wal-snapshot.js';
import { ZerosAhead } from './zeros-ahead.js';

/** etcd's segment size. */
export const SEGMENT_SIZE_BYTES = 64_000_000;

const DEFAULT_MAX_PENDING_BYTES = 128 * 1024 * 1024;
/** How long a new commit index may wait to be written together with the next append. */
const UNSYNCED_DELAY_MS = 100;
const SLOW_SYNC_MS = 1000;

export interface WalOptions {
  /** The directory of the segments, by default `<data-dir>/member/wal` in etcd. */
  readonly directory: string;
  /** The next segment starts after the append that reaches this size (default 64,000,000). */
  readonly segmentSizeBytes?: number;
  /** Limit of data waiting to be written (default 128 MiB). */
  readonly maxPendingBytes?: number;
  /** Never sync; only for tests and temporary clusters (etcd's --unsafe-no-fsync). */
  readonly unsafeNoSync?: boolean;
  /** Keep a {@link SyncMark} beside the segments. One that is there is checked in any case. */
  readonly keepsSyncMark?: boolean;
}

/** Receives the WAL's measurements. */
export interface WalMetrics {
  /** Called after each fdatasync, and after each write that is durable when it returns. */
  syncTook(seconds: number): void;
  /** Called after each write. */
  wroteBytes(sizeBytes: number): void;
  /** Called after each write that needs a separate sync. */
  writeTook(seconds: number): void;
}

export interface WalDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics?: WalMetrics;
  /** Called once when a write or sync fails. The process must not continue to use this WAL. */
  readonly onFailure?: (error: WalFailedError) => void;
}

/** The state from which the WAL continues; created by `createWal` and `openWal`. */
export interface WalStart extends LogPosition {
  /** The open file of `segment`. */
  readonly file: DiskFile;
  /** All segments that may be read again; the last one is `segment`. */
  readonly segments: readonly Segment[];
}

/**
 * An open WAL. Records can be appended at any time, even while others are being written. They are encoded at
 * once, so the caller may reuse its buffers after the call. All callbacks run in the order of the calls, and
 * never during the call itself.
 */
export class Wal {
  readonly #directory: string;
  readonly #segmentSizeBytes: number;
  readonly #maxPendingBytes: number;
  readonly #sync: boolean;
  readonly #dependencies: WalDependencies;
  readonly #buffer: AppendBuffer;
  /** Segments that are not released yet. The last one is the one for which records are encoded. */
  #segments: Segment[];
  /** The sizes of the files that have ended and are not purged, by sequence. Older runs add theirs in {@link measure}. */
  readonly #endedBytes = new Map<number, number>();
  readonly #marks = new EntryMarks();
  /** Chunks that wait for the write in progress. There is more than one only when a new segment starts. */
  readonly #queue: Chunk[] = [];
  #queuedBytes = 0;
  #inFlight: Chunk | undefined;
  #inFlightSinceMs = 0;
  #file: DiskFile;
  /** The segment of that file. */
  #fileSegment: Segment;
  /** The offset after the last byte written to the file. */
  #fileEnd: number;
  /** The offset up to which the current segment is durable. */
  #syncedEnd: number;
  readonly #zerosAhead: ZerosAhead;
  readonly #guard: SegmentGuard | undefined;
  readonly #syncMark: SyncMarkWriter | undefined;
  /** Some written data is not durable yet, for example a new commit index. */
  #hasUnsynced = false;
  #cancelTimer: (() => void) | undefined;
  #failure: WalFailedError | undefined;
  #closing: Promise<void> | undefined;
  /** The removal of what a failed write has left. */
  #discarding: Promise<void> | undefined;

  constructor(options: WalOptions, dependencies: WalDependencies, start: WalStart) {
    this.#directory = options.directory;
    this.#segmentSizeBytes = options.segmentSizeBytes ?? SEGMENT_SIZE_BYTES;
    this.#maxPendingBytes = options.maxPendingBytes ?? DEFAULT_MAX_PENDING_BYTES;
    this.#sync = options.unsafeNoSync !== true;
    this.#dependencies = dependencies;
    this.#buffer = new AppendBuffer(options.directory, this.#segmentSizeBytes, start);
    this.#segments = [...start.segments];
    this.#file = start.file;
    this.#fileSegment = start.segment;
    this.#fileEnd = start.offset;
    this.#syncedEnd = start.offset;
    this.#zerosAhead = new ZerosAhead(this.#segmentSizeBytes);
    if (this.#sync) this.#guard = new SegmentGuard(this.#segmentSizeBytes);
    if (this.#sync && options.keepsSyncMark === true) {
      const mark = new SyncMark(start.segment.sequence, start.offset);
      this.#syncMark = new SyncMarkWriter(options.directory, mark, dependencies);
    }
  }

  /** Encoded data that is not on disk yet. The owner should stop appending when this is large. */
  get pendingBytes(): number {
    return this.#buffer.length + this.#queuedBytes + (this.#inFlight?.length ?? 0);
  }

  /** When the write in progress started, on the monotonic clock; undefined if there is none. */
  get writingSinceMs(): number | undefined {
    return this.#inFlight === undefined ? undefined : this.#inFlightSinceMs;
  }

  /** Why the WAL accepts no more data; undefined while it works. */
  get failure(): WalFailedError | undefined {
    return this.#failure;
  }

  /**
   * Appends `entries` and then `hardState` (undefined or all zero: none). `done` is called when they are
   * durable. If only the commit index is new, no sync is needed, and it is written with the next append or
   * after 100 ms. If the limit of waiting data would be exceeded, throws {@link WalQueueFullError} and
   * appends nothing.
   */
  append(hardState: HardState | undefined, entries: readonly Entry[], done: AppendCallback): void {
    if (this.#refuse(done)) return;
    this.#checkCapacity(entries);
    this.#marks.note(entries, this.#buffer);
    this.#buffer.addEntries(hardState, entries);
    this.#buffer.addCallback(done);
    if (this.#buffer.segmentIsFull) {
      const { sequence, offset } = this.#buffer.place;
      this.#endedBytes.set(sequence, offset);
      const rest = this.#buffer.cut();
      this.#queue.push(rest);
      this.#queuedBytes += rest.length;
      this.#segments.push(this.#buffer.segment);
    }
    this.#pump();
  }

  /**
   * Records that a snapshot at `snapshot.index` is safely stored, so a start may read the WAL from there.
   * Throws {@link WalSnapshotError} if the members are missing.
   */
  saveSnapshot(snapshot: WalSnapshot, done: AppendCallback): void {
    if (snapshot.index > 0 && snapshot.confState === undefined) {
      throw new WalSnapshotError('wal: a snapshot record needs the configuration');
    }
    if (this.#refuse(done)) return;
    this.#buffer.addSnapshot(snapshot);
    this.#buffer.addCallback(done);
    this.#pump();
  }

  /** Makes everything appended so far durable, including new commit indexes. */
  sync(done: AppendCallback): void {
    if (this.#refuse(done)) return;
    this.#buffer.addCallback(done, true);
    this.#pump();
  }

  /** Finds out whether the disk takes writes: repeats the last hard state, and syncs. */
  probe(done: AppendCallback): void {
    this.append(this.#buffer.hardState, [], () => {});
    this.sync(done);
  }

  /** Resolves when the {@link SyncMark} durably covers all that is durable now. */
  async markSynced(): Promise<void> {
    await this.#syncMark?.sync();
  }

  /**
   * Releases the segments that a start at `snapshotIndex` does not read: those before the newest one whose
   * first index is lower. {@link purge} then deletes them. Returns whether there were any.
   */
  release(snapshotIndex: number): boolean {
    let keepFrom = this.#segments.findIndex((segment) => segment.firstIndex >= snapshotIndex) - 1;
    if (keepFrom === -2) keepFrom = this.#segments.length - 1;
    if (keepFrom > 0) this.#segments = this.#segments.slice(keepFrom);
    this.#marks.forgetBefore(this.#segments[0]?.sequence ?? 0);
    return keepFrom > 0;
  }

  /** Whether {@link release} would release any. */
  hasSegmentBefore(snapshotIndex: number): boolean {
    return (this.#segments[1]?.firstIndex ?? Infinity) < snapshotIndex;
  }

  /**
   * Reads committed entries of segments that are not released. `from` is where the piece before has ended, if known.
   * @throws WalError, and the disk's errors
   */
  readPiece(request: PieceRequest, from?: LogPiece['next']): Promise<LogPiece> {
    const isKept = from !== undefined && from.sequence >= (this.#segments[0]?.sequence ?? 0);
    const place = isKept ? from : this.#marks.placeBefore(request.first, this.#segments);
    return readPiece(this.#dependencies.disk, this.#segments, place, request);
  }

  /** Finds the files of earlier runs, for {@link sizeBytes}. */
  async measure(): Promise<void> {
    const { disk } = this.#dependencies;
    for (const { sequence, path } of await listSegments(disk, this.#directory)) {
      if (sequence < this.#fileSegment.sequence)
        this.#endedBytes.set(sequence, await disk.fileSizeBytes(path));
    }
  }

  /** Of all files, released or not. */
  get sizeBytes(): number {
    let sizeBytes = this.#buffer.place.offset;
    for (const endedBytes of this.#endedBytes.values()) sizeBytes += endedBytes;
    return sizeBytes;
  }

  /** The usual size of a segment. */
  get segmentSizeBytes(): number {
    return this.#segmentSizeBytes;
  }

  /** Ends segments early, so that the WAL can shrink in smaller steps. */
  limitSegments(sizeBytes: number): void {
    this.#buffer.segmentSizeBytes = Math.min(this.#segmentSizeBytes, sizeBytes);
  }

  /** The first entry of the newest segments that have about this size when they are full, at least that of two. */
  firstIndexWithin(sizeBytes: number, maxSegments = Number.POSITIVE_INFINITY): number {
    const fullBytes = this.#segmentSizeBytes;
    let leftBytes =
      (Math.max(2, Math.min(maxSegments, Math.floor(sizeBytes / fullBytes))) - 1) * fullBytes;
    for (const { sequence, firstIndex } of this.#segments.toReversed().slice(1)) {
      leftBytes -= Math.min(fullBytes, this.#endedBytes.get(sequence) ?? fullBytes);
      if (leftBytes <= 0) return firstIndex;
    }
    return 0;
  }

  /**
   * What {@link release} needs to leave at most this size: an index in the first segment that stays. It is 0 if nothing
   * has to go, and beyond the last entry if the newest segment has to.
   */
  indexToShrinkTo(sizeBytes: number): number {
    let leftBytes = sizeBytes;
    let nextIndex = Infinity;
    for (const { sequence, firstIndex } of this.#segments.toReversed()) {
      leftBytes -= this.#endedBytes.get(sequence) ?? this.#buffer.place.offset;
      if (leftBytes < 0) return nextIndex + 1;
      nextIndex = firstIndex;
    }
    return 0;
  }

  /**
   * Deletes the oldest released segments while there are more than `maxSegments` files or `maxBytes`; never if
   * `maxSegments` is 0. Resolves to the deleted paths.
   */
  async purge(maxSegments: number, maxBytes = Infinity): Promise<string[]> {
    const removed: string[] = [];
    if (maxSegments <= 0) return removed;
    const { disk, logger } = this.#dependencies;
    const present = await listSegments(disk, this.#directory);
    const keptFrom = this.#segments[0]?.sequence ?? 0;
    // The first segment to keep may not have its final name yet. Until then, keep the older ones.
    if (!present.some((segment) => segment.sequence === keptFrom)) return removed;
    for (const segment of present) {
      const isOver = present.length - removed.length > maxSegments || this.sizeBytes > maxBytes;
      if (!isOver || segment.sequence >= keptFrom) break;
      await disk.remove(segment.path);
      this.#endedBytes.delete(segment.sequence);
      removed.push(segment.path);
      logger.info('purged', { path: segment.path });
    }
    return removed;
  }

  /** Writes and syncs the remaining data and closes the file; later appends fail. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** For one whose writes have been synced; see `DiskFile`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close().catch(() => {});
  }

  async #close(): Promise<void> {
    if (this.#failure === undefined) {
      await new Promise<void>((resolve) => {
        this.#buffer.addCallback(() => resolve(), true);
        this.#pump();
      });
      await this.markSynced();
    }
    this.#cancelTimer?.();
    await this.#syncMark?.stop();
    await this.#discarding;
    await this.#file.close();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Reports an error to a call if the WAL no longer accepts data. */
  #refuse(done: AppendCallback): boolean {
    const error =
      this.#failure ??
      (this.#closing === undefined ? undefined : new WalClosedError('wal: the WAL is closed'));
    if (error === undefined) return false;
    queueMicrotask(() => done(error));
    return true;
  }

  /** If nothing is waiting, a single call is always accepted, however large it is. */
  #checkCapacity(entries: readonly Entry[]): void {
    const pending = this.pendingBytes;
    if (pending === 0) return;
    let size = MAX_RECORD_OVERHEAD_BYTES;
    for (const entry of entries) {
      size += MAX_RECORD_OVERHEAD_BYTES + MAX_ENTRY_OVERHEAD_BYTES + entry.data.length;
    }
    if (pending + size > this.#maxPendingBytes) {
      throw new WalQueueFullError(`wal: ${pending} bytes are waiting to be written`);
    }
  }

  /** Starts the next write if none is in progress. */
  #pump(): void {
    if (this.#inFlight !== undefined || this.#failure !== undefined) return;
    const queued = this.#queue.shift();
    if (queued !== undefined) {
      this.#queuedBytes -= queued.length;
      this.#write(queued);
    } else if (this.#buffer.mustSync) {
      this.#write(this.#buffer.takeChunk());
    } else {
      this.#postpone();
    }
  }

  /**
   * Data that needs no sync counts as written at once, and stays in the buffer for a while: a separate write
   * would only delay the next append.
   */
  #postpone(): void {
    const callbacks = this.#buffer.takeCallbacks();
    if (callbacks.length > 0) {
      queueMicrotask(() => {
        for (const done of callbacks) done(null);
      });
    }
    if (this.#buffer.length > 0) this.#writeRestAfter(UNSYNCED_DELAY_MS);
  }

  /**
   * The append after such a write needs a sync of its own, which is slower. So there is none while appends take
   * the rest along often enough.
   */
  #writeRestAfter(delayMs: number): void {
    const { clock } = this.#dependencies;
    this.#cancelTimer ??= clock.setTimeout(() => {
      this.#cancelTimer = undefined;
      const idle = this.#inFlight === undefined && this.#failure === undefined;
      if (!idle || this.#buffer.length === 0) return;
      const leftMs = Math.floor(this.#inFlightSinceMs + UNSYNCED_DELAY_MS - clock.nowMs());
      if (leftMs > 0) this.#writeRestAfter(leftMs);
      else this.#write(this.#buffer.takeChunk());
    }, delayMs);
  }

  #write(chunk: Chunk): void {
    invariant(this.#inFlight === undefined, 'the WAL has one write in flight');
    const follows = chunk.segment !== undefined || chunk.position === this.#fileEnd;
    invariant(
      follows,
      'a write to the WAL begins where the last has ended',
      chunk.position,
      this.#fileEnd,
    );
    const startMs = this.#dependencies.clock.nowMs();
    this.#inFlight = chunk;
    this.#inFlightSinceMs = startMs;
    if (chunk.segment !== undefined) {
      this.#beginSegment(chunk, chunk.segment).then(
        () => this.#written(chunk),
        (error: unknown) => this.#fail(error),
      );
      return;
    }
    const complete = this.#guarded(startMs, (error) => {
      if (error === null) this.#written(chunk);
      else this.#fail(error);
    });
    if (chunk.mustSync && this.#sync && !this.#hasUnsynced && chunk.length > 0) {
      this.#writeThrough(chunk, startMs, complete);
    } else this.#writeAndSync(chunk, startMs, complete);
  }

  /**
   * The guard checks the file during the write. It is skipped while closing, when the directory may already be deleted.
   */
  #guarded(nowMs: number, done: DiskCallback): DiskCallback {
    if (this.#closing !== undefined) return done;
    const checking = this.#guard?.checkIfDue(this.#file, this.#fileSegment.path, nowMs);
    if (checking === undefined) return done;
    return (error) => void checking.then((fault) => done(error ?? fault));
  }

  /** The usual way to write a chunk: write and sync in one step. */
  #writeThrough(chunk: Chunk, startMs: number, complete: (error: Error | null) => void): void {
    const end = chunk.position + chunk.length;
    const written = (error: Error | null): void => {
      if (error === null) {
        this.#fileEnd = end;
        this.#syncedEnd = end;
      }
      this.#synced(startMs);
      complete(error);
    };
    const zeroBytes = this.#zerosAhead.behind(end, chunk.length);
    this.#file.writeThrough(chunk.bytes, chunk.length, chunk.position, written, zeroBytes);
  }

  #writeAndSync(chunk: Chunk, startMs: number, complete: (error: Error | null) => void): void {
    const { clock, metrics } = this.#dependencies;
    const syncIfNeeded = (error: Error | null): void => {
      metrics?.writeTook((clock.nowMs() - startMs) / 1000);
      if (error === null) this.#fileEnd = chunk.position + chunk.length;
      if (error === null && chunk.mustSync) this.#syncFile(this.#file, complete);
      else complete(error);
    };
    if (!chunk.mustSync) this.#hasUnsynced = true;
    if (chunk.length === 0) syncIfNeeded(null);
    else this.#file.write(chunk.bytes, chunk.length, chunk.position, syncIfNeeded);
  }

  /**
   * Truncates the old segment to its used length. Gives the new one its final name when its first records are
   * durable. The new file is a hole of the full size, which is fast to create. It is filled with zeros
   * shortly before the appended data ({@link ZerosAhead}).
   */
  async #beginSegment(chunk: Chunk, segment: Segment): Promise<void> {
    const { disk, logger } = this.#dependencies;
    const old = this.#file;
    const checking = this.#guard?.check(old, this.#fileSegment.path);
    const fault = checking && (await checking);
    if (fault) throw fault;
    await old.truncate(this.#fileEnd);
    await promised((done) => this.#syncFile(old, done));
    const temporary = join(this.#directory, `${segment.sequence % 2}.tmp`);
    const file = await disk.open(temporary, 'create', { writesThrough: true });
    this.#file = file;
    await old.close();
    await file.truncate(Math.max(this.#segmentSizeBytes, chunk.length));
    await promised((done) => file.write(chunk.bytes, chunk.length, 0, done));
    await promised((done) => this.#syncFile(file, done));
    await disk.rename(temporary, segment.path);
    await disk.syncDirectory(this.#directory);
    this.#fileSegment = segment;
    this.#fileEnd = chunk.length;
    this.#syncedEnd = chunk.length;
    this.#zerosAhead.begin();
    logger.info('created a new WAL segment', { path: segment.path });
  }

  #syncFile(file: DiskFile, done: (error: Error | null) => void): void {
    if (!this.#sync) {
      queueMicrotask(() => done(null));
      return;
    }
    const startMs = this.#dependencies.clock.nowMs();
    const end = this.#fileEnd;
    file.sync((error) => {
      if (error === null) {
        this.#hasUnsynced = false;
        this.#syncedEnd = end;
      }
      this.#synced(startMs);
      done(error);
    });
  }

  #synced(startMs: number): void {
    const { clock, logger, metrics } = this.#dependencies;
    const tookMs = clock.nowMs() - startMs;
    metrics?.syncTook(tookMs / 1000);
    if (tookMs > SLOW_SYNC_MS)
      logger.warn('slow fdatasync', {
        took: formatDuration(tookMs),
        'expected-duration': formatDuration(SLOW_SYNC_MS),
        tookMs,
      });
  }

  /** Votes and new segments are rare, so they wait for the sync mark. A start then notices if they are lost. */
  #written(chunk: Chunk): void {
    const isDurable = !(chunk.mustSync && this.#sync) || this.#syncedEnd === this.#fileEnd;
    invariant(isDurable, 'the WAL confirms only what is synced', this.#syncedEnd, this.#fileEnd);
    const mark = this.#syncMark;
    mark?.advance(this.#fileSegment.sequence, this.#syncedEnd);
    if (mark !== undefined && (chunk.hasVote || chunk.segment !== undefined)) {
      const syncing = chunk.segment === undefined ? mark.syncForVote() : mark.sync();
      void syncing.then(() => this.#completed(chunk));
    } else this.#completed(chunk);
  }

  /** Start the next write before the callbacks run, so that the disk works in parallel with the owner. */
  #completed(chunk: Chunk): void {
    this.#inFlight = undefined;
    this.#dependencies.metrics?.wroteBytes(chunk.length);
    this.#buffer.recycle(chunk);
    this.#pump();
    for (const done of chunk.callbacks) done(null);
  }

  /**
   * After a failed write or sync the content of the file is unknown, so no further write is attempted. What was not durable
   * is removed: the system may still show it to the next process although it is not on the disk.
   */
  #fail(cause: unknown): void {
    const reason = errorText(cause);
    const path = this.#inFlight?.segment?.path ?? this.#fileSegment.path;
    const failure = new WalFailedError(`wal: the WAL failed: ${reason}: in file '${path}'`, {
      cause,
    });
    this.#failure = failure;
    const { logger, onFailure } = this.#dependencies;
    logger.error('WAL write failed', { path, error: reason });
    if (this.#sync && this.#inFlight?.segment === undefined) {
      this.#discarding = this.#file.truncate(this.#syncedEnd).catch(() => {});
    }
    const chunks = [this.#inFlight, ...this.#queue.splice(0)];
    const waiting = chunks.flatMap((chunk) => chunk?.callbacks ?? []);
    const callbacks = [...waiting, ...this.#buffer.takeCallbacks()];
    this.#inFlight = undefined;
    this.#queuedBytes = 0;
    this.#cancelTimer?.();
    onFailure?.(failure);
    for (const done of callbacks) done(failure);
  }
}
