import { consoleLogger, type UtlContext } from './etcdutl/context.js';
import { ETCDUTL } from './etcdutl/registry.js';
import { renamed } from './framework/command.js';
import { EXIT } from './framework/exit.js';
import { ProgramRun, type Selection } from './framework/program.js';

/**
 * Runs the `etcdutl` program. `name` is the program name in its help.
 * @returns the exit code
 */
export async function runEtcdutl(
  argv: readonly string[],
  terminal: UtlContext['terminal'],
  name = ETCDUTL.name,
): Promise<number> {
  const program = new ProgramRun(renamed(ETCDUTL, name), terminal);
  const logger = consoleLogger((text) => terminal.writeError(text));
  let selection: Selection<UtlContext> | undefined;
  try {
    selection = await program.select(argv);
    if (selection === undefined) return EXIT.ok;
    await program.run(selection, new Map(), ({ options }) => ({ terminal, options, logger }));
    return EXIT.ok;
  } catch (error) {
    return program.explain(error, selection);
  }
}
