/**
 * Writes a bbolt file as a stream. Its first pages contain its size and the root of the tree, and receivers
 * need the size before the first byte. So the buckets are read twice, first to compute the size and then to
 * write the file. A temporary file would need as much disk space again, just when the disk may be full and a
 * backup matters most, and it would have to be removed after a crash.
 */
import { BoltWriteError } from './errors.js';
import {
  BUCKET_HEADER_BYTES,
  ElementKind,
  META_PAGES,
  PAGE_SIZE_BYTES,
  writeUint64,
} from './format.js';
import { type Meta, writeMeta } from './meta.js';
import { PageCounter, PageWriter } from './page-sinks.js';
import { type PageSink, TreePacker } from './tree-packer.js';

/** Receives a pair: its key, and its value `source[start, end)`. Both are valid only during the call. */
export type PairVisitor = (key: Buffer, source: Buffer, start: number, end: number) => void;

/** A bucket to be written: sorted pairs that can be visited any number of times. */
export interface BoltRecords {
  /** The name's bytes as latin1. */
  readonly name: string;
  /**
   * Passes all pairs to `visit` in ascending order. Each step of the iteration is a batch, which may be
   * empty.
   */
  visit(visit: PairVisitor): AsyncIterable<void>;
}

/** The data about a file that is needed before its first byte. */
export interface BoltLayout {
  readonly rootPage: number;
  readonly pageCount: number;
  readonly sizeBytes: number;
}

/**
 * The page after the meta pages. With an empty freelist, bbolt need not search for free pages when it opens
 * the file.
 */
const FREELIST_PAGE = META_PAGES;
/** The meta page with the higher id is used. Both have the same content, as in bbolt's own snapshots. */
const TRANSACTION_IDS = [2, 1];

/**
 * Reads all buckets, which must be ordered by name, and computes the size of a file with their pairs. Throws
 * {@link BoltWriteError} if bbolt cannot store them, or the reason of `signal` if it is aborted.
 */
export async function measureBoltFile(
  buckets: readonly BoltRecords[],
  signal?: AbortSignal,
): Promise<BoltLayout> {
  const counter = new PageCounter(FREELIST_PAGE + 1);
  const packing = packBuckets(buckets, counter);
  try {
    for (;;) {
      signal?.throwIfAborted();
      const step = await packing.next();
      if (step.done !== true) continue;
      const { pageCount } = counter;
      return { rootPage: step.value, pageCount, sizeBytes: pageCount * PAGE_SIZE_BYTES };
    }
  } finally {
    // Ends the iteration over the bucket, which has files open.
    await packing.return(0);
  }
}

/**
 * Yields the file in blocks of 32 KiB (the last may be shorter), each valid until the next. The buckets must
 * have the same content as when `layout` was computed. Keeps only a batch of pairs, its blocks, and one page
 * per level of the tree in memory.
 */
export async function* writeBoltFile(
  buckets: readonly BoltRecords[],
  layout: BoltLayout,
): AsyncGenerator<Buffer> {
  const writer = new PageWriter();
  for (const transactionId of TRANSACTION_IDS) {
    const meta: Meta = {
      pageSizeBytes: PAGE_SIZE_BYTES,
      rootPage: layout.rootPage,
      freelistPage: FREELIST_PAGE,
      pageCount: layout.pageCount,
      transactionId,
    };
    writer.meta((target, offset) => writeMeta(target, offset, meta));
  }
  writer.emptyFreelist();
  const packing = packBuckets(buckets, writer);
  let step: IteratorResult<void, number>;
  try {
    step = await packing.next();
    for (; step.done !== true; step = await packing.next()) yield* writer.takeFull();
  } finally {
    await packing.return(0);
  }
  yield* writer.takeFull();
  if (step.value !== layout.rootPage || writer.pageCount !== layout.pageCount) {
    throw new BoltWriteError('bbolt: the buckets have changed since they were measured');
  }
  const rest = writer.rest();
  if (rest.length > 0) yield rest;
}

/** Packs one tree per bucket, and then the tree of the buckets; yields after every batch of pairs. */
async function* packBuckets(
  buckets: readonly BoltRecords[],
  sink: PageSink,
): AsyncGenerator<void, number> {
  const root = new TreePacker(sink, ElementKind.bucket);
  for (const bucket of buckets) {
    const tree = new TreePacker(sink);
    yield* bucket.visit((key, source, start, end) => tree.add(key, source, start, end));
    const header = Buffer.alloc(BUCKET_HEADER_BYTES);
    writeUint64(header, 0, tree.finish());
    root.add(Buffer.from(bucket.name, 'latin1'), header, 0, header.length);
  }
  return root.finish();
}
