import { didYouMean, misspelledName } from '../base/spelling.js';
import { FLAG_NAMES, type SizeFlagName } from '../config/index.js';

type Unit = `${'k' | 'K' | 'M' | 'G' | 'T'}${'' | 'i'}${'' | 'B'}`;

type FlagsWithSizes<Flags> = {
  readonly [Name in keyof Flags]: Name extends SizeFlagName
    ? Flags[Name] | `${number}${Unit}`
    : Flags[Name];
};

/** The same options, in whose `flags` a number of bytes may also be a text with a unit: `'8Gi'`. */
export type WithSizes<Options extends { readonly flags?: unknown }> = Omit<Options, 'flags'> & {
  readonly flags?: FlagsWithSizes<Options['flags']>;
};

/**
 * Refuses options that would be ignored: with `datadir` for `dataDir`, the data would go to a
 * temporary directory and be deleted.
 * @throws TypeError
 */
export function checkOptions(caller: string, options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new TypeError(`${caller} takes an object with the options ${known.join(', ')}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue;
    throw new TypeError(`${caller} has no option ${JSON.stringify(name)}. ${hintFor(name, known)}`);
  }
}

function hintFor(name: string, known: readonly string[]): string {
  const isOption = misspelledName(name, known) !== undefined;
  const flag = isOption ? undefined : misspelledName(name, FLAG_NAMES);
  if (flag !== undefined) return `Did you mean flags: { '${flag}': … }?`;
  return didYouMean(name, known) ?? `Its options are ${known.join(', ')}.`;
}
