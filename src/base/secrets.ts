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
