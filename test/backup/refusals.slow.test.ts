/** Refusals around a backup with real processes. Each printed command is run as it stands. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Cluster } from '../cluster/support/cluster.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Member, startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { connect, etcdutl, savedChains, untilHealth, untilSaved } from './saved.js';

async function type(command: string | undefined): Promise<void> {
  const environment = { PATH: join(repositoryRoot, 'bin') + delimiter + process.env.PATH };
  const { exitCode, stderr } = await runCommand('sh', ['-c', command ?? assert.fail()], {
    environment,
  });
  assert.equal(exitCode, 0, stderr);
}

const keysOf = async (context: TestContext, member: Member): Promise<string[]> =>
  (await connect(context, member).range('')).kvs.map(({ key }) => key.toString());

test('a member that has lost its disk ends beside its encrypted backup, and its advice restores that', async (context) => {
  const url = `file://${temporaryDirectory(context)}`;
  const [key, keyFile] = [randomBytes(32), join(temporaryDirectory(context), 'the key')];
  writeFileSync(keyFile, key.toString('hex'));
  const flags = [`--backup-url=${url}`, `--backup-encryption-key-file=${keyFile}`];
  const member = await startMember(context, { flags });
  await untilSaved(url, await connect(context, member).put('saved', ''), key);
  await member.stop();
  const refused = async (...more: string[]): Promise<string> => {
    rmSync(member.dataDirectory, { recursive: true });
    await assert.rejects(member.start(...more), /--backup-url has data of its cluster/);
    return JSON.parse(member.output.split('\n').findLast((line) => line.includes('"fatal"')) ?? '')
      .error;
  };
  await refused('--backup-encryption-key-file=');
  await type(/on each run: ([^;]*)/.exec(await refused())?.[1]);
  await member.start();
  assert.deepEqual(await keysOf(context, member), ['saved']);
  await member.stop();
  await member.start(/--initial-restore-url=\S+/.exec(await refused())?.[0] ?? assert.fail());
  assert.deepEqual(await keysOf(context, member), ['saved']);
});

test('at a first start, the member that lacks the key saves nothing, although it is the first in turn', async (context) => {
  const directory = temporaryDirectory(context);
  const [key, keyFile] = [randomBytes(32), join(temporaryDirectory(context), 'key')];
  writeFileSync(keyFile, key.toString('hex'));
  const url = `--backup-url=file://${directory}`;
  const memberFlags = [[url, `--backup-encryption-key-file=${keyFile}`], [url]];
  const cluster = await Cluster.start(context, { size: 2, leader: 0, memberFlags });
  const leader = await cluster.waitForLeader();
  await untilSaved(`file://${directory}`, await leader.client.put('secret', ''), key);
  const files = readdirSync(directory, { recursive: true, withFileTypes: true });
  const plain = files.filter((each) => each.isFile() && !/\.enc(\.part)?$/.test(each.name));
  assert.deepEqual(
    plain.map(({ name }) => name),
    [],
  );
});

test('after a rehearsal while the original was down, a restore asks, and both printed choices work', async (context) => {
  const url = `file://${temporaryDirectory(context)}`;
  const member = await startMember(context, { flags: [`--backup-url=${url}`] });
  const { name, peerUrl } = member;
  const ofMember = [
    `--name=${name}`,
    `--initial-cluster=${name}=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  const restore = (dataDir: string, ...more: string[]) =>
    etcdutl('backup', 'restore', url, `--data-dir=${dataDir}`, ...ofMember, ...more);
  const write = async (key: string): Promise<void> => {
    await connect(context, member).put(key, '');
    await untilHealth(member, /backup (ok|warning): 0\.0 s behind/);
    await untilSaved(url, 2);
  };
  await write('first');
  await member.stop();

  const drill = temporaryDirectory(context);
  await restore(drill);
  await member.start(`--data-dir=${drill}`);
  await untilSaved(url, await connect(context, member).put('drill', ''));
  await member.stop();

  await member.start();
  await write('order');
  await untilHealth(member, /backup warning.*backup accept/);
  const { exitCode, stderr } = await restore(temporaryDirectory(context));
  await waitUntil('a full backup of each side', async () => (await savedChains(url)).length === 3);
  assert.equal(exitCode, 1);
  const [ofDrill = '', ofOriginal = ''] = stderr.match(/--history=\S+/g) ?? [];
  const revisionOf = async (...flags: string[]) =>
    /holds revision (\d+)/.exec((await restore(temporaryDirectory(context), ...flags)).stdout)?.[1];
  assert.deepEqual([await revisionOf(ofDrill), await revisionOf(ofOriginal)], ['1000000003', '3']);
  assert.match((await etcdutl('backup', 'accept', url, ofDrill)).stderr, /has come after it/);
  await type(/run: (.*)/.exec(stderr)?.[1]);
  assert.equal(await revisionOf(), '3');
  await untilHealth(member, /backup ok/);
});
