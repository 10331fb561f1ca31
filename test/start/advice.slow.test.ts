/** The commands that a refusal prints, typed into a shell. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkRestoreTargets } from '../../src/recovery/directory/new-member.js';
import { replaceAdvice } from '../../src/start/advice.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { syncMarkPath } from '../../src/storage/wal/index.js';
import { comeBackEmpty, connect, untilHealth, untilSaved } from '../backup/saved.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { type Member, startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

const SALVAGE = /can be read here: ([^;]*);.* goes on with: ([^;]*)/g;
const RESTORE = /is restored with: ([^"]*)/g;

const type = (command: string) =>
  runCommand('sh', ['-c', `PATH=${join(repositoryRoot, 'bin')}:$PATH; ${command}`]);

async function adviceWithoutLog(member: Member, pattern: RegExp): Promise<string> {
  await member.stop();
  rmSync(join(member.dataDirectory, 'member', 'wal'), { recursive: true });
  await assert.rejects(member.start(), /its WAL is missing/);
  return [...member.output.matchAll(pattern)].at(-1)?.slice(1).join(' && ') ?? assert.fail();
}

for (const [wal, hasLog] of [
  ['', true],
  ['log', true],
  ['log', false],
  ['my data/wal', true],
  ['my data/volume/wal', true],
  ['my data/member/wal', true],
] as const) {
  test(`files are set aside again and again with --wal-dir=${wal}, log: ${hasLog}`, async (context) => {
    const root = temporaryDirectory(context);
    const dataDir = join(root, 'my data');
    const walDir = wal === '' ? '' : join(root, wal);
    const walDirectory = walDir || join(dataDir, 'member', 'wal');
    const initialMembers = ['a', 'b'].map((name) => ({ name, peerUrls: [] }));
    const options = {
      initialMembers,
      dataDir,
      walDir,
      name: 'a',
      advertisePeerUrls: [],
      autoReplace: true,
    };
    for (const unixMs of [1000, 2000, 3000]) {
      mkdirSync(join(dataDir, 'member', 'backend'), { recursive: true });
      mkdirSync(walDirectory, { recursive: true });
      if (hasLog) writeFileSync(join(walDirectory, '0000000000000000-0000000000000000.wal'), '');
      writeFileSync(syncMarkPath(walDirectory), '');
      const advice = replaceAdvice(options, { hasLog, unixMs });
      const moved = await runCommand('sh', ['-c', advice.slice(advice.indexOf('mv '))]);
      assert.equal(moved.exitCode, 0, moved.stderr);
      await checkRestoreTargets(dataDir, walDir, nodeDisk);
    }
    assert.deepEqual(
      readdirSync(root).filter((name) => name !== 'log'),
      ['my data'],
    );
    const names = readdirSync(root, { recursive: true, encoding: 'utf8' });
    assert.equal(names.filter((name) => name.endsWith('.wal')).length, hasLog ? 3 : 0);
  });
}

test('a member without its log goes on by the printed command, and not empty after one that fails', async (context) => {
  const member = await startMember(context, {
    dataDirectory: join(temporaryDirectory(context), 'my data'),
  });
  const etcdctl = (words: string) => type(`etcdctl --endpoints=${member.clientUrl} ${words}`);
  await etcdctl('put key value');
  for (const left of ['fixtures', 'initial-restore']) mkdirSync(join(member.dataDirectory, left));
  writeFileSync(join(member.dataDirectory, 'audit.log'), '');
  const salvaged = await type(await adviceWithoutLog(member, SALVAGE));
  assert.equal(salvaged.exitCode, 0, salvaged.stderr);
  await member.start();
  assert.equal((await etcdctl('get key')).stdout, 'key\nvalue\n');
  assert.match((await type(await adviceWithoutLog(member, RESTORE))).stderr, /FILE/);
  await assert.rejects(member.start(), /run the restore again/);
});

test('an order without an occasion is refused with an example', async (context) => {
  const flags = ['--force-new-cluster-once=true'];
  await assert.rejects(startMember(context, { flags }), /like m1@7/);
});

test('a printed restore that has failed can be typed again, with the option that it names', async (context) => {
  const flags = [`--backup-url=file://${temporaryDirectory(context)}`];
  const [member, other] = [
    await startMember(context, { flags }),
    await startMember(context, { flags }),
  ];
  await connect(context, member).put('key', 'value');
  for (const each of [member, other]) await untilHealth(each, /backup ok/);
  const command = await adviceWithoutLog(member, RESTORE);
  const [, option] = /given members and token have (\S+)/.exec((await type(command)).stderr) ?? [];
  const again = await type(`${command} ${option}`);
  assert.equal(again.exitCode, 0, again.stderr);
  await member.start();
  assert.equal(`${(await connect(context, member).get('key'))?.value}`, 'value');
  assert.doesNotMatch(member.output, /invalid file/);
});

for (const isUnrelated of [false, true]) {
  test(`the printed salvage keeps a member's line of the backup, unrelated: ${isUnrelated}`, async (context) => {
    const url = `file://${temporaryDirectory(context)}`;
    const member = await startMember(context, { flags: [`--backup-url=${url}`] });
    const save = async () => untilSaved(url, await connect(context, member).put('key', ''));
    await save();
    if (isUnrelated) {
      await member.stop();
      await comeBackEmpty(member);
      await connect(context, member).put('other', '');
      await save();
    }
    const salvaged = await type(await adviceWithoutLog(member, SALVAGE));
    assert.equal(salvaged.exitCode, 0, salvaged.stderr);
    await member.start();
    await save();
    const { stdout } = await type(`etcdutl backup list ${url} -w json`);
    assert.equal(JSON.parse(stdout).at(-1).unrelated, isUnrelated);
  });
}
