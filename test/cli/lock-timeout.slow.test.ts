/** `lock --wait-timeout`, against kvorum and etcd. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { RunningCommand, runCommand } from '../support/command.js';
import { type MemberOptions, startMember } from '../support/member.js';
import { missingProgramNotice, oracleServer } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const [file, ...leading] = [process.execPath, join(repositoryRoot, 'bin', 'etcdctl')] as const;
const COMMAND = ['--', 'echo', 'ran'];

async function checkLimits(t: TestContext, options: MemberOptions): Promise<void> {
  const environment = { ETCDCTL_ENDPOINTS: (await startMember(t, options)).clientAddress };
  const run = (...words: string[]) => runCommand(file, [...leading, ...words], { environment });
  const start = (...words: string[]) => {
    const command = new RunningCommand(file, [...leading, ...words], environment);
    t.after(() => command.signal('SIGKILL'));
    return command;
  };
  const queue = async () => (await run('get', 'L/', '--prefix')).stdout.match(/^L\/.*/gm) ?? [];
  const queued = (count: number) =>
    waitUntil(`${count} in the queue`, async () => (await queue()).length === count);

  const holder = start('lock', 'L', '--ttl=600');
  await queued(1);
  for (const [limit, waited] of [
    ['0', ''],
    ['200ms', ' after 200ms'],
  ]) {
    assert.deepEqual(await run('lock', 'L', '--ttl=600', `--wait-timeout=${limit}`, ...COMMAND), {
      exitCode: 75,
      stdout: '',
      stderr: `Error: the lock is held by another client${waited}\n`,
    });
  }
  assert.equal((await queue()).length, 1);
  assert.match((await run('lease', 'list')).stdout, /^found 1 leases/);

  // Longer than Node's longest timer.
  const waiter = start('lock', 'L', '--wait-timeout=1000h', ...COMMAND);
  await queued(2);
  holder.signal('SIGINT');
  const hasRun = { exitCode: 0, stdout: 'ran\n', stderr: '' };
  assert.deepEqual(await waiter.end(), hasRun);
  assert.deepEqual(await run('lock', 'L', '--wait-timeout=0', ...COMMAND), hasRun);
}

test('a lock that gives up runs nothing and leaves nothing', (t) => checkLimits(t, {}));

test('it does the same with etcd', async (t) => {
  const program = oracleServer();
  if (program === undefined) return t.skip(missingProgramNotice('etcd'));
  await checkLimits(t, { program });
});

test('without a server it ends too, and does not call the lock taken', async () => {
  const words = ['lock', 'L', '--endpoints=127.0.0.1:1', '--command-timeout=100ms'];
  const run = (limit: string) =>
    runCommand(file, [...leading, ...words, `--wait-timeout=${limit}`, ...COMMAND]);
  const { exitCode, stdout, stderr } = await run('0');
  assert.deepEqual([exitCode, stdout], [1, '']);
  assert.match(stderr, /deadline exceeded/);
  assert.match((await run('-1s')).stderr, /^Error: --wait-timeout must be 0 or more/);
});
