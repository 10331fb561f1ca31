/**
 * Writes records to LevelDB. They are collected in a buffer, which is written in slices of complete groups,
 * one batch after the other, while the next buffer is being filled.
 */

import { type Clock, nextTurn } from '../../base/clock.js';
import { invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import {
  BUCKET_PREFIXES,
  CONSISTENT_INDEX_KEY,
  LIVE_KEY,
  LOCAL_PREFIX,
  TERM_KEY,
} from './buckets.js';
import type { KeyValueStore } from './key-value-store.js';
import { decodeNumber, encodeNumber } from './numbers.js';
import type { BufferedRecord } from './packed-records.js';
import { PrefixedKeys } from './scan.js';
import type { RecordRun, Slice, StorePosition } from './write-buffer.js';
import { SLICE_RECORDS, WriteBuffer } from './write-buffer.js';

/**
 * When this many records are waiting, they are written at once, whatever the configured limit. Writing them
 * costs the same now as later, but records that wait longer are copied repeatedly by the garbage collector.
 */
const DUE_RECORDS = knob('write-queue.DUE_RECORDS', 2000, [2, 20]);

const META_PREFIX = BUCKET_PREFIXES.meta;

/** LevelDB copies all data that it receives; this amount takes some milliseconds. */
const TURN_BYTES = knob('write-queue.TURN_BYTES', 8 << 20, [200]);

export interface WriteQueueOptions {
  readonly batchIntervalMs: number;
  readonly batchLimit: number;
  readonly maxUnflushedBytes: number;
}

/** What the queue needs of a database. */
type Writable = Pick<KeyValueStore, 'getSync' | 'batch'>;

export interface WriteQueueDependencies {
  readonly database: Writable;
  readonly clock: Clock;
  /**
   * Called when a write has failed and the queue has stopped permanently. Returns the error for waiting
   * callers.
   */
  readonly onFailure: (cause: unknown) => Error;
  /** Returns a promise if the store must not reach this entry yet. It does not reject. */
  readonly untilLogged?: ((index: number) => Promise<void> | undefined) | undefined;
  /** Called after each batch that LevelDB has written. */
  readonly onBatchWritten?: ((seconds: number) => void) | undefined;
  /** Called after each series of flushes. */
  readonly onFlushed: () => void;
}

interface FlushWaiter {
  /** Called when this many slices are in LevelDB, before any later one is written. */
  readonly slices: number;
  readonly run: (error: Error | null) => void;
}

export class WriteQueue {
  /** When the batch was passed to LevelDB that it has not written yet, if there is one. */
  writingSinceMs: number | undefined;
  readonly #options: WriteQueueOptions;
  readonly #dependencies: WriteQueueDependencies;
  readonly #prefixed = new PrefixedKeys();
  /** The store's position and statistics including all added records, and including only those in LevelDB. */
  #index: number;
  #term: number;
  #liveRecords: number;
  #liveBytes: number;
  #flushed: StorePosition;
  /** An entry is being applied. Its records may only be written together with its position. */
  #isEntryOpen = false;
  /** Callbacks that wait until an entry is applied that takes several turns. */
  #afterEntry: (() => void)[] = [];
  #gathering = new WriteBuffer();
  #inFlight: WriteBuffer | undefined;
  /** Number of slices created and written so far. */
  #sealedSlices = 0;
  #flushedSlices = 0;
  #isFlushing = false;
  #flushRun: Promise<void> = Promise.resolve();
  #failure: Error | undefined;
  readonly #flushWaiters: FlushWaiter[] = [];
  #notFullWaiters: (() => void)[] = [];
  /** Writing waits for the ends of these pauses. */
  readonly #pauses = new Set<Promise<void>>();
  #cancelTimer: (() => void) | undefined;

  constructor(options: WriteQueueOptions, dependencies: WriteQueueDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#flushed = this.#load(dependencies.database);
    this.#index = this.#flushed.index;
    this.#term = this.#flushed.term;
    this.#liveRecords = this.#flushed.liveRecords;
    this.#liveBytes = this.#flushed.liveBytes;
  }

  #load(database: Writable): StorePosition {
    const read = (prefix: number, key: Buffer) => database.getSync(this.#prefixed.of(prefix, key));
    const live = read(LOCAL_PREFIX, LIVE_KEY);
    return {
      index: decodeNumber(read(META_PREFIX, CONSISTENT_INDEX_KEY)),
      term: decodeNumber(read(META_PREFIX, TERM_KEY)),
      liveRecords: decodeNumber(live?.subarray(0, 8)),
      liveBytes: decodeNumber(live?.subarray(8)),
    };
  }

  /** Index and term of the last entry, whether it is flushed or not. */
  get index(): number {
    return this.#index;
  }

  get term(): number {
    return this.#term;
  }

  /** Size of the records in the key bucket, whether they are flushed or not. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /** The position and statistics of the data in LevelDB. */
  get flushed(): StorePosition {
    return this.#flushed;
  }

  /** Size of the records that are not in LevelDB yet. */
  get unflushedBytes(): number {
    return this.#gathering.sizeBytes + (this.#inFlight?.sizeBytes ?? 0);
  }

  /** At 1 the queue is full. */
  get unflushedShare(): number {
    return this.unflushedBytes / this.#options.maxUnflushedBytes;
  }

  /** The buffers that may have records which LevelDB lacks, oldest first. Records only ever join them at the end. */
  get buffers(): readonly WriteBuffer[] {
    return this.#inFlight === undefined ? [this.#gathering] : [this.#inFlight, this.#gathering];
  }

  get isStopped(): boolean {
    return this.#failure !== undefined;
  }

  get isFull(): boolean {
    return this.unflushedBytes >= this.#options.maxUnflushedBytes;
  }

  add(prefix: number, key: Buffer, value: Buffer | undefined): void {
    this.#gathering.add(prefix, key, value);
    if (!this.#isFlushing) this.#armTimer();
  }

  addRun(prefix: number, run: RecordRun): void {
    this.#gathering.addRun(prefix, run);
    if (!this.#isFlushing) this.#armTimer();
  }

  /** Counts added (positive) or removed (negative) records of the key bucket. */
  countLive(records: number, sizeBytes: number): void {
    this.#liveRecords = Math.max(0, this.#liveRecords + records);
    this.#liveBytes = this.#liveRecords === 0 ? 0 : Math.max(0, this.#liveBytes + sizeBytes);
  }

  /** Average size of a live record in the key bucket. */
  get meanLiveBytes(): number {
    return this.#liveRecords === 0 ? 0 : Math.round(this.#liveBytes / this.#liveRecords);
  }

  /**
   * Starts the group of an entry. Nothing is written to LevelDB until {@link closeEntry} ends it. So if
   * applying an entry fails, none of its records is ever written.
   */
  beginEntry(): void {
    invariant(!this.#isEntryOpen, 'one entry is open at a time');
    this.closeGroup();
    this.#isEntryOpen = true;
  }

  /** Ends the group of an entry with the position after it. Such a group can only be ended this way. */
  closeEntry(index: number, term: number): void {
    this.#isEntryOpen = false;
    this.#index = index;
    this.#term = term;
    this.#endGroup();
    if (this.#afterEntry.length > 0 || this.#notFullWaiters.length > 0) this.#entryEnded();
    this.#flushIfDue();
  }

  #entryEnded(): void {
    const waiting = this.#afterEntry;
    this.#afterEntry = [];
    for (const run of waiting) run();
    if (!this.isFull) this.#releaseNotFullWaiters();
  }

  /**
   * Whether writes outside of entries must wait for {@link whenNotFull}. False if the queue has stopped,
   * because waiting would be useless.
   */
  get isBusy(): boolean {
    return this.#failure === undefined && (this.#isEntryOpen || this.isFull);
  }

  get isEntryOpen(): boolean {
    return this.#isEntryOpen;
  }

  /** Ends a group outside of entries, if there is one. */
  closeGroup(): void {
    invariant(!this.#isEntryOpen, 'only its position ends the group of an entry');
    if (!this.#gathering.hasOpenGroup) return;
    this.#endGroup();
    this.#flushIfDue();
  }

  #flushIfDue(): void {
    if (this.#isFlushing) return;
    if (this.#isDue || this.#flushWaiters.length > 0) this.#startFlush();
    else this.#armTimer();
  }

  #endGroup(): void {
    this.#sealedSlices += this.#gathering.closeGroup(
      this.#index,
      this.#term,
      this.#liveRecords,
      this.#liveBytes,
    );
  }

  /** Ends the current slice, and before that an open group outside of entries. */
  #seal(): void {
    if (this.#gathering.hasOpenGroup && !this.#isEntryOpen) this.#endGroup();
    this.#sealedSlices += this.#gathering.seal();
  }

  /** The newest record of the key that is not in LevelDB yet. */
  find(prefix: number, key: Buffer): BufferedRecord | undefined {
    return this.#gathering.find(prefix, key) ?? this.#inFlight?.find(prefix, key);
  }

  /**
   * Calls `run` when all records added so far are in LevelDB, possibly at once. This includes the records of
   * an entry that is being applied, so it waits for the end of that entry.
   */
  whenFlushed(run: (error: Error | null) => void): void {
    if (this.#failure !== undefined) {
      run(this.#failure);
      return;
    }
    if (this.#isEntryOpen) {
      this.#afterEntry.push(() => this.whenFlushed(run));
      return;
    }
    this.#seal();
    if (this.#flushedSlices >= this.#sealedSlices) run(null);
    else {
      this.#flushWaiters.push({ slices: this.#sealedSlices, run });
      this.#startFlush();
    }
  }

  /** Writes all records so far, and then none until the returned function is called. Records are still accepted. */
  flushAndPause(): Promise<() => void> {
    return new Promise((resolve, reject) => {
      this.whenFlushed((error) => {
        if (error === null) resolve(this.#pause());
        else reject(error);
      });
    });
  }

  #pause(): () => void {
    const { promise: resumed, resolve: resume } = Promise.withResolvers<void>();
    const pause = resumed.then(() => void this.#pauses.delete(pause));
    this.#pauses.add(pause);
    return resume;
  }

  /** Resolves when the queue is not full and no entry is being applied, or when the queue has stopped. */
  whenNotFull(): Promise<void> {
    const canAcceptWork = !this.isFull && !this.#isEntryOpen;
    if (canAcceptWork || this.#failure !== undefined) return Promise.resolve();
    this.#startFlush();
    return new Promise((resolve) => this.#notFullWaiters.push(resolve));
  }

  /** Stops timers and waiting callbacks; those that wait for a flush receive `failure`. */
  stop(failure: Error): void {
    this.#failure = failure;
    this.#cancelTimer?.();
    for (const waiter of this.#flushWaiters.splice(0)) waiter.run(failure);
    // These callbacks check for the failure themselves.
    for (const run of this.#afterEntry.splice(0)) run();
    this.#releaseNotFullWaiters();
  }

  /**
   * Like {@link stop}, and discards records that are not in LevelDB yet; resolves when no write is in
   * progress.
   */
  async discard(reason: Error): Promise<void> {
    this.stop(reason);
    await this.#flushRun;
    this.#gathering = new WriteBuffer();
    this.#inFlight = undefined;
  }

  get #isDue(): boolean {
    const dueRecords = Math.min(this.#options.batchLimit, DUE_RECORDS.value);
    return this.#gathering.recordCount >= dueRecords || this.isFull;
  }

  #armTimer(): void {
    if (this.#failure !== undefined) return;
    this.#cancelTimer ??= this.#dependencies.clock.setTimeout(() => {
      this.#cancelTimer = undefined;
      this.#startFlush();
    }, this.#options.batchIntervalMs);
  }

  #startFlush(): void {
    // If an entry is open, its end starts the flush.
    if (this.#isFlushing || this.#isEntryOpen || this.#failure !== undefined) return;
    this.#isFlushing = true;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#flushRun = this.#flushLoop().then(
      () => this.#flushEnded(),
      (error: unknown) => this.stop(this.#dependencies.onFailure(error)),
    );
  }

  #flushEnded(): void {
    this.#isFlushing = false;
    if (this.#failure !== undefined) return;
    this.#dependencies.onFlushed();
    // New records may have been added between the last check and this turn.
    if (this.#flushWaiters.length > 0 || this.#isDue) this.#startFlush();
    else if (this.#gathering.recordCount > 0 || this.#gathering.hasUnsealed) this.#armTimer();
  }

  /**
   * Writes buffers as long as somebody waits or the next one is due. Records of an open entry remain in the
   * buffer that is being filled.
   */
  async #flushLoop(): Promise<void> {
    do {
      // All writes of earlier steps are complete, so groups outside of entries can be ended.
      this.#seal();
      const buffer = this.#gathering;
      this.#gathering = new WriteBuffer();
      this.#inFlight = buffer;
      let start = 0;
      for (const slice of buffer.slices) {
        const { index } = slice.position;
        const logged = index > this.#flushed.index && this.#dependencies.untilLogged?.(index);
        if (logged) await logged;
        while (this.#pauses.size > 0) await Promise.all(this.#pauses);
        if (this.#failure !== undefined) return;
        await this.#writeSlice(buffer, start, slice);
        start = slice.end;
        // If the write has succeeded, only `discard` can have stopped the queue.
        if (this.#failure !== undefined) return;
        this.#runFlushWaiters();
      }
      this.#inFlight = undefined;
      if (!this.isFull && !this.#isEntryOpen) this.#releaseNotFullWaiters();
    } while (!this.#isEntryOpen && (this.#flushWaiters.length > 0 || this.#isDue));
  }

  /** Writes the records from `start` to the end of a slice in one atomic batch. */
  async #writeSlice(buffer: WriteBuffer, start: number, { end, position }: Slice): Promise<void> {
    const batch = this.#dependencies.database.batch();
    let turnRecords = 0;
    let turnBytes = 0;
    for (let at = start; at < end; at++) {
      const { prefix, key, value } = buffer.at(at);
      const prefixedKey = this.#prefixed.of(prefix, key);
      if (value === undefined) batch.del(prefixedKey);
      else batch.put(prefixedKey, value);
      // A group is never split into several batches, but a large one is passed to LevelDB over several turns.
      turnBytes += value?.length ?? 0;
      if (++turnRecords < SLICE_RECORDS.value && turnBytes < TURN_BYTES.value) continue;
      turnRecords = 0;
      turnBytes = 0;
      await nextTurn(this.#dependencies.clock);
    }
    const { index, term, liveRecords, liveBytes } = position;
    if (index !== this.#flushed.index) {
      batch.put(this.#prefixed.of(META_PREFIX, CONSISTENT_INDEX_KEY), encodeNumber(index));
    }
    if (term !== this.#flushed.term) {
      batch.put(this.#prefixed.of(META_PREFIX, TERM_KEY), encodeNumber(term));
    }
    if (liveBytes !== this.#flushed.liveBytes || liveRecords !== this.#flushed.liveRecords) {
      const live = Buffer.concat([encodeNumber(liveRecords), encodeNumber(liveBytes)]);
      batch.put(this.#prefixed.of(LOCAL_PREFIX, LIVE_KEY), live);
    }
    const { clock, onBatchWritten } = this.#dependencies;
    const startMs = clock.nowMs();
    this.writingSinceMs = startMs;
    await batch.write();
    this.writingSinceMs = undefined;
    onBatchWritten?.((clock.nowMs() - startMs) / 1000);
    this.#flushed = position;
    this.#flushedSlices++;
  }

  #runFlushWaiters(): void {
    for (let waiter = this.#flushWaiters[0]; waiter !== undefined; waiter = this.#flushWaiters[0]) {
      if (waiter.slices > this.#flushedSlices) return;
      this.#flushWaiters.shift();
      waiter.run(null);
    }
  }

  #releaseNotFullWaiters(): void {
    const waiters = this.#notFullWaiters;
    this.#notFullWaiters = [];
    for (const resolve of waiters) resolve();
  }
}
