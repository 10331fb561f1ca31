import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type CertsContext, certs } from '../../../src/cli/certs/command.js';
import { ProgramRun } from '../../../src/cli/framework/program.js';
import type { Cleanup } from '../../support/cleanup.js';
import type { CommandResult } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { withSlashes } from '../../support/platforms.js';

/** A directory that does not exist yet, and `kvorum certs` on it, in this process. */
export class Certs {
  directory: string;

  constructor(cleanup: Cleanup, name = 'certs') {
    this.directory = join(temporaryDirectory(cleanup), name);
  }

  async attempt(...words: string[]): Promise<CommandResult> {
    const result = { stdout: '', stderr: '', exitCode: 0 };
    const terminal: CertsContext['terminal'] = {
      environment: {},
      write(text) {
        result.stdout += text;
      },
      writeError(text) {
        result.stderr += text;
      },
    };
    const commands = { certs: { summary: '', load: async () => certs } };
    const program = new ProgramRun(
      {
        name: 'kvorum',
        summary: '',
        groups: [{ title: '', commands }],
        globalOptions: [],
        optionsHint: undefined,
        describes: false,
      },
      { terminal, createContext: () => ({ terminal }) },
    );
    await program.run(['certs', ...words, `--dir=${this.directory}`]).catch((error) => {
      result.exitCode = program.explain(error);
    });
    return result;
  }

  /** `words` follow the line, and may have spaces. */
  async run(line: string, ...words: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.attempt(...line.split(' '), ...words);
    assert.equal(exitCode, 0, stderr);
    return stdout;
  }

  /** The line fails with this error, and changes nothing. */
  async refuses(line: string, error: RegExp): Promise<void> {
    const before = this.contents();
    const { exitCode, stdout, stderr } = await this.attempt(...line.split(' '));
    assert.match(stderr, error, line);
    assert.deepEqual([exitCode, stdout, this.contents()], [1, '', before], line);
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  certificate(name: string): X509Certificate {
    return new X509Certificate(readFileSync(this.path(name)));
  }

  /** By the names below the directory; `only` selects some. */
  contents(only = /./): Record<string, string> {
    if (!existsSync(this.directory)) return {};
    const names = readdirSync(this.directory, { recursive: true, encoding: 'utf8' })
      .map(withSlashes)
      .filter((name) => only.test(name) && statSync(this.path(name)).isFile())
      .sort();
    return Object.fromEntries(names.map((name) => [name, readFileSync(this.path(name), 'utf8')]));
  }
}

/** The indented commands of an output, one for each paragraph that has any. */
export const printedCommands = (output: string): string[] =>
  (output.match(/(?:^ {2}.*\n)+/gm) ?? []).map((text) => text.replace(/^ {2}/gm, '').trimEnd());

/** The variables in a file of settings. */
export function variablesIn(path: string): Record<string, string> {
  const lines = readFileSync(path, 'utf8').matchAll(/^(\w+)=("?)(.*)\2$/gm);
  return Object.fromEntries([...lines].map(([, name, , value]) => [name, value]));
}
