/** Escapes a JSON text like Go's encoding/json, so that it can be embedded in HTML and JavaScript. */
export function escapeHtml(json: string): string {
  return json.replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** A JSON string as Go writes it. */
export const goString = (text: string): string => escapeHtml(JSON.stringify(text));

/** The strings of a JSON list; none if it is something else. */
export function stringList(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((element) => typeof element === 'string') : [];
}
