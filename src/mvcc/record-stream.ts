import { freeBuffer } from '../base/free-buffer.js';
import { invariant } from '../base/invariant.js';
import { knob } from '../base/knob.js';
import { StoreClosedError } from './errors.js';
import { KeyEntry } from './key-index/key-entry.js';
import type { KeySpace } from './key-space.js';
import type { ListView, ListViews } from './list-views.js';
import type { RecordList, StoredRecord } from './record-list.js';
import type { RevisionPins } from './revision-pins.js';
import type { Slice, Steps } from './slice.js';

/** One thread reads a batch, and the store's next write waits for it. */
const BATCH_BYTES = knob('record-stream.BATCH_BYTES', 128 << 10, [1, 100]);
const BATCH_RECORDS = knob('record-stream.BATCH_RECORDS', 64, [1, 2]);
/** Limit of the batches that one read has under way, and of those that all streams fetch ahead together. */
const MAX_BATCHES = knob('record-stream.MAX_BATCHES', 8, [1, 2]);
const MAX_BATCHES_AHEAD = knob('record-stream.MAX_BATCHES_AHEAD', 64, [1, 2]);
/** Limit of the records that a stream looks at to fill a batch. */
const MAX_BATCH_SPAN = knob('record-stream.MAX_BATCH_SPAN', 4096, [1, 3]);

/** The records of a list before `end` that one thread fetches. */
interface Batch {
  readonly positions: readonly number[];
  readonly end: number;
  /** It counts as this many batches: as more than one if it has a large record. */
  readonly weight: number;
}

function batchFrom(list: RecordList, first: number): Batch {
  const positions: number[] = [];
  const last = Math.min(list.length, first + MAX_BATCH_SPAN.value);
  let end = first;
  let bytes = 0;
  for (; end < last && bytes < BATCH_BYTES.value && positions.length < BATCH_RECORDS.value; end++) {
    if (!list.isStored(end)) continue;
    positions.push(end);
    bytes += list.lengthOf(end);
  }
  return { positions, end, weight: Math.max(1, Math.floor(bytes / BATCH_BYTES.value)) };
}

function fetchMany(
  space: KeySpace,
  wanted: readonly StoredRecord[],
): Promise<(Buffer | undefined)[]> {
  const { epoch } = space;
  return space.records.fetchMany(wanted).finally(() => {
    if (space.epoch !== epoch) throw new StoreClosedError();
  });
}

/** Only while the record's revision is pinned: a compaction may give its row to another key. */
const entryOf = (space: KeySpace, { row }: StoredRecord): KeyEntry =>
  new KeyEntry(space.tree.rows, row);

/** Brings the stored records of a list into memory. */
export function* loadRecords(space: KeySpace, list: RecordList, slice: Slice): Steps<void> {
  const load = async ({ positions }: Batch): Promise<void> => {
    const wanted = positions.map((position) => list.storedAt(position));
    const found = await fetchMany(space, wanted);
    for (const [at, stored] of wanted.entries()) {
      const record = space.records.takeFetched(stored, found[at], entryOf(space, stored));
      list.fill(positions[at] as number, record);
    }
  };
  // The first step of a long read is not counted against the limit of those under way.
  if (list.storedCount > 0 && slice.turn === 0) yield;
  for (let next = 0; next < list.length && list.storedCount > 0;) {
    const loads: Promise<void>[] = [];
    do {
      const batch = batchFrom(list, next);
      if (batch.positions.length > 0) loads.push(load(batch));
      slice.read(batch.end - next);
      next = batch.end;
    } while (next < list.length && loads.length < MAX_BATCHES.value && !slice.isUsedUp);
    // Also after a failure, the revision must stay pinned until no batch is under way.
    yield Promise.allSettled(loads).then(() => Promise.all(loads));
  }
}

export interface RecordStreamDependencies {
  readonly space: KeySpace;
  readonly pins: RevisionPins;
  readonly views: ListViews;
  /** The number of the store's streams that are not released. */
  readonly streams: { open: number };
}

interface Fetch extends Batch {
  readonly list: RecordList;
  /** Never rejects. */
  readonly done: Promise<void>;
  records: Buffer[] | undefined;
  /** The next position to take, and the number of fetched records before it. */
  next: number;
  taken: number;
  /** The size of the records from that position on. */
  leftBytes: number;
}

/**
 * The records of the lists in one response, to be taken once and in order. Those on disk are fetched shortly before
 * their turn, so that few are in memory.
 *
 * A client may read slowly, and neither it nor a compaction should wait for the other. So when a compaction waits
 * for the stream's pin, the stream exchanges that for a view of the store, from which it reads what is removed.
 */
export class RecordStream {
  /** As in {@link RecordList}. */
  readonly fieldBytes: number;
  /** The part of it that takes no memory: the records on disk, less their positions and what is fetched ahead. */
  readonly diskBytes: number;
  readonly #lists: readonly RecordList[];
  readonly #dependencies: RecordStreamDependencies;
  readonly #epoch: number;
  readonly #unpin: () => void;
  #view: ListView | undefined;
  #holders = 1;
  #failure: unknown;
  /** They cover the records from the next one up to position `#fetchedEnd` of list number `#fetchedLists`. */
  readonly #fetches: Fetch[] = [];
  #fetchedLists = 0;
  #fetchedEnd = 0;
  /** The sums over the fetches. */
  #weight = 0;
  #leftBytes = 0;
  #lastFetched: Buffer | undefined;

  /**
   * No list is empty, and one may occur several times. `oldest` is the oldest of their revisions, and must be
   * readable. The caller holds the stream, and must {@link release} it.
   */
  constructor(
    lists: readonly RecordList[],
    oldest: number,
    dependencies: RecordStreamDependencies,
  ) {
    const { space, pins, streams } = dependencies;
    const { revision } = space;
    this.fieldBytes = lists.reduce((sum, list) => sum + list.fieldBytes, 0);
    this.diskBytes = diskBytesOf(lists);
    this.#lists = lists;
    this.#dependencies = dependencies;
    this.#epoch = space.epoch;
    this.#unpin = pins.pin(oldest, () => this.#giveWay(revision));
    streams.open++;
  }

  /**
   * Returns undefined if the records of the next `sizeBytes` can be taken; otherwise wait, and ask again.
   * Rejects if they cannot be read.
   */
  prepare(sizeBytes: number): Promise<void> | undefined {
    const { space, streams } = this.#dependencies;
    if (space.epoch !== this.#epoch) this.#failure ??= new StoreClosedError();
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const ahead = Math.min(MAX_BATCHES.value, MAX_BATCHES_AHEAD.value / streams.open);
    while (this.#leftBytes < sizeBytes || this.#weight < ahead) {
      const list = this.#lists[this.#fetchedLists];
      if (list === undefined) break;
      this.#fetchNext(list);
    }
    let missingBytes = sizeBytes;
    for (const fetch of this.#fetches) {
      if (fetch.records === undefined) return fetch.done;
      missingBytes -= fetch.leftBytes;
      if (missingBytes <= 0) break;
    }
    return undefined;
  }

  /** The next record, which must be prepared; undefined at the end. It is valid until the next call. */
  take(): Buffer | undefined {
    if (this.#lastFetched !== undefined) freeBuffer(this.#lastFetched);
    const fetch = this.#fetches[0];
    if (fetch === undefined && this.#fetchedLists === this.#lists.length) return undefined;
    invariant(fetch?.records !== undefined, 'a record is prepared before it is taken');
    const position = fetch.next++;
    const sizeBytes = fetch.list.lengthOf(position);
    fetch.leftBytes -= sizeBytes;
    this.#leftBytes -= sizeBytes;
    if (fetch.next === fetch.end) {
      this.#fetches.shift();
      this.#weight -= fetch.weight;
    }
    const isFetched = fetch.positions[fetch.taken] === position;
    this.#lastFetched = isFetched ? fetch.records[fetch.taken++] : undefined;
    return this.#lastFetched ?? fetch.list.at(position);
  }

  retain(): void {
    this.#holders++;
  }

  release(): void {
    if (--this.#holders > 0) return;
    this.#failure ??= new Error('mvcc: a list was read after its release');
    this.#dependencies.streams.open--;
    this.#unpin();
    this.#view?.leave();
  }

  #fetchNext(list: RecordList): void {
    const next = this.#fetchedEnd;
    const { positions, end, weight } = batchFrom(list, next);
    let leftBytes = 0;
    for (let position = next; position < end; position++) leftBytes += list.lengthOf(position);
    const done = this.#read(positions.map((position) => list.storedAt(position))).then(
      (records) => {
        fetch.records = records;
      },
      (error: unknown) => {
        this.#failure ??= error;
      },
    );
    const fetch: Fetch = {
      list,
      positions,
      end,
      weight,
      done,
      records: undefined,
      next,
      taken: 0,
      leftBytes,
    };
    this.#fetches.push(fetch);
    this.#weight += weight;
    this.#leftBytes += leftBytes;
    this.#fetchedEnd = end < list.length ? end : 0;
    if (end === list.length) this.#fetchedLists++;
  }

  async #read(wanted: readonly StoredRecord[]): Promise<Buffer[]> {
    const { space } = this.#dependencies;
    const found = await fetchMany(space, wanted);
    const view = this.#view;
    if (view !== undefined) {
      for (const [at, stored] of wanted.entries()) found[at] ??= await view.get(stored);
    }
    // A stream that has ended has no pin, so a missing record is not damage.
    if (this.#failure !== undefined) throw this.#failure;
    return wanted.map((stored, at) =>
      space.records.takeFetched(
        stored,
        found[at],
        view === undefined ? entryOf(space, stored) : undefined,
      ),
    );
  }

  /** Lets a compaction go on. `revision` is the store's revision when the lists were made. */
  #giveWay(revision: number): void {
    const { space, views } = this.#dependencies;
    const fail = (error: unknown): void => {
      this.#failure ??= error;
      this.#unpin();
    };
    if (space.epoch !== this.#epoch) fail(new StoreClosedError());
    else {
      this.#view = views.join(revision);
      this.#view?.opened.then(this.#unpin, fail);
    }
  }
}

function diskBytesOf(lists: readonly RecordList[]): number {
  let bytes = -MAX_BATCHES.value * BATCH_BYTES.value;
  let largestBytes = 0;
  for (const list of lists) bytes += list.storedBytes;
  for (const list of new Set(lists)) {
    bytes -= list.positionBytes;
    largestBytes = Math.max(largestBytes, list.largestStoredBytes);
  }
  // One record is being sent, and the last batch may end with another.
  return Math.max(0, bytes - 2 * largestBytes);
}
