import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { findOnPath } from '../../support/programs.js';
import { waitUntil } from '../../support/wait.js';

/** Enough to explain a failure. */
const KEPT_OUTPUT_CHARACTERS = 20_000;
/** Kubernetes' programs start in seconds on an idle machine, and in minutes on a busy one. */
const START_TIMEOUT_MS = 240_000;

/** @throws Error that names the package if the program is not on PATH */
export function kubernetesProgram(name: string): string {
  const path = findOnPath(name);
  if (path !== undefined) return path;
  const source = name === 'kubectl' ? 'kubernetes-client' : 'kubernetes-server';
  throw new Error(`${name} is not on PATH (package ${source} of conda-forge)`);
}

/** A program of Kubernetes that runs until it is killed, and can be started again. */
export class Daemon {
  readonly #name: string;
  readonly #flags: readonly string[];
  #child: ChildProcess | undefined;
  #output = '';

  constructor(name: string, flags: readonly string[]) {
    this.#name = name;
    this.#flags = flags;
  }

  /** The end of its log. */
  get output(): string {
    return this.#output;
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  /** @throws Error with its log if it ends or does not get ready */
  async start(
    isReady: () => boolean | Promise<boolean>,
    moreFlags: readonly string[] = [],
  ): Promise<void> {
    this.#output = '';
    // Without the caller's variables, no proxy and no other cluster is ever used.
    const child = spawn(kubernetesProgram(this.#name), [...this.#flags, ...moreFlags], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: {},
    });
    this.#child = child;
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#output = (this.#output + text).slice(-KEPT_OUTPUT_CHARACTERS);
    });
    try {
      const hasEndedOrIsReady = async () => !this.isRunning || (await isReady());
      await waitUntil(this.#name, hasEndedOrIsReady, START_TIMEOUT_MS);
      if (!this.isRunning) throw new Error(`exit code ${child.exitCode}`);
    } catch (cause) {
      throw new Error(`${this.#name} did not start; it wrote:\n${this.#output}`, { cause });
    }
  }

  async kill(): Promise<void> {
    if (this.#child === undefined || !this.isRunning) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }
}
