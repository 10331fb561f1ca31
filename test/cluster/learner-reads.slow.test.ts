import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Auth } from '../../src/proto/generated/etcdserverpb.js';
import { etcdctl } from '../cli/golden-replay.js';
import { Cluster } from './support/cluster.js';

test('a learner with --learner-reads reads what was just written elsewhere', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const [voter] = cluster.members;
  assert.ok(voter !== undefined);
  const learner = await cluster.add('learner', { isLearner: true, flags: ['--learner-reads'] });
  for (let round = 0; round < 50; round++) {
    const revision: number = await voter.client.put('key', String(round));
    const read = await learner.client.get('key');
    assert.equal(read?.value.toString(), String(round));
    assert.equal(read.modRevision, revision);
  }
  await assert.rejects(learner.client.put('key', ''), /rpc not supported for learner/);
});

test('users log in at a learner with --learner-reads, and it counts as healthy', async (context) => {
  const flags = ['--learner-reads', '--bcrypt-cost=4'];
  const cluster = await Cluster.start(context, { size: 1, flags });
  const learner = await cluster.add('learner', { isLearner: true });
  const [voter] = cluster.members;
  assert.ok(voter !== undefined);
  const { methods } = Auth;
  await voter.client.call(methods.userAdd, { name: 'root', password: 'root' });
  await voter.client.call(methods.userGrantRole, { user: 'root', role: 'root' });
  await voter.client.call(methods.authEnable, {});
  // The machine may be busy.
  const options = ['--user=root:root', '--command-timeout=60s', '--dial-timeout=60s'];
  const { stdout, stderr } = await etcdctl([
    'endpoint',
    'health',
    `--endpoints=${learner.clientAddress}`,
    ...options,
  ]);
  assert.match(stdout.toString() + stderr, /is healthy/);
});
