/** Each row holds for etcd 3.7.1. With KVORUM_ETCD_RELEASE, its programs run the same rows. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { TerminalRun } from '../support/terminal.js';
import { waitUntil } from '../support/wait.js';

const OWN = join(repositoryRoot, 'bin');
const HARMLESS = 'USR1 USR2 PIPE ALRM VTALRM XCPU XFSZ IO PWR';
const WATCH = 'etcdctl watch --rev=1 k';
const PROXY = 'start --endpoints=$ETCDCTL_ENDPOINTS --listen-addr=$ADDRESS';
const MEMBER =
  'etcd --listen-client-urls=http://$ADDRESS --advertise-client-urls=http://$ADDRESS --listen-peer-urls=http://127.0.0.1:0';
const TRAP = 'trap "" HUP INT TERM; exec';

/** A script, what it prints when ready, the signals that it then gets, and how it ends. */
type SignalRow = readonly [string, string, string, string | number];
const SIGNALS = [
  [`exec ${WATCH}`, 'PUT', 'HUP', 'SIGHUP'],
  [`exec ${WATCH}`, 'PUT', 'INT', 'SIGINT'],
  [`exec nohup ${WATCH}`, 'PUT', `HUP ${HARMLESS} TERM`, 'SIGTERM'],
  [`${TRAP} ${WATCH}`, 'PUT', 'HUP INT TERM', 'SIGTERM'],
  [`${TRAP} etcdctl lock a`, 'a/', 'HUP INT', 0],
  [`${TRAP} etcd gateway ${PROXY}`, 'ready to proxy', `HUP ${HARMLESS} TERM`, 'SIGTERM'],
  [`${TRAP} etcd grpc-proxy ${PROXY}`, 'started gRPC', 'HUP TERM', 'SIGTERM'],
  [`${TRAP} ${MEMBER}`, 'ready to serve', 'HUP TERM', 'SIGTERM'],
] as const;

const CALLER = `trap "" HUP INT QUIT USR1; umask 027; ulimit -Sn 200; exec 7<<<seven
  job() { echo "a  function"; }; export -f job; exec env 'a.b=$c "d"'`;
/** It fails, which ends a watch. */
const CHILD = `bash -c 'trap -p HUP INT QUIT USR1 PIPE; umask; ulimit -Sn; cat - /dev/fd/7; job; printenv a.b; env | grep KVORUM_CALLER; exit 3'`;
const INHERITED = '0027\n200\nseven\na  function\n$c "d"\n';
const HUP = "trap -- '' SIGHUP\n";

/** A script, its output and its exit code. */
const CHILDREN = [
  [`${CALLER} etcdctl lock b -- ${CHILD}`, `${HUP}${INHERITED}`, 3],
  [`${CALLER} ${WATCH} -- ${CHILD}`, `PUT\nk\nv\n${HUP}trap -- '' SIGINT\n${INHERITED}`, 1],
  ['etcdctl lock b -- bash -c "trap -p HUP INT"', '', 0],
  ['nohup etcdctl lock b no-such-command', '', 1],
  [`etcdctl lock b -- sh -c 'for n in 1 2 3; do kill $PPID; sleep 0.1; done; exit 4'`, '', 4],
] as const;

async function check(
  t: TestContext,
  directory: string,
  signalRows: readonly SignalRow[] = SIGNALS,
  childRows: readonly (typeof CHILDREN)[number][] = CHILDREN,
) {
  const member = await startMember(t);
  const environment = {
    PATH: `${directory}:${process.env.PATH}`,
    ETCDCTL_ENDPOINTS: member.clientAddress,
    ADDRESS: `127.0.0.1:${await freePorts(1)}`,
  };
  await runCommand('etcdctl', ['put', 'k', 'v'], { environment });
  for (const [script, ready, signals, expected] of signalRows) {
    const env = { ...process.env, ...environment };
    const child = spawn('sh', ['-c', script], { env, cwd: temporaryDirectory(t) });
    t.after(() => child.kill('SIGKILL'));
    const ended = once(child, 'close');
    const output: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (bytes) => output.push(bytes));
    await waitUntil(
      () => `${ready} in ${output.join('')}`,
      async () => output.join('').includes(ready),
    );
    for (const name of signals.split(' ')) child.kill(`SIG${name}` as NodeJS.Signals);
    const [code, signal] = await ended;
    assert.equal(code ?? signal, expected, script);
    assert.doesNotMatch(output.join(''), /Debugger/);
  }
  for (const [script, ...expected] of childRows) {
    const { stdout, stderr, exitCode } = await runCommand('bash', ['--norc', '-c', script], {
      environment,
    });
    assert.deepEqual([stdout, exitCode], expected, `${script}\n${stderr}`);
  }
}

const skip = process.platform !== 'linux' && 'needs /proc';

for (const directory of [OWN, process.env.KVORUM_ETCD_RELEASE || []].flat()) {
  test(`the programs in ${directory} keep and pass on what their caller has set`, { skip }, (t) =>
    check(t, directory),
  );
}

test('kvorum outlives a hang-up under nohup', { skip }, (t) =>
  check(
    t,
    OWN,
    [['exec nohup kvorum watch --rev=1 k', 'PUT', `HUP ${HARMLESS} TERM`, 'SIGTERM']],
    [],
  ),
);

test('only etcdctl needs a shell, which Windows lacks and a hardened unit may forbid', () => {
  for (const name of ['etcd', 'etcdutl', 'kvorum'])
    assert.match(readFileSync(join(OWN, name), 'utf8'), /^#!\/usr\/bin\/env node\n/);
});

for (const [name, start, ignored] of [
  ['etcdctl', TRAP, ['SIGHUP', 'SIGINT']],
  ['etcdutl', 'exec nohup', ['SIGHUP']],
] as const) {
  test(`${name} ends at a signal while it waits for a pipe, and leaves no copy`, {
    skip,
  }, async (t) => {
    const cwd = temporaryDirectory(t);
    const script = `mkfifo pipe; ${start} "$0" snapshot status pipe`;
    const child = spawn('sh', ['-c', script, join(OWN, name)], {
      cwd,
      env: { ...process.env, TMPDIR: cwd },
    });
    t.after(() => child.kill('SIGKILL'));
    await waitUntil(
      () => 'a temporary directory',
      async () => readdirSync(cwd).length > 1,
    );
    const writer = await open(join(cwd, 'pipe'), 'w');
    t.after(() => writer.close());
    for (const signal of [...ignored, 'SIGTERM'] as const) child.kill(signal);
    assert.deepEqual(await once(child, 'exit'), [null, 'SIGTERM']);
    assert.deepEqual(readdirSync(cwd), ['pipe']);
  });
}

test('etcdutl under nohup finishes its work after its terminal has closed', { skip }, async (t) => {
  if (requireProgram(t, 'script') === undefined) return;
  const cwd = temporaryDirectory(t);
  const { clientUrl } = await startMember(t);
  const file = join(cwd, 'saved.db');
  await runCommand(join(OWN, 'etcdctl'), ['snapshot', 'save', file, `--endpoints=${clientUrl}`]);
  await runCommand('mkfifo', [join(cwd, 'pipe')]);
  const line = `exec nohup "${OWN}/etcdutl" snapshot status pipe -w json`;
  const terminal = new TerminalRun(t, line, { cwd });
  const writer = await open(join(cwd, 'pipe'), 'w');
  await terminal.close();
  await writer.writeFile(readFileSync(file)).finally(() => writer.close());
  await waitUntil('the status', () => readFileSync(join(cwd, 'nohup.out')).includes('"totalKey"'));
});
