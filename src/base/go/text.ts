import { isUtf8 } from 'node:buffer';

/** An invalid flag value. The reason is printed after `invalid value "v" for flag -x: `. */
export class FlagValueError extends Error {
  override readonly name = 'FlagValueError';
}

export class OutOfRangeError extends FlagValueError {
  constructor() {
    super('value out of range');
  }
}

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
};

/** Formats `text` like Go's %q: in double quotes, with unprintable characters escaped. */
export function goQuote(text: string): string {
  return `"${text.replace(/["\\]|[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/gu, escapeCharacter)}"`;
}

/** Formats bytes like Go's %q: text in quotes, and invalid UTF-8 as \\xNN. */
export function quoteBytes(bytes: Buffer): string {
  if (isUtf8(bytes)) return goQuote(bytes.toString());
  let quoted = '';
  for (let offset = 0; offset < bytes.length;) {
    const sizeBytes = runeLength(bytes, offset);
    if (sizeBytes <= 1) quoted += quoteByte(bytes[offset] ?? 0);
    else quoted += goQuote(bytes.toString('utf8', offset, offset + sizeBytes)).slice(1, -1);
    offset += sizeBytes || 1;
  }
  return `"${quoted}"`;
}

/** Binary values consist mostly of single bytes, so their texts are kept. */
const QUOTED_BYTES = new Array<string | undefined>(256);

function quoteByte(byte: number): string {
  QUOTED_BYTES[byte] ??=
    byte < 0x80 ? goQuote(String.fromCharCode(byte)).slice(1, -1) : `\\x${byte.toString(16)}`;
  return QUOTED_BYTES[byte];
}

/** {@link quoteBytes} for a string with one character per byte, such as the value of a header. */
export function quoteLatin1(text: string): string {
  return quoteBytes(Buffer.from(text, 'latin1'));
}

/** The length of the UTF-8 character at `offset`; 0 if there is none. */
export function runeLength(bytes: Buffer, offset: number): number {
  const first = bytes[offset];
  if (first === undefined) return 0;
  if (first < 0x80) return 1;
  // The first byte gives the length, and the second continues it (RFC 3629, section 3).
  if (first < 0xc2 || ((bytes[offset + 1] ?? 0) & 0xc0) !== 0x80) return 0;
  const sizeBytes = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  return isUtf8(bytes.subarray(offset, offset + sizeBytes)) ? sizeBytes : 0;
}

function escapeCharacter(character: string): string {
  return ESCAPES[character] ?? escapeCodePoint(character.codePointAt(0) as number);
}

function escapeCodePoint(codePoint: number): string {
  const hex = codePoint.toString(16);
  if (codePoint < 0x80) return `\\x${hex.padStart(2, '0')}`;
  if (codePoint < 0x10000) return `\\u${hex.padStart(4, '0')}`;
  return `\\U${hex.padStart(8, '0')}`;
}

const TRUE_WORDS = new Set(['1', 't', 'T', 'TRUE', 'true', 'True']);
const FALSE_WORDS = new Set(['0', 'f', 'F', 'FALSE', 'false', 'False']);

/** The boolean spellings of Go's strconv.ParseBool; undefined for anything else. */
export function parseGoBoolean(text: string): boolean | undefined {
  if (TRUE_WORDS.has(text)) return true;
  return FALSE_WORDS.has(text) ? false : undefined;
}

/** The limits of one of Go's integer types. */
export interface IntegerRange {
  readonly minimum: bigint;
  readonly maximum: bigint;
}

export const INT64: IntegerRange = { minimum: -(2n ** 63n), maximum: 2n ** 63n - 1n };
export const UINT64: IntegerRange = { minimum: 0n, maximum: 2n ** 64n - 1n };
export const UINT32: IntegerRange = { minimum: 0n, maximum: 2n ** 32n - 1n };

// Digits with single underscores between them or right after the base prefix.
const INTEGER =
  /^(?:0[xX](?:_?[0-9a-fA-F])+|0[bB](?:_?[01])+|0[oO](?:_?[0-7])+|0(?:_?[0-7])*|[1-9](?:_?[0-9])*)$/;

/**
 * Parses an integer in Go's base-0 notation (decimal, 0x, 0o, 0b, leading 0 for octal, underscores). A sign
 * is allowed only if the range includes negative numbers.
 * @throws FlagValueError `parse error` or `value out of range`
 */
export function parseGoInteger(text: string, range: IntegerRange): bigint {
  const signed = range.minimum < 0n && /^[+-]/.test(text);
  const digits = signed ? text.slice(1) : text;
  if (!INTEGER.test(digits)) throw new FlagValueError('parse error');
  const plain = digits.replaceAll('_', '').toLowerCase();
  const magnitude = BigInt(/^0[0-7]+$/.test(plain) ? `0o${plain.slice(1)}` : plain);
  const value = signed && text.startsWith('-') ? -magnitude : magnitude;
  if (value < range.minimum || value > range.maximum) {
    throw new OutOfRangeError();
  }
  return value;
}
