import { goQuote } from '../base/go/text.js';
import { misspelledName } from '../base/spelling.js';
import { COMMANDS, commandsOfGroups, SNAPSHOT_COMMANDS } from './kvorum-commands.js';

/** Words with which other programs start their servers. */
const START_WORDS = ['serve', 'server', 'start', 'run', 'daemon', 'up', 'etcd'];
const PROGRAM_WORDS = ['etcdctl', 'etcdutl', 'ctl'];

/** The error for `words`, of which the last names no command. `command` starts this program. */
export async function unknownCommand(words: readonly string[], command: string): Promise<string> {
  const group = words.slice(0, -1);
  const word = words.at(-1) ?? '';
  const owner = ['kvorum', ...group].join(' ');
  const advice = await adviceFor(group, word, command);
  return `Error: unknown command ${goQuote(word)} for "${owner}"\n${advice}\n`;
}

async function adviceFor(group: readonly string[], word: string, command: string): Promise<string> {
  const isFirst = group.length === 0;
  if (isFirst && START_WORDS.includes(word)) {
    return `The server starts without a command: ${command} [flags]`;
  }
  if (isFirst && PROGRAM_WORDS.includes(word)) {
    return `Leave that word out, as in: ${command} get greeting`;
  }
  const known = isFirst
    ? [...Object.keys(COMMANDS).map((name) => [name]), ...(await commandsOfGroups())]
    : Object.keys(SNAPSHOT_COMMANDS).map((name) => [...group, name]);
  const meant = nearest(word, known).map((words) => [command, ...words].join(' '));
  if (meant.length === 0) return `Run "${[command, 'help', ...group].join(' ')}" for the commands.`;
  if (meant.length === 1) return `Did you mean ${meant[0]}?`;
  return `Did you mean one of these?\n${meant.map((line) => `  ${line}`).join('\n')}`;
}

/** The commands whose last word is `word`, starts with it, or is nearly spelled so. Those of one word come first. */
function nearest(word: string, known: readonly (readonly string[])[]): (readonly string[])[] {
  const lastOf = (words: readonly string[]): string => words.at(-1) ?? '';
  const misspelled = misspelledName(word, known.map(lastOf));
  const tests = [
    (name: string) => name === word,
    (name: string) => word !== '' && name.startsWith(word),
    (name: string) => name === misspelled,
  ];
  for (const matches of tests) {
    const found = known.filter((words) => matches(lastOf(words)));
    const short = found.filter((words) => words.length === 1);
    if (found.length > 0) return short.length > 0 ? short : found;
  }
  return [];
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
