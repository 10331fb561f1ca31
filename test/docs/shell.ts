/** Runs the commands of a document as a reader types them. */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cleanup } from '../support/cleanup.js';
import { repositoryRoot } from '../support/repository.js';
import { type Example, isAsExpected, type Step } from './examples.js';

/** How long a line may take on a busy machine. */
const TIMEOUT_MS = 60_000;

export interface ShellOptions {
  /** Where the lines are run. */
  readonly directory: string;
  /** A directory with programs that come before all others. */
  readonly programDirectory?: string;
  /** Replaces what the documents name but the tests have elsewhere, such as ports. */
  readonly translate: (text: string) => string;
}

/** A shell that lives as long as a document. */
export class Shell {
  readonly #bash: ChildProcessWithoutNullStreams;
  readonly #directory: string;
  readonly #translate: (text: string) => string;
  #output = '';
  #count = 0;

  constructor(cleanup: Cleanup, { directory, programDirectory = '', translate }: ShellOptions) {
    this.#directory = directory;
    this.#translate = translate;
    const programDirectories = [
      programDirectory,
      join(repositoryRoot, 'bin'),
      process.env.PATH ?? '',
    ];
    const environment = {
      PATH: programDirectories.filter((path) => path !== '').join(delimiter),
      HOME: directory,
      ETCDCTL_ENDPOINTS: translate('http://127.0.0.1:2379'),
      // A server that was started on the line before may still be on its way.
      ETCDCTL_COMMAND_TIMEOUT: `${TIMEOUT_MS}ms`,
    };
    // A group of its own, so that whatever it has started can be ended with it.
    this.#bash = spawn('bash', ['--noprofile', '--norc'], {
      cwd: directory,
      env: environment,
      detached: true,
    });
    // It ends with this process, however that ends, and then takes its servers along.
    this.#bash.stdin.write("trap 'kill 0' EXIT\n");
    for (const stream of [this.#bash.stdout, this.#bash.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.#output += text;
      });
    }
    cleanup.after(() => this.#close());
  }

  /** Saves a program where the next lines are run. */
  save({ name, text }: NonNullable<Example['file']>): void {
    writeFileSync(join(this.#directory, name), this.#translate(text));
  }

  /** Runs a line and checks its exit code and what it promises. */
  async run({ command, expected }: Step): Promise<void> {
    const mark = await this.#type(command);
    assert.match(this.#output, new RegExp(`${mark} 0\\n`), `${command}\n${this.#output}`);
    if (/\bwatch\b.*&$/.test(command)) await this.#untilWatched();
    if (expected === undefined) return;
    // A server in the background logs here, too.
    const isAnswer = (line: string): boolean =>
      line !== '' && !line.startsWith('{"level":') && !line.includes(mark);
    const lines = (): string[] => this.#output.split('\n').filter(isAnswer);
    const wanted = expected.map((line) => this.#translate(line));
    await this.#until(() => isAsExpected(lines(), wanted)).catch(() => {
      assert.deepEqual(lines(), wanted, command);
    });
  }

  /** Runs lines until one fails. Their output includes their errors. */
  async attempt(script: string): Promise<{ exitCode: number; output: string }> {
    const mark = await this.#type(`(set -e\n${script}\n) 2>&1 < /dev/null`);
    const [output = '', rest = ''] = this.#output.split(`\n${mark} `);
    return { exitCode: Number.parseInt(rest, 10), output };
  }

  /** Waits until the command has ended. Returns the words that stand before its exit code in the output. */
  async #type(command: string): Promise<string> {
    this.#output = '';
    const mark = `line ${++this.#count} ended with`;
    this.#bash.stdin.write(`${this.#translate(command)}\nprintf '\\n%s\\n' "${mark} $?"\n`);
    await this.#until(() => this.#output.includes(mark));
    return mark;
  }

  /** A reader types the next line when the watch has long begun. */
  async #untilWatched(): Promise<void> {
    const url = this.#translate('http://127.0.0.1:2379/metrics');
    while (!/^etcd_debugging_mvcc_watcher_total 1$/m.test(await (await fetch(url)).text())) {
      await sleep(20);
    }
  }

  async #until(condition: () => boolean): Promise<void> {
    const deadlineMs = performance.now() + TIMEOUT_MS;
    while (!condition()) {
      if (performance.now() > deadlineMs)
        throw new Error(`nothing more came after ${this.#output}`);
      await sleep(10);
    }
  }

  async #close(): Promise<void> {
    const { pid } = this.#bash;
    if (pid === undefined) return;
    const closed = once(this.#bash, 'close');
    process.kill(-pid, 'SIGKILL');
    await closed;
  }
}
