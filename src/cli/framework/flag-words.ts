/**
 * Distinguishes flags from other words, as pflag does. It needs no parser, so that routing a
 * command line is fast.
 */
import { booleanOption, type OptionSpec } from './options.js';

export const helpOption = (of: string): OptionSpec => booleanOption('help', `help for ${of}`, 'h');

export const isFlag = (word: string): boolean => word.startsWith('-') && word !== '-';

/** Reads `--name`, `-name` and `-n`, each also with `=value`, and `-nvalue`. */
export function readFlag(word: string, specs: readonly OptionSpec[]) {
  const [, dashes, name = '', value] = /^(--?)([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  const long = specs.find((spec) => spec.name === name);
  const isShort = long === undefined && dashes === '-';
  const spec = isShort ? specs.find(({ short }) => short === word[1]) : long;
  const attached = isShort && name.length > 1 ? word.slice(2) : value;
  // An unknown long flag may belong to a subcommand: as in etcd, it is taken to have a value.
  const isBoolean = spec === undefined ? isShort : spec.kind === 'boolean';
  return { spec, value: attached ?? (isBoolean ? 'true' : spec?.impliedText) };
}

/** The index of the first word before `--` that is neither a flag nor its value, or else -1. */
export function findPositional(argv: readonly string[], specs: readonly OptionSpec[]): number {
  for (let index = 0; index < argv.length && argv[index] !== '--'; index++) {
    const word = argv[index] as string;
    if (!isFlag(word)) return index;
    if (readFlag(word, specs).value === undefined) index++;
  }
  return -1;
}

/** The index of the word that names a command, or else -1. */
export const findCommandWord = (
  argv: readonly string[],
  inherited: readonly OptionSpec[],
): number => findPositional(argv, [helpOption(''), ...inherited]);

/** The line without these flags and their values. */
export function withoutFlags(argv: readonly string[], specs: readonly OptionSpec[]): string[] {
  const kept: string[] = [];
  for (let index = 0; index < argv.length; index++) {
    const word = argv[index] as string;
    if (word === '--') return [...kept, ...argv.slice(index)];
    const flag = isFlag(word) ? readFlag(word, specs) : undefined;
    if (flag?.spec === undefined) kept.push(word);
    else if (flag.value === undefined) index++;
  }
  return kept;
}
