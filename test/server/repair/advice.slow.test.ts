/** The commands that a refusal prints, typed into a shell. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { replaceAdvice } from '../../../src/server/start/advice.js';
import { checkRestoreTargets } from '../../../src/server/start/directory/new-member.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { syncMarkPath } from '../../../src/storage/wal/index.js';
import { runCommand } from '../../support/command.js';
import { temporaryFolder } from '../../support/folders.js';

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
