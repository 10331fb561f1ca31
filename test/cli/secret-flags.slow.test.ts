import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';

test('a password on the command line is neither logged nor served', async (t) => {
  const member = await startMember(t, {
    flags: [
      '--enable-pprof',
      ...['--discovery-user=ann:hunter1', '-discovery-user', 'bob:hunter2'],
      ...['--discovery-password=hunter3', '--discovery-password', 'hunter4'],
    ],
  });
  const served = ['/debug/vars', '/debug/pprof/cmdline'].map(async (path) =>
    (await fetch(`${member.clientUrl}${path}`)).text(),
  );
  for (const text of [member.output, ...(await Promise.all(served))]) {
    assert.match(text, /--enable-pprof.*ann:\*\*\*.*bob:\*\*\*/);
    assert.doesNotMatch(text, /hunter/);
  }
});

test('credentials in a URL that is refused are not logged', async (t) => {
  for (const flag of [
    '--backup-url=s3://id:hunter/1@bucket/a',
    '--witness-url=https://ann:hunter2@store.invalid/a?signature=hunter3',
  ]) {
    const words = [
      join(repositoryRoot, 'bin', 'etcd'),
      `--data-dir=${temporaryDirectory(t)}`,
      flag,
    ];
    const { stderr, exitCode } = await runCommand(process.execPath, words);
    assert.equal(exitCode, 1);
    assert.match(stderr, /"level":"fatal".*--(backup|witness)-url: /);
    assert.doesNotMatch(stderr, /hunter/);
  }
});
