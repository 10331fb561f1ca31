import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster as ClusterService, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { isLong, sized, UNLESS_FULL } from '../support/size.js';
import { ClusterRun } from './support/run.js';

/** With the check, a change waits until all members were connected for five seconds. */
const FLAGS = isLong ? [] : ['--strict-reconfig-check=false'];
const ROUNDS = isLong ? 3 : 1;

test('a member that lost its disk is removed, and replaced under its name with a new data directory', {
  skip: UNLESS_FULL,
}, async (context) => {
  const run = await ClusterRun.start(context, { size: 3, flags: FLAGS });
  const { cluster } = run;
  for (let round = 0; round < ROUNDS; round++) {
    for (const lost of [await cluster.follower(), await cluster.waitForLeader()]) {
      await lost.kill();
      await cluster.waitForLeader();
      await cluster.remove(lost);
      await run.progress(10);
      const replacement = await cluster.add(lost.name);
      assert.notEqual(replacement.id, lost.id);
      await run.progress(10);
    }
  }
  await run.finish();
});

test('a learner is added under load, follows, serves no linearizable reads, and is promoted', async (context) => {
  const run = await ClusterRun.start(context, { size: 3, flags: FLAGS });
  const { cluster } = run;
  const learner = await cluster.add('learner', { isLearner: true });
  assert.equal((await learner.client.call(Maintenance.methods.status, {})).isLearner, true);
  await assert.rejects(learner.client.get('register/0'), /rpc not supported for learner/);
  await run.progress();
  await cluster.promote(learner);
  await run.progress();
  await run.finish();
});

test('the last member that is left starts again alone, even if it is killed right after the other was removed', async (context) => {
  const run = await ClusterRun.start(context, { size: 2, flags: FLAGS });
  const { cluster } = run;
  const removed = await cluster.follower();
  const last = await cluster.waitForLeader();
  await run.finish();
  await last.client.call(ClusterService.methods.memberRemove, { id: removed.id });
  await last.kill();
  await removed.kill();
  await last.start();
  await last.client.put('key', 'value');
});

const JOINERS = sized({ quick: ['m2', 'm3'], full: ['m2', 'm3', 'm4', 'm5'] });

test(`a cluster grows from one member to ${JOINERS.length + 1} and shrinks back to one`, async (context) => {
  const run = await ClusterRun.start(context, { size: 1, flags: FLAGS });
  const { cluster } = run;
  for (const name of JOINERS) {
    await cluster.add(name);
    await run.progress(10);
  }
  const leader = await cluster.waitForLeader();
  // The leader goes first, then any.
  for (const member of [leader, ...cluster.others(leader).slice(1)]) {
    await cluster.remove(member);
    await run.progress(10);
  }
  await run.finish();
});
