/** The snapshot commands that etcd has moved to etcdutl, given to the program etcdctl. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { needsPosix } from '../support/platforms.js';
import { repositoryRoot } from '../support/repository.js';

const etcdctl = (line: string) => runCommand(join(repositoryRoot, 'bin/etcdctl'), line.split(' '));

test('without a file they print the help', needsPosix('sh'), async () => {
  for (const line of ['snapshot status', 'snapshot restore', 'snapshot status --help']) {
    const { exitCode, stdout } = await etcdctl(line);
    assert.equal(exitCode, 0, line);
    assert.match(stdout, /etcdctl snapshot \[command\]/);
  }
});

test(
  'with a missing file they fail, or a script would trust its backup',
  needsPosix('sh'),
  async () => {
    const { exitCode, stdout, stderr } = await etcdctl('snapshot status backup.db');
    assert.deepEqual([exitCode, stdout], [1, '']);
    assert.match(stderr, /^Error: .*backup\.db/m);
  },
);
