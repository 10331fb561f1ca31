/** Converts bytes to text, and numbers to bytes. Also works in browsers, which have no `Buffer`. */

/** Limit of arguments in one function call. */
const CHUNK = 8192;

const lenient = new TextDecoder('utf-8', { ignoreBOM: true });
const strict = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });

export function toBase64(bytes: Uint8Array): string {
  let binary = '';
  for (let at = 0; at < bytes.length; at += CHUNK) {
    binary += String.fromCharCode(...bytes.subarray(at, at + CHUNK));
  }
  return btoa(binary);
}

/** Invalid UTF-8 is shown as U+FFFD. */
export function toText(bytes: Uint8Array): string {
  return lenient.decode(bytes);
}

/** Undefined for invalid UTF-8. */
export function toExactText(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}

export const toVarint = (value: number): number[] =>
  value < 128 ? [value] : [128 + (value % 128), ...toVarint(Math.floor(value / 128))];
