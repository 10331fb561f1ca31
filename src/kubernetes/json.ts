// Not JSON.parse alone: it rounds numbers, reorders names, and drops a name that is given twice.
import { RawJson, type Value } from './yaml.js';

/** Only for valid JSON: the search would take minutes for a string that has no end. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}:,]|[^\s[\]{}:,]+/g;
/** Indentation could make the output of a deeply nested value a thousand times larger. */
const MAX_LAID_OUT_LENGTH = 32 * 1024 * 1024;
/** Must exceed the `MAX_DEPTH` of YAML and of masking, so that the text below it is never shown as a scalar. */
const MAX_PARSED_DEPTH = 256;

/** @throws SyntaxError */
function tokensOf(text: string): string[] {
  JSON.parse(text);
  return text.match(TOKEN) ?? [];
}

/**
 * Parses JSON; numbers keep their spelling. Of a name that is given twice the last value counts.
 * What lies deeper than {@link MAX_PARSED_DEPTH} stays text, so the result is safe for recursive functions.
 * @throws SyntaxError, RangeError if a string has millions of escapes
 */
export function readJson(text: string, onRepeatedName?: () => void): Value {
  const tokens = tokensOf(text);
  let at = 0;
  const readUntil = <Item>(end: string, readItem: () => Item): Item[] => {
    const items: Item[] = [];
    while (tokens[at] !== end) items.push(readItem());
    at++;
    return items;
  };
  const read = (depth: number): Value => {
    if (tokens[at] === ',' || tokens[at] === ':') at++;
    const start = at++;
    const token = tokens[start] ?? '';
    if (depth >= MAX_PARSED_DEPTH && depthChangeOf(token) > 0) {
      for (let open = 1; open > 0; at++) open += depthChangeOf(tokens[at]);
      return new RawJson(tokens.slice(start, at).join(''));
    }
    if (token === '[') return readUntil(']', () => read(depth + 1));
    if (token === '{') {
      const entries = readUntil('}', () => [read(depth) as string, read(depth + 1)] as const);
      const fields = Object.fromEntries(entries);
      if (Object.keys(fields).length < entries.length) onRepeatedName?.();
      return fields;
    }
    const value = JSON.parse(token) as Value;
    return typeof value === 'number' && String(value) !== token ? new RawJson(token) : value;
  };
  return read(0);
}

const depthChangeOf = (token: string | undefined): number =>
  Number(token === '[' || token === '{') - Number(token === ']' || token === '}');

/**
 * JSON over several lines: only the spaces between its tokens change. Undefined if the text is no
 * JSON object or list, or if the result would be too long.
 */
export function layOutJson(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  let tokens: string[];
  try {
    tokens = tokensOf(text);
  } catch {
    return undefined;
  }
  let result = '';
  let depth = 0;
  let previous = '';
  for (const token of tokens) {
    const isFirst = previous === '[' || previous === '{';
    const isEnd = token === ']' || token === '}';
    depth += Number(isFirst) - Number(isEnd);
    if (isFirst !== isEnd || previous === ',') result += `\n${'  '.repeat(depth)}`;
    result += token === ':' ? ': ' : token;
    if (result.length > MAX_LAID_OUT_LENGTH) return undefined;
    previous = token;
  }
  return result;
}
