import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { endWithUs, watchChildren } from '../children.js';
import { benchDirectory } from '../directories.js';
import { describeMissing, type Requirement } from './requirements.js';

const IS_INSIDE = 'KVORUM_BENCH_IS_ISOLATED';
const UNSHARE = ['unshare', '--net', '--mount-proc', '--pid', '--fork', '--kill-child'];
/** The `exit` keeps the shell as process 1, which has to reap orphans. */
const INIT = 'mount -t tmpfs bench "$TMPDIR" && ip link set lo up && "$@"; exit $?';

/**
 * Starts this program again with a network, mounts and processes of its own, and with TMPDIR in memory. `work` runs only
 * there, and resolves to the exit code. However the run ends, the kernel removes all that it has set up.
 *
 * @throws if a requirement is not met.
 */
export async function runIsolated(
  requirements: readonly Requirement[],
  work: () => Promise<number>,
): Promise<never> {
  if (process.env[IS_INSIDE] !== undefined) {
    delete process.env[IS_INSIDE];
    process.exit(await work());
  }
  const missing = describeMissing(requirements);
  if (missing !== undefined) throw new Error(missing);
  watchChildren();
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const child = spawn(
    'setpriv',
    ['--pdeathsig=KILL', ...UNSHARE, 'sh', '-c', INIT, 'sh', ...command],
    {
      stdio: 'inherit',
      env: { ...process.env, [IS_INSIDE]: '1', TMPDIR: benchDirectory() },
    },
  );
  endWithUs(child);
  await once(child, 'exit');
  process.exit(child.exitCode ?? 1);
}
