import type { ComponentChildren } from 'preact';
import { INVISIBLE } from '../src/base/invisible.js';
import type { Part } from './colours.js';
import { byteOf } from './keys.js';

/** Invisible characters other than the layout, and the space or tab that ends a line. */
const MARKED = new RegExp(`(?![\\t\\n])${INVISIBLE.source}|[ \\t](?=\\n)`, 'gu');
/** Each mark is an element, and a value can have a million such characters. */
const MAX_MARKS = 10_000;

/**
 * Text with a box for each character that would not be seen. No stored text can look like a box.
 * `marksEnd`: the text is the value itself, so a space or line break at its very end counts.
 */
export function StoredText({
  parts,
  marksEnd,
}: {
  readonly parts: readonly Part[];
  readonly marksEnd: boolean;
}) {
  const pattern = marksEnd ? new RegExp(`${MARKED.source}|[ \\t\\n]$`, 'gu') : MARKED;
  const shown: ComponentChildren[] = [];
  let marks = 0;
  for (const { text, kind } of parts) {
    const pieces: ComponentChildren[] = [];
    shown.push(kind === undefined ? pieces : <span class={kind}>{pieces}</span>);
    let at = 0;
    for (const { 0: character, index } of text.matchAll(pattern)) {
      pieces.push(text.slice(at, index), <span class="invisible">{nameOf(character)}</span>);
      at = index + character.length;
      if (++marks === MAX_MARKS) {
        return (
          <>
            {shown}
            <em class="soft">{'\n'}… truncated. Download the value to see all of it.</em>
          </>
        );
      }
    }
    pieces.push(text.slice(at));
  }
  return <>{shown}</>;
}

/** `U+202E`, or `0xFF` for a byte that is not UTF-8. */
function nameOf(character: string): string {
  const byte = byteOf(character);
  const digits = (byte ?? character.codePointAt(0) ?? 0).toString(16).toUpperCase();
  return byte === undefined ? `U+${digits.padStart(4, '0')}` : `0x${digits}`;
}
