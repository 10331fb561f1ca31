import { writeSync } from 'node:fs';
import { writeOutput } from '../../daemon/standard-output.js';
import { UsageError } from '../framework/arguments.js';
import { EXIT } from '../framework/exit.js';
import { ProgramRun } from '../framework/program.js';
import { PROXIES } from './registry.js';

const terminal = {
  write: (bytes: Uint8Array | string): void => {
    writeOutput(bytes);
  },
  writeError: (text: string): void => void writeSync(2, text),
};

/**
 * Runs `etcd gateway …` and `etcd grpc-proxy …`. Resolves to the exit code. A running proxy keeps the process
 * alive.
 */
export async function runProxy(argv: readonly string[]): Promise<number> {
  const program = new ProgramRun(PROXIES, { terminal, createContext: (options) => ({ options }) });
  try {
    await program.run(argv);
    return EXIT.ok;
  } catch (error) {
    const code = program.explain(error);
    // Like etcd, repeat the reason after the usage text, where users see it.
    if (error instanceof UsageError) terminal.writeError(`${error.message}\n`);
    return code;
  }
}
