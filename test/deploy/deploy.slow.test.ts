/** The files in deploy/ as those read them for whom they are made. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { parse } from 'yaml';
import { loadConfig } from '../../src/config/index.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

const deployed = (name: string): string =>
  readFileSync(join(repositoryRoot, 'deploy', name), 'utf8');

test('systemd finds no fault with the unit', async (t) => {
  const analyze = requireProgram(t, 'systemd-analyze');
  if (analyze === undefined) return;
  const directory = temporaryDirectory(t);
  // The program has to be there; on this machine it is not installed.
  const program = join(repositoryRoot, 'bin', 'etcd');
  const installed = (text: string): string => text.replaceAll('/usr/local/bin/etcd', program);
  const unit = join(directory, 'etcd.service');
  const verify = async (): Promise<void> => {
    const { exitCode, stdout, stderr } = await runCommand(analyze, ['verify', unit]);
    assert.deepEqual({ exitCode, stdout, stderr }, { exitCode: 0, stdout: '', stderr: '' });
  };
  writeFileSync(unit, installed(deployed('etcd.service')));
  await verify();
  mkdirSync(`${unit}.d`);
  writeFileSync(join(`${unit}.d`, 'backup.conf'), '[Service]\nReadWritePaths=/mnt/backups\n');
  await verify();
  writeFileSync(join(`${unit}.d`, 'backup.conf'), '[Service]\nNoSuchWord=1\n');
  await assert.rejects(verify(), /NoSuchWord/);
});

test('the boot does not wait for the unit, but a shutdown does', () => {
  const lines = deployed('etcd.service').split('\n');
  const wanted = ['DefaultDependencies=no', 'Conflicts=shutdown.target', 'Before=shutdown.target'];
  for (const line of wanted) assert.ok(lines.includes(line), line);
});

test('the unit has no restriction that ends Node.js, and the remedy for a drop-in works', async (t) => {
  const fatal = /^(?:MemoryDenyWriteExecute|SystemCallFilter|Limit(?:AS|DATA|NPROC)|TasksMax)=/m;
  assert.doesNotMatch(deployed('etcd.service'), fatal);
  const manual = readFileSync(join(repositoryRoot, 'docs', 'coming-from-etcd.md'), 'utf8');
  const [, NODE_OPTIONS] = /`Environment=NODE_OPTIONS=(\S+)`/.exec(manual) ?? [];
  assert.ok(NODE_OPTIONS !== undefined);
  // PR_SET_MDWE, as systemd sets it. Linux before 6.3 refuses that, and the member then only runs without a compiler.
  const deny =
    'import ctypes, os, sys; ctypes.CDLL(None).prctl(65, 1, 0, 0, 0); os.execv(sys.argv[1], sys.argv[1:])';
  const leadingArguments = ['-c', deny, process.execPath, join(repositoryRoot, 'bin', 'etcd')];
  const program = { command: 'python3', leadingArguments, label: 'a restricted member' };
  const member = await startMember(t, { program, environment: { NODE_OPTIONS } });
  assert.equal((await fetch(`${member.clientUrl}/health`)).status, 200);
});

test('the unit passes DAEMON_ARGS on, and a member warns of one that does not', async (t) => {
  assert.match(deployed('etcd.service'), /^ExecStart=\S+ \$DAEMON_ARGS$/m);
  // A file as data directory ends the start before it listens.
  const file = join(temporaryDirectory(t), 'file');
  writeFileSync(file, '');
  const environment = { DAEMON_ARGS: '--name=a', ETCD_DATA_DIR: file };
  const logWith = async (...flags: string[]): Promise<string> => {
    const words = [join(repositoryRoot, 'bin', 'etcd'), ...flags];
    return (await runCommand(process.execPath, words, { environment })).stderr;
  };
  assert.match(await logWith(), /DAEMON_ARGS is set/);
  assert.doesNotMatch(await logWith('--name=a'), /DAEMON_ARGS/);
});

test('if the unit drops DAEMON_ARGS, only a member that has its data starts', async (t) => {
  const member = await startMember(t);
  await member.stop();
  const endOf = async (dataDir: string, more = {}): Promise<string> => {
    // The missing certificate ends the start before it listens.
    const url = 'https://127.0.0.1:0';
    const urls = { ETCD_LISTEN_CLIENT_URLS: url, ETCD_ADVERTISE_CLIENT_URLS: url };
    const environment = { DAEMON_ARGS: '--name=a', ETCD_DATA_DIR: dataDir, ...urls, ...more };
    const words = [join(repositoryRoot, 'bin', 'etcd')];
    const { stderr } = await runCommand(process.execPath, words, { environment });
    return stderr.trimEnd().split('\n').at(-1) ?? '';
  };
  assert.match(await endOf(temporaryDirectory(t)), /DAEMON_ARGS is set.*"advice":"append/);
  assert.match(await endOf(member.dataDirectory), /--cert-file/);
  // The unit belongs to another program, which has started this one.
  assert.match(await endOf(temporaryDirectory(t), { SYSTEMD_EXEC_PID: '1' }), /--cert-file/);
});

test('the audit log of the guide is where the unit lets the service write', () => {
  const guide = readFileSync(join(repositoryRoot, 'docs', 'security.md'), 'utf8');
  const [, directory] = /--audit-log=\/var\/log\/(\w+)\//.exec(guide) ?? [];
  assert.match(deployed('etcd.service'), new RegExp(`^LogsDirectory=${directory}$`, 'm'));
});

test('the static pod is what kubeadm makes of its configuration', async () => {
  const { metadata, spec } = parse(deployed('etcd.yaml'));
  const { local } = parse(deployed('kubeadm-config.yaml')).etcd;
  const [container] = spec.containers;
  assert.equal(container.image, `${local.imageRepository}/etcd:${local.imageTag}`);
  const request = await loadConfig(container.command.slice(1), {});
  assert.equal(request.action, 'start');
  if (request.action !== 'start') return;
  const { config, notices } = request;
  assert.ok(!notices.some(({ message }) => message.startsWith('flag')));
  assert.equal(config.dataDir, local.dataDir);
  const annotation = 'kubeadm.kubernetes.io/etcd.advertise-client-urls';
  assert.equal(config.advertiseClientUrls.join(), metadata.annotations[annotation]);
  const mounted = container.volumeMounts.map(({ mountPath }: { mountPath: string }) => mountPath);
  const files = [config.dataDir, config.clientTls.keyFile, config.peerTls.trustedCaFile];
  for (const file of files)
    assert.ok(
      mounted.some((path: string) => file.startsWith(path)),
      file,
    );
  for (const kind of ['startupProbe', 'livenessProbe', 'readinessProbe']) {
    const { scheme, host, port } = container[kind].httpGet;
    const [url] = config.listenMetricsUrls;
    assert.equal(`${scheme.toLowerCase()}://${host}:${port}`, url?.text, kind);
  }
});

test("install.sh gives the key to no user of the machine who has the operator's user id", async (t) => {
  const directory = temporaryDirectory(t);
  const write = (name: string, text = ''): void =>
    writeFileSync(join(directory, name), text, { mode: 0o755 });
  for (const name of ['kvorum.tgz', 'ca.crt', 'tls.crt', 'tls.key', 'etcd.env']) write(name);
  // The files are unpacked on this machine. Instead of the installation, their owners are printed.
  write('ssh', '#!/bin/sh\nexec /bin/sh -c "$2"\n');
  for (const name of ['sh', 'sudo']) write(name, '#!/bin/sh\nstat -c %u . * | sort -u\n');
  const { stdout, stderr } = await runCommand(
    join(repositoryRoot, 'deploy', 'install.sh'),
    ['root@machine', join(directory, 'kvorum.tgz'), directory],
    { environment: { PATH: `${directory}:${process.env.PATH}`, TAR_OPTIONS: '--owner=4242' } },
  );
  assert.equal(stdout, `${process.getuid?.()}\n`, stderr);
});

test('install.sh says why systemd refuses the unit', async (t) => {
  // With only these programs on the PATH, nothing is installed.
  const directory = temporaryDirectory(t);
  const write = (name: string, text = ''): void =>
    writeFileSync(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  for (const name of ['cmp', 'npm', 'id', 'install', 'sync', 'mv', 'cp']) write(name);
  write('systemctl', 'echo Unit is masked. >&2; exit 1');
  const { exitCode, stderr } = await runCommand(
    join(repositoryRoot, 'deploy', 'install.sh'),
    ['--on-the-machine', 'machine'],
    { environment: { PATH: directory } },
  );
  assert.deepEqual([exitCode, stderr], [1, 'machine: Unit is masked.\n']);
});

/** What install.sh sends for a further file of this content. Its ssh only prints the settings. */
async function sentFor(t: TestContext, content: string | Buffer) {
  const directory = temporaryDirectory(t);
  const write = (name: string, text: string | Buffer = ''): void =>
    writeFileSync(join(directory, name), text, { mode: 0o755 });
  for (const name of ['kvorum.tgz', 'ca.crt', 'tls.crt', 'tls.key']) write(name);
  write('etcd.env', 'ETCD_NAME=a');
  write('more.env', content);
  write('ssh', '#!/bin/sh\nexec tar -xOf - ./settings\n');
  const { exitCode, stdout, stderr } = await runCommand(
    join(repositoryRoot, 'deploy', 'install.sh'),
    ['root@machine', join(directory, 'kvorum.tgz'), directory, join(directory, 'more.env')],
    { environment: { PATH: `${directory}:${process.env.PATH}` } },
  );
  return { exitCode, stderr, lines: stdout.split('\n').filter((line) => /^[^#]/.test(line)) };
}

test('install.sh sends lines that systemd reads as they were meant', async (t) => {
  const plain = 'A=s3://b/etcd\nB=x/y+z=\n';
  const wide = () => Buffer.from(`\ufeff${plain.replaceAll('\n', '\r\n')}`, 'utf16le');
  for (const content of [
    plain.trimEnd(),
    `\ufeff${plain}`,
    plain.replaceAll('\n', '\r\n'),
    plain.replaceAll('\n', '\r'),
    wide(),
    wide().swap16(),
    'export A=s3://b/etcd\n\texport  B = x/y+z= \n',
    "# C:\\\nA=s3://b/etcd # it's nightly\n; old\nB=x/y+z=\t#\n",
  ]) {
    const { lines, stderr } = await sentFor(t, content);
    assert.deepEqual(lines, ['ETCD_NAME=a', 'A=s3://b/etcd', 'B=x/y+z='], stderr);
  }
  const { lines } = await sentFor(t, `A="x # y" # z\nB='$ü\\' # z\nC=--a --b\nD=x#y\nE= # none\n`);
  assert.deepEqual(lines.slice(1), ['A="x # y"', "B='$ü\\'", "C='--a --b'", "D='x#y'", 'E=']);
});

test('install.sh sends nothing if a line has no certain meaning, and does not show the line', async (t) => {
  for (const line of [
    'A=$secret',
    'A="$secret"',
    'A="secret',
    "A='secret'x",
    'A=secret\\\n  more',
    'A=secret;',
    'A=“secret”',
    'A: secret',
    'set A=secret',
    'A=\0secret',
    Buffer.from("A='secr\xe9t'", 'latin1'),
  ]) {
    const content = Buffer.concat([Buffer.from('B=1\r\n'), Buffer.from(line)]);
    const { exitCode, stderr, lines } = await sentFor(t, content);
    assert.deepEqual([exitCode, lines], [1, []], String(line));
    assert.match(stderr, /more\.env(?:, line 2:| is not text)/);
    assert.doesNotMatch(stderr, /secr/);
  }
});
