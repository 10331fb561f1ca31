import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { startMember } from '../support/member.js';
import { programAt } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

for (const name of ['etcd', 'kvorum']) {
  test(`a server started as ${name} has that name and its flags, but not its variables`, async (t) => {
    const member = await startMember(t, {
      program: programAt(join(repositoryRoot, 'bin', name)),
      flags: ['--max-txn-ops=77'],
      environment: { ETCD_INITIAL_CLUSTER_TOKEN: 'secret' },
    });
    const read = (file: string): string => readFileSync(`/proc/${member.pid}/${file}`, 'utf8');
    assert.equal(read('comm'), `${name}\n`);
    assert.match(read('cmdline'), new RegExp(`^${name} --name=default .* --max-txn-ops=77\0*$`));
    assert.doesNotMatch(read('cmdline'), /secret/);
  });
}
