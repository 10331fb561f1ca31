import { prefixEnd } from '../../base/prefix-end.js';
import type { KeyValue } from '../../proto/generated/mvccpb.js';
import type { KeyRange } from '../etcdctl/ranges.js';

/** What is kept of a key. Its revisions and version are those of the new write. */
export type Entry = Pick<KeyValue, 'key' | 'value' | 'lease'>;

/** A key that is to be written. */
export interface Wanted extends Entry {
  /** When this cluster wrote it; undefined if it may come from another one. */
  readonly ownRevision?: number;
  /** An export lacks these two. */
  readonly modRevision?: number;
  readonly createRevision?: number;
  /** Set if it had another key when it was written. */
  readonly formerKey?: Buffer;
}

/** The keys of one revision: of a running cluster, a backup or a snapshot file. */
export interface State {
  readonly revision: number;
  /** All keys of a range in order, in parts of a few megabytes at most. */
  read(range: KeyRange, keysOnly: boolean): AsyncIterable<readonly KeyValue[]>;
  /** The first key of a range, without its value, and how many there are. */
  probe(range: KeyRange): Promise<{ readonly first: Buffer | undefined; readonly count: number }>;
}

const ZERO = Buffer.from([0]);
export const EMPTY: Buffer = Buffer.alloc(0);

export const keyAfter = (key: Buffer): Buffer => Buffer.concat([key, ZERO]);

export const rangeOfKey = (key: Buffer): KeyRange => ({ key, rangeEnd: keyAfter(key) });

export const rangeOfPrefix = (prefix: Buffer): KeyRange => ({
  key: prefix.length === 0 ? ZERO : prefix,
  rangeEnd: prefixEnd(prefix),
});

export async function* keysIn(
  state: State,
  ranges: readonly KeyRange[],
  keysOnly = false,
): AsyncGenerator<KeyValue, undefined> {
  for (const range of ranges) {
    for await (const part of state.read(range, keysOnly)) yield* part;
  }
}

export async function countIn(state: State, ranges: readonly KeyRange[]): Promise<number> {
  let count = 0;
  for (const range of ranges) count += (await state.probe(range)).count;
  return count;
}

/** The keys of `present` that `past` lacks. The ranges must be in order. */
export async function* newerKeys(
  past: State,
  present: State,
  ranges: readonly KeyRange[],
  keysOnly: boolean,
): AsyncGenerator<KeyValue> {
  const oldKeys = keysIn(past, ranges, true);
  let old = (await oldKeys.next()).value;
  for await (const current of keysIn(present, ranges, keysOnly)) {
    while (old !== undefined && old.key.compare(current.key) < 0)
      old = (await oldKeys.next()).value;
    if (old?.key.equals(current.key) !== true) yield current;
  }
}

/** The calls for a batch run at the same time, so that the cluster syncs once for many of them. */
const BATCH_ENTRIES = 128;
const BATCH_BYTES = 2 * 1024 * 1024;

export async function* inBatches<T extends Entry>(entries: AsyncIterable<T>): AsyncGenerator<T[]> {
  let batch: T[] = [];
  let sizeBytes = 0;
  for await (const entry of entries) {
    batch.push(entry);
    sizeBytes += entry.key.length + entry.value.length;
    if (batch.length < BATCH_ENTRIES && sizeBytes < BATCH_BYTES) continue;
    yield batch;
    batch = [];
    sizeBytes = 0;
  }
  if (batch.length > 0) yield batch;
}
