import { execFileSync, spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repositoryRoot } from '../../test/support/repository.js';
import { benchDirectory } from '../directories.js';

/** Space for the `struct settings` of each program. */
const SETTINGS_BYTES = 64;

/** Runs a tool to its end and returns what it printed. */
export function runTool(command: string, ...args: string[]): string {
  const env = { ...process.env, LC_ALL: 'C' };
  return execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe', env }).trim();
}

/** A C program of this directory. It runs until the namespaces of `isolation.ts` end. */
export class NativeProgram {
  readonly #settingsPath = join(benchDirectory(), 'settings');

  /** Compiles it if necessary, starts it with all settings at 0, and waits until it is ready. */
  static async start(name: string, args: string[], library?: string): Promise<NativeProgram> {
    const program = new NativeProgram();
    writeFileSync(program.#settingsPath, Buffer.alloc(SETTINGS_BYTES));
    const child = spawn(compile(name, library), [program.#settingsPath, ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    await new Promise((resolve, reject) => {
      child.stdout.once('data', resolve);
      child.once('error', reject);
      child.once('exit', () => reject(new Error(`${name} ended at its start`)));
    });
    child.stdout.destroy();
    child.unref();
    return program;
  }

  /** Takes the fields of its `struct settings`, in their order. */
  set(...fields: number[]): void {
    // In place, since the program has mapped the file.
    writeFileSync(this.#settingsPath, Int32Array.from(fields, Math.round), { flag: 'r+' });
  }
}

function compile(name: string, library: string | undefined): string {
  const path = join(tmpdir(), name);
  if (existsSync(path)) return path;
  const source = join(repositoryRoot, 'bench', 'surroundings', `${name}.c`);
  const flags =
    library === undefined ? [] : runTool('pkg-config', '--cflags', '--libs', library).split(/\s+/);
  runTool('cc', '-O2', '-o', path, source, ...flags);
  return path;
}
