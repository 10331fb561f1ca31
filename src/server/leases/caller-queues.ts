import { type Link, LinkedQueue } from '../../base/linked-queue.js';
import type { Caller } from '../../lease/index.js';

interface Element {
  readonly caller: Caller;
  /** Different for all queued elements of a caller. */
  readonly key: bigint | string;
}

/** The elements of one caller, in order and by key. */
interface Line<T> {
  readonly queue: LinkedQueue<T>;
  readonly links: Map<Element['key'], Link<T>>;
  turn: Link<Line<T>> | undefined;
}

/** A queue for each caller. The callers take turns, so that a stream with many leases holds up no others. */
export class CallerQueues<T extends Element> {
  /** A line is removed as soon as it is empty. */
  readonly #lines = new Map<Caller, Line<T>>();
  readonly #turns = new LinkedQueue<Line<T>>();
  #length = 0;

  get length(): number {
    return this.#length;
  }

  lengthOf(caller: Caller): number {
    return this.#lines.get(caller)?.queue.length ?? 0;
  }

  /** The queued element with the same caller and key. */
  find({ caller, key }: Element): T | undefined {
    return this.#lines.get(caller)?.links.get(key)?.value;
  }

  push(element: T): void {
    const { caller, key } = element;
    let line = this.#lines.get(caller);
    if (line === undefined) {
      line = { queue: new LinkedQueue(), links: new Map(), turn: undefined };
      line.turn = this.#turns.push(line);
      this.#lines.set(caller, line);
    }
    line.links.set(key, line.queue.push(element));
    this.#length++;
  }

  shift(): T | undefined {
    const line = this.#turns.first;
    const element = line?.queue.first;
    if (line === undefined || element === undefined) return undefined;
    this.#turns.remove(line.turn);
    line.turn = this.#turns.push(line);
    this.delete(element);
    return element;
  }

  /** `element` must be queued. */
  delete({ caller, key }: T): void {
    const line = this.#lines.get(caller);
    if (line === undefined) return;
    line.queue.remove(line.links.get(key));
    line.links.delete(key);
    this.#length--;
    if (line.queue.length > 0) return;
    this.#turns.remove(line.turn);
    this.#lines.delete(caller);
  }
}
