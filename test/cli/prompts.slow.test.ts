/** Standard output has only data. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { TerminalRun } from '../support/terminal.js';

test('a question does not land in a redirected file', async (t) => {
  const cwd = temporaryDirectory(t);
  writeFileSync(join(cwd, 'password'), 'sesame\n');
  const flags = [`--initial-root-password-file=${join(cwd, 'password')}`, '--bcrypt-cost=4'];
  const member = await startMember(t, { flags });
  const environment = {
    PATH: `${join(repositoryRoot, 'bin')}:${process.env.PATH}`,
    ETCDCTL_ENDPOINTS: member.clientUrl,
    ETCDCTL_USER: 'root',
    ETCDCTL_DIAL_TIMEOUT: '30s',
    ETCDCTL_COMMAND_TIMEOUT: '30s',
  };
  const piped = (line: string, more = '') =>
    runCommand('/bin/sh', ['-c', line], { environment, stdin: `sesame\n${more}` });

  await t.test('kvorum asks on standard error', async () => {
    const txn = await piped('kvorum txn -i', '\nput k v\n\n\n');
    assert.equal(txn.stdout, 'SUCCESS\n\nOK\n');
    assert.match(txn.stderr, /^Password: \ncompares:\n/);
    const added = await piped('kvorum user add ann', 'sesame\nsesame\n');
    assert.equal(added.stdout, 'User ann created\n');
    assert.match((await piped('kvorum export --prefix=k')).stdout, /^\{/);
  });

  await t.test('etcdctl asks a script on standard output, as that of etcd does', async () => {
    assert.equal((await piped('etcdctl get k')).stdout, 'Password: \nk\nv\n');
  });

  await t.test('a person sees the question of both, and not the password', async (t) => {
    if (requireProgram(t, 'script') === undefined) return;
    for (const program of ['kvorum', 'etcdctl']) {
      const terminal = new TerminalRun(t, `${program} get k > file`, { cwd, environment });
      await terminal.shows(/Password: /);
      terminal.type('sesame\n');
      assert.equal(await terminal.ended, 0);
      assert.equal(terminal.screen, 'Password: \n');
      assert.equal(readFileSync(join(cwd, 'file'), 'utf8'), 'k\nv\n');
    }
  });
});
