import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { startMember } from '../support/member.js';
import { programAt } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

for (const name of ['etcd', 'kvorum']) {
  test(`a server started as ${name} has that name, its path and its flags, but not its variables`, async (t) => {
    const member = await startMember(t, {
      program: programAt(join(repositoryRoot, 'bin', name)),
      flags: ['--max-txn-ops=77'],
      environment: { ETCD_INITIAL_CLUSTER_TOKEN: 'secret' },
    });
    const read = (file: string): string => readFileSync(`/proc/${member.pid}/${file}`, 'utf8');
    assert.equal(read('comm'), `${name}\n`);
    const words = read('cmdline').replace(/\0+$/, '').split('\0');
    assert.deepEqual(
      [...words.slice(0, 3), words.at(-1)],
      [name, join(repositoryRoot, 'bin', name), '--name=default', '--max-txn-ops=77'],
    );
    assert.doesNotMatch(read('cmdline'), /secret/);
  });
}
