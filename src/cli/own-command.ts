import { accessSync, constants, realpathSync, statSync } from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { shellLine } from '../base/shell-line.js';
import type { Terminal } from './framework/terminal.js';

/** How this process was started. */
export interface Start {
  /** One of the programs in `bin/`, or a link to it. */
  readonly script: string;
  readonly directory: string;
}

/**
 * What the user must type to run `name`, quoted for a shell: `kvorum`, `./kvorum`, `bin/kvorum` or `npx kvorum`.
 * It is the program of this installation, also if another one comes first in the PATH.
 */
export function ownCommand(
  environment: Terminal['environment'],
  name: 'kvorum' | 'etcdctl' | 'etcdutl' = 'kvorum',
  { script, directory }: Start = { script: process.argv[1] ?? '', directory: workingDirectory() },
): string {
  const bin = dirname(executableAt(script) ?? script);
  const launcher = launcherOf(bin, name);
  const program = launcher ?? executableAt(join(bin, name));
  // A program that embeds kvorum, or an installation that has been moved since the start.
  if (program === undefined) return name;
  const isFromNpm = environment.npm_command !== undefined;
  const findInPath = (wanted: string): string | undefined =>
    (environment.PATH ?? '')
      .split(delimiter)
      // npm adds these for its child; the user's shell does not have them.
      .filter((entry) => entry !== '' && !(isFromNpm && basename(entry) === '.bin'))
      .map((entry) => executableAt(resolve(directory, entry, wanted)))
      .find((found) => found !== undefined);
  if (findInPath(name) === program) return name;
  // What npx has unpacked into its cache may be from a file or of another version than `npx kvorum` would install.
  const isInProject = program.includes(`${sep}node_modules${sep}`) && !program.includes('_npx');
  if (environment.npm_command === 'exec' && isInProject) return `npx ${name}`;
  const path = pathFrom((isFromNpm ? environment.INIT_CWD : undefined) ?? directory, program);
  if (process.platform === 'win32') return `node "${path}"`;
  const findsNode = launcher !== undefined || findInPath('node') !== undefined;
  return findsNode ? shellLine(path) : shellLine(process.execPath, path);
}

/** An archive has its package in lib/kvorum, and beside lib/ the launchers, which bring their own Node.js. */
function launcherOf(bin: string, name: string): string | undefined {
  const top = join(bin, '..', '..', '..');
  const isArchive = executableAt(join(top, 'lib', 'node', 'bin', 'node')) !== undefined;
  return isArchive ? executableAt(join(top, name)) : undefined;
}

/** The path without links; undefined if no program is there. */
function executableAt(path: string): string | undefined {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile() ? realpathSync(path) : undefined;
  } catch {
    return undefined;
  }
}

function pathFrom(directory: string, program: string): string {
  const path = relative(directory, program);
  if (path.startsWith('..') || isAbsolute(path) || directory === sep) return program;
  return path.includes(sep) && !path.startsWith('-') ? path : `.${sep}${path}`;
}

function workingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    // It has been deleted.
    return sep;
  }
}
