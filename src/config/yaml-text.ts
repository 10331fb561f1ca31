/**
 * Prepares the text of a configuration file for the `yaml` package. That follows YAML 1.2 to the
 * letter; etcd's parser, go-yaml, takes more. Lines keep their numbers.
 */
import type * as Yaml from 'yaml';

/** Each change reads the text again. Beyond this many, the parser reports the next as an error. */
const MAX_CHANGES = 200;

/** With `\n` for every line break of YAML 1.1. */
export function withPlainBreaks(text: string): string {
  return text.replace(/\r\n?|[\x85\u2028\u2029]/g, '\n');
}

/**
 * Rewrites what stands in quotes or brackets. For go-yaml, their lines need no indentation, `\'`
 * is an escape, and a comment needs no space before it.
 */
export function withStrictLayout(given: string, yaml: typeof Yaml): string {
  let text = given;
  for (let changes = 0, done = 0; changes < MAX_CHANGES; changes++) {
    const change = nextChange(text, done, yaml);
    if (change === undefined) break;
    const head = text.slice(0, change.start) + change.text;
    text = head + text.slice(change.end);
    done = head.length;
  }
  return text;
}

function nextChange(text: string, from: number, { CST, Lexer }: typeof Yaml) {
  let offset = 0;
  let done = from;
  let isScalar = false;
  for (const token of new Lexer().lex(text)) {
    if (!isScalar && offset >= done && /^["'[{]/.test(token)) {
      const { end, text: strict } = enclosed(text, offset);
      if (strict !== text.slice(offset, end)) return { start: offset, end, text: strict };
      done = end;
    }
    // These three mark a place and are not part of the text.
    isScalar = token === CST.SCALAR;
    if (!isScalar && token !== CST.DOCUMENT && token !== CST.FLOW_END) offset += token.length;
  }
  return undefined;
}

/** Text in quotes, a comment, an anchor or tag, plain text, or any other character. */
const PART =
  /"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|#[^\n]*|[&!][^\s,[\]{}]*|[^\s"'#:,?[\]{}](?:[^\s:,[\]{}]|:(?!\s)|\s+(?=[^\s#:,[\]{}]))*|./sy;

/** The quoted text or the collection that begins at `start`, rewritten, and where it ends. */
function enclosed(text: string, start: number): { end: number; text: string } {
  let strict = '';
  let depth = 0;
  PART.lastIndex = start;
  do {
    const [part] = PART.exec(text) ?? [];
    // It is not closed. The parser says so.
    if (part === undefined) return { end: text.length, text: text.slice(start) };
    if (part === '[' || part === '{') depth++;
    if (part === ']' || part === '}') depth--;
    if (part.startsWith('#') && !/\s$/.test(strict)) strict += ' ';
    strict += strictPart(part, text.charAt(PART.lastIndex));
  } while (depth > 0);
  const column = start - text.lastIndexOf('\n', start) - 1;
  return { end: PART.lastIndex, text: strict.replaceAll('\n', `\n${' '.repeat(column + 1)}`) };
}

function strictPart(part: string, next: string): string {
  if (part.startsWith('"')) return withStrictEscapes(part);
  // For go-yaml, `-` and a final `:` are text unless a space follows.
  const isText = /^(?:-|[^#&!].*:)$/s.test(part) && /[,\]}]/.test(next);
  return isText ? `'${part.replaceAll("'", "''")}'` : part;
}

/** After an escaped line break, each empty line is a line break; the package loses one. */
function withStrictEscapes(quoted: string): string {
  return quoted.replace(/\\\n((?:[ \t]*\n)+)|\\./gs, (pair, empty?: string) => {
    if (empty !== undefined) return `\\\n${empty.replace(/.*\n/g, '\\n\\\n')}`;
    return pair === "\\'" ? "'" : pair;
  });
}
