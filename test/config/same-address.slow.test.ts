import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

test('a member starts and is restored with two spellings of its address', async (t) => {
  const flags = [
    '--initial-advertise-peer-urls=http://[::1]:1',
    '--initial-cluster=default=http://[0:0:0:0:0:0:0:1]:1',
  ];
  const { clientUrl } = await startMember(t, { flags });
  const directory = temporaryDirectory(t);
  const file = join(directory, 'snapshot.db');
  for (const args of [
    ['snapshot', 'save', file, `--endpoints=${clientUrl}`],
    ['snapshot', 'restore', file, `--data-dir=${join(directory, 'data')}`, ...flags],
  ]) {
    const program = join(repositoryRoot, 'bin', args[1] === 'save' ? 'etcdctl' : 'etcdutl');
    const { exitCode, stderr } = await runCommand(process.execPath, [program, ...args]);
    assert.equal(exitCode, 0, stderr);
  }
});
