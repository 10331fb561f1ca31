/** What commander needs to read flags as etcd's programs do, which use Go's library pflag. */
import { Command, type ErrorOptions, Option, type ParseOptionsResult } from 'commander';
import { asError } from '../../base/errors.js';
import { parseDurationNanoseconds } from '../../base/go/duration.js';
import {
  goQuote,
  INT64,
  OutOfRangeError,
  parseGoBoolean,
  parseGoInteger,
} from '../../base/go/text.js';
import { parseSizeWithUnit, SIZE_EXAMPLES } from '../../base/sizes.js';
import { didYouMean } from '../../base/spelling.js';
import type { Invocation } from './command.js';
import { CommandError, EXIT } from './exit.js';
import { isFlag, readFlag } from './flag-words.js';
import type { OptionSpec } from './options.js';

/** The command line does not parse: the message, then usage, on stderr. */
export class UsageError extends CommandError {
  /** What the user may have meant; it is printed last. */
  readonly advice: string | undefined;

  constructor(message: string, advice?: string) {
    super(EXIT.error, message);
    this.advice = advice;
    this.name = 'UsageError';
  }
}

/** Go's number texts: `strconv.ParseInt: parsing "x": invalid syntax`. */
export function strconvReason(parser: string, text: string, error: unknown): string {
  const reason = error instanceof OutOfRangeError ? error.message : 'invalid syntax';
  return `strconv.${parser}: parsing ${goQuote(text)}: ${reason}`;
}

/** Reduces numbers that a message cannot hold here, as members do: no revision is as large. */
export function toSafeNumber(value: bigint): number {
  const limit = Number.MAX_SAFE_INTEGER;
  return Math.max(-limit, Math.min(limit, Number(value)));
}

/** Go's reason why `text` is not a value of this kind; undefined if it is one. */
function faultOf(kind: OptionSpec['kind'], text: string): string | undefined {
  if (kind === 'size') {
    return parseSizeWithUnit(text) === undefined ? faultOf('integer', text) : undefined;
  }
  const parser = kind === 'boolean' ? 'ParseBool' : kind === 'integer' ? 'ParseInt' : 'ParseUint';
  try {
    if (kind === 'duration') parseDurationNanoseconds(text);
    if (kind === 'integer') parseGoInteger(text, INT64);
    if (kind === 'unsigned' && parseGoInteger(text, INT64) < 0n) throw new SyntaxError();
    if (kind === 'boolean' && parseGoBoolean(text) === undefined) throw new SyntaxError();
    return undefined;
  } catch (error) {
    return kind === 'duration' ? asError(error).message : strconvReason(parser, text, error);
  }
}

/** As many as `Thu Dec 17 09:30:00 AM UTC 2026` has, and some more. */
const MAX_VALUE_WORDS = 10;

/** Takes the words that complete a value out of `rest`. */
function wholeValue({ isWhole }: OptionSpec, first: string, rest: string[]): string {
  if (isWhole === undefined || isWhole(first)) return first;
  for (let count = Math.min(rest.length, MAX_VALUE_WORDS); count > 0; count--) {
    if (isWhole([first, ...rest.slice(0, count)].join(' ')))
      return [first, ...rest.splice(0, count)].join(' ');
  }
  return first;
}

/** Each flag has a value, a boolean too (`--hex=false`), and `--no-x` is a name like any other. */
export class Flag extends Option {
  readonly kind: OptionSpec['kind'];

  constructor({ name, short, kind, defaultText, help }: OptionSpec) {
    super(`${short === undefined ? '' : `-${short}, `}--${name} <value>`, help);
    this.kind = kind;
    this.negate = false;
    this.default(defaultText);
  }

  override attributeName(): string {
    return this.name();
  }
}

/** A command of commander with pflag's spellings and error texts. It throws instead of exiting. */
export class PflagCommand extends Command {
  readonly #specs: OptionSpec[] = [];
  /** The flag that was read last, as the user has spelled it. */
  #lastFlag = '';
  #afterSeparator: string[] | undefined;

  constructor(name?: string) {
    super(name);
    // Like any boolean flag, `--help` counts only if the whole line parses.
    this.helpOption(false).helpCommand(false).allowExcessArguments();
  }

  /** `variable` replaces the default, unless it is empty or invalid. */
  addFlag(spec: OptionSpec, variable?: string): Flag {
    const { name, kind } = spec;
    const flag = new Flag(spec).argParser((text, previous: string) => {
      const fault = faultOf(kind, text);
      if (fault !== undefined) {
        const message = `invalid argument ${goQuote(text)} for "--${name}" flag: ${fault}`;
        throw new UsageError(message, kind === 'size' ? SIZE_EXAMPLES : undefined);
      }
      const isRepeatedList = kind === 'list' && this.getOptionValueSource(name) === 'cli';
      return isRepeatedList ? `${previous},${text}` : text;
    });
    this.#specs.push(spec);
    this.addOption(flag);
    if (variable && faultOf(kind, variable) === undefined) {
      this.setOptionValueWithSource(name, variable, 'env');
    }
    return flag;
  }

  /** Respells each flag as `--name=value`, up to the first unknown one. */
  override parseOptions(argv: string[]): ParseOptionsResult {
    const words: string[] = [];
    const rest = [...argv];
    for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
      if (word === '--') {
        this.#afterSeparator = rest;
        return super.parseOptions([...words, word, ...rest]);
      }
      if (!isFlag(word)) {
        words.push(word);
        continue;
      }
      this.#lastFlag = word;
      const { spec, value } = readFlag(word, this.#specs);
      if (spec === undefined) return { ...super.parseOptions(words), unknown: [word] };
      const text = value ?? (this.#isValue(rest[0]) ? undefined : spec.missingText);
      const first = text ?? rest.shift();
      words.push(
        first === undefined ? `--${spec.name}` : `--${spec.name}=${wholeValue(spec, first, rest)}`,
      );
    }
    return super.parseOptions(words);
  }

  #isValue(word: string | undefined): boolean {
    if (word === undefined || /^--[a-z]/.test(word)) return false;
    return !this.#specs.some(({ short }) => short !== undefined && word === `-${short}`);
  }

  override error(message: string, { code }: ErrorOptions = {}): never {
    if (code === 'commander.optionMissingArgument') {
      throw new UsageError(`flag needs an argument: ${this.#lastFlag}`);
    }
    if (code !== 'commander.unknownOption') throw new UsageError(message);
    const [name = ''] = this.#lastFlag.split('=');
    const names = this.#specs.map((spec) => spec.name);
    const advice = didYouMean(name, names, '--');
    if (name.startsWith('--')) throw new UsageError(`unknown flag: ${name}`, advice);
    throw new UsageError(`unknown shorthand flag: '${this.#lastFlag[1]}' in ${name}`, advice);
  }

  /** What has been parsed. */
  invocation(): Invocation {
    const text = (name: string): string => {
      const value: unknown = this.getOptionValue(name);
      if (typeof value !== 'string') throw new TypeError(`no option ${name}`);
      return value;
    };
    const sourceOf = (name: string) => this.getOptionValueSource(name) ?? 'default';
    return {
      arguments: this.args,
      afterSeparator: this.#afterSeparator,
      options: {
        text,
        boolean: (name) => parseGoBoolean(text(name)) === true,
        integer: (name) =>
          parseSizeWithUnit(text(name)) ?? toSafeNumber(parseGoInteger(text(name), INT64)),
        duration: (name) => Number(parseDurationNanoseconds(text(name))) / 1e6,
        isGiven: (name) => sourceOf(name) === 'cli',
        isSet: (name) => sourceOf(name) !== 'default',
      },
    };
  }
}

/**
 * Parses a line of `txn` or of `watch --interactive`.
 * @throws UsageError
 */
export function parseArguments(argv: readonly string[], specs: readonly OptionSpec[]): Invocation {
  const command = new PflagCommand();
  for (const spec of specs) command.addFlag(spec);
  return command.parse(argv, { from: 'user' }).invocation();
}
