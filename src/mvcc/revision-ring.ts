import { knob, relate } from '../base/knob.js';

/** Initial and maximum number of changes in the ring; powers of two. */
const INITIAL_CAPACITY = knob('revision-ring.INITIAL_CAPACITY', 1024, [1, 2, 4]);
const MAX_CAPACITY = knob('revision-ring.MAX_CAPACITY', 1 << 20, [1, 4, 16]);
relate('the ring reaches its maximum by doubling', () => {
  const doublings = Math.log2(MAX_CAPACITY.value / INITIAL_CAPACITY.value);
  return doublings >= 0 && [doublings, Math.log2(INITIAL_CAPACITY.value)].every(Number.isInteger);
});

/**
 * The newest changes in order of revision, with the addresses of their records. Used for watchers that resume
 * at a recent revision, and for reads at recent older revisions. The data is in typed arrays, because there
 * are up to a million changes.
 *
 * Changes have consecutive numbers; those from {@link first} on are available.
 */
export class RevisionRing {
  private capacity = INITIAL_CAPACITY.value;
  private mains = new Float64Array(INITIAL_CAPACITY.value);
  private codes = new Float64Array(INITIAL_CAPACITY.value);
  private addresses = new Float64Array(INITIAL_CAPACITY.value);
  private firstNumber = 0;
  private endNumber = 0;
  /** The revision of the last removed change. Later changes of the same revision may still be available. */
  private forgottenMain = 0;

  /** The number of the oldest available change. */
  get first(): number {
    return this.firstNumber;
  }

  mainAt(number: number): number {
    return this.mains[number & (this.capacity - 1)] as number;
  }

  codeAt(number: number): number {
    return this.codes[number & (this.capacity - 1)] as number;
  }

  addressAt(number: number): number {
    return this.addresses[number & (this.capacity - 1)] as number;
  }

  push(main: number, code: number, address: number): void {
    if (this.endNumber - this.firstNumber === this.capacity) this.makeSpace();
    const slot = this.endNumber++ & (this.capacity - 1);
    this.mains[slot] = main;
    this.codes[slot] = code;
    this.addresses[slot] = address;
  }

  /** Removes changes whose record address is below `tail`; addresses are ascending. */
  dropBelow(tail: number): void {
    while (this.firstNumber < this.endNumber && this.addressAt(this.firstNumber) < tail) {
      this.dropFirst();
    }
  }

  clear(): void {
    this.firstNumber = this.endNumber;
    this.forgottenMain = 0;
  }

  /** The ring is empty, and the changes up to revision `main` will not be added. */
  beginAfter(main: number): void {
    this.forgottenMain = main;
  }

  /** Whether all changes from revision `main` on are available. */
  hasAllFrom(main: number): boolean {
    return main > this.forgottenMain;
  }

  /** The lowest revision from which on all changes are available. */
  get completeFrom(): number {
    return this.forgottenMain + 1;
  }

  /** The number of the first change at or after (main, code). */
  lowerBound(main: number, code: number): number {
    let low = this.firstNumber;
    let high = this.endNumber;
    while (low < high) {
      const middle = low + Math.floor((high - low) / 2);
      const middleMain = this.mainAt(middle);
      const before = middleMain < main || (middleMain === main && this.codeAt(middle) < code);
      if (before) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The address of a change's record; undefined if the change is not available. */
  find(main: number, code: number): number | undefined {
    const number = this.lowerBound(main, code);
    if (number === this.endNumber) return undefined;
    if (this.mainAt(number) !== main || this.codeAt(number) !== code) return undefined;
    return this.addressAt(number);
  }

  private dropFirst(): void {
    this.forgottenMain = this.mainAt(this.firstNumber);
    this.firstNumber++;
  }

  private makeSpace(): void {
    if (this.capacity === MAX_CAPACITY.value) {
      this.dropFirst();
      return;
    }
    const larger = this.capacity * 2;
    this.mains = this.enlarged(this.mains, larger);
    this.codes = this.enlarged(this.codes, larger);
    this.addresses = this.enlarged(this.addresses, larger);
    this.capacity = larger;
  }

  private enlarged(from: Float64Array, capacity: number): Float64Array<ArrayBuffer> {
    const to = new Float64Array(capacity);
    // The ring is full: its older changes lie from this slot on, the newer ones before it.
    const slot = this.firstNumber & (from.length - 1);
    to.set(from.subarray(slot), this.firstNumber & (capacity - 1));
    to.set(from.subarray(0, slot), (this.endNumber - slot) & (capacity - 1));
    return to;
  }
}
