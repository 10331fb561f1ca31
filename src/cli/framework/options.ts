/** An option of a command. Each has a default. */
export interface OptionSpec {
  readonly name: string;
  readonly short?: string;
  readonly kind: 'boolean' | 'text' | 'list' | 'integer' | 'unsigned' | 'size' | 'duration';
  /** In the form of the command line: `false`, `0`, `5s`. */
  readonly defaultText: string;
  readonly help: string;
  /** The value of the flag without `=`. It then leaves the next word alone, as a boolean does. */
  readonly impliedText?: string;
  /** The value of the flag if the line ends after it, or goes on with another flag. */
  readonly missingText?: string;
  /** A value that is not whole takes the next words if they make it so, as in `--at 10m ago`. */
  isWhole?(text: string): boolean;
}

export const booleanOption = (name: string, help: string, short?: string): OptionSpec => ({
  name,
  kind: 'boolean',
  defaultText: 'false',
  help,
  ...(short === undefined ? {} : { short }),
});

const optionOf =
  (kind: OptionSpec['kind']) =>
  (name: string, defaultText: string, help: string): OptionSpec => ({
    name,
    kind,
    defaultText,
    help,
  });

export const textOption = optionOf('text');
export const listOption = optionOf('list');
export const durationOption = optionOf('duration');
export const unsignedOption = optionOf('unsigned');
/** A number of bytes, which may have a unit: `8Mi`. It is read with `integer`. */
export const sizeOption = optionOf('size');

export const integerOption = (name: string, help: string): OptionSpec => ({
  name,
  kind: 'integer',
  defaultText: '0',
  help,
});

/** Option values by name. Asking for an unknown option or a wrong type is a programming error. */
export interface OptionValues {
  boolean(name: string): boolean;
  text(name: string): string;
  integer(name: string): number;
  /** Milliseconds. */
  duration(name: string): number;
  /** Whether the option was given on the command line. */
  isGiven(name: string): boolean;
  /** Whether it was given there or by its variable: the value is not the default. */
  isSet(name: string): boolean;
}
