/**
 * Characters that a reader cannot see, or that change how the text around them is drawn. The
 * web UI imports this file too, so it uses nothing of Node.js.
 */

/**
 * Controls, format and direction marks, private and unassigned code points, all spaces but U+0020,
 * what Unicode lets a font leave out, and three symbols that are drawn blank.
 */
export const INVISIBLE = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800\ufffc\u{1d159}]/u;

const EACH_INVISIBLE = new RegExp(INVISIBLE, 'gu');

const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, '0');

/** Writes invisible characters as `\x00`, `\u202e` or `\U000e0041`. The caller escapes `\`. */
export function escapeInvisible(text: string): string {
  return text.replace(EACH_INVISIBLE, (character) => {
    const code = character.codePointAt(0) ?? 0;
    if (code < 0x80) return `\\x${hex(code, 2)}`;
    return code < 0x10000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
  });
}

/** JSON of the same value, with the invisible characters in its strings as `\u202e`. */
export function visibleJson(json: string): string {
  return json.replace(EACH_INVISIBLE, (character) => {
    // In valid JSON these stand only between tokens.
    if ('\t\n\r'.includes(character)) return character;
    const units = character.split('');
    return units.map((unit) => `\\u${hex(unit.charCodeAt(0), 4)}`).join('');
  });
}
