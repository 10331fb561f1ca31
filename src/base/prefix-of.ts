/**
 * The child prefix of a key: `prefix`, continued up to and including the key's next delimiter. Undefined if
 * there is no further delimiter. Delimiters right after `prefix` do not count: below '' the key `/a/b` has the
 * child prefix `/a/`.
 */
export function childPrefixOf(key: string, prefix: string, delimiter: string): string | undefined {
  let start = prefix.length;
  while (key.startsWith(delimiter, start)) start += delimiter.length;
  const end = key.indexOf(delimiter, start);
  return end < 0 ? undefined : key.slice(0, end + delimiter.length);
}
