import { closeSync, openSync, readFileSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { basename } from 'node:path';
import { bytesOfText } from '../base/byte-text.js';

/** `arg_start` is field 48 in proc_pid_stat(5), and field 3 is the first after the name. */
const ARGUMENTS_FIELD = 48 - 3;

/**
 * Shows this process as `etcd /path/etcd --flags` instead of `node /path/etcd --flags`. Scripts look
 * for it by name (`pidof etcd`, `pgrep -f '^etcd '`), by path and by flag. Only the command line
 * appears, as with etcd; settings from elsewhere may be secret.
 */
export function nameProcess(): void {
  const [, script = 'etcd', ...flags] = process.argv;
  const name = basename(script);
  try {
    replaceInterpreter(name, 1 + flags.length);
  } catch {
    // The title overwrites the original command line. Without the path, it always fits there.
    process.title = [name, ...flags].join(' ');
  }
  try {
    // Linux has a short name, too.
    writeFileSync('/proc/self/comm', name, { flag: 'r+' });
  } catch {
    // Other systems have no such file.
  }
}

/**
 * Writes where `process.title` writes, but keeps the zeros between the words, which a title cannot
 * hold. Node.js works with a copy.
 * @throws if the system does not offer that
 */
function replaceInterpreter(name: string, keptWords: number): void {
  const original = readFileSync('/proc/self/cmdline');
  const words = original.toString('latin1').split('\0');
  if (words.at(-keptWords - 1) === '' || words.length < keptWords + 2)
    throw new Error('it has a title');
  const keptText = words.slice(-keptWords - 1).join('\0');
  const kept = Buffer.from(keptText, 'latin1');
  const named = Buffer.concat([bytesOfText(`${name}\0`), kept]);
  // A name longer than "node" may not fit. The path ends with it, which is enough for pidof.
  const line = Buffer.concat([named.length <= original.length ? named : kept], original.length);
  const fields = readFileSync('/proc/self/stat', 'latin1')
    .replace(/^.*\) /s, '')
    .split(' ');
  const address = Number(fields[ARGUMENTS_FIELD]);
  const memory = openSync('/proc/self/mem', 'r+');
  try {
    const found = Buffer.alloc(original.length);
    readSync(memory, found, 0, found.length, address);
    if (!found.equals(original)) throw new Error('the command line is elsewhere');
    writeSync(memory, line, 0, line.length, address);
  } finally {
    closeSync(memory);
  }
}
