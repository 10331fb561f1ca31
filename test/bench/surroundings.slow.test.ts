// Times are compared only with what the imitation guarantees: a busy machine can make nothing quicker.
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { BURSTS } from '../../bench/bursts/rows.js';
import type { Run } from '../../bench/results.js';
import { describeMissing, FOR_ROWS } from '../../bench/surroundings/requirements.js';
import { makeTemporaryDirectory, removeDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const PROGRAMS = join(repositoryRoot, 'dist', 'bench', 'surroundings');
const QUICK_RUN = [join(PROGRAMS, 'main.js'), '--quick', '--alone'];
const BURSTS_PROGRAM = join(repositoryRoot, 'dist', 'bench', 'bursts', 'main.js');
const skip = describeMissing(FOR_ROWS) ?? false;

function directoryOf(context: TestContext): string {
  const directory = makeTemporaryDirectory();
  context.after(() => removeDirectory(directory));
  return directory;
}

/** The command lines of the processes that name a directory. */
function commandsIn(directory: string): string[] {
  const commands = readdirSync('/proc').map((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    } catch {
      return '';
    }
  });
  return commands.filter((command) => command.includes(directory));
}

function loopDevices(): string[] {
  return execFileSync('losetup', ['-nO', 'NAME,BACK-FILE'], { encoding: 'utf8' }).split('\n');
}

test('a quick run checks its surroundings, and no row beats the round trip', {
  skip,
}, async (context) => {
  const path = join(directoryOf(context), 'results.json');
  const names = ['reads-30ms', 'put-follower-30ms', 'failover-30ms'];
  await promisify(execFile)(process.execPath, [...QUICK_RUN, `--output=${path}`, ...names]);
  const { checks, rows } = JSON.parse(readFileSync(path, 'utf8')) as Run;
  assert.deepEqual(
    checks.map(({ wanted }) => wanted),
    [30, 125, 1],
  );
  for (const { title, wanted = Number.NaN, measured } of checks) {
    const slowness = title.endsWith('MB/s') ? wanted / measured : measured / wanted;
    // fio rounds its results.
    assert.ok(slowness > 0.95, `${title}: ${measured}`);
  }
  assert.deepEqual(
    rows.map(({ name }) => name),
    names,
  );
  for (const { name, columns } of rows) {
    const { p99Ms, recoveryMs } = columns[0]?.rounds[0] ?? {};
    assert.ok((p99Ms ?? recoveryMs ?? 0) >= 30, name);
  }
});

for (const { name, isScaled } of BURSTS.rows) {
  test(`a quick run of the burst ${name} gives its measures`, { skip }, async (context) => {
    const path = join(directoryOf(context), 'results.json');
    const args = [BURSTS_PROGRAM, '--quick', '--alone', `--output=${path}`, name];
    await promisify(execFile)(process.execPath, args);
    const { rows } = JSON.parse(readFileSync(path, 'utf8')) as Run;
    const measures = rows[0]?.columns[0]?.rounds[0] ?? {};
    assert.ok((measures.workSeconds ?? measures.leases ?? 0) > 0);
    if (isScaled) assert.ok((measures.tenfoldSeconds ?? 0) > 0 && (measures.cpuGrowth ?? 0) > 0);
  });
}

test('an interrupted run leaves no process, loop device or file', { skip }, async (context) => {
  const directory = directoryOf(context);
  const run = spawn(process.execPath, [...QUICK_RUN, '--seconds=600', 'put-leader-sync'], {
    stdio: 'ignore',
    env: { ...process.env, TMPDIR: directory },
  });
  context.after(() => void run.kill('SIGKILL'));
  await waitUntil('a member', () =>
    commandsIn(directory).some((each) => each.includes('--data-dir')),
  );
  const devices = loopDevices()
    .filter((line) => line.includes(directory))
    .map((line) => line.split(' ')[0]);
  assert.equal(devices.length, 4);

  run.kill('SIGINT');
  await waitUntil(
    'the end of all processes',
    () => run.exitCode !== null && commandsIn(directory).length === 0,
  );
  await waitUntil(
    'free loop devices',
    () => !loopDevices().some((line) => devices.includes(line.split(' ')[0])),
  );
  assert.deepEqual(readdirSync(directory), []);
});

test('with-delay delays a command’s packets, and passes on its exit code', { skip }, () => {
  const args = [
    join(PROGRAMS, 'with-delay.js'),
    '20',
    '--',
    'sh',
    '-c',
    'ping -c 1 127.0.0.1; exit 7',
  ];
  const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.equal(status, 7);
  assert.ok(Number(/time=([\d.]+)/.exec(stdout)?.[1]) >= 20, stdout);
});
