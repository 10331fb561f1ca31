import { goQuote } from '../base/go/text.js';
import { misspelledName } from '../base/spelling.js';
import { commandsOf, isGroup, type Program, resolveName } from './framework/command.js';

/** Words with which other programs start their servers. */
const START_WORDS = ['serve', 'server', 'start', 'run', 'daemon', 'up', 'etcd'];
const PROGRAM_WORDS = ['etcdctl', 'etcdutl', 'ctl'];

/** The commands of `kvorum` that the client does not have, and so cannot suggest. */
export interface OtherCommands {
  readonly words: readonly string[];
  /** The words after `snapshot`. */
  readonly ofSnapshot: readonly string[];
}

/** The error for a `kvorum` command line that the client would refuse without useful advice. */
export async function mistakenCommand<Context>(
  [word = '', ...rest]: readonly string[],
  client: Program<Context>,
  others: OtherCommands,
): Promise<string | undefined> {
  const commands = commandsOf(client);
  const refuse = (unknown: string, owner: string, advice: string): string =>
    `Error: unknown command ${goQuote(unknown)} for "${owner}"\n${advice}\n`;
  if (word === 'snapshot') {
    const [inner = ''] = rest;
    const group = await commands.snapshot?.load();
    const own = group !== undefined && isGroup(group) ? Object.keys(group.commands) : [];
    const meant = misspelledName(inner, others.ofSnapshot);
    if (meant === undefined || meant === inner || own.includes(meant)) return undefined;
    return refuse(inner, 'kvorum snapshot', `Did you mean kvorum snapshot ${meant}?`);
  }
  if (word.startsWith('-') || resolveName(commands, word) !== undefined) return undefined;
  if (START_WORDS.includes(word)) {
    return refuse(word, 'kvorum', 'The server starts without a command: kvorum [flags]');
  }
  if (PROGRAM_WORDS.includes(word)) {
    return refuse(word, 'kvorum', 'Leave that word out, as in: kvorum get greeting');
  }
  const meant = misspelledName(word, [...Object.keys(commands), ...others.words]);
  if (meant === undefined || !others.words.includes(meant)) return undefined;
  return refuse(word, 'kvorum', `Did you mean kvorum ${meant}?`);
}

/** The error for `kvorum --endpoint=… get`, which the server would explain with its own flags. */
export async function mistakenClientFlag(
  [first = '']: readonly string[],
  clientFlags: readonly string[],
): Promise<string | undefined> {
  const name = /^--?([^=]+)/.exec(first)?.[1];
  if (name === undefined) return undefined;
  const { FLAG_NAMES, LEGACY_NAMES } = await import('../config/index.js');
  const serverFlags = [...FLAG_NAMES, ...LEGACY_NAMES, 'help'];
  const meant = misspelledName(name, [...serverFlags, ...clientFlags]);
  if (meant === undefined || serverFlags.includes(meant)) return undefined;
  return `flag provided but not defined: -${name}\nDid you mean --${meant}?\n`;
}
