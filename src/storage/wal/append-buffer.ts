/** Collects data that was appended to the WAL but not yet passed to the disk. */

import { knob } from '../../base/knob.js';
import { type Entry, type HardState, isEmptyHardState } from '../../raft/types.js';
import type { WalError } from './errors.js';
import { RECORD_METADATA, RECORD_SNAPSHOT, RecordEncoder } from './record-encoder.js';
import type { RecordPlace } from './record-reader.js';
import type { Segment } from './segments.js';
import { makeSegment } from './segments.js';
import type { WalSnapshot } from './wal-snapshot.js';
import { encodeWalSnapshot } from './wal-snapshot.js';

/** Buffers grow when the WAL is busy, and are then reused. */
const INITIAL_BUFFER_BYTES = knob('append-buffer.INITIAL_BUFFER_BYTES', 1 << 16, [64]);
/** Larger buffers, caused by bursts, are not reused. */
const MAX_KEPT_BUFFER_BYTES = knob('append-buffer.MAX_KEPT_BUFFER_BYTES', 8 << 20, [256]);
const MAX_KEPT_BUFFERS = 2;

/** Called with `null` when the data is durable, or with the error that ended the WAL. */
export type AppendCallback = (error: WalError | null) => void;

/** Encoded records that are written together. */
export interface Chunk {
  readonly bytes: Uint8Array;
  /** Number of used bytes in `bytes`. */
  readonly length: number;
  /** The position in the segment file. */
  readonly position: number;
  readonly mustSync: boolean;
  /** Whether it has a new term or vote. */
  readonly hasVote: boolean;
  /** Set if the chunk is the beginning of this new segment. */
  readonly segment: Segment | undefined;
  readonly callbacks: readonly AppendCallback[];
}

/** The position at which a WAL continues. */
export interface LogPosition {
  /** The segment to which records are appended. */
  readonly segment: Segment;
  /** The offset after its last record. */
  readonly offset: number;
  /** The running checksum at that point. */
  readonly crc: number;
  /** The metadata written at the beginning of every segment. */
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  /** Index of the last entry or snapshot. */
  readonly lastIndex: number;
}

/**
 * Encodes appended records at once and stores their callbacks, until {@link takeChunk} returns all of them
 * for one write. It knows the segment and position of every byte in advance.
 */
export class AppendBuffer {
  /** The next segment starts after the append that reaches this size. */
  segmentSizeBytes: number;
  readonly #directory: string;
  readonly #metadata: Uint8Array;
  readonly #encoder: RecordEncoder;
  readonly #spareBuffers: Uint8Array[] = [];
  #segment: Segment;
  #hardState: HardState;
  #lastIndex: number;
  #callbacks: AppendCallback[] = [];
  #mustSync = false;
  #hasVote = false;
  #newSegment: Segment | undefined;
  /** The file offset of the first byte in the encoder. */
  #position: number;

  constructor(directory: string, segmentSizeBytes: number, start: LogPosition) {
    this.#directory = directory;
    this.segmentSizeBytes = segmentSizeBytes;
    this.#metadata = start.metadata;
    this.#encoder = new RecordEncoder(
      start.crc,
      Buffer.allocUnsafeSlow(INITIAL_BUFFER_BYTES.value),
    );
    this.#segment = start.segment;
    this.#hardState = start.hardState;
    this.#lastIndex = start.lastIndex;
    this.#position = start.offset;
  }

  /** Number of encoded bytes that were not taken yet. */
  get length(): number {
    return this.#encoder.length;
  }

  /** Whether some of the collected data must be made durable. */
  get mustSync(): boolean {
    return this.#mustSync;
  }

  /** The segment for which records are encoded. It may not exist on disk yet. */
  get segment(): Segment {
    return this.#segment;
  }

  /** Where the next record will begin. */
  get place(): RecordPlace {
    const offset = this.#position + this.#encoder.length;
    return { sequence: this.#segment.sequence, offset, crc: this.#encoder.crc };
  }

  /** Adds the entries first, then the state. As in etcd, entries, votes and terms must be made durable. */
  addEntries(hardState: HardState | undefined, entries: readonly Entry[]): void {
    for (const entry of entries) this.#encoder.writeEntry(entry);
    const last = entries.at(-1);
    if (last !== undefined) {
      this.#lastIndex = last.index;
      this.#mustSync = true;
    }
    if (hardState === undefined || isEmptyHardState(hardState)) return;
    const known = this.#hardState;
    if (hardState.term !== known.term || hardState.vote !== known.vote) {
      this.#mustSync = true;
      this.#hasVote = true;
    }
    this.#encoder.writeHardState(hardState);
    this.#hardState = hardState;
  }

  /** The last one that was added, or found at the start. */
  get hardState(): HardState {
    return this.#hardState;
  }

  addSnapshot(snapshot: WalSnapshot): void {
    this.#encoder.writeRecord(RECORD_SNAPSHOT, encodeWalSnapshot(snapshot));
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
    this.#mustSync = true;
  }

  /** `done` is called when everything added so far is written or, with `mustSync`, durable. */
  addCallback(done: AppendCallback, mustSync = false): void {
    this.#callbacks.push(done);
    if (mustSync) this.#mustSync = true;
  }

  /** Whether the segment has reached its size. */
  get segmentIsFull(): boolean {
    return this.#position + this.#encoder.length >= this.segmentSizeBytes;
  }

  /**
   * Ends the segment and starts the next one with its first records. Returns the remaining data of the old
   * segment. This happens during encoding, and not when the bytes are written, because the first records are
   * part of the checksum of everything that follows.
   */
  cut(): Chunk {
    this.#mustSync = true;
    const chunk = this.takeChunk();
    const sequence = this.#segment.sequence + 1;
    this.#segment = makeSegment(this.#directory, sequence, this.#lastIndex + 1);
    this.#newSegment = this.#segment;
    this.#position = 0;
    this.#mustSync = true;
    this.#encoder.writeCrc();
    this.#encoder.writeRecord(RECORD_METADATA, this.#metadata);
    if (!isEmptyHardState(this.#hardState)) this.#encoder.writeHardState(this.#hardState);
    return chunk;
  }

  /** Returns all collected data for one write. The encoder continues with another buffer. */
  takeChunk(): Chunk {
    const length = this.#encoder.length;
    const next = this.#spareBuffers.pop() ?? Buffer.allocUnsafeSlow(INITIAL_BUFFER_BYTES.value);
    const chunk: Chunk = {
      bytes: this.#encoder.takeBuffer(next),
      length,
      position: this.#position,
      mustSync: this.#mustSync,
      hasVote: this.#hasVote,
      segment: this.#newSegment,
      callbacks: this.takeCallbacks(),
    };
    this.#position += length;
    this.#mustSync = false;
    this.#hasVote = false;
    this.#newSegment = undefined;
    return chunk;
  }

  /** Returns only the callbacks; the data remains. */
  takeCallbacks(): AppendCallback[] {
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    return callbacks;
  }

  /** Reuses the buffer of a written chunk. */
  recycle(chunk: Chunk): void {
    const small = chunk.bytes.length <= MAX_KEPT_BUFFER_BYTES.value;
    if (small && this.#spareBuffers.length < MAX_KEPT_BUFFERS) this.#spareBuffers.push(chunk.bytes);
  }
}
