import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Cleanup } from './cleanup.js';
import { waitUntil } from './wait.js';

/** A shell's command on a real terminal, which script(1) provides. */
export class TerminalRun {
  /** The exit code of the command. */
  readonly ended: Promise<number | null>;
  readonly #script;
  #screen = '';

  constructor(
    cleanup: Cleanup,
    line: string,
    { cwd, environment }: { readonly cwd: string; readonly environment?: NodeJS.ProcessEnv },
  ) {
    const env = { PATH: process.env.PATH, ...environment, SHELL: '/bin/sh' };
    this.#script = spawn('script', ['-qfec', line, '/dev/null'], { cwd, env });
    this.#script.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.#screen += text.replaceAll('\r', '');
    });
    this.ended = once(this.#script, 'close').then(([code]) => code);
    cleanup.after(() => this.close());
  }

  get screen(): string {
    return this.#screen;
  }

  /** Waits until the screen has this text, and returns the groups of the pattern. */
  async shows(pattern: RegExp): Promise<string[]> {
    await waitUntil(
      () => `${pattern} on the terminal:\n${this.#screen}`,
      () => pattern.test(this.#screen),
    );
    return pattern.exec(this.#screen)?.slice(1) ?? [];
  }

  type(text: string): void {
    this.#script.stdin.write(text);
  }

  /** Closes the window: the command gets SIGHUP, and cannot write any more. */
  async close(): Promise<void> {
    this.#script.kill('SIGKILL');
    await this.ended;
  }
}
