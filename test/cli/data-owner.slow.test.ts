import assert from 'node:assert/strict';
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

const SERVICE_USER = 65_534;
const needsRoot = process.getuid?.() !== 0 && 'only root can write for others';

const filesIn = (dir: string): string[] =>
  ['', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })].map((name) => join(dir, name));

test('what root does to the data of a service stays the service’s', {
  skip: needsRoot,
}, async (context) => {
  const dataDirectory = join(temporaryDirectory(context), 'data');
  const member = await startMember(context, { dataDirectory });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.put('a', '1');
  const snapshot = join(temporaryDirectory(context), 'snapshot.db');
  const save = [`--endpoints=${member.clientUrl}`, 'snapshot', 'save', snapshot];
  await runCommand(join(repositoryRoot, 'bin', 'etcdctl'), save);
  await member.stop();
  const [volume, log] = [`${dataDirectory}-restored`, `${dataDirectory}-log`];
  mkdirSync(volume);
  chownSync(volume, SERVICE_USER, SERVICE_USER);
  for (const path of filesIn(dataDirectory)) chownSync(path, SERVICE_USER, SERVICE_USER);

  const etcdutl = join(repositoryRoot, 'bin', 'etcdutl');
  const commands = [
    ['defrag', '--data-dir', dataDirectory],
    ['migrate', '--to=etcd', '--data-dir', `${dataDirectory}/.`],
    ['snapshot', 'restore', snapshot, '--data-dir', volume, '--wal-dir', log],
  ];
  for (const command of commands) {
    const { exitCode, stderr } = await runCommand(etcdutl, command);
    assert.equal(exitCode, 0, stderr);
  }
  const written = [dataDirectory, `${dataDirectory}-for-etcd`, volume, log].flatMap(filesIn);
  const foreign = written.filter((path) => statSync(path).uid !== SERVICE_USER);
  assert.deepEqual(foreign, []);

  // What was there before keeps its owner and its group.
  const [note, shared] = [join(dataDirectory, 'member', 'note'), temporaryDirectory(context)];
  writeFileSync(note, '');
  chownSync(note, 7, 8);
  const { stderr } = await runCommand(etcdutl, [
    'migrate',
    '--to=etcd',
    `--data-dir=${dataDirectory}`,
    `--output-dir=${shared}`,
  ]);
  assert.match(stderr, /another owner than the data directory/);
  const owners = [note, shared, join(shared, 'member')].map((path) => statSync(path).uid);
  assert.deepEqual([...owners, statSync(note).gid], [7, 0, SERVICE_USER, 8]);
});

test('a shared directory keeps its mode, and what the member creates in it is private', async (context) => {
  const dataDirectory = temporaryDirectory(context);
  chmodSync(dataDirectory, 0o1777);
  const member = await startMember(context, { dataDirectory });
  await member.stop();
  const modes = ['', ...readdirSync(dataDirectory)].map(
    (name) => statSync(join(dataDirectory, name)).mode & 0o7777,
  );
  assert.deepEqual(modes, [0o1777, 0o700]);
  assert.match(member.output, /other users can access the data directory/);
});
