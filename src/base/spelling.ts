/** No name is this long, and the comparison takes the product of both lengths. */
const MAX_WORD_LENGTH = 100;
/** A shorter word is a part of too many names. */
const MIN_PART_LENGTH = 4;

/** `dataDir`, `data-dir` and `DATA_DIR` are the same word. */
const plain = (word: string): string => word.toLowerCase().replace(/[-_]/g, '');

/** The name of which `word` is a misspelling; undefined if none is close. */
export function misspelledName(
  word: string,
  names: readonly string[],
  maxSlips = 2,
): string | undefined {
  if (word.length > MAX_WORD_LENGTH) return undefined;
  const given = plain(word);
  let found: string | undefined;
  // No typo is allowed in two letters, one in up to seven, and two in more.
  let limit = Math.min(maxSlips, given.length <= 2 ? 0 : given.length <= 7 ? 1 : 2);
  for (const name of names) {
    const slips = distance(given, plain(name));
    if (slips > limit) continue;
    found = name;
    limit = slips - 1;
  }
  return found;
}

const wordCount = (name: string): number => name.split(/[-_]|(?=[A-Z][a-z])/).length;

/** The same, or else the first name of the fewest words that starts with `word`, or contains it. */
export function nearestName(word: string, names: readonly string[]): string | undefined {
  const found = misspelledName(word, names);
  const given = plain(word);
  if (found !== undefined || given.length < MIN_PART_LENGTH) return found;
  const longer = names
    .filter((name) => plain(name).includes(given))
    .sort((one, other) => wordCount(one) - wordCount(other));
  return longer.find((name) => plain(name).startsWith(given)) ?? longer[0];
}

/** The question for a mistyped `word`; undefined if no name is near. `prefix` precedes the name. */
export function didYouMean(
  word: string,
  names: readonly string[],
  prefix = '',
): string | undefined {
  const name = nearestName(word, names);
  return name === undefined ? undefined : `Did you mean ${prefix}${name}?`;
}

/** How many letters must be added, removed, replaced, or swapped with their neighbour. */
function distance(a: string, b: string): number {
  let older: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let row = 1; row <= a.length; row++) {
    const current = [row];
    for (let column = 1; column <= b.length; column++) {
      const change = (previous[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1);
      const gap = Math.min(previous[column] ?? 0, current[column - 1] ?? 0) + 1;
      const isSwap = a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
      const swap = isSwap ? (older[column - 2] ?? 0) + 1 : Infinity;
      current.push(Math.min(change, gap, swap));
    }
    older = previous;
    previous = current;
  }
  return previous[b.length] ?? 0;
}

/** The name from which `word` differs only in case and dashes. */
export function sameName(word: string, names: readonly string[]): string | undefined {
  return names.find((name) => plain(name) === plain(word));
}
