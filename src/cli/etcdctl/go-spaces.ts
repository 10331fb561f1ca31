/**
 * What separates words for Go. JavaScript's `\s` and `trim()` take other characters for spaces, and what is a space only
 * for us would split a key in two.
 */

/** Go's `unicode.IsSpace`, which `fmt.Sscanf` and `strings.TrimSpace` use. */
const SPACES = '\\t-\\r \\x85\\xa0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000';
const SPACE = new RegExp(`[${SPACES}]`);
const FIRST_WORD = new RegExp(`^([${SPACES}]*)([^${SPACES}]*)`);

/** `strings.TrimSpace` */
export function trimSpaces(text: string): string {
  let end = text.length;
  while (end > 0 && SPACE.test(text.charAt(end - 1))) end--;
  return text.slice(scanWord(text.slice(0, end)).spaces.length, end);
}

/** The first word as `%s` of `fmt.Sscanf` reads it, empty if there is none, with the spaces before it and the rest. */
export function scanWord(text: string): { spaces: string; word: string; rest: string } {
  const [whole = '', spaces = '', word = ''] = FIRST_WORD.exec(text) ?? [];
  return { spaces, word, rest: text.slice(whole.length) };
}

/**
 * The words and quoted texts of a line. etcdctl finds them with a regular expression, whose `\s` in Go is none but these
 * five. A quote that is not closed is a word of its own.
 */
export function findWords(line: string): readonly string[] {
  return line.match(/"(?:[^"\\]|\\[^\n])*"|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*|['"]/g) ?? [];
}
