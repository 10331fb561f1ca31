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

/** Counts keys, and remembers the first ones for a report. */
export class Tally {
  count = 0;
  readonly #named: { readonly key: Buffer; readonly values: Values | undefined }[] = [];

  add(key: Buffer, values?: Values): void {
    if (++this.count <= MAX_NAMED_KEYS)
      this.#named.push({ key: Buffer.copyBytesFrom(key), values });
  }

  get first(): Buffer | undefined {
    return this.#named[0]?.key;
  }

  /** Such as `2 keys to create:` and their names, each with the lines of `explain`; empty without keys. */
  describe(what: string, explain?: (values: Values, key: Buffer) => readonly string[]): string {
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
