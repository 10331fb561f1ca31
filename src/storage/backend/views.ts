/** Creates, tracks and closes the consistent views of one database. */
import { type Clock, nextTurn } from '../../base/clock.js';
import { BUCKET_NAMES, type BucketName } from './buckets.js';
import type { CheckedDatabase } from './checked-database.js';
import { RecordCountError } from './errors.js';
import type { FrozenFiles } from './frozen-state.js';
import { type FrozenState, FrozenView } from './frozen-state.js';
import { BackendView, type ScanRange, type SnapshotPosition } from './scan.js';
import { putsAfter } from './unflushed-revisions.js';
import type { WriteQueue } from './write-queue.js';

export interface ViewsDependencies {
  readonly database: CheckedDatabase;
  /** All writes to the database go through it. */
  readonly queue: WriteQueue;
  readonly clock: Clock;
}

/** How long new views wait for the open ones to end. The time doubles whenever it was too short. */
export const VIEW_WAIT_MS = { first: 1000, max: 64_000 };

/** All buckets. */
const EVERYTHING: ReadonlyMap<BucketName, ScanRange> = new Map(
  BUCKET_NAMES.map((bucket) => [bucket, {}]),
);

/** What can be ended when the database is closed. */
type OpenView = Pick<BackendView, 'end'> & Pick<FrozenFiles, 'releasedKey'>;

export class Views {
  readonly #dependencies: ViewsDependencies;
  /** Each with the last revision that the store had when it was opened. */
  readonly #open = new Map<OpenView, Buffer>();
  /** States that are being frozen. */
  readonly #freezing = new Set<Promise<unknown>>();
  #ended: Error | undefined;
  /** The open views that read through LevelDB, and whether each has outlasted a wait. */
  readonly #reading = new Map<BackendView, boolean>();
  /** Set during {@link holdBack}. Never rejects. */
  #held: Promise<unknown> | undefined;
  #onNoneReading: (() => void) | undefined;
  #waitMs = VIEW_WAIT_MS.first;

  constructor(dependencies: ViewsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Number of open views. */
  get openCount(): number {
    return this.#open.size;
  }

  /** Whether an open view may keep the table that begins with this revision. */
  keep(firstKey: Buffer): boolean {
    const reaches = (key: Buffer | undefined): boolean =>
      key !== undefined && firstKey.compare(key.subarray(1)) <= 0;
    return [...this.#open].some(
      ([view, lastKey]) => reaches(lastKey) && !reaches(view.releasedKey),
    );
  }

  /** See `Backend.view`. The view contains only the given ranges. */
  create(ranges = EVERYTHING): Promise<BackendView> {
    if (this.#held !== undefined) return this.#held.then(() => this.create(ranges));
    return new Promise((resolve, reject) => {
      this.#dependencies.queue.whenFlushed((error) => {
        if (error === null) resolve(this.#openView(ranges));
        else reject(error);
      });
    });
  }

  /** See `Backend.scan`. */
  async *scan(bucket: BucketName, range: ScanRange): AsyncGenerator<[Buffer, Buffer][]> {
    const { queue } = this.#dependencies;
    if (range.isUrgent && this.#held === undefined && !queue.isStopped) {
      yield* this.#scanRevisionsNow(range);
      return;
    }
    await using view = await this.create(new Map([[bucket, range]]));
    yield* view.scan(bucket, range);
  }

  /** Revisions are written in ascending order. So LevelDB has those up to its last key, and the buffers have the rest. */
  async *#scanRevisionsNow(range: ScanRange): AsyncGenerator<[Buffer, Buffer][]> {
    const { database, queue, clock } = this.#dependencies;
    const lastKey = database.inner.lastKey.subarray(1);
    // The key is empty until the first revision is written.
    const end = lastKey.length === 0 ? lastKey : Buffer.concat([lastKey, Buffer.of(0xff)]);
    const flushed = { ...range, lt: range.lt && range.lt.compare(end) < 0 ? range.lt : end };
    const isAnyFlushed = end.length > 0 && (range.gte?.compare(flushed.lt) ?? -1) < 0;
    const unflushed = flushed.lt === end ? putsAfter(queue.buffers, lastKey, range) : [];
    await using view = this.#openView(new Map(isAnyFlushed ? [['key', flushed]] : []));
    if (isAnyFlushed) yield* view.scan('key', flushed);
    for (const batch of unflushed) {
      view.assertOpen();
      if (batch.length > 0) yield batch;
      await nextTurn(clock);
    }
  }

  /**
   * Runs `work` when the open views have ended or the wait is over, and lets {@link create} wait until it is done.
   * Views that overlap would never leave a gap by themselves. For one caller at a time.
   */
  holdBack(work: () => Promise<void>): Promise<void> {
    const done = this.#waitForReaders()
      .then(work)
      .finally(() => {
        this.#held = undefined;
      });
    this.#held = done.catch(() => {});
    return done;
  }

  async #waitForReaders(): Promise<void> {
    const { queue, clock } = this.#dependencies;
    // A reader that stands still delays the others only once.
    if ([...this.#reading.values()].includes(true)) return;
    // The views that were asked for earlier open with this flush.
    await new Promise((flushed) => queue.whenFlushed(flushed));
    if (this.#reading.size > 0) {
      const { promise: isOver, resolve } = Promise.withResolvers<void>();
      this.#onNoneReading = resolve;
      const cancel = clock.setTimeout(resolve, this.#waitMs);
      await isOver;
      cancel();
    }
    for (const view of this.#reading.keys()) this.#reading.set(view, true);
    const { first, max } = VIEW_WAIT_MS;
    this.#waitMs = this.#reading.size === 0 ? first : Math.min(2 * this.#waitMs, max);
  }

  /** @throws RecordCountError if the key bucket has fewer or more records than it should */
  async checkComplete(): Promise<void> {
    const state = await this.#freezeView(new Map([['key', {}]]));
    try {
      for await (const _ of state.visit('key', () => {}));
    } finally {
      await state.close();
    }
  }

  #freezeView(ranges = EVERYTHING): Promise<FrozenView> {
    const { queue, database } = this.#dependencies;
    return new Promise((resolve, reject) => {
      queue.whenFlushed((error) => {
        if (error !== null) return reject(error);
        const { liveRecords } = queue.flushed;
        const checkCount = (count: number): void => {
          if (count === liveRecords) return;
          const damage = new RecordCountError(count, liveRecords);
          database.onDamage(damage);
          throw damage;
        };
        resolve(new FrozenView(this.#openView(ranges), checkCount));
      });
    });
  }

  /** See `Backend.freeze`. */
  async freeze(): Promise<FrozenState> {
    const freezing = this.#freezeTables();
    this.#freezing.add(freezing);
    const frozen = await freezing.finally(() => this.#freezing.delete(freezing));
    return frozen ?? (await this.#freezeView());
  }

  /** Ends all reading with `reason`; resolves when the database is no longer used. */
  async endAll(reason: Error): Promise<void> {
    this.#ended = reason;
    await Promise.allSettled(this.#freezing);
    await Promise.all([...this.#open.keys()].map((view) => view.end(reason)));
  }

  /** Returns undefined if the state cannot be read from tables. */
  async #freezeTables(): Promise<FrozenFiles | undefined> {
    let view: FrozenFiles | undefined;
    try {
      if (await this.#dependencies.database.inner.revisions.prepareFreeze())
        view = await this.#freezeNow();
    } catch (error) {
      throw this.#ended ?? error;
    }
    if (view === undefined) return undefined;
    const frozen = view;
    this.#open.set(frozen, this.#dependencies.database.inner.lastKey);
    frozen.onClosed = () => void this.#open.delete(frozen);
    if (this.#ended === undefined) return frozen;
    await frozen.end(this.#ended);
    throw this.#ended;
  }

  async #freezeNow(): Promise<FrozenFiles | undefined> {
    const { database, queue } = this.#dependencies;
    const resume = await queue.flushAndPause();
    try {
      return await database.freeze(positionOf(queue));
    } finally {
      resume();
    }
  }

  /** A view of the database's current content. Call it between two writes of the queue. */
  #openView(ranges: ReadonlyMap<BucketName, ScanRange>): BackendView {
    const { database, queue } = this.#dependencies;
    const closed = (view: BackendView): void => {
      this.#open.delete(view);
      this.#reading.delete(view);
      if (this.#reading.size === 0) this.#onNoneReading?.();
    };
    const view = new BackendView(database, ranges, positionOf(queue), closed);
    this.#open.set(view, database.inner.lastKey);
    this.#reading.set(view, false);
    return view;
  }
}

const positionOf = ({ flushed: { index, term } }: WriteQueue): SnapshotPosition => ({
  consistentIndex: index,
  term,
});
