/** Whether a variable of this name may hold a secret, so that its value stays out of the log. */
export const mayBeSecret = (variable: string): boolean =>
  /PASS|PWD|TOKEN|SECRET|KEY|CREDENTIAL|USER/i.test(variable);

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
