import { KVORUM_VERSION, SERVER_VERSION } from '../base/version.js';
import { COMMANDS } from './kvorum-commands.js';

/** The name and version of this program, in one line. */
export function describeKvorum(): string {
  return `kvorum ${KVORUM_VERSION}, compatible with etcd ${SERVER_VERSION}`;
}

/** The text of `kvorum help`, which is also printed above the server's flags. `command` starts this program. */
export function overview(command: string): string {
  const uses = [['[flags]', 'serves; --help lists the flags, which are those of etcd']];
  for (const [name, { firstUses = {} }] of Object.entries(COMMANDS)) {
    for (const [words, text] of Object.entries(firstUses)) uses.push([`${name} ${words}`, text]);
  }
  const width = Math.max(...uses.map(([words = '']) => words.length));
  const names = Object.keys(COMMANDS).sort().join(' ');
  return [
    `${describeKvorum()}\n`,
    'Usage:',
    ...uses.map(([words = '', text]) => `  ${command} ${words.padEnd(width)}   ${text}`),
    `\nAll commands (${command} help COMMAND explains one):`,
    ...(names.match(/\S.{0,76}(?= |$)/g) ?? []).map((line) => `  ${line}`),
    '',
  ].join('\n');
}
