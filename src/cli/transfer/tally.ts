import { groupDigits, showKey } from '../etcdctl/output/columns.js';

const MAX_NAMED_KEYS = 20;
const MAX_SHOWN_KEY_BYTES = 512;

export const keysText = (count: number): string =>
  `${groupDigits(count)} ${count === 1 ? 'key' : 'keys'}`;

export function shortKey(key: Buffer): string {
  const shown = showKey(key.subarray(0, MAX_SHOWN_KEY_BYTES));
  return key.length > MAX_SHOWN_KEY_BYTES ? `${shown}…` : shown;
}

/** The value that a key has, and the one that it will get; undefined if it does not exist. */
export type Values = readonly [current: Buffer | undefined, wanted: Buffer | undefined];

export type Explain = (values: Values, key: Buffer) => readonly string[];

export const EVENT = 'Event';

interface Named {
  readonly key: Buffer;
  readonly values: Values | undefined;
}

/** Counts keys, and remembers the first ones for a report. Kinds of objects share the list evenly, and Events come last. */
export class Tally {
  count = 0;
  readonly #kinds = new Map<string, Named[]>();

  add(key: Buffer, kind = '', values?: Values): void {
    const named = this.#kinds.get(kind) ?? [];
    if (++this.count > MAX_NAMED_KEYS && (kind === EVENT || !this.#makeSpace(named.length))) return;
    this.#kinds.set(kind, [...named, { key: Buffer.copyBytesFrom(key), values }]);
  }

  /** Forgets an Event, or a key of a kind that has at least two more than `count`. */
  #makeSpace(count: number): boolean {
    if (this.#kinds.get(EVENT)?.pop() !== undefined) return true;
    const most = [...this.#kinds.values()].reduce((a, b) => (b.length > a.length ? b : a));
    return most.length > count + 1 && most.pop() !== undefined;
  }

  get #named(): Named[] {
    const others = [...this.#kinds].flatMap(([kind, named]) => (kind === EVENT ? [] : named));
    return [...others, ...(this.#kinds.get(EVENT) ?? [])];
  }

  get first(): Buffer | undefined {
    return this.#named[0]?.key;
  }

  /** Such as `2 keys to create:` and their names, each with the lines of `explain`; empty without keys. */
  describe(what: string, explain?: Explain): string {
    if (this.count === 0) return '';
    const rest = this.count - this.#named.length;
    const lines = this.#named.flatMap(({ key, values }) => [
      shortKey(key),
      ...((values && explain?.(values, key)) ?? []).map((line) => `  ${line}`),
    ]);
    if (rest > 0) lines.push(`and ${groupDigits(rest)} more`);
    return `${keysText(this.count)} ${what}:\n${lines.map((line) => `  ${line}\n`).join('')}`;
  }
}
