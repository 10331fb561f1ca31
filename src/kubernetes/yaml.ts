// Not the package yaml: we need kubectl's layout, and limits for hostile values.
/** Writes YAML like `kubectl get -o yaml`: sorted keys, lists without indentation, long texts unchanged. */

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
/** YAML requires a question mark before longer keys. */
const MAX_SIMPLE_KEY_LENGTH = 128;
const INDENTATION = 2;

/**
 * Converts a value to a document that ends with a line break.
 * @throws YamlError if the nesting is too deep or the output too long
 */
export function toYaml(value: Value): string {
  const writer = new Writer();
  writer.value(value, isBlock(value) ? 0 : INDENTATION);
  return writer.finish();
}

class Writer {
  readonly #parts: string[] = [];
  #length = 0;
  #depth = 0;

  /** Writes a value at the current position; its following lines start at `column`. */
  value(value: Value, column: number): void {
    if (!isBlock(value)) {
      this.#text(scalarText(value, column));
      return;
    }
    if (++this.#depth > MAX_DEPTH) throw new YamlError('it is nested too deeply');
    if (isList(value)) this.#list(value, column);
    else this.#fields(value, column);
    this.#depth--;
  }

  finish(): string {
    this.#text('\n');
    return this.#parts.join('');
  }

  #list(items: readonly Value[], column: number): void {
    items.forEach((item, index) => {
      if (index > 0) this.#line(column);
      this.#text('- ');
      this.value(item, column + INDENTATION);
    });
  }

  #fields(object: Fields, column: number): void {
    Object.entries(object)
      .sort(([a], [b]) => compareKeys(a, b))
      .forEach(([key, value], index) => {
        if (index > 0) this.#line(column);
        this.#key(key, column);
        if (!isBlock(value)) {
          this.#text(' ');
          this.value(value, column + INDENTATION);
          return;
        }
        const inner = isList(value) ? column : column + INDENTATION;
        this.#line(inner);
        this.value(value, inner);
      });
  }

  #key(key: string, column: number): void {
    const text = key.includes('\n') ? doubleQuoted(key) : scalarText(key, column);
    if (text.length <= MAX_SIMPLE_KEY_LENGTH) {
      this.#text(`${text}:`);
      return;
    }
    this.#text(`? ${text}`);
    this.#line(column);
    this.#text(':');
  }

  #line(column: number): void {
    this.#text(`\n${' '.repeat(column)}`);
  }

  #text(text: string): void {
    this.#length += text.length;
    if (this.#length > MAX_LENGTH) throw new YamlError('the output would be too long');
    this.#parts.push(text);
  }
}

function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

/** Whether a value is an object and not a list. */
export function isFields(value: Value | undefined): value is Fields {
  if (value instanceof RawJson) return false;
  return typeof value === 'object' && value !== null && !isList(value);
}

/** Whether a value is written on lines of its own. */
function isBlock(value: Value): value is readonly Value[] | Fields {
  return typeof value === 'object' && value !== null && Object.keys(value).length > 0;
}

function scalarText(value: Value, column: number): string {
  if (typeof value === 'string') return stringText(value, column);
  if (isList(value)) return '[]';
  return isFields(value) ? '{}' : String(value);
}

function stringText(text: string, column: number): string {
  if (UNPRINTABLE.test(text)) return doubleQuoted(text);
  // Quote trailing spaces: they are invisible, and some parsers drop them.
  const endsInSpaces = /[ \t]$/m.test(text) || text.trim() === '';
  if (text.includes('\n')) return endsInSpaces ? doubleQuoted(text) : literal(text, column);
  if (OTHER_TYPES.test(text)) return doubleQuoted(text);
  if (NEEDS_QUOTES.test(text)) return `'${text.replaceAll("'", "''")}'`;
  return text;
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

function doubleQuoted(text: string): string {
  return JSON.stringify(text).replace(new RegExp(UNPRINTABLE, 'gu'), escaped);
}

/** Escapes what would end a comment or control a terminal. */
export function toComment(text: string): string {
  return text.replace(new RegExp(`${UNPRINTABLE.source}|\\n`, 'gu'), escaped);
}

function escaped(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  if (code > 0xffff) return `\\U${code.toString(16).padStart(8, '0')}`;
  return `\\u${code.toString(16).padStart(4, '0')}`;
}

/** Writes several lines unchanged, each indented to `column`. */
function literal(text: string, column: number): string {
  const body = text.replace(/\n$/, '');
  const end = text === body ? '-' : /(?:^|\n)$/.test(body) ? '+' : '';
  // Without an indentation number, leading spaces of the first line would be taken for indentation.
  const hint = /^[ \n]/.test(text) ? '2' : '';
  const lines = body.split('\n').map((line) => (line === '' ? '' : ' '.repeat(column) + line));
  return `|${hint}${end}\n${lines.join('\n')}`;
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
