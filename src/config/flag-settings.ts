import type { DurationFlag, SizeFlag } from './flag-kinds.js';
import type { FLAGS, FlagName, FlagValues } from './flags.js';

/** Flags that do not configure the server. */
type ProgramFlag = 'config-file' | 'version';

/**
 * Flags of the server by name, for use in programs: numbers and booleans have their own types, all other
 * values are strings as on the command line (`'1h30m'`, `'a,b'`).
 */
export type FlagSettings = {
  readonly [Name in Exclude<FlagName, ProgramFlag>]?: SettingOf<Name> | undefined;
};

type SettingOf<Name extends FlagName> = (typeof FLAGS)[Name] extends DurationFlag
  ? string
  : FlagValues[Name] extends boolean
    ? boolean
    : FlagValues[Name] extends number
      ? number
      : string;

/** The flags that take a number of bytes. */
export type SizeFlagName = {
  [Name in FlagName]: (typeof FLAGS)[Name] extends SizeFlag ? Name : never;
}[FlagName];
