/**
 * The folder directly below `prefix` that contains a key; undefined if the key itself is directly below. A
 * folder's name starts with the first byte of its keys and ends with the delimiter, and the folder contains
 * all keys that start with its name. Delimiters right after the prefix belong to the name: below '' the key
 * `/a/b` is in the folder `/a/`.
 */
export function childPrefixOf(key: string, prefix: string, delimiter: string): string | undefined {
  let start = prefix.length;
  while (key.startsWith(delimiter, start)) start += delimiter.length;
  const end = key.indexOf(delimiter, start);
  return end < 0 ? undefined : key.slice(0, end + delimiter.length);
}
