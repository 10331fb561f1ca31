import { knob } from '../../base/knob.js';
import { revisionCode } from '../revision-key.js';
import { Sorter } from '../sorter.js';

const INITIAL_LENGTH = knob('kept-revisions.INITIAL_LENGTH', 1024, [1]);

/** The code of most changes: a put that is the first change of its transaction. */
const FIRST_PUT = revisionCode(0, false);

/**
 * Unordered changes in typed arrays. Changes with the
 * code {@link FIRST_PUT} are stored separately, because they need only one number.
 */
export interface RevisionLists {
  /** Main revisions of changes with the code {@link FIRST_PUT}. */
  readonly firstPuts: Float64Array<ArrayBuffer>;
  /** For all other changes: main revision and code, alternating. */
  readonly others: Float64Array<ArrayBuffer>;
}

/** Collects the changes that a compaction keeps, 8 bytes for each. */
export class RevisionCollector {
  private firstPuts = new Float64Array(INITIAL_LENGTH.value);
  private firstPutsLength = 0;
  private others = new Float64Array(0);
  private othersLength = 0;

  add(main: number, code: number): void {
    if (code === FIRST_PUT) {
      this.firstPuts = withCapacity(this.firstPuts, this.firstPutsLength, 1);
      this.firstPuts[this.firstPutsLength++] = main;
      return;
    }
    this.others = withCapacity(this.others, this.othersLength, 2);
    this.others[this.othersLength++] = main;
    this.others[this.othersLength++] = code;
  }

  /** Returns the collected changes. The collector must not be used afterwards. */
  take(): RevisionLists {
    return {
      firstPuts: this.firstPuts.subarray(0, this.firstPutsLength),
      others: this.others.subarray(0, this.othersLength),
    };
  }
}

function withCapacity(
  array: Float64Array<ArrayBuffer>,
  length: number,
  more: number,
): Float64Array<ArrayBuffer> {
  if (length + more <= array.length) return array;
  const larger = new Float64Array(Math.max(INITIAL_LENGTH.value, array.length * 2, length + more));
  larger.set(array);
  return larger;
}

/**
 * The kept changes, which must be queried in ascending order. A sweep visits all records in that order
 * anyway, so it needs no index look-up for each record.
 */
export class KeptRevisions {
  readonly isEmpty: boolean;
  private readonly firstPuts: Float64Array<ArrayBuffer>;
  private readonly others: Float64Array<ArrayBuffer>;
  private nextFirstPut = 0;
  /** The positions of the pairs in `others`. A sorted copy would take four times the memory. */
  private readonly otherOrder: Sorter;
  private othersTaken = 0;
  private nextOther: number;

  /** Sorts the lists, which must not be used elsewhere afterwards. */
  constructor({ firstPuts, others }: RevisionLists) {
    this.firstPuts = firstPuts.sort();
    this.others = others;
    this.otherOrder = new Sorter({
      isBefore: (at, other) =>
        isBefore(others, at, others[other] as number, others[other + 1] as number),
    });
    for (let at = 0; at < others.length; at += 2) this.otherOrder.add(at);
    this.nextOther = this.takeOther();
    this.isEmpty = firstPuts.length + others.length === 0;
  }

  /** Whether the change is kept. Changes must be queried in ascending order. */
  includes(main: number, code: number): boolean {
    if (code === FIRST_PUT) {
      const { firstPuts } = this;
      while ((firstPuts[this.nextFirstPut] as number) < main) this.nextFirstPut++;
      return firstPuts[this.nextFirstPut] === main;
    }
    const { others } = this;
    while (isBefore(others, this.nextOther, main, code)) this.nextOther = this.takeOther();
    return others[this.nextOther] === main && others[this.nextOther + 1] === code;
  }

  /** The position of the next pair; after the last one, the end of the list. */
  private takeOther(): number {
    return this.othersTaken++ < this.otherOrder.count ? this.otherOrder.take() : this.others.length;
  }
}

function isBefore(
  pairs: Float64Array<ArrayBuffer>,
  at: number,
  main: number,
  code: number,
): boolean {
  // Past the end of the array `here` is undefined at run time, and every comparison with it is false.
  const here = pairs[at] as number;
  return here < main || (here === main && (pairs[at + 1] as number) < code);
}
