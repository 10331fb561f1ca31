import { didYouMean, misspelledName, sameName } from '../base/spelling.js';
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

/** Flags whose names are no program's own settings, and without which the data is open to others. */
const PROTECTIONS = [
  'initial-root-password-file',
  'client-cert-auth',
  'backup-encryption-key-file',
];

/**
 * Warns of options that are ignored: a program may keep settings of its own in the same object. It
 * refuses what would go wrong: with `datadir` for `dataDir`, the data would be deleted.
 * @throws TypeError
 */
export function checkOptions(caller: string, options: unknown, known: readonly string[]): void {
  if (!isRecord(options)) {
    const text = `${caller} takes an object with the options ${known.join(', ')}`;
    if (options === null || typeof options === 'string') throw new TypeError(text);
    // As a callback, it gets whatever its caller passes.
    process.emitWarning(text);
    return;
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue;
    const text = `${caller} has no option ${JSON.stringify(name)}. ${hintFor(name, known)}`;
    const losesData = sameName(name, known) === 'dataDir' && options.dataDir === undefined;
    const protection = sameName(name, PROTECTIONS);
    const staysOpen = protection && value && !Object.hasOwn(options.flags || {}, protection);
    if (losesData || staysOpen) throw new TypeError(text);
    process.emitWarning(text);
  }
  const { dataDir, members, flags } = options;
  if (known.includes('dataDir') && !isPath(dataDir ?? ''))
    throw new TypeError('dataDir must be a string');
  if (known.includes('members') && typeof (members ?? 0) !== 'number')
    throw new TypeError('members must be a number');
  // `isLarge && { … }` and an empty list hold no flags.
  if (Object.keys(flags ?? {}).length > 0) checkFlags(flags);
}

/** A Buffer, or an object of a library for paths, turns into the right text; a URL does not. */
const isPath = (value: unknown): boolean =>
  typeof value === 'string' || (isRecord(value) && !/^(?:\[object |\w+:\/\/)/.test(String(value)));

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
