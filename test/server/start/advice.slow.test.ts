/** The commands that a refusal prints, typed into a shell. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { replaceAdvice } from '../../../src/server/start/advice.js';
import { checkRestoreTargets } from '../../../src/server/start/directory/new-member.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { syncMarkPath } from '../../../src/storage/wal/index.js';
import { runCommand } from '../../support/command.js';
import { temporaryFolder } from '../../support/folders.js';
import { startMember } from '../../support/member.js';
import { repositoryRoot } from '../../support/repository.js';

for (const [wal, hasLog] of [
  ['', true],
  ['log', true],
  ['log', false],
  ['my data/wal', true],
  ['my data/member/wal', true],
] as const) {
  test(`files are set aside again and again with --wal-dir=${wal}, log: ${hasLog}`, async (context) => {
    const root = temporaryFolder(context);
    const dataDir = join(root, 'my data');
    const walDir = wal === '' ? '' : join(root, wal);
    const walFolder = walDir || join(dataDir, 'member', 'wal');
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
      mkdirSync(walFolder, { recursive: true });
      if (hasLog) writeFileSync(join(walFolder, '0000000000000000-0000000000000000.wal'), '');
      writeFileSync(syncMarkPath(walFolder), '');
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
    dataFolder: join(temporaryFolder(context), 'my data'),
  });
  const type = (command: string) =>
    runCommand('sh', ['-c', `PATH=${join(repositoryRoot, 'bin')}:$PATH; ${command}`]);
  const etcdctl = (words: string) => type(`etcdctl --endpoints=${member.clientUrl} ${words}`);
  const loseLogAndType = async (pattern: RegExp) => {
    await member.stop();
    rmSync(join(member.dataFolder, 'member', 'wal'), { recursive: true });
    await assert.rejects(member.start(), /its log is missing/);
    return await type(
      [...member.output.matchAll(pattern)].at(-1)?.slice(1).join(' && ') ?? assert.fail(),
    );
  };
  await etcdctl('put key value');
  for (const left of ['fixtures', 'initial-restore']) mkdirSync(join(member.dataFolder, left));
  const salvaged = await loseLogAndType(/can be read here: ([^;]*);.* goes on with: ([^;]*)/g);
  assert.equal(salvaged.exitCode, 0, salvaged.stderr);
  await member.start();
  assert.equal((await etcdctl('get key')).stdout, 'key\nvalue\n');
  assert.match((await loseLogAndType(/is restored with: ([^"]*)/g)).stderr, /FILE/);
  await assert.rejects(member.start(), /run the restore again/);
});

test('an order without an occasion is refused with an example', async (context) => {
  const flags = ['--force-new-cluster-once=true'];
  await assert.rejects(startMember(context, { flags }), /like m1@7/);
});
