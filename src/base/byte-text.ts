/**
 * Keys and values are bytes, and need not be text; arguments and lines are read as text. Bytes that
 * are not UTF-8 would silently become another value. So each such byte is kept as half a surrogate
 * pair (U+DC80 to U+DCFF), which no text has, as Python does for names of files.
 */

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { runeLength } from './go/text.js';

const KEPT_BYTE = /[\udc80-\udcff]/u;
const KEPT_BYTES = /([\udc80-\udcff])/u;
const FIRST_KEPT = 0xdc00;
const REPLACEMENT = '\ufffd';

/** Text that {@link bytesOfText} turns into the same bytes again. */
export function textOfBytes(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  let text = '';
  for (let offset = 0; offset < bytes.length;) {
    const sizeBytes = runeLength(bytes, offset);
    if (sizeBytes === 0) text += String.fromCharCode(FIRST_KEPT + (bytes[offset] ?? 0));
    else text += bytes.toString('utf8', offset, offset + sizeBytes);
    offset += sizeBytes || 1;
  }
  return text;
}

/** Whether the text contains no escaped byte, and so is valid UTF-8. */
export const isText = (text: string): boolean => !KEPT_BYTE.test(text);

export function bytesOfText(text: string): Buffer {
  if (isText(text)) return Buffer.from(text);
  const parts = text.split(KEPT_BYTES);
  return Buffer.concat(
    parts.map((part) =>
      KEPT_BYTE.test(part) ? Buffer.from([part.charCodeAt(0) - FIRST_KEPT]) : Buffer.from(part),
    ),
  );
}

/** Arguments as they were given: Node has already replaced what is not UTF-8, but Linux still knows them. */
export function originalArguments(
  argv: readonly string[],
  readCommandLine = (): Buffer => readFileSync('/proc/self/cmdline'),
): readonly string[] {
  if (!argv.some((argument) => argument.includes(REPLACEMENT))) return argv;
  try {
    const line = readCommandLine().toString('latin1').split('\0').slice(0, -1);
    const given = line.slice(-argv.length).map((argument) => Buffer.from(argument, 'latin1'));
    const isSame = given.every((bytes, at) => bytes.toString() === argv[at]);
    return isSame ? given.map(textOfBytes) : argv;
  } catch {
    return argv;
  }
}
