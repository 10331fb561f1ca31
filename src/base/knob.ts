import { invariant } from './invariant.js';

/**
 * A size, count or time that only chooses a path or ends a turn: clients get the same answers with each of its values.
 * Tests make it small, so that small loads run the code of large ones (docs/simulation.md). A limit past which a
 * client gets an error is a knob only if the tests expect that error. Nothing in `src/` changes a knob.
 */
export interface Knob {
  /** The file and the constant, such as `apply-queue.APPLY_SLICE_MS`. */
  readonly name: string;
  /** Read this at each use. A constant that is computed from it would not change when a test changes the knob. */
  readonly value: number;
  readonly production: number;
  /** The values that tests choose from. */
  readonly small: readonly number[];
}

/** What the code assumes about several knobs. */
export interface KnobRelation {
  readonly rule: string;
  readonly holds: () => boolean;
}

/** Everything that the loaded modules have declared. */
export const declared = { knobs: [] as Knob[], relations: [] as KnobRelation[] };

/**
 * This is a class because V8 initializes its fields to undefined. With object literals, one fractional knob makes V8
 * store all values as floats, and hot paths then divide and index with floats.
 */
class DeclaredKnob implements Knob {
  readonly name: string;
  readonly value: number;
  readonly production: number;
  readonly small: readonly number[];

  constructor(name: string, production: number, small: readonly number[]) {
    this.name = name;
    this.value = production;
    this.production = production;
    this.small = small;
  }
}

export function knob(name: string, production: number, small: readonly number[]): Knob {
  const created = new DeclaredKnob(name, production, small);
  declared.knobs.push(created);
  return created;
}

/**
 * Asserts a relation between limits. Tests choose only values for which it holds.
 * @throws InvariantError
 */
export function relate(rule: string, holds: () => boolean): void {
  invariant(holds(), rule);
  declared.relations.push({ rule, holds });
}
