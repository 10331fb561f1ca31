/** Pipes, archives and directories where a file is expected. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { readKey } from '../../src/backup/index.js';
import { runEtcdutl } from '../../src/cli/etcdutl.js';
import { ChangingFile, readTlsFile } from '../../src/transport/tls/files.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot, testDataPath } from '../support/repository.js';

const GZIP = readFileSync(testDataPath('etcd-data', '3.7.1', 'snapshot.db.gz'));
const SNAPSHOT = gunzipSync(GZIP);

async function etcdutl(...argv: string[]) {
  let output = '';
  const write = (text: Uint8Array | string): void => {
    output += text.toString();
  };
  const code = await runEtcdutl(argv, { write, writeError: write, showsProgress: false });
  return { code, output };
}

const kvorum = (words: string[], options = {}) =>
  runCommand(process.execPath, [join(repositoryRoot, 'bin', 'kvorum'), ...words], options);
const shell = (line: string, cwd: string) => execFileSync('sh', ['-c', line], { cwd });

function directoryWithSnapshot(t: TestContext): string {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'monday'), SNAPSHOT);
  return directory;
}

/** A named pipe into which another process writes once. */
function pipeWith(t: TestContext, content: Buffer | string): string {
  const cwd = temporaryDirectory(t);
  writeFileSync(join(cwd, 'content'), content);
  shell('mkfifo pipe', cwd);
  const writer = spawn('sh', ['-c', 'exec cat content > pipe'], { cwd, stdio: 'ignore' });
  t.after(() => writer.kill());
  return join(cwd, 'pipe');
}

for (const [program, name, pack, what] of [
  ['tar', 'a.tar', 'tar -cf "$A" monday', 'a tar archive'],
  ['tar', "it's 10:30.tgz", 'tar -cz monday > "$A"', 'a tar archive in gzip'],
  ['unzip', 'a.zip', 'zip -q "$A" monday', 'a zip archive'],
  ['xz', 'a.db', 'xz -0 -c monday > "$A"', 'an xz archive'],
  ['xz', 'a.tar.xz', 'tar -c monday | xz -0 > "$A"', 'an xz archive'],
  ['zstd', 'a.zst', 'zstd -c monday > "$A"', 'a zstd archive'],
  ['bzip2', 'a.bz2', 'bzip2 -c monday > "$A"', 'a bzip2 archive'],
] as const)
  test(`${name} is called ${what}, and the printed command unpacks it`, async (t) => {
    if (requireProgram(t, program) === undefined) return;
    const directory = directoryWithSnapshot(t);
    shell(`A="${name}"; ${pack}`, directory);
    const path = join(directory, name);
    const { code, output } = await etcdutl('snapshot', 'status', path);
    assert.equal(code, 1);
    assert.ok(output.startsWith(`Error: ${path} is ${what}, not a snapshot.`), output);
    for (const words of [['hashkv'], ['migrate', '--check'], ['snapshot', 'restore']])
      assert.equal((await etcdutl(...words, path)).output, output);
    shell(output.slice(output.indexOf('mkdir')), directory);
    const [unpacked = ''] = readdirSync(join(directory, 'unpacked'));
    assert.ok(readFileSync(join(directory, 'unpacked', unpacked)).equals(SNAPSHOT));
  });

test('an archive in another one is unpacked by two printed commands', async (t) => {
  if (requireProgram(t, 'xz') === undefined) return;
  const directory = directoryWithSnapshot(t);
  shell('tar -c monday | xz -0 > backup.xz', directory);
  for (const name of ['backup.xz', 'unpacked/snapshot.db']) {
    const { output } = await etcdutl('snapshot', 'status', join(directory, name));
    shell(output.slice(output.indexOf('mkdir')), directory);
  }
  assert.ok(readFileSync(join(directory, 'unpacked/inner/monday')).equals(SNAPSHOT));
});

test('--from, a backup command and a first start name an archive too', async (t) => {
  const directory = directoryWithSnapshot(t);
  const path = join(directory, 'a.tar');
  shell('tar -cf a.tar monday', directory);
  const named = /a\.tar is a tar archive, not a snapshot/;
  assert.match((await kvorum(['export', '/k', `--from=${path}`])).stderr, named);
  assert.match((await etcdutl('backup', 'verify', path)).output, named);
  await assert.rejects(startMember(t, { flags: [`--initial-restore-url=${path}`] }), named);
});

test('a directory of snapshots is named as one, and backup list only notes it', async (t) => {
  const directory = directoryWithSnapshot(t);
  // Nobody writes to it.
  shell('mkfifo a-pipe', directory);
  for (const [expected, ...words] of [
    ['1', 'snapshot', 'status'],
    ['1', 'backup', 'verify'],
    ['0', 'backup', 'list'],
  ]) {
    const { code, output } = await etcdutl(...words, directory);
    assert.match(output, /is a directory with snapshot files.* such as monday\n/);
    assert.equal(String(code), expected);
  }
});

test('a snapshot is read from a pipe, plain or gzip', async (t) => {
  const status = (path: string) => etcdutl('snapshot', 'status', path);
  const expected = await status(join(directoryWithSnapshot(t), 'monday'));
  assert.equal(expected.code, 0);
  for (const content of [SNAPSHOT, GZIP])
    assert.deepEqual(await status(pipeWith(t, content)), expected);
  assert.match((await status(pipeWith(t, ''))).output, /the pipe .* is empty/);
  assert.match((await status('/dev/zero')).output, /is not a snapshot/);
  const tar = shell('tar -c monday', directoryWithSnapshot(t));
  assert.match((await status(pipeWith(t, tar))).output, /the pipe .* has a tar archive/);
});

test('a pipe gives a key or certificate at each reading, also after it is removed', async (t) => {
  const key = pipeWith(t, 'ab'.repeat(32));
  for (let i = 0; i < 2; i++) assert.deepEqual(await readKey(key), Buffer.alloc(32, 0xab));
  const path = pipeWith(t, 'certificate');
  const file = new ChangingFile(path);
  for (const step of [() => {}, () => {}, () => rmSync(path)]) {
    step();
    assert.equal(readTlsFile(path).toString(), 'certificate');
    assert.equal(String(await file.read()), 'certificate');
    assert.equal(await file.version(), file.first.version);
  }
  await assert.rejects(readKey('/dev/zero'), /has more than \d+ bytes/);
});

test('a member takes its password and its first data from pipes', async (t) => {
  const directory = temporaryDirectory(t);
  const first = await startMember(t);
  const save = (path: string) =>
    kvorum(['snapshot', 'save', path, `--endpoints=${first.clientUrl}`]);
  await kvorum(['put', 'k', 'saved', `--endpoints=${first.clientUrl}`]);
  await save(join(directory, 'a.db'));
  const flags = [
    `--initial-restore-url=${pipeWith(t, readFileSync(join(directory, 'a.db')))}`,
    `--initial-root-password-file=${pipeWith(t, 'sesame\n')}`,
    '--bcrypt-cost=4',
  ];
  const { clientUrl } = await startMember(t, { flags });
  const { stdout } = await kvorum(['get', 'k', '--user=root:sesame', `--endpoints=${clientUrl}`]);
  assert.equal(stdout, 'k\nsaved\n');

  await t.test('snapshot save does not replace a pipe', async () => {
    shell('mkfifo target', directory);
    assert.match((await save(join(directory, 'target'))).stderr, /target is a pipe/);
    assert.ok(statSync(join(directory, 'target')).isFIFO());
  });
});

test('/dev/stdin is read also where it is a socket, as in a child of Node.js', async (t) => {
  const words = [
    'backup',
    'list',
    temporaryDirectory(t),
    '--backup-encryption-key-file=/dev/stdin',
  ];
  const { exitCode, stderr } = await kvorum(words, { stdin: 'ab'.repeat(32) });
  assert.deepEqual([exitCode, stderr], [0, '']);
});

test('a temporary or working directory that is missing is named', async (t) => {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'a.gz'), GZIP);
  const options = { environment: { TMPDIR: join(directory, 'none') } };
  const { stderr } = await kvorum(['hashkv', join(directory, 'a.gz')], options);
  assert.match(stderr, /none: no such file or directory\. Choose another with the variable TMPDIR/);
  const cwd = join(directory, 'removed');
  mkdirSync(cwd);
  const etcd = [process.execPath, join(repositoryRoot, 'bin', 'etcd')];
  const started = await runCommand('sh', ['-c', 'rmdir "$PWD"; exec "$@"', '-', ...etcd], { cwd });
  assert.match(started.stderr, /"the working directory has been removed/);
});
