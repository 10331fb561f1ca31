import { knob } from '../../base/knob.js';
import { encodeRevisionKey } from '../revision-key.js';
import { codeOf, sizeOf } from '../sized-code.js';
import { type Order, Sorter } from '../sorter.js';
import type { DropListener } from './index-trim.js';
import type { SweepOwner, SweepPace } from './sweep.js';

const BLOCK_VERSIONS = knob('dropped-versions.BLOCK_VERSIONS', 4096, [1, 4]);
/** Records queued for removal per turn: about a millisecond. */
const REMOVALS_PER_TURN = knob('dropped-versions.REMOVALS_PER_TURN', 1000, [1, 5]);

/**
 * The versions that a compaction has dropped from the index, 20 bytes each. Their records are
 * removed without reading anything.
 */
export class DroppedVersions implements DropListener, Order {
  /** Main revision and sized code, alternating. */
  readonly #blocks: Float64Array[] = [];
  readonly #sorter = new Sorter(this);

  get count(): number {
    return this.#sorter.count;
  }

  add(main: number, sized: number): void {
    const item = this.#sorter.count;
    if (item % BLOCK_VERSIONS.value === 0)
      this.#blocks.push(new Float64Array(BLOCK_VERSIONS.value * 2));
    const block = this.#blocks[Math.floor(item / BLOCK_VERSIONS.value)] as Float64Array;
    block[(item % BLOCK_VERSIONS.value) * 2] = main;
    block[(item % BLOCK_VERSIONS.value) * 2 + 1] = sized;
    this.#sorter.add(item);
  }

  isBefore(item: number, other: number): boolean {
    const difference = this.#numberOf(item, 0) - this.#numberOf(other, 0);
    return difference === 0 ? this.#numberOf(item, 1) < this.#numberOf(other, 1) : difference < 0;
  }

  /** In ascending order, so that a crash never leaves a put without the deletion that followed it. */
  async removeRecords(
    { batchLimit, sleepIntervalMs }: SweepPace,
    owner: SweepOwner,
  ): Promise<void> {
    for (let removed = 1; removed <= this.count; removed++) {
      const item = this.#sorter.take();
      const sized = this.#numberOf(item, 1);
      owner.remove(encodeRevisionKey(this.#numberOf(item, 0), codeOf(sized)), sizeOf(sized));
      if (removed % batchLimit === 0) {
        await owner.sliceEnded(Math.max(sleepIntervalMs, owner.waitMs(batchLimit)));
      } else if (removed % REMOVALS_PER_TURN.value === 0) await owner.sliceEnded(0);
    }
    await owner.sliceEnded(0);
  }

  #numberOf(item: number, column: number): number {
    const block = this.#blocks[Math.floor(item / BLOCK_VERSIONS.value)] as Float64Array;
    return block[(item % BLOCK_VERSIONS.value) * 2 + column] as number;
  }
}
