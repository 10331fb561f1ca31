/** Whether a variable of this name may hold a secret, so that its value stays out of the log. */
export const mayBeSecret = (variable: string): boolean =>
  /PASS|PWD|TOKEN|SECRET|KEY|CREDENTIAL|USER/i.test(variable);

/** Hides what may be a password before the host of a URL, or a signature in its query. */
export const maskUrls = (text: string): string =>
  text.replace(/:\/\/[^\s"]+/g, (url) =>
    url.replace(/^:\/\/[^/]*:.*@/, '://***@').replace(/\?.*=.*/, '?***'),
  );

/** A command line that others may read: in the log, or on a port without authentication. */
export function maskArguments(words: readonly string[]): string[] {
  return words.map((word, index) => {
    const [, flag = '', value = word] = /^(--?[\w-]+=)(.*)$/s.exec(word) ?? [];
    const name = flag || `${words[index - 1]}=`;
    if (name.endsWith('-discovery-password=')) return `${flag}***`;
    if (name.endsWith('-discovery-user=')) return flag + value.replace(/:.*/s, ':***');
    return maskUrls(word);
  });
}

/**
 * The text of a file with a secret, as editors and shells save it: UTF-8, or UTF-16 with a byte order mark.
 * @returns undefined if it is neither
 */
export function decodeSecret(bytes: Uint8Array): string | undefined {
  const mark = Buffer.from(bytes).toString('hex', 0, 2);
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[mark] ?? 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
