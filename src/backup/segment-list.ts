import { knob } from '../base/knob.js';
import { type BackupFile, namedFile } from './file-names.js';

/** The numbers that are stored for each segment. */
export const NUMBERS = 6;
/** Segments whose numbers are stored together; this takes 768 kB. */
const SEGMENTS_PER_BLOCK = knob('segment-list.SEGMENTS_PER_BLOCK', 1 << 14, [2]);

/** A segment whose name is assembled only when it is read. */
class ListedSegment implements BackupFile {
  readonly kind = 'segment';
  readonly cluster: string;
  readonly timeline: string;
  readonly directory: number;
  readonly first: number;
  readonly index: number;
  readonly revision: number;
  readonly unixMs: number;
  readonly sizeBytes: number;

  /** @param start where its numbers begin in the block */
  constructor(
    { cluster, timeline }: Pick<BackupFile, 'cluster' | 'timeline'>,
    block: Float64Array,
    start: number,
  ) {
    this.cluster = cluster;
    this.timeline = timeline;
    this.directory = block[start] ?? 0;
    this.first = block[start + 1] ?? 0;
    this.index = block[start + 2] ?? 0;
    this.revision = block[start + 3] ?? 0;
    this.unixMs = block[start + 4] ?? 0;
    this.sizeBytes = block[start + 5] ?? 0;
  }

  get name(): string {
    return namedFile(this).name;
  }
}

/**
 * The segments of a timeline, ascending by first entry. A year can have 15 million, so only the
 * numbers in their names are stored: 48 bytes for each, outside of the heap, instead of about 770.
 * Do not turn the whole list into an array.
 */
export class SegmentList implements Iterable<BackupFile> {
  readonly #of: Pick<BackupFile, 'cluster' | 'timeline'>;
  readonly #blocks: Float64Array[] = [];
  #length = 0;

  constructor(of: Pick<BackupFile, 'cluster' | 'timeline'>) {
    this.#of = of;
  }

  /** Adds a segment. That is fast if few others come after it, as in the order of their names. */
  add(segment: BackupFile): void {
    if (this.#length % SEGMENTS_PER_BLOCK.value === 0) {
      this.#blocks.push(new Float64Array(SEGMENTS_PER_BLOCK.value * NUMBERS));
    }
    let slot = this.#length++;
    for (; slot > 0; slot--) {
      const before = this.#segmentAt(slot - 1);
      if ((before.first - segment.first || before.index - segment.index) <= 0) break;
      this.#put(slot, before);
    }
    this.#put(slot, segment);
  }

  *[Symbol.iterator](): Generator<BackupFile, undefined> {
    for (let slot = 0; slot < this.#length; slot++) yield this.#segmentAt(slot);
  }

  #segmentAt(slot: number): BackupFile {
    const block = this.#blocks[Math.floor(slot / SEGMENTS_PER_BLOCK.value)] as Float64Array;
    return new ListedSegment(this.#of, block, (slot % SEGMENTS_PER_BLOCK.value) * NUMBERS);
  }

  #put(slot: number, { directory, first, index, revision, unixMs, sizeBytes }: BackupFile): void {
    const block = this.#blocks[Math.floor(slot / SEGMENTS_PER_BLOCK.value)];
    const numbers = [directory, first, index, revision, unixMs, sizeBytes];
    block?.set(numbers, (slot % SEGMENTS_PER_BLOCK.value) * NUMBERS);
  }
}
