import type { Environment } from '../config/index.js';
import type { ClientProgram } from './kvorum.js';

/** The entry points of the programs in `bin/`. Each loads only its own code. */

export async function runEtcd(argv: readonly string[], environment: Environment): Promise<void> {
  await (await import('./etcd.js')).runEtcd(argv, environment);
}

export async function runKvorum(
  argv: readonly string[],
  environment: Environment,
  loadClient: () => ClientProgram,
): Promise<void> {
  await (await import('./kvorum.js')).runKvorum(argv, environment, loadClient);
}

/** Ends the process. */
export async function runEtcdutl(argv: readonly string[]): Promise<void> {
  (await import('../daemon/signals.js')).ignoreSignals();
  (await import('../daemon/process-name.js')).nameProcess();
  const { processTerminal } = await import('./etcdctl.js');
  const program = await import('./etcdutl.js');
  process.exit(await program.runEtcdutl(argv, processTerminal()));
}
