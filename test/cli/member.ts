import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cleanup } from '../support/cleanup.js';
import { makeTemporaryDirectory, removeDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';

/** The directory above `src` and `test` of this build. */
export const BUILD_ROOT = join(import.meta.dirname, '..', '..');

/** A command line that runs one of our own programs out of this build. */
export function ownProgram(name: 'etcd' | 'etcdctl' | 'etcdutl'): {
  file: string;
  arguments: string[];
} {
  const module = pathToFileURL(join(BUILD_ROOT, 'src', 'cli', `${name}.js`)).href;
  const terminal = pathToFileURL(join(BUILD_ROOT, 'src', 'cli', 'etcdctl.js')).href;
  const sources = {
    etcd: `import { runEtcd } from '${module}';
      await runEtcd(process.argv.slice(1), process.env);`,
    etcdctl: `import { processTerminal, runEtcdctl } from '${module}';
      process.exit(await runEtcdctl(process.argv.slice(1), processTerminal()));`,
    etcdutl: `import { processTerminal } from '${terminal}';
      import { runEtcdutl } from '${module}';
      process.exit(await runEtcdutl(process.argv.slice(1), processTerminal()));`,
  };
  const source = sources[name];
  return { file: process.execPath, arguments: ['--input-type=module', '-e', source, '--'] };
}

export interface RunningMember {
  /** `127.0.0.1:port` of the client listener. */
  readonly clientUrl: string;
}

/**
 * Starts a member with the flags of a recording, on ports of the system's choice: what it advertises
 * to peers stays, because ids are derived from it. The program is KVORUM_ETCD_BINARY or our own.
 */
export async function startMember(
  cleanup: Cleanup,
  flags: readonly string[],
): Promise<RunningMember> {
  const binary = process.env.KVORUM_ETCD_BINARY;
  const directory = makeTemporaryDirectory();
  const [clientPort = 0, peerPort, metricsPort] = await freePorts(3);
  const adapted = flags
    .filter((flag) => !/^--(?:listen-peer|listen-metrics|listen-client|advertise)-/.test(flag))
    .map((flag) => flag.replace('<DIR>', directory))
    .concat([
      `--listen-client-urls=http://127.0.0.1:${clientPort}`,
      `--advertise-client-urls=http://127.0.0.1:${clientPort}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
      `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
    ]);
  const own = ownProgram('etcd');
  const child =
    binary === undefined
      ? spawn(own.file, [...own.arguments, ...adapted], { stdio: ['ignore', 'ignore', 'pipe'] })
      : spawn(binary, adapted, { stdio: ['ignore', 'ignore', 'pipe'] });
  cleanup.after(async () => {
    if (child.exitCode === null && child.signalCode === null) {
      child.kill('SIGTERM');
      await once(child, 'exit');
    }
    removeDirectory(directory);
  });
  await readiness(child);
  await accepting(clientPort);
  return { clientUrl: `127.0.0.1:${clientPort}` };
}

function readiness(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = '';
    child.stderr?.on('data', (chunk: Buffer) => {
      output += chunk.toString();
      if (output.includes('ready to serve client requests')) resolve();
    });
    child.once('exit', (code) => reject(new Error(`exit ${code} before it was ready:\n${output}`)));
  });
}

async function accepting(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.destroy();
}
