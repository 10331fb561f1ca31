/** Reads committed entries of a WAL in use, a piece at a time, for members that are behind. */
import { knob } from '../../base/knob.js';
import { ProtoReader } from '../../proto/wire.js';
import type { Entry } from '../../raft/types.js';
import type { Disk } from '../disk.js';
import { decodeEntry } from '../raft-codec.js';
import { WalDirectoryError } from './errors.js';
import { RECORD_ENTRY } from './record-encoder.js';
import { type RecordPlace, readRecordsFrom } from './record-reader.js';
import type { Segment } from './segments.js';

/** The memory that an entry takes in addition to its data. */
export const ENTRY_OVERHEAD_BYTES = 128;

/** Roughly the same overhead in a segment file. */
const RECORD_OVERHEAD_BYTES = 32;

export interface PieceRequest {
  readonly first: number;
  /** The WAL must have every entry up to this one on disk. */
  readonly last: number;
  /** Reading ends with the entry that exceeds this size. */
  readonly limitBytes: number;
  /**
   * The term of each of these entries. The files also hold entries that were replaced later, and
   * those have another one (Raft paper §5.3).
   */
  termOf(index: number): number | undefined;
}

export interface LogPiece {
  readonly entries: Entry[];
  /** Where to look for the entry after them. */
  readonly next: RecordPlace;
}

/**
 * Reads from a place before the first entry.
 * @throws WalError if the WAL is damaged or lacks an entry, and the disk's errors
 */
export async function readPiece(
  disk: Disk,
  segments: readonly Segment[],
  from: RecordPlace,
  request: PieceRequest,
): Promise<LogPiece> {
  const entries: Entry[] = [];
  const fields = new ProtoReader(new Uint8Array(0));
  let sizeBytes = 0;
  const next = await readRecordsFrom(disk, segments, from, (type, data, start, end) => {
    if (type !== RECORD_ENTRY) return false;
    fields.reset(data, start, end);
    const entry = decodeEntry(fields);
    const { index, term } = entry;
    if (index !== request.first + entries.length || term !== request.termOf(index)) return false;
    entries.push(entry);
    sizeBytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
    return index === request.last || sizeBytes >= request.limitBytes;
  });
  if (next !== undefined) return { entries, next };
  throw new WalDirectoryError(`wal: entry ${request.first + entries.length} is not in the WAL`);
}

/** The distance between remembered places: a reader skips at most this much before its first entry. */
const MARK_DISTANCE_BYTES = knob('read-ahead.MARK_DISTANCE_BYTES', 1 << 20, [1, 1000]);

/** Remembers for some entries where they are in the files, 60 for each segment. */
export class EntryMarks {
  /** Ordered by index, and so also by position. */
  #marks: { readonly index: number; readonly place: RecordPlace }[] = [];
  #unmarkedBytes = 0;

  /** Call it before entries are added at the buffer's place. */
  note(entries: readonly Entry[], buffer: { readonly place: RecordPlace }): void {
    const index = entries[0]?.index;
    if (index === undefined) return;
    while ((this.#marks.at(-1)?.index ?? 0) >= index) this.#marks.pop();
    if (this.#unmarkedBytes >= MARK_DISTANCE_BYTES.value) {
      this.#marks.push({ index, place: buffer.place });
      this.#unmarkedBytes = 0;
    }
    for (const { data } of entries) this.#unmarkedBytes += data.length + RECORD_OVERHEAD_BYTES;
  }

  /**
   * A place before the entry. A segment is named after the entry that was next when it began, so every later one
   * is written in it or after it.
   */
  placeBefore(index: number, segments: readonly Segment[]): RecordPlace {
    const { sequence = 0 } = segments.findLast(({ firstIndex }) => firstIndex <= index) ?? {};
    const place = this.#marks.findLast((mark) => mark.index <= index)?.place;
    return place?.sequence === sequence ? place : { sequence, offset: 0, crc: 0 };
  }

  forgetBefore(sequence: number): void {
    this.#marks = this.#marks.filter(({ place }) => place.sequence >= sequence);
  }
}
