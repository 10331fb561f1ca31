/** Writes YAML like `kubectl get -o yaml`: sorted keys, lists without indentation, long texts unchanged. */

import { Document, type Node, Pair, Scalar, YAMLMap, YAMLSeq } from 'yaml';

/** A JSON value, with integers of any size. */
export type Value = null | boolean | number | bigint | RawJson | string | readonly Value[] | Fields;

/** JSON that stays text: a number that JavaScript would round or respell (`1.10`, `1e400`), or a very deep part. */
export class RawJson {
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  toString(): string {
    return this.#text;
  }
}

export interface Fields {
  readonly [key: string]: Value;
}

/** The value cannot be written as YAML; the text says why. */
export class YamlError extends Error {
  override readonly name = 'YamlError';
}

/** No Kubernetes object is nested this deeply; custom resource definitions reach sixty levels. */
export const MAX_DEPTH = 200;
/**
 * Limit of the output. An object has at most 1.5 MB, but indentation could make the output of a malicious one
 * a thousand times larger.
 */
const MAX_LENGTH = 32 * 1024 * 1024;
/** The package copies a line with its indentation once for each level around it. This many take it about a second. */
const MAX_COPIED_INDENTS = 2 ** 28;
const TOO_LONG = 'the output would be too long';

/**
 * Converts a value to a document that ends with a line break.
 * @throws YamlError if the nesting is too deep or the output too long
 */
export function toYaml(value: Value): string {
  // A text of several lines is indented at the top too, as it is in a list.
  if (typeof value === 'string') return toYaml([value]).slice('- '.length);
  // This schema knows only texts, so the package quotes nothing that `styleOf` leaves plain.
  const document = new Document(null, { schema: 'failsafe' });
  document.contents = toNodes(value);
  const text = document
    .toString({ indentSeq: false, lineWidth: 0, doubleQuotedAsJSON: true })
    .replace(new RegExp(UNPRINTABLE, 'gu'), escaped);
  if (text.length > MAX_LENGTH) throw new YamlError(TOO_LONG);
  return text;
}

function toNodes(root: Value): Node {
  // The package has no limit, so count before it writes.
  let copiedIndents = 0;
  const indent = (lineCount: number, depth: number): void => {
    copiedIndents += lineCount * depth ** 2;
    if (copiedIndents > MAX_COPIED_INDENTS) throw new YamlError(TOO_LONG);
  };
  const toNode = (value: Value, depth: number): Node => {
    if (!isList(value) && !isFields(value)) {
      const scalar = new Scalar(String(value));
      if (typeof value === 'string') scalar.type = styleOf(value);
      if (scalar.type === 'BLOCK_LITERAL') indent(scalar.value.match(/\n./g)?.length ?? 0, depth);
      return scalar;
    }
    const count = isList(value) ? value.length : Object.keys(value).length;
    if (count > 0 && depth >= MAX_DEPTH) throw new YamlError('it is nested too deeply');
    indent(count, depth);
    if (isList(value))
      return Object.assign(new YAMLSeq(), { items: value.map((item) => toNode(item, depth + 1)) });
    const items = Object.keys(value)
      .sort(compareKeys)
      .map((key) => {
        const type = key.includes('\n') ? 'QUOTE_DOUBLE' : styleOf(key);
        return new Pair(
          Object.assign(new Scalar(key), { type }),
          toNode(value[key] ?? null, depth + 1),
        );
      });
    return Object.assign(new YAMLMap(), { items });
  };
  return toNode(root, 0);
}

function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

/** Whether a value is an object and not a list. */
export function isFields(value: Value | undefined): value is Fields {
  if (value instanceof RawJson) return false;
  return typeof value === 'object' && value !== null && !isList(value);
}

/** The quotes that kubectl would choose. */
function styleOf(text: string): Scalar.Type {
  if (UNPRINTABLE.test(text)) return 'QUOTE_DOUBLE';
  // Quote trailing spaces: they are invisible, and some parsers drop them.
  const endsInSpaces = /[ \t]$/m.test(text) || text.trim() === '';
  // kubectl's parser refuses a tab before it knows the indentation of a block.
  const beginsWithTab = /^\n*\t/.test(text);
  if (text.includes('\n')) return endsInSpaces || beginsWithTab ? 'QUOTE_DOUBLE' : 'BLOCK_LITERAL';
  if (OTHER_TYPES.test(text)) return 'QUOTE_DOUBLE';
  return NEEDS_QUOTES.test(text) ? 'QUOTE_SINGLE' : 'PLAIN';
}

/**
 * Characters that need escaping: those of `base/invisible.ts`, other than line breaks and tabs.
 * They include all that YAML forbids, the byte order mark, and the line ends of YAML 1.1.
 */
const UNPRINTABLE = /(?![ \t\n])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800\ufffc\u{1d159}]/u;

/** Characters with a special meaning in YAML: at the start, within a line, and at the end. */
const NEEDS_QUOTES = /^[\s,[\]{}#&*!|>'"%@`]|^[-?:](?:\s|$)|^(?:---|\.\.\.)|:\s|\s#|[\s:]$/;

/** Texts that YAML 1.1 or 1.2 would read as another type if they were not quoted. */
const OTHER_TYPES = new RegExp(
  [
    '|~|null|Null|NULL|<<',
    'y|Y|yes|Yes|YES|n|N|no|No|NO|on|On|ON|off|Off|OFF|true|True|TRUE|false|False|FALSE',
    '[-+]?(?:0b[01_]+|0o?[0-7_]+|0x[0-9a-fA-F_]+|[0-9][0-9_]*)',
    '[-+]?(?:\\.[0-9_]+|[0-9][0-9_]*(?:\\.[0-9_]*)?)(?:[eE][-+]?[0-9]+)?',
    '[-+]?\\.(?:inf|Inf|INF)|\\.(?:nan|NaN|NAN)',
    // Base 60: without quotes, a time such as 12:30 would be read as a number of seconds.
    '[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+(?:\\.[0-9_]*)?',
    '\\d{4}-\\d\\d?-\\d\\d?(?:(?:[Tt]|\\s+)\\d\\d?:\\d\\d?:\\d\\d?(?:\\.\\d*)?\\s*(?:Z|[-+]\\d\\d?(?::?\\d\\d)?)?)?',
  ]
    .map((pattern) => `^(?:${pattern})$`)
    .join('|'),
);

/** Escapes what would end a comment or control a terminal. */
export function toComment(text: string): string {
  return text.replace(new RegExp(`${UNPRINTABLE.source}|\\n`, 'gu'), escaped);
}

function escaped(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  if (code > 0xffff) return `\\U${code.toString(16).padStart(8, '0')}`;
  return `\\u${code.toString(16).padStart(4, '0')}`;
}

/**
 * Compares keys in kubectl's order. Numbers in keys are compared by value, so `port-2` comes before
 * `port-10`. Letters come after other characters, except right after a digit, where they come first.
 */
function compareKeys(a: string, b: string): number {
  let at = 0;
  while (at < a.length && at < b.length && a[at] === b[at]) at++;
  const left = a.slice(at);
  const right = b.slice(at);
  if (left === '' || right === '') return left.length - right.length;
  const isLetter = [/^\p{L}/u.test(left), /^\p{L}/u.test(right)];
  if (isLetter[0] !== isLetter[1]) {
    const isBehindDigit = /\d$/.test(a.slice(0, at));
    return isLetter[0] === isBehindDigit ? -1 : 1;
  }
  const numbers = [left, right].map((text) => /^\d+/.exec(text)?.[0] ?? '');
  const difference = Number(numbers[0]) - Number(numbers[1]);
  if (!isLetter[0] && difference !== 0) return difference;
  return left < right ? -1 : 1;
}
