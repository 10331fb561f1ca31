/** The web UI imports this file too, so it uses nothing of Node.js. */
import { INVISIBLE } from './invisible.js';
import { shellLine } from './shell-line.js';

/**
 * `flag` and the bytes as one word of a shell. Bytes that cannot be seen or typed get the escapes of bash and zsh.
 * No argument can hold a zero byte, so the caller must rule that out.
 */
export function shellBytes(bytes: Uint8Array, flag = ''): string {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
  // U+FFFD stands for what is not UTF-8. zsh takes `=name` for the path of a program.
  if (!INVISIBLE.test(text) && !/\ufffd|^=/.test(flag + text)) return shellLine(flag + text);
  const escaped = Array.from(bytes, (byte) =>
    String.fromCharCode(byte).replace(/[^\w/.-]/, `\\x${byte.toString(16).padStart(2, '0')}`),
  );
  return `${flag}$'${escaped.join('')}'`;
}
