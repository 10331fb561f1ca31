import { knob } from '../../base/knob.js';
import type { Stream } from './stream.js';

/** Number of slots for new streams; a power of two. */
const SLOTS = knob('stream-set.SLOTS', 128, [2]);

/**
 * The streams of a connection by id. A plain Map would also work, and tests compare this class with it. But
 * with thousands of short streams per second, a Map constantly grows and shrinks its internal tables. Old
 * tables keep their successors alive, and with them all their streams, so minor garbage collections cannot
 * free them; this took a sixth of the CPU time. So each stream is first stored in a slot determined by its
 * id. Only if it still exists when the slot is needed again, it is moved to a Map.
 */
export class StreamSet {
  readonly #slots: (Stream | undefined)[] = new Array<Stream | undefined>(SLOTS.value).fill(
    undefined,
  );
  readonly #others = new Map<number, Stream>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): Stream | undefined {
    const stream = this.#slots[(id >>> 1) % SLOTS.value];
    if (stream !== undefined && stream.id === id) return stream;
    return this.#others.size > 0 ? this.#others.get(id) : undefined;
  }

  /** The stream must not be in the set. */
  add(stream: Stream): void {
    const slot = (stream.id >>> 1) % SLOTS.value;
    const former = this.#slots[slot];
    if (former !== undefined) this.#others.set(former.id, former);
    this.#slots[slot] = stream;
    this.#size += 1;
  }

  /** Returns false if the stream is not in the set. */
  delete(stream: Stream): boolean {
    const slot = (stream.id >>> 1) % SLOTS.value;
    if (this.#slots[slot] === stream) this.#slots[slot] = undefined;
    else if (this.#others.size === 0 || !this.#others.delete(stream.id)) return false;
    this.#size -= 1;
    return true;
  }

  /** All streams in any order. */
  all(): Stream[] {
    const openStreams = this.#slots.filter((stream): stream is Stream => stream !== undefined);
    return [...this.#others.values(), ...openStreams];
  }
}
