import { freeBuffer } from '../base/free-buffer.js';
import { invariant } from '../base/invariant.js';
import { StoreClosedError } from './errors.js';
import { KeyEntry } from './key-index/key-entry.js';
import type { KeySpace } from './key-space.js';
import type { LongReads } from './long-reads.js';
import type { RecordList, StoredRecord } from './record-list.js';
import type { RevisionPins } from './revision-pins.js';
import type { Slice, Steps } from './slice.js';

/** One thread reads a batch, and the store's next write waits for it. */
const BATCH_BYTES = 128 << 10;
const BATCH_RECORDS = 64;
/** Limit of the batches that one read has under way, and of those that all streams fetch ahead together. */
const MAX_BATCHES = 8;
const MAX_BATCHES_AHEAD = 64;
/** Limit of the records that a stream looks at to fill a batch. */
const MAX_BATCH_SPAN = 4096;

/** The records of a list before `end` that one thread fetches. */
interface Batch {
  readonly positions: readonly number[];
  readonly end: number;
  /** It counts as this many batches: as more than one if it has a large record. */
  readonly weight: number;
}

type Choice = (stored: StoredRecord) => boolean;

function batchFrom(list: RecordList, first: number, isWanted?: Choice): Batch {
  const positions: number[] = [];
  const last = Math.min(list.length, first + MAX_BATCH_SPAN);
  let end = first;
  let bytes = 0;
  for (; end < last && bytes < BATCH_BYTES && positions.length < BATCH_RECORDS; end++) {
    if (!list.isStored(end) || isWanted?.(list.storedAt(end)) === false) continue;
    positions.push(end);
    bytes += list.lengthOf(end);
  }
  return { positions, end, weight: Math.max(1, Math.floor(bytes / BATCH_BYTES)) };
}

async function fetchBatch(space: KeySpace, list: RecordList, batch: Batch): Promise<Buffer[]> {
  const { epoch, records, tree } = space;
  const wanted = batch.positions.map((position) => list.storedAt(position));
  const found = await records.fetchMany(wanted).finally(() => {
    if (space.epoch !== epoch) throw new StoreClosedError();
  });
  return wanted.map((stored, at) =>
    records.takeFetched(stored, found[at], new KeyEntry(tree.rows, stored.row)),
  );
}

/** Brings the stored records of a list into memory, or those from `first` on that are wanted. */
export function* loadRecords(
  space: KeySpace,
  list: RecordList,
  slice: Slice,
  first = 0,
  isWanted?: Choice,
): Steps<void> {
  const load = async (batch: Batch): Promise<void> => {
    const records = await fetchBatch(space, list, batch);
    for (const [at, position] of batch.positions.entries()) {
      list.fill(position, records[at] as Buffer);
    }
  };
  // The first step of a long read is not counted against the limit of those under way.
  if (list.storedCount > 0 && slice.turn === 0) yield;
  for (let next = first; next < list.length && list.storedCount > 0; ) {
    const loads: Promise<void>[] = [];
    do {
      const batch = batchFrom(list, next, isWanted);
      if (batch.positions.length > 0) loads.push(load(batch));
      slice.read(batch.end - next);
      next = batch.end;
    } while (next < list.length && loads.length < MAX_BATCHES && !slice.isUsedUp);
    // Also after a failure, the revision must stay pinned until no batch is under way.
    yield Promise.allSettled(loads).then(() => Promise.all(loads));
  }
}

export interface RecordStreamDependencies {
  readonly space: KeySpace;
  readonly pins: RevisionPins;
  readonly longReads: LongReads;
  /** The number of the store's streams that are not released. */
  readonly streams: { open: number };
}

interface Fetch extends Batch {
  /** Never rejects. */
  readonly done: Promise<void>;
  records: Buffer[] | undefined;
  taken: number;
}

/**
 * The records of a list, to be taken once and in order. Those on disk are fetched shortly before their turn, so
 * that few are in memory.
 *
 * A client may read slowly, and neither it nor a compaction should wait for the other. So before a compaction
 * passes the list's revision, the records that it will remove are brought into memory.
 */
export class RecordStream {
  readonly #list: RecordList;
  readonly #dependencies: RecordStreamDependencies;
  readonly #epoch: number;
  /** The records that are still on disk are those of this revision, which is pinned. */
  #revision: number;
  #unpin: () => void;
  #holders = 1;
  #failure: unknown;
  /** The next record to take. */
  #next = 0;
  /** They cover the records from the next one up to `#fetchedEnd`. */
  readonly #fetches: Fetch[] = [];
  #fetchedEnd = 0;
  #weight = 0;
  #lastFetched: Buffer | undefined;

  /** `revision` must be readable. The caller holds the stream, and must {@link release} it. */
  constructor(list: RecordList, revision: number, dependencies: RecordStreamDependencies) {
    this.#list = list;
    this.#dependencies = dependencies;
    this.#epoch = dependencies.space.epoch;
    this.#revision = revision;
    this.#unpin = this.#pin();
    dependencies.streams.open++;
  }

  /** As in {@link RecordList}. */
  get fieldBytes(): number {
    return this.#list.fieldBytes;
  }

  /**
   * Returns undefined if the records of the next `sizeBytes` can be taken; otherwise wait, and ask again.
   * Rejects if they cannot be read.
   */
  prepare(sizeBytes: number): Promise<void> | undefined {
    const { space, streams } = this.#dependencies;
    if (space.epoch !== this.#epoch) this.#failure ??= new StoreClosedError();
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const list = this.#list;
    let end = this.#next;
    for (let left = sizeBytes; left > 0 && end < list.length; end++) left -= list.lengthOf(end);
    const ahead = Math.min(MAX_BATCHES, MAX_BATCHES_AHEAD / streams.open);
    while (this.#fetchedEnd < (this.#weight < ahead ? list.length : end)) this.#fetchNext();
    for (const fetch of this.#fetches) {
      if (fetch.records === undefined) return fetch.done;
      if (fetch.end >= end) break;
    }
    return undefined;
  }

  /** The next record, which must be prepared; undefined at the end. It is valid until the next call. */
  take(): Buffer | undefined {
    if (this.#lastFetched !== undefined) freeBuffer(this.#lastFetched);
    if (this.#next === this.#list.length) return undefined;
    const position = this.#next++;
    const fetch = this.#fetches[0];
    invariant(fetch?.records !== undefined, 'a record is prepared before it is taken');
    if (this.#next === fetch.end) {
      this.#fetches.shift();
      this.#weight -= fetch.weight;
    }
    const isFetched = fetch.positions[fetch.taken] === position;
    this.#lastFetched = isFetched ? fetch.records[fetch.taken++] : undefined;
    return this.#lastFetched ?? this.#list.at(position);
  }

  retain(): void {
    this.#holders++;
  }

  release(): void {
    if (--this.#holders > 0) return;
    this.#failure ??= new Error('mvcc: a list was read after its release');
    this.#dependencies.streams.open--;
    this.#unpin();
  }

  #fetchNext(): void {
    const { space, pins } = this.#dependencies;
    const batch = batchFrom(this.#list, this.#fetchedEnd);
    // The stream's own pin may move on or end meanwhile, and a missing record would look like damage.
    const unpin = pins.pin(this.#revision);
    const done = fetchBatch(space, this.#list, batch).then(
      (records) => {
        fetch.records = records;
        unpin();
      },
      (error: unknown) => {
        this.#failure ??= error;
        unpin();
      },
    );
    const { positions, end, weight } = batch;
    const fetch: Fetch = { positions, end, weight, done, records: undefined, taken: 0 };
    this.#fetches.push(fetch);
    this.#fetchedEnd = end;
    this.#weight += weight;
  }

  #pin(): () => void {
    return this.#dependencies.pins.pin(this.#revision, (revision) => void this.#moveTo(revision));
  }

  /** Lets a compaction at `revision` go on. */
  async #moveTo(revision: number): Promise<void> {
    const { space, longReads } = this.#dependencies;
    const isDoomed = ({ row, main }: StoredRecord): boolean => {
      if (this.#failure !== undefined) return false;
      const entry = new KeyEntry(space.tree.rows, row);
      return entry.mainAt(entry.countUpTo(revision) - 1) !== main;
    };
    try {
      if (space.epoch !== this.#epoch) throw new StoreClosedError();
      await longReads.run(
        (slice) => loadRecords(space, this.#list, slice, this.#fetchedEnd, isDoomed),
        this.#revision,
      );
    } catch (error) {
      this.#failure ??= error;
    }
    this.#revision = revision;
    this.#unpin();
    if (this.#failure === undefined) this.#unpin = this.#pin();
  }
}
