import { varintSize, writeVarint } from '../../base/varint.js';

/** Field 11 of a WatchResponse: events. */
const TAG_EVENTS = 0x5a;
const NOTHING = Buffer.alloc(0);

/**
 * Consecutive events, encoded as the field `events` of a response. Appending the same event to the same run
 * returns the same run, so all watchers that receive the same events share one encoded block. Events are
 * compared by identity: the watch hub encodes each of them once.
 */
export class EventRun {
  /** Size of the encoded block. */
  readonly sizeBytes: number;
  readonly #before: EventRun | undefined;
  readonly #event: Buffer;
  #block: Buffer | undefined;
  /**
   * The two runs that were last made from this one by appending. Usually there are two: the event with and
   * without `prev_kv`.
   */
  #next: EventRun | undefined;
  #other: EventRun | undefined;

  private constructor(before: EventRun | undefined, event: Buffer) {
    this.#before = before;
    this.#event = event;
    const { length } = event;
    this.sizeBytes = before === undefined ? 0 : before.sizeBytes + 1 + varintSize(length) + length;
  }

  /** An empty run. Runs share blocks only if they start from the same empty run. */
  static empty(): EventRun {
    return new EventRun(undefined, NOTHING);
  }

  append(event: Buffer): EventRun {
    const next = this.#next;
    if (next !== undefined) {
      if (next.#event === event) return next;
      const other = this.#other;
      if (other !== undefined && other.#event === event) return other;
      this.#other = next;
    }
    this.#next = new EventRun(this, event);
    return this.#next;
  }

  /** The encoded fields, created on first use. Shared, so do not modify it. */
  get block(): Buffer {
    if (this.#block !== undefined) return this.#block;
    const block = Buffer.allocUnsafe(this.sizeBytes);
    for (let run: EventRun = this; run.#before !== undefined; run = run.#before) {
      const event = run.#event;
      let position = run.#before.sizeBytes;
      block[position] = TAG_EVENTS;
      position = writeVarint(block, position + 1, event.length);
      block.set(event, position);
    }
    this.#block = block;
    return block;
  }

  /** The events, in their order. */
  get events(): Buffer[] {
    const events: Buffer[] = [];
    for (let run: EventRun = this; run.#before !== undefined; run = run.#before) {
      events.push(run.#event);
    }
    return events.reverse();
  }
}
