import assert from 'node:assert/strict';
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { EtcdClient } from '../support/etcd-client.js';
import { temporaryFolder } from '../support/folders.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

const SERVICE_USER = 65_534;
const needsRoot = process.getuid?.() !== 0 && 'only root can write for others';

const filesIn = (folder: string): string[] =>
  ['', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })].map((name) =>
    join(folder, name),
  );

test('what root does to the data of a service stays the service’s', {
  skip: needsRoot,
}, async (context) => {
  const dataFolder = join(temporaryFolder(context), 'data');
  const member = await startMember(context, { dataFolder });
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  await client.put('a', '1');
  const snapshot = join(temporaryFolder(context), 'snapshot.db');
  const save = [`--endpoints=${member.clientUrl}`, 'snapshot', 'save', snapshot];
  await runCommand(join(repositoryRoot, 'bin', 'etcdctl'), save);
  await member.stop();
  const [volume, log] = [`${dataFolder}-restored`, `${dataFolder}-log`];
  mkdirSync(volume);
  chownSync(volume, SERVICE_USER, SERVICE_USER);
  for (const path of filesIn(dataFolder)) chownSync(path, SERVICE_USER, SERVICE_USER);

  const etcdutl = join(repositoryRoot, 'bin', 'etcdutl');
  const commands = [
    ['defrag', '--data-dir', dataFolder],
    ['migrate', '--to=etcd', '--data-dir', `${dataFolder}/.`],
    ['snapshot', 'restore', snapshot, '--data-dir', volume, '--wal-dir', log],
  ];
  for (const command of commands) {
    const { exitCode, stderr } = await runCommand(etcdutl, command);
    assert.equal(exitCode, 0, stderr);
  }
  const written = [dataFolder, `${dataFolder}-for-etcd`, volume, log].flatMap(filesIn);
  const foreign = written.filter((path) => statSync(path).uid !== SERVICE_USER);
  assert.deepEqual(foreign, []);

  // What was there before keeps its owner and its group.
  const [note, shared] = [join(dataFolder, 'member', 'note'), temporaryFolder(context)];
  writeFileSync(note, '');
  chownSync(note, 7, 8);
  const { stderr } = await runCommand(etcdutl, [
    'migrate',
    '--to=etcd',
    `--data-dir=${dataFolder}`,
    `--output-dir=${shared}`,
  ]);
  assert.match(stderr, /another owner than the data directory/);
  const owners = [note, shared, join(shared, 'member')].map((path) => statSync(path).uid);
  assert.deepEqual([...owners, statSync(note).gid], [7, 0, SERVICE_USER, 8]);
});

test('a shared folder keeps its mode, and what the member creates in it is private', async (context) => {
  const dataFolder = temporaryFolder(context);
  chmodSync(dataFolder, 0o1777);
  const member = await startMember(context, { dataFolder });
  await member.stop();
  const modes = ['', ...readdirSync(dataFolder)].map(
    (name) => statSync(join(dataFolder, name)).mode & 0o7777,
  );
  assert.deepEqual(modes, [0o1777, 0o700]);
  assert.match(member.output, /other users can access the data directory/);
});
