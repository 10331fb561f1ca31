/** Each place to break is an element, and a key can have a million separators. */
const MAX_BREAKS = 100;
/** Longer than Kubernetes' longest resource names. A longer word is a hash or data, and may break anywhere. */
export const MAX_WORD_LENGTH = 36;

/**
 * A key, name or URL whose lines break after its separators. Browsers see `/registry/pods/web` as
 * one word, and would break it at any letter. Copied text stays as it is.
 */
export function Wrapped({ text }: { readonly text: string }) {
  const parts = text.split(/(?<=[^/][/.:,=])(?!\/)/, MAX_BREAKS);
  const rest = text.slice(parts.join('').length);
  return (
    <>
      {(rest === '' ? parts : [...parts, rest]).map((part, at) => (
        <>
          {at > 0 && <wbr />}
          {part.length > MAX_WORD_LENGTH ? <span class="long">{part}</span> : part}
        </>
      ))}
    </>
  );
}
