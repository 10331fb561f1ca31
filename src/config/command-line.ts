// Not commander: Go's flag package has other rules, such as `-name` and the stop at the first word.
import { FlagValueError, goQuote, parseGoBoolean } from '../base/go/text.js';
import { didYouMean, misspelledName } from '../base/spelling.js';
import { adviceOf, usageError } from './errors.js';
import type { FlagSet } from './flag-set.js';
import { FLAG_NAMES } from './flags.js';
import { USAGE } from './help.js';

/** The command line's content other than flag values. */
export interface CommandLine {
  readonly helpWanted: boolean;
  /** The first argument that is not a flag. Parsing stops there, as in Go's flag package. */
  readonly positional: string | undefined;
}

/**
 * Parses the arguments into `flags` with the rules of Go's flag package: one dash or two, `-f v` or `-f=v`,
 * booleans with or without a value, `--` ends the flags, and the last of repeated flags wins.
 * @throws StartError exit code 2, with the reason and the usage on stderr
 */
export function parseCommandLine(argv: readonly string[], flags: FlagSet): CommandLine {
  for (let index = 0; index < argv.length; index++) {
    const argument = argv[index] as string;
    if (argument.length < 2 || !argument.startsWith('-')) {
      return { helpWanted: false, positional: argument };
    }
    if (argument === '--') return { helpWanted: false, positional: argv[index + 1] };
    const body = argument.slice(argument.startsWith('--') ? 2 : 1);
    if (/^[-=]/.test(body)) throw usageError(`bad flag syntax: ${argument}`, USAGE);
    const equals = body.indexOf('=');
    const name = equals < 0 ? body : body.slice(0, equals);
    let value = equals < 0 ? undefined : body.slice(equals + 1);
    const flag = flags.lookup(name);
    if (flag === undefined) {
      if (name === 'help' || name === 'h') return { helpWanted: true, positional: undefined };
      const advice = didYouMean(name, [...FLAG_NAMES, 'help'], '--');
      throw usageError(`flag provided but not defined: -${name}`, USAGE, advice);
    }
    if (flag.isBoolean) value ??= 'true';
    if (value === undefined) {
      index++;
      value = argv[index];
    }
    if (value === undefined) throw usageError(`flag needs an argument: -${name}`, USAGE);
    setFlag(flags, name, value, flag.isBoolean);
  }
  return { helpWanted: false, positional: undefined };
}

function setFlag(flags: FlagSet, name: string, value: string, isBoolean: boolean): void {
  try {
    flags.set(name, value);
  } catch (error) {
    if (!(error instanceof FlagValueError)) throw error;
    const problem = isBoolean ? 'invalid boolean value' : 'invalid value';
    const where = isBoolean ? `-${name}` : `flag -${name}`;
    const reason = `${problem} ${goQuote(value)} for ${where}: ${error.message}`;
    throw usageError(reason, USAGE, adviceOf(error));
  }
}

/** What a user may have meant by a word that is not a flag. */
export function adviceForPositional(word: string): string | undefined {
  if (parseGoBoolean(word) !== undefined) return `Write a boolean flag as --flag=${word}.`;
  const [name = ''] = word.split('=');
  const command = misspelledName(name, ['gateway', 'grpc-proxy']);
  if (command !== undefined) return `Did you mean ${command}, as the first word?`;
  const flag = misspelledName(name, [...FLAG_NAMES, 'help']);
  return flag === undefined ? undefined : `Did you mean --${flag}?`;
}
