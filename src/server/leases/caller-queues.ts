import type { Caller } from '../../lease/index.js';

interface Link<T> {
  readonly value: T;
  previous: Link<T> | undefined;
  next: Link<T> | undefined;
}

/** A queue that an element can leave from any place, in constant time. */
class LinkedQueue<T> {
  length = 0;
  first: Link<T> | undefined;
  #last: Link<T> | undefined;

  push(value: T): Link<T> {
    const link = { value, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.first = link;
    else this.#last.next = link;
    this.#last = link;
    this.length++;
    return link;
  }

  remove(link: Link<T>): void {
    const { previous, next } = link;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    link.previous = link.next = undefined;
    this.length--;
  }
}

interface Element {
  readonly caller: Caller;
  /** Different for all queued elements of a caller. */
  readonly key: bigint | string;
}

/** The elements of one caller, in order and by key. */
interface Line<T> {
  readonly queue: LinkedQueue<T>;
  readonly links: Map<Element['key'], Link<T>>;
  turn: Link<Caller>;
}

/** A queue for each caller. The callers take turns, so that a stream with many leases holds up no others. */
export class CallerQueues<T extends Element> {
  /** A line is removed as soon as it is empty. */
  readonly #lines = new Map<Caller, Line<T>>();
  readonly #turns = new LinkedQueue<Caller>();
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
      line = { queue: new LinkedQueue(), links: new Map(), turn: this.#turns.push(caller) };
      this.#lines.set(caller, line);
    }
    line.links.set(key, line.queue.push(element));
    this.#length++;
  }

  shift(): T | undefined {
    const caller = this.#turns.first?.value;
    const line = caller && this.#lines.get(caller);
    const element = line?.queue.first?.value;
    if (line === undefined || element === undefined) return undefined;
    this.#turns.remove(line.turn);
    line.turn = this.#turns.push(element.caller);
    this.delete(element);
    return element;
  }

  /** Does nothing if the element is not queued. */
  delete(element: T): void {
    const { caller, key } = element;
    const line = this.#lines.get(caller);
    const link = line?.links.get(key);
    if (line === undefined || link?.value !== element) return;
    line.links.delete(key);
    line.queue.remove(link);
    this.#length--;
    if (line.queue.length > 0) return;
    this.#turns.remove(line.turn);
    this.#lines.delete(caller);
  }
}
