import { bytesOfText, originalArguments } from '../base/byte-text.js';
import { GrpcCode } from '../base/errors.js';
import { writeFully, writeOrDrop } from '../daemon/standard-output.js';
import type { Program } from './etcdctl/command.js';
import { checkEnvironment } from './etcdctl/environment.js';
import { variableName } from './etcdctl/global-options.js';
import { CallError } from './etcdctl/grpc/status.js';
import { ETCDCTL } from './etcdctl/registry.js';
import { Session } from './etcdctl/session.js';
import { EXIT } from './framework/exit.js';
import { ProgramRun } from './framework/program.js';
import type { Terminal } from './framework/terminal.js';

export { ignoreSignalsAsClient } from '../daemon/signals.js';
export { ETCDCTL, KVORUM } from './etcdctl/registry.js';

/**
 * Runs the `etcdctl` program, or `kvorum`, which has the same commands and some more.
 * `runMoved` is etcdutl, which this small bundle lacks.
 * @returns the exit code
 */
export async function runEtcdctl(
  given: readonly string[],
  terminal: Terminal,
  program: Program = ETCDCTL,
  runMoved?: (argv: readonly string[]) => Promise<void>,
): Promise<number> {
  const argv = originalArguments(given);
  const { environment } = terminal;
  if (environment.ETCDCTL_API === '2') {
    const { isOldCommand, runOldCommand } = await import('./etcdctl/commands/v2.js');
    if (isOldCommand(argv)) return runOldCommand(argv, terminal);
  }
  let session: Session | undefined;
  const run = new ProgramRun(program, {
    terminal,
    runMoved,
    variableOf: (name) => environment[variableName(name)],
    createContext(options, inherited) {
      const check = (): void =>
        checkEnvironment(environment, inherited, (name) => options.isGiven(name), logTo(terminal));
      session = new Session(options, terminal, check, program === ETCDCTL);
      return session;
    },
  });
  try {
    await run.run(argv);
    return EXIT.ok;
  } catch (error) {
    if (error instanceof CallError && error.code === GrpcCode.deadlineExceeded) {
      for (const failure of session?.connectionFailures ?? []) {
        if (terminal.showsProgress) terminal.writeError(`${describeUnreachable(failure)}\n`);
        else logTo(terminal)('warn', 'failed to connect', { error: failure });
      }
    }
    const exitCode = run.explain(error);
    if (terminal.showsProgress && error instanceof Error) {
      const { hintFor } = await import('./etcdctl/hints.js');
      const hint = hintFor(error.message);
      if (hint !== undefined) terminal.writeError(`${hint}\n`);
    }
    return exitCode;
  } finally {
    session?.close();
  }
}

function describeUnreachable(reason: string): string {
  const hint = /closed the connection|ECONNRESET|EPIPE/.test(reason)
    ? 'The member may be out of service: see `kvorum status`, or add other members to --endpoints.'
    : 'Is it running? Set its address with --endpoints.';
  return `No server was reached (${reason}). ${hint}`;
}

function logTo(terminal: Terminal) {
  return (level: 'warn' | 'fatal', msg: string, fields: Readonly<Record<string, string>>): void => {
    const ts = new Date().toISOString();
    terminal.writeError(`${JSON.stringify({ level, ts, msg, ...fields })}\n`);
  };
}

/** The terminal of this process. */
export function processTerminal(): Terminal {
  return {
    // Node opens its streams on first use, which takes long compared with a short command.
    get stdin() {
      return process.stdin;
    },
    write: writeFully,
    writeOrDrop,
    writeError: (text) => void process.stderr.write(bytesOfText(text)),
    environment: process.env,
    get showsProgress() {
      return process.stderr.isTTY === true;
    },
    onInterrupt(callback) {
      process.once('SIGINT', callback);
      process.once('SIGTERM', callback);
      return () => {
        process.off('SIGINT', callback);
        process.off('SIGTERM', callback);
      };
    },
  };
}
