/** A value without the spaces and the pair of quotes that a paste or `docker --env-file` leaves. */
export function unquoted(text: string): string {
  const [, double, single] = /^(?:"([^"]*)"|'([^']*)')$/.exec(text.trim()) ?? [];
  return (double ?? single ?? text).trim();
}
