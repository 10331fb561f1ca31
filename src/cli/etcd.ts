import { writeSync } from 'node:fs';
import { errorText } from '../base/errors.js';
import { GIT_SHA, SERVER_VERSION } from '../base/version.js';
import {
  type Config,
  describeFlags,
  type Environment,
  invalidConfig,
  type LaunchRequest,
  loadConfig,
  StartError,
  USAGE,
} from '../config/index.js';
import { nameProcess } from '../daemon/process-name.js';
import { ignoreSignals } from '../daemon/signals.js';
import { writeOutput } from '../daemon/standard-output.js';
import type { UserReporter } from '../daemon/user-reporter.js';

/**
 * The `etcd` program. `--version` and invalid command lines are handled before the server's code is loaded,
 * because scripts often ask for the version. `reporter` determines how the server reports to the user; the
 * default is etcd's log lines.
 */
export async function runEtcd(
  argv: readonly string[],
  environment: Environment,
  reporter?: UserReporter,
): Promise<void> {
  ignoreSignals();
  nameProcess();
  if (argv[0] === 'gateway' || argv[0] === 'grpc-proxy') {
    const { runProxy } = await import('./proxy/run.js');
    process.exitCode = await runProxy(argv);
    return;
  }
  const outcome = await loadConfig(argv, environment).catch((error: unknown) => {
    if (error instanceof StartError) return error;
    // A relative path, such as the default data directory, needs the working directory.
    if ((error as NodeJS.ErrnoException).syscall === 'uv_cwd')
      return invalidConfig(errorText(error));
    throw error;
  });
  if (!(outcome instanceof StartError) && outcome.action !== 'start') return answer(outcome.action);
  if (outcome instanceof StartError && 'text' in outcome.report && outcome.notices.length === 0) {
    writeSync(2, outcome.report.text);
    process.exitCode = outcome.exitCode;
    return;
  }
  const { runDaemon } = await import('../daemon/daemon.js');
  await runDaemon(argv, outcome, reporter);
}

function answer(action: 'help' | 'version'): void {
  if (action === 'version') {
    writeOutput(describeVersion());
    return;
  }
  process.stderr.write(`${USAGE}\n`);
  writeOutput(describeFlags());
}

/** The four lines of `--version`. Clients parse the first one as semver. */
export function describeVersion(): string {
  const lines = [
    `etcd Version: ${SERVER_VERSION}`,
    `Git SHA: ${GIT_SHA}`,
    `Go Version: node ${process.version}`,
    `Go OS/Arch: ${process.platform}/${process.arch === 'x64' ? 'amd64' : process.arch}`,
  ];
  return `${lines.join('\n')}\n`;
}

export type { Config, LaunchRequest };
