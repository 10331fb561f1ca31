import { StringDecoder } from 'node:string_decoder';
import { ReadStream } from 'node:tty';
import { badArguments, CommandError, EXIT } from '../framework/exit.js';
import type { Terminal } from '../framework/terminal.js';
import { trimSpaces } from './go-spaces.js';
import { inputLines } from './lines.js';
import { type Asker, showPrompt } from './prompts.js';

/**
 * Asks for a password. On a terminal, the typed text is not shown; otherwise a line of the input is read. As with
 * etcdctl, spaces around the password do not belong to it.
 * @throws CommandError at the end of the input, unless `atEnd` is what that means
 */
export async function askPassword(asker: Asker, prompt: string, atEnd?: string): Promise<string> {
  const { terminal } = asker;
  const tty = terminal.stdin instanceof ReadStream ? terminal.stdin : undefined;
  if (tty !== undefined) return trimSpaces(await readHidden(tty, asker, prompt));
  showPrompt(asker, prompt);
  const line = (await inputLines(terminal).nextOrRest()) ?? atEnd;
  showPrompt(asker, '\n');
  if (line === undefined) throw badArguments('failed to ask password: EOF');
  return trimSpaces(line);
}

/**
 * An input line without the spaces around it; scripts pass passwords in this way. An empty line is
 * an empty password, as for etcdctl, but no input at all is an accident.
 * @throws CommandError at the end of the input
 */
export async function readPasswordLine(terminal: Terminal): Promise<string> {
  const line = await inputLines(terminal).nextOrRest();
  if (line === undefined) throw badArguments('empty password');
  return trimSpaces(line);
}

const BACKSPACES = ['\x7f', '\b'];

/** @throws CommandError for Ctrl-C */
async function readHidden(tty: ReadStream, asker: Asker, prompt: string): Promise<string> {
  // First, so that what is typed right after the question is not shown.
  tty.setRawMode(true);
  showPrompt(asker, prompt);
  const decoder = new StringDecoder();
  let password = '';
  try {
    for await (const chunk of tty.iterator({ destroyOnReturn: false })) {
      for (const character of decoder.write(chunk)) {
        if (character === '\r' || character === '\n') return password;
        if (character === '\x03') throw new CommandError(EXIT.interrupted, 'interrupted');
        if (character === '\x04') throw badArguments('EOF');
        password = BACKSPACES.includes(character)
          ? [...password].slice(0, -1).join('')
          : `${password}${character}`;
      }
    }
    return password;
  } finally {
    tty.setRawMode(false);
    tty.pause();
    showPrompt(asker, '\n');
  }
}
