import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Cluster } from '../cluster/support/cluster.js';
import { ClusterRun } from '../cluster/support/run.js';
import { missingProgramNotice, oracleServer, serverUnderTest } from '../support/programs.js';
import { UNLESS_FULL } from '../support/size.js';
import { directoryUrl, httpText, pairAt, rereadFlags, untilReady, untilState } from './pair.js';

test('rolling restarts switch the witness on and off', async (t) => {
  const flag = `--witness-url=${directoryUrl(t)}`;
  const memberFlags: string[][] = [[], []];
  const run = await ClusterRun.start(t, { size: 2, memberFlags });
  const { cluster } = run;
  const [first = assert.fail(), second = assert.fail()] = cluster.members;
  const restart = async (index: number, ...flags: string[]): Promise<void> => {
    const member = cluster.members[index] ?? assert.fail();
    await member.stop();
    memberFlags[index]?.splice(0, Infinity, ...flags);
    rereadFlags(cluster, member);
    await member.start();
    await run.progress();
  };
  assert.doesNotMatch(await httpText(first, '/metrics'), /kvorum_witness/);

  await restart(0, flag);
  await untilState(first, 'unused', /m2 runs without --witness-url/);
  await restart(1, flag);
  await untilReady(cluster);

  await restart(0);
  await untilState(second, 'unused', /m1 runs without --witness-url/);
  await first.kill();
  await run.standstill();
  await first.start();
  await restart(1);
  await run.finish();
});

test('a cluster grows to three, and uses its witness again when it has two', {
  skip: UNLESS_FULL,
}, async (t) => {
  // Without the check, a member can be added before the others have been connected for 5 s.
  const run = await ClusterRun.start(t, pairAt(directoryUrl(t), '--strict-reconfig-check=false'));
  const { cluster } = run;
  const { follower } = await untilReady(cluster);
  const third = await cluster.add('m3', { isLearner: true });
  await cluster.promote(third);
  for (const member of cluster.members) await untilState(member, 'unused', /this cluster has 3/);
  await run.progress();

  await cluster.remove(follower);
  await untilReady(cluster);
  await run.finish();
});

test('a member that runs alone replaces the one that is lost for good', async (t) => {
  const cluster = await Cluster.start(t, pairAt(directoryUrl(t)));
  const { leader, follower } = await untilReady(cluster);
  await leader.kill();
  await untilState(follower, 'alone');
  await follower.client.put('key', 'written alone');
  await cluster.remove(leader);
  const newcomer = await cluster.add('m3', { isLearner: true });
  await cluster.promote(newcomer);
  await untilReady(cluster);
  await follower.kill();
  await untilState(newcomer, 'alone');
  assert.equal((await newcomer.client.get('key'))?.value.toString(), 'written alone');
});

for (const [leader, name] of ['kvorum', 'etcd'].entries()) {
  test(`beside an etcd, the witness is not used, if ${name} leads`, async (t) => {
    const etcd = oracleServer();
    if (etcd === undefined) return t.skip(missingProgramNotice('etcd'));
    const url = directoryUrl(t);
    const cluster = await Cluster.start(t, {
      size: 2,
      leader,
      programs: [serverUnderTest(), etcd],
      memberFlags: [[`--witness-url=${url}`], []],
    });
    const [own = assert.fail(), other = assert.fail()] = cluster.members;
    await untilState(own, 'unused', /m2 is an etcd/);
    await own.client.put('key', 'value');
    assert.equal((await other.client.get('key'))?.value.toString(), 'value');
    assert.doesNotMatch(readdirSync(fileURLToPath(url)).join(), /witness/);
  });
}
