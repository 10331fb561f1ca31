import { consoleLogger, type UtlContext } from './etcdutl/context.js';
import { ETCDUTL } from './etcdutl/registry.js';
import { renamed } from './framework/command.js';
import { EXIT } from './framework/exit.js';
import { ProgramRun } from './framework/program.js';

/**
 * Runs the `etcdutl` program. `name` is the program name in its help.
 * @returns the exit code
 */
export async function runEtcdutl(
  argv: readonly string[],
  terminal: UtlContext['terminal'],
  name = ETCDUTL.name,
): Promise<number> {
  const logger = consoleLogger((text) => terminal.writeError(text));
  const program = new ProgramRun(renamed(ETCDUTL, name), {
    terminal,
    createContext: (options) => ({ terminal, options, logger }),
  });
  try {
    await program.run(argv);
    return EXIT.ok;
  } catch (error) {
    return program.explain(error);
  }
}
