import { parseDurationNanoseconds } from '../base/go/duration.js';
import {
  FlagValueError,
  goQuote,
  INT64,
  type IntegerRange,
  OutOfRangeError,
  parseGoBoolean,
  parseGoInteger,
  UINT32,
  UINT64,
} from '../base/go/text.js';
import { parseSizeWithUnit, SIZE_EXAMPLES } from '../base/sizes.js';
import { didYouMean } from '../base/spelling.js';
import { AdvisedValueError } from './errors.js';
import { type GateSettings, parseGates } from './feature-gates.js';
import { type EtcdUrl, meantUrls, parseUrls } from './urls.js';

/**
 * A flag with its type, default and help. It parses values from the command line and the environment
 * (`parse`) and from a configuration file (`fromFile`).
 */
export interface Flag<Value> {
  readonly kind: string;
  readonly defaultValue: Value;
  readonly help: string;
  /** Why the server only validates the value and does not use it; undefined for nearly all flags. */
  readonly notNeeded: string | undefined;
  /** `--flag` alone means `--flag=true`. */
  readonly isBoolean: boolean;
  /** The default as shown in the help. */
  readonly defaultText: string;
  /** The type that a configuration file must contain, by Go's name. */
  readonly fileType: string;
  /**
   * The new value after `text` was given. `previous` is the old value, for repeated flags.
   * @throws FlagValueError
   */
  parse(text: string, previous: Value): Value;
  /** Converts a YAML or JSON value; undefined if it has the wrong type. */
  fromFile(value: unknown, previous: Value): Value | undefined;
}

/** A flag that is written as a duration, such as `1h30m`. Its value is in milliseconds. */
export interface DurationFlag extends Flag<number> {
  readonly kind: 'duration';
}

/** A flag that takes bytes, as a number or with a unit, such as `8Gi`. */
export interface SizeFlag extends Flag<number> {
  readonly kind: 'size';
}

/** A list of URLs. Like etcd, it keeps the original spellings too: see `urls`. */
export interface UrlListValue {
  readonly spellings: readonly string[];
  readonly urls: readonly EtcdUrl[];
}

type Shape<Value> = Omit<Flag<Value>, 'notNeeded' | 'isBoolean' | 'defaultText'> & {
  readonly isBoolean?: boolean;
  readonly defaultText?: string;
};

function flag<Value>(shape: Shape<Value>): Flag<Value> {
  const defaultText = shape.defaultText ?? String(shape.defaultValue);
  return { notNeeded: undefined, isBoolean: false, ...shape, defaultText };
}

/** Marks a flag that has no effect in this server; users who set it see the `reason`. */
export function notNeeded<Value>(inner: Flag<Value>, reason: string): Flag<Value> {
  return { ...inner, notNeeded: reason };
}

export function text(defaultValue: string, help: string): Flag<string> {
  return flag({
    kind: 'string',
    fileType: 'string',
    defaultValue,
    help,
    parse: (given) => given,
    fromFile: (value) => (typeof value === 'string' ? value : undefined),
  });
}

export function toggle(defaultValue: boolean, help: string): Flag<boolean> {
  return flag({
    kind: 'boolean',
    fileType: 'bool',
    isBoolean: true,
    defaultValue,
    help,
    parse(given) {
      const value = parseGoBoolean(given);
      if (value === undefined) throw new FlagValueError('parse error');
      return value;
    },
    fromFile: (value) => (typeof value === 'boolean' ? value : undefined),
  });
}

/** Integers in a YAML file arrive as bigint (`3`) or number (`3.0`). */
function integerFromFile(value: unknown, range: IntegerRange): number | undefined {
  if (typeof value !== 'bigint' && !Number.isInteger(value)) return undefined;
  const whole = BigInt(value as bigint | number);
  return whole >= range.minimum && whole <= range.maximum ? Number(whole) : undefined;
}

function integer(fileType: string, range: IntegerRange) {
  return (defaultValue: number, help: string): Flag<number> =>
    flag({
      kind: fileType,
      fileType,
      defaultValue,
      help,
      parse: (given) => Number(parseGoInteger(given, range)),
      fromFile: (value) => integerFromFile(value, range),
    });
}

export const signed = integer('int', INT64);
export const signed64 = integer('int64', INT64);
export const unsigned = integer('uint', UINT64);
export const unsigned64 = integer('uint64', UINT64);

/** Lets an integer flag also take a size with a unit. */
export function size(inner: Flag<number>): SizeFlag {
  return {
    ...inner,
    kind: 'size',
    parse(given, previous) {
      try {
        return parseSizeWithUnit(given) ?? inner.parse(given, previous);
      } catch (error) {
        if (!(error instanceof FlagValueError)) throw error;
        throw new AdvisedValueError(error.message, SIZE_EXAMPLES);
      }
    },
    fromFile: (value, previous) =>
      typeof value === 'string' ? parseSizeWithUnit(value) : inner.fromFile(value, previous),
  };
}

/** The only 32-bit flag; its error texts are those of Go's strconv. */
export function unsigned32(defaultValue: number, help: string): Flag<number> {
  return flag({
    kind: 'uint32',
    fileType: 'uint32',
    defaultValue,
    help,
    parse(given) {
      try {
        return Number(parseGoInteger(given, UINT32));
      } catch (error) {
        const reason = error instanceof OutOfRangeError ? error.message : 'invalid syntax';
        throw new FlagValueError(`strconv.ParseUint: parsing ${goQuote(given)}: ${reason}`);
      }
    },
    fromFile: (value) => integerFromFile(value, UINT32),
  });
}

function millisecondsOf(text: string): number | undefined {
  try {
    return Number(parseDurationNanoseconds(text)) / 1e6;
  } catch {
    return undefined;
  }
}

/** Lets a flag that counts units of time also take a duration of whole units, such as `5s`. */
export function timeIn(unitMs: number, inner: Flag<number>): Flag<number> {
  const unitsOf = (given: string): number | undefined => {
    const units = (millisecondsOf(given) ?? Number.NaN) / unitMs;
    return Number.isInteger(units) && units > 0 ? units : undefined;
  };
  return {
    ...inner,
    parse: (given, previous) => unitsOf(given) ?? inner.parse(given, previous),
    fromFile: (value, previous) =>
      typeof value === 'string' ? unitsOf(value) : inner.fromFile(value, previous),
  };
}

/**
 * A duration: Go notation, in a file also integer nanoseconds, and milliseconds (possibly with a
 * fraction) in the configuration. `defaultText` is the default in Go notation.
 */
export function duration(defaultText: string, help: string): DurationFlag {
  const parse = (given: string): number => {
    const durationMs = millisecondsOf(given);
    if (durationMs === undefined) throw new FlagValueError('parse error');
    return durationMs;
  };
  const shape = flag({
    kind: 'duration',
    fileType: 'time.Duration',
    defaultValue: parse(defaultText),
    defaultText,
    help,
    parse,
    fromFile(value) {
      if (typeof value === 'string') return millisecondsOf(value);
      const nanoseconds = integerFromFile(value, INT64);
      return nanoseconds === undefined ? undefined : nanoseconds / 1e6;
    },
  });
  return { ...shape, kind: 'duration' };
}

/** The nearest of the valid words, or else all of them. */
function adviceForWord(word: string, valid: readonly string[]): string {
  return didYouMean(word, valid) ?? `Choose from: ${valid.join(', ')}.`;
}

/** One word of `choices`; the first is the default. In a file any word is accepted here and checked later. */
export function choice(choices: readonly [string, ...string[]], help: string): Flag<string> {
  return flag({
    kind: 'choice',
    fileType: 'string',
    defaultValue: choices[0],
    help,
    parse(given) {
      if (choices.includes(given)) return given;
      throw new AdvisedValueError('invalid value', adviceForWord(given, choices));
    },
    fromFile: (value) => (typeof value === 'string' ? value : undefined),
  });
}

/** Comma-separated words of `choices`. */
export function choices(valid: readonly string[], help: string): Flag<readonly string[]> {
  return flag<readonly string[]>({
    kind: 'choices',
    fileType: 'string',
    defaultValue: [],
    defaultText: '',
    help,
    parse(given, previous) {
      const words = given.split(',');
      for (const word of words) {
        if (valid.includes(word)) continue;
        throw new AdvisedValueError(`invalid value ${goQuote(word)}`, adviceForWord(word, valid));
      }
      return [...previous, ...words].sort();
    },
    fromFile: (value) => (typeof value === 'string' ? [value] : undefined),
  });
}

/** Older releases have one text where newer ones have a list. An empty list keeps the default. */
function stringsFromFile(
  value: unknown,
  previous: readonly string[],
): readonly string[] | undefined {
  if (typeof value === 'string') return value === '' ? previous : value.split(',');
  if (!Array.isArray(value)) return undefined;
  if (value.length === 0) return previous;
  const items = value.map((item: unknown) => item ?? '');
  return items.every((item) => typeof item === 'string') ? items : undefined;
}

/** Comma-separated words in the order given; a list in a file. */
export function list(help: string): Flag<readonly string[]> {
  return flag<readonly string[]>({
    kind: 'list',
    fileType: '[]string',
    defaultValue: [],
    help,
    parse: (given) => given.split(','),
    fromFile: stringsFromFile,
  });
}

const distinct = (words: readonly string[]): string[] => [...new Set(words)].sort();

/** Comma-separated words, sorted and distinct; a list in a file. */
export function uniqueList(defaultWords: readonly string[], help: string): Flag<readonly string[]> {
  return { ...list(help), ...uniqueWords(defaultWords), fromFile: stringsFromFile };
}

/** Like {@link uniqueList}, but a file may also contain one comma-separated string. */
export function uniqueWordList(word: string, help: string): Flag<readonly string[]> {
  return {
    ...list(help),
    ...uniqueWords([word]),
    fileType: 'string',
    fromFile(value, previous) {
      if (typeof value !== 'string') return undefined;
      return value === '' ? previous : distinct(value.split(','));
    },
  };
}

function uniqueWords(defaultValue: readonly string[]) {
  const defaultText = defaultValue.join(',');
  return { defaultValue, defaultText, parse: (given: string) => distinct(given.split(',')) };
}

/**
 * Comma-separated URLs. Like etcd's list, it ignores an allowed exception (the empty string, `*`) or a
 * spelling that is already present, and it removes duplicates.
 */
export function urls(
  defaultText: string,
  help: string,
  exceptions: readonly string[] = [''],
): Flag<UrlListValue> {
  const parse = (given: string, previous: UrlListValue): UrlListValue => {
    if (previous.spellings.includes(given)) return previous;
    if (exceptions.includes(given)) {
      return { spellings: [...previous.spellings, given], urls: previous.urls };
    }
    const byText = new Map(parseUrlsWithAdvice(given).map((url) => [url.text, url]));
    return { spellings: [...byText.keys()], urls: [...byText.values()] };
  };
  const empty: UrlListValue = { spellings: [], urls: [] };
  return flag({
    kind: 'urls',
    fileType: 'string',
    defaultValue: defaultText === '' ? empty : parse(defaultText, empty),
    defaultText,
    help,
    parse,
    fromFile(value, previous) {
      if (typeof value !== 'string') return undefined;
      return value === '' ? previous : parse(value, empty);
    },
  });
}

export function gates(help: string): Flag<GateSettings> {
  return flag<GateSettings>({
    kind: 'gates',
    fileType: 'string',
    defaultValue: {},
    defaultText: '',
    help,
    parse: parseGates,
    fromFile: (value, previous) =>
      typeof value === 'string' ? parseGates(value, previous) : undefined,
  });
}

function parseUrlsWithAdvice(given: string): EtcdUrl[] {
  try {
    return parseUrls(given);
  } catch (error) {
    const meant = meantUrls(given);
    if (meant === undefined || !(error instanceof FlagValueError)) throw error;
    throw new AdvisedValueError(error.message, `Did you mean ${meant}?`);
  }
}
