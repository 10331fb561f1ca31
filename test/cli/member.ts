import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cleanup } from '../support/cleanup.js';
import { type Member, startMember } from '../support/member.js';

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

/** Starts a member as in the recordings of etcdctl. Its ids derive from the peer URL that it advertises and never uses. */
export function startAsRecorded(cleanup: Cleanup, ...flags: string[]): Promise<Member> {
  const url = 'http://127.0.0.1:21180';
  const identity = [`--initial-advertise-peer-urls=${url}`, `--initial-cluster=m1=${url}`];
  return startMember(cleanup, { name: 'm1', flags: [...identity, '--bcrypt-cost=4', ...flags] });
}
