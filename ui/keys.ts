import { escapeInvisible } from '../src/base/invisible.js';

/**
 * A key as the web UI holds it: one character for each of its bytes, since keys need not be text.
 * `btoa` and `atob` convert it for the gateway and back.
 */
export type Key = string;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const bytesOf = (key: Key): Uint8Array =>
  Uint8Array.from(key, (character) => character.charCodeAt(0));

export const keyOf = (bytes: Uint8Array): Key => {
  let key = '';
  for (const byte of bytes) key += String.fromCharCode(byte);
  return key;
};

/** A well-formed UTF-8 character beyond ASCII (RFC 3629, section 4), or else one such byte. */
const BEYOND_ASCII =
  /(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]/g;
const FIRST_KEPT = 0xdc00;
const KEPT_BYTE = /[\udc80-\udcff]/gu;

/** Bytes as text. A byte that is not UTF-8 is kept as half a surrogate pair, which no text has. */
export function decode(bytes: Uint8Array): string {
  try {
    return decoder.decode(bytes);
  } catch {
    return keyOf(bytes).replace(BEYOND_ASCII, (found) =>
      found.length > 1
        ? decoder.decode(bytesOf(found))
        : String.fromCharCode(FIRST_KEPT + found.charCodeAt(0)),
    );
  }
}

/** The byte that {@link decode} has kept as this character; undefined for real characters. */
export const byteOf = (character: string): number | undefined =>
  isText(character) ? undefined : character.charCodeAt(0) - FIRST_KEPT;

/** Whether {@link decode} has found nothing but UTF-8. */
export const isText = (text: string): boolean => text.search(KEPT_BYTE) === -1;

/** A name for display: invisible characters are written as `\x00` or `\u202e`, and `\` as `\\`. */
export function nameText(name: string): string {
  const text = name
    .replaceAll('\\', '\\\\')
    .replace(KEPT_BYTE, (kept) => `\\x${byteOf(kept)?.toString(16)}`)
    .replace(/^ | $/g, '\\x20');
  return escapeInvisible(text);
}

export const keyText = (key: Key): string => nameText(decode(bytesOf(key)));

const ESCAPE = /\\(?:\\|x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U00(?:0[0-9a-fA-F]|10)[0-9a-fA-F]{4})/g;

/** What somebody has typed: the reverse of {@link keyText}. */
export function parseKey(text: string): Key {
  return keyOf(encoder.encode(text)).replace(ESCAPE, (found) => {
    if (found === '\\\\') return '\\';
    const character = String.fromCodePoint(Number.parseInt(found.slice(2), 16));
    return found[1] === 'x' ? character : keyOf(encoder.encode(character));
  });
}

/**
 * The first key after all that begin with `prefix`, as a range's end; `\0` is the end of all keys.
 */
export function prefixEnd(prefix: Key): Key {
  const kept = prefix.replace(/\xff+$/, '');
  if (kept === '') return '\0';
  const last = kept.charCodeAt(kept.length - 1);
  return kept.slice(0, -1) + String.fromCharCode(last + 1);
}

/** The range of all keys that begin with `prefix`, as the gateway wants it. */
export const prefixRange = (prefix: Key) => ({
  key: btoa(prefix === '' ? '\0' : prefix),
  range_end: btoa(prefixEnd(prefix)),
});
