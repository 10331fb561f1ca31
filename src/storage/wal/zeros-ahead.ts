/**
 * Decides which writes of the WAL also write zeros after their data. A new segment is a hole. Each write into
 * it has to allocate blocks, which a journaling file system makes durable in a second step. Writes into
 * blocks that were already written need only one step. Measured on ext4, average time of a durable write into
 * the hole and with this method: 28,000 bytes 0.18 ms and 0.13 ms, 6,000 bytes 0.17 and 0.11, 400 bytes 0.10
 * and 0.095. With 256 KiB of zeros at once, the average is the same, but the 99th percentile is higher.
 */

import { knob } from '../../base/knob.js';

/** Maximum number of zeros per write. */
const ZEROS_AHEAD_BYTES = knob('zeros-ahead.ZEROS_AHEAD_BYTES', 128 << 10, [512, 4096]);

export class ZerosAhead {
  readonly #segmentSizeBytes: number;
  /** The file has been written up to this offset. */
  #writtenUntil = 0;

  /** Nothing is written after the end of the segment. */
  constructor(segmentSizeBytes: number) {
    this.#segmentSizeBytes = segmentSizeBytes;
  }

  /** Starts a new segment, which is a hole. */
  begin(): void {
    this.#writtenUntil = 0;
  }

  /** The number of zeros to write after a write that ends at `end`: up to the next boundary. */
  behind(end: number, sizeBytes: number): number {
    if (end <= this.#writtenUntil) return 0;
    this.#writtenUntil = end;
    // Longer writes get no zeros, because they would use them up too quickly.
    if (sizeBytes > ZEROS_AHEAD_BYTES.value / 2) return 0;
    const boundary = (Math.floor(end / ZEROS_AHEAD_BYTES.value) + 1) * ZEROS_AHEAD_BYTES.value;
    this.#writtenUntil = Math.max(end, Math.min(boundary, this.#segmentSizeBytes));
    return this.#writtenUntil - end;
  }
}
