/** A queue in which each operation takes constant time on average. `shift` of a large array moves all its elements. */
export class Fifo<T> {
  /** The newest elements, newest last. */
  #back: T[] = [];
  /** The oldest elements, oldest last. */
  #front: T[] = [];

  get length(): number {
    return this.#front.length + this.#back.length;
  }

  /** The oldest element. */
  get first(): T | undefined {
    return this.#front.length > 0 ? this.#front.at(-1) : this.#back[0];
  }

  push(element: T): void {
    this.#back.push(element);
  }

  shift(): T | undefined {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), this.#front];
    return this.#front.pop();
  }

  clear(): void {
    this.#front = [];
    this.#back = [];
  }
}
