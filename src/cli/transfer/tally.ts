import { groupDigits, showKey } from '../etcdctl/output/columns.js';

const MAX_NAMED_KEYS = 20;
const MAX_SHOWN_KEY_BYTES = 512;

export const keysText = (count: number): string =>
  `${groupDigits(count)} ${count === 1 ? 'key' : 'keys'}`;

export function shortKey(key: Buffer): string {
  const shown = showKey(key.subarray(0, MAX_SHOWN_KEY_BYTES));
  return key.length > MAX_SHOWN_KEY_BYTES ? `${shown}…` : shown;
}

/** Counts keys, and remembers the first ones for a report. */
export class Tally {
  count = 0;
  readonly #named: string[] = [];

  add(key: Buffer): void {
    if (++this.count <= MAX_NAMED_KEYS) this.#named.push(shortKey(key));
  }

  /** Such as `2 keys to create:` and their names; empty without keys. */
  describe(what: string): string {
    if (this.count === 0) return '';
    const rest = this.count - this.#named.length;
    const lines = [...this.#named, ...(rest > 0 ? [`and ${groupDigits(rest)} more`] : [])];
    return `${keysText(this.count)} ${what}:\n${lines.map((line) => `  ${line}\n`).join('')}`;
  }
}
