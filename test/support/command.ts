import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { PATIENCE_MS, waitUntil } from './wait.js';

/** How a command ended and what it wrote. */
export interface CommandResult {
  stdout: string;
  stderr: string;
  exitCode: number | null;
}

export interface CommandOptions {
  /** Written to standard input, which is then closed. */
  stdin?: string;
  environment?: Readonly<Record<string, string>>;
  /** The working directory; default: that of the test. */
  cwd?: string;
  /** After this time the command is killed; default `PATIENCE_MS`, 0: never. */
  timeoutMs?: number;
}

/** Runs a command to its end. A failing command is a result, not an error. */
export async function runCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const running = new RunningCommand(command, args, options.environment, options.cwd);
  const { timeoutMs = PATIENCE_MS } = options;
  const timer = timeoutMs > 0 ? setTimeout(() => running.signal('SIGKILL'), timeoutMs) : undefined;
  try {
    running.write(options.stdin ?? '', true);
    return await running.end();
  } finally {
    clearTimeout(timer);
  }
}

/**
 * The first result of a command that prints `pattern`. It is for a command that only reads, and waits out a short
 * timeout for one endpoint: a busy machine can make the other endpoints miss that timeout too.
 */
export function untilPrinted<Result extends { stdout: string | Buffer; stderr: string }>(
  pattern: RegExp,
  run: () => Promise<Result>,
): Promise<Result> {
  let printed = '';
  return waitUntil(
    () => `${pattern} in:\n${printed}`,
    async () => {
      const result = await run();
      printed = `${result.stdout}${result.stderr}`;
      return pattern.test(printed) && result;
    },
  );
}

/** A command that is talked to while it runs. */
export class RunningCommand {
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly ended: Promise<number | null>;
  private stdout = '';
  private stderr = '';

  constructor(
    command: string,
    args: readonly string[],
    environment: Readonly<Record<string, string>> = {},
    cwd?: string,
  ) {
    this.child = spawn(command, args, { cwd, env: { ...process.env, ...environment } });
    this.child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
    });
    this.child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
    });
    // A command may end without having read its input.
    this.child.stdin.on('error', () => {});
    this.ended = once(this.child, 'close').then(([code]) => code as number | null);
  }

  /** Its standard output so far. */
  get output(): string {
    return this.stdout;
  }

  /** The process id; undefined if it could not be started. */
  get pid(): number | undefined {
    return this.child.pid;
  }

  write(text: string, isLast = false): void {
    if (isLast) this.child.stdin.end(text);
    else this.child.stdin.write(text);
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Waits until standard output holds `text`; throws with what it holds after `timeoutMs`. */
  waitForOutput(text: string, timeoutMs = PATIENCE_MS): Promise<void> {
    return this.waitFor(text, () => this.stdout, timeoutMs);
  }

  /** The same for standard error. */
  waitForError(text: string, timeoutMs = PATIENCE_MS): Promise<void> {
    return this.waitFor(text, () => this.stderr, timeoutMs);
  }

  private async waitFor(text: string, written: () => string, timeoutMs: number): Promise<void> {
    const deadline = Date.now() + timeoutMs;
    while (!written().includes(text)) {
      if (Date.now() > deadline || this.child.exitCode !== null) {
        throw new Error(`no ${JSON.stringify(text)} in:\n${this.stdout}\n${this.stderr}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  /** Waits for the end of the command and of its output. */
  async end(): Promise<CommandResult> {
    const exitCode = await this.ended;
    return { stdout: this.stdout, stderr: this.stderr, exitCode };
  }
}
