import { bytesOfText } from '../../base/byte-text.js';
import { UsageError } from '../framework/arguments.js';
import { type OptionValues, textOption } from '../framework/options.js';
import type { Entry, Wanted } from './state.js';
import { keysText, shortKey } from './tally.js';

/** Named as in `make-mirror`. */
export const RENAME_OPTIONS = [
  textOption('prefix', '', 'import the keys with this prefix, and replace it by --dest-prefix'),
  textOption('dest-prefix', '', 'takes the place of --prefix in each key'),
];

/** Replaces one prefix by another in the keys of a file. Values and leases stay as they are. */
export class Renaming {
  /** What a user should know after {@link apply}. */
  readonly notes = new Set<string>();
  readonly #from: Buffer;
  readonly #to: Buffer;

  /** @throws UsageError */
  constructor(options: OptionValues) {
    if (options.isGiven('prefix') !== options.isGiven('dest-prefix'))
      throw new UsageError('give --prefix and --dest-prefix together; one of them may be empty');
    const [from, to] = [options.text('prefix'), options.text('dest-prefix')];
    this.#from = bytesOfText(from);
    this.#to = bytesOfText(to);
    if (from !== '' && to !== '' && from.endsWith('/') !== to.endsWith('/'))
      this.notes.add('only one of --prefix and --dest-prefix ends with /');
  }

  /** @throws Error if no key has the prefix, or a key would be empty */
  async *apply(entries: AsyncIterable<Entry>): AsyncGenerator<Wanted> {
    const [from, to] = [this.#from, this.#to];
    const isRenamed = !from.equals(to);
    let [taken, others] = [0, 0];
    for await (const entry of entries) {
      if (!entry.key.subarray(0, from.length).equals(from)) {
        others++;
        continue;
      }
      taken++;
      if (!isRenamed) {
        yield entry;
        continue;
      }
      const key = Buffer.concat([to, entry.key.subarray(from.length)]);
      if (key.length === 0) throw new Error(`the key ${shortKey(entry.key)} would be empty`);
      yield { ...entry, key, formerKey: entry.key };
    }
    if (taken === 0 && others > 0) throw new Error(`no key has the prefix ${shortKey(from)}`);
    if (others > 0) this.notes.add(`${keysText(others)} without the prefix, and left out`);
  }
}
