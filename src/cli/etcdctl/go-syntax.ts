import { bytesOfText, textOfBytes } from '../../base/byte-text.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { findWords, scanWord } from './go-spaces.js';

const SIMPLE_ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  '"': '"',
};

const ESCAPE =
  /\\(?:([abfnrtv\\"])|x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8}))/y;

/** The byte of `\xff` or `\377`, or the character of `\u00ff`; undefined if there is none with this number. */
function bytesOfEscape(
  hex: string | undefined,
  octal: string | undefined,
  codePoint = '',
): Buffer | undefined {
  if (hex !== undefined) return Buffer.from(hex, 'hex');
  if (octal !== undefined) {
    const byte = Number.parseInt(octal, 8);
    return byte > 0xff ? undefined : Buffer.from([byte]);
  }
  const number = Number.parseInt(codePoint, 16);
  const isSurrogate = number >= 0xd800 && number < 0xe000;
  return isSurrogate || number > 0x10ffff ? undefined : bytesOfText(String.fromCodePoint(number));
}

/** Decodes the content of a Go string literal; undefined if an escape is invalid. */
function unescapeBody(body: string): Buffer | undefined {
  const parts: Buffer[] = [];
  for (let index = 0; index < body.length;) {
    if (body[index] !== '\\') {
      const next = body.indexOf('\\', index);
      const end = next < 0 ? body.length : next;
      parts.push(bytesOfText(body.slice(index, end)));
      index = end;
      continue;
    }
    ESCAPE.lastIndex = index;
    const match = ESCAPE.exec(body);
    if (match === null) return undefined;
    const [whole, simple, hex, octal, short, long] = match;
    const escaped =
      simple === undefined
        ? bytesOfEscape(hex, octal, short ?? long)
        : bytesOfText(SIMPLE_ESCAPES[simple] ?? '');
    if (escaped === undefined) return undefined;
    parts.push(escaped);
    index += whole.length;
  }
  return Buffer.concat(parts);
}

/** Parses a Go string in double quotes or backquotes, with spaces before it; also returns the rest. */
export function scanQuoted(given: string): { value: Buffer; rest: string } | undefined {
  const text = given.slice(scanWord(given).spaces.length);
  const raw = /^`([^`]*)`/.exec(text);
  if (raw !== null) {
    return { value: bytesOfText(raw[1] ?? ''), rest: text.slice(raw[0].length) };
  }
  const quoted = /^"((?:[^"\\\n]|\\.)*)"/.exec(text);
  const value = quoted === null ? undefined : unescapeBody(quoted[1] ?? '');
  if (quoted === null || value === undefined) return undefined;
  return { value, rest: text.slice(quoted[0].length) };
}

/**
 * Splits a line of `txn` or `watch -i` into words. Words with spaces can be in 'single' or "double" quotes;
 * the latter support Go's escapes.
 * @throws CommandError for a quote that is not closed, or an invalid escape
 */
export function splitWords(line: string): string[] {
  return findWords(line).map((word) => {
    if (word === '"' || word === "'") {
      throw new CommandError(EXIT.invalidInput, `a quote is not closed: ${line}`);
    }
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const quoted = scanQuoted(word);
    if (quoted === undefined) throw new CommandError(EXIT.invalidInput, 'invalid syntax');
    return textOfBytes(quoted.value);
  });
}
