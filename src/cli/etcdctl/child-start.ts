/**
 * The command of `lock` or `watch` must inherit from our caller, as it does through a Go program. But Node.js resets
 * ignored signals, raises the limit of open files and hides low descriptors, and dash drops variables whose names it
 * cannot use, such as bash's exported functions. The shell lines in bin/ note all that, and a shell puts it back.
 */
import type { StdioOptions } from 'node:child_process';
import { accessSync, constants, statSync } from 'node:fs';
import { join } from 'node:path';
import { ignoredByCaller } from '../../daemon/signals.js';
import type { Environment } from './environment.js';

type Start = [file: string, words: string[], options: { env: Environment; stdio: StdioOptions }];

/** A POSIX shell names no higher descriptor. */
const DESCRIPTORS = [3, 4, 5, 6, 7, 8, 9];

/** The arguments for `spawn`. As in Go, a signal that this process has `handled` is not ignored in the child. */
export function childStart(
  [file = '', ...rest]: readonly string[],
  environment: Environment,
  handled: readonly string[] = [],
): Start {
  const { KVORUM_CALLER_STAT: _, KVORUM_CALLER_NOTES: notes = '', ...env } = environment;
  const [limit = '', open = '', ...encoded] = notes.split('\n');
  const passed = DESCRIPTORS.map((each) => (open.includes(String(each)) ? each : 'ignore'));
  // Standard input has the lines of `watch -i`, or of the script around it.
  const stdio: StdioOptions = ['ignore', 'inherit', 'inherit', ...(open === '' ? [] : passed)];
  const ignored = ignoredByCaller()?.filter((signal) => !handled.includes(signal));
  // A shell would report a missing command in its own words, and with its own exit code.
  if (ignored === undefined || !isCommand(file, env)) return [file, rest, { env, stdio }];
  const steps = ignored.map((signal) => `trap '' ${signal.slice('SIG'.length)}`);
  if (/^\d+$/.test(limit)) steps.push(`ulimit -Sn ${limit}`);
  // env would take a command with "=" for one more variable.
  const dropped = file.includes('=') ? {} : droppedVariables(encoded.join(''), env);
  const script = [...steps, 'exec "$@"'].join('; ');
  const words = ['-c', script, 'sh', ...restoring(Object.keys(dropped)), file, ...rest];
  return ['/bin/sh', words, { env: { ...env, ...dropped }, stdio }];
}

/** Each `name=value` that the shell has dropped, under a name that it keeps. */
function droppedVariables(base64: string, kept: Environment): Environment {
  const pairs = Buffer.from(base64, 'base64')
    .toString()
    .split('\0')
    .filter((pair) => pair.indexOf('=') > 0 && !(pair.slice(0, pair.indexOf('=')) in kept));
  return Object.fromEntries(pairs.map((pair, index) => [`KVORUM_CALLER_${index}`, pair]));
}

/** env expands them itself, so no value appears on a command line, where other users could read it. */
function restoring(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  const words = [...names.map((name) => `-u ${name}`), '--', ...names.map((name) => `\${${name}}`)];
  return ['/usr/bin/env', '-S', words.join(' ')];
}

function isCommand(file: string, { PATH = '' }: Environment): boolean {
  const paths = file.includes('/') ? [file] : PATH.split(':').map((each) => join(each, file));
  return paths.some((path) => {
    try {
      accessSync(path, constants.X_OK);
      return statSync(path).isFile();
    } catch {
      return false;
    }
  });
}
