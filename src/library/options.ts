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
  if (!isRecord(options)) {
    throw new TypeError(`${caller} takes an object with the options ${known.join(', ')}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue;
    throw new TypeError(`${caller} has no option ${JSON.stringify(name)}. ${hintFor(name, known)}`);
  }
  const { dataDir, members, flags } = options;
  if (typeof (dataDir ?? '') !== 'string') throw new TypeError('dataDir must be a string');
  if (typeof (members ?? 0) !== 'number') throw new TypeError('members must be a number');
  checkFlags(flags ?? {});
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function checkFlags(flags: unknown): void {
  if (!isRecord(flags)) throw new TypeError("flags must be an object: { 'max-txn-ops': 256 }");
  for (const [name, value] of Object.entries(flags)) {
    if (name.startsWith('-')) throw new TypeError(`write the flag ${name} without dashes in front`);
    if (value === null) throw new TypeError(`the flag ${name} is null`);
  }
}

function hintFor(name: string, known: readonly string[]): string {
  const isOption = misspelledName(name, known) !== undefined;
  const flag = isOption ? undefined : misspelledName(name, FLAG_NAMES);
  if (flag !== undefined) return `Did you mean flags: { '${flag}': … }?`;
  return didYouMean(name, known) ?? `Its options are ${known.join(', ')}.`;
}
