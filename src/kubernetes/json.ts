// Not JSON.parse alone: it rounds numbers, reorders names, and drops a name that is given twice.
import { NumberText, type Value } from './yaml.js';

/** Only for valid JSON: the search would take minutes for a string that has no end. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}:,]|[^\s[\]{}:,]+/g;
/** Indentation could make the output of a deeply nested value a thousand times larger. */
const MAX_LAID_OUT_LENGTH = 32 * 1024 * 1024;

/** @throws SyntaxError */
function tokensOf(text: string): string[] {
  JSON.parse(text);
  return text.match(TOKEN) ?? [];
}

/**
 * Parses JSON; numbers keep their spelling. Of a name that is given twice the last value counts.
 * @throws SyntaxError, RangeError if the nesting is too deep
 */
export function readJson(text: string, onRepeatedName?: () => void): Value {
  const tokens = tokensOf(text).filter((token) => token !== ',' && token !== ':');
  let at = 0;
  const readUntil = <Item>(end: string, readItem: () => Item): Item[] => {
    const items: Item[] = [];
    while (tokens[at] !== end) items.push(readItem());
    at++;
    return items;
  };
  const read = (): Value => {
    const token = tokens[at++] ?? '';
    if (token === '[') return readUntil(']', read);
    if (token === '{') {
      const entries = readUntil('}', () => [read() as string, read()] as const);
      const fields = Object.fromEntries(entries);
      if (Object.keys(fields).length < entries.length) onRepeatedName?.();
      return fields;
    }
    const value = JSON.parse(token) as Value;
    return typeof value === 'number' && String(value) !== token ? new NumberText(token) : value;
  };
  return read();
}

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
