/** Words as a command that a POSIX shell takes as printed. */
export const shellLine = (...words: readonly string[]): string =>
  words
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(' ');

/**
 * A variable's value in quotes, as a shell, systemd and `node --env-file` all read it. They share no
 * escapes, so it is undefined if neither kind of quotes will do.
 */
export function quotedValue(value: string): string | undefined {
  if (/[\p{Cc}\p{Cs}\p{Noncharacter_Code_Point}]/u.test(value)) return undefined;
  if (!/["\\$`]/.test(value)) return `"${value}"`;
  return value.includes("'") ? undefined : `'${value}'`;
}
