import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './support/cluster.js';
import type { ClusterMember } from './support/cluster-member.js';

/** One write after the other until `isDone`; none may fail. test/sim/pauses tells how long they wait. */
async function write({ client }: ClusterMember, isDone: () => boolean): Promise<void> {
  while (!isDone()) await assert.doesNotReject(client.put('key', 'value'));
}

const cases = [
  {
    title: 'is removed',
    leave: (cluster: Cluster, leader: ClusterMember) => cluster.remove(leader),
  },
  { title: 'is stopped', leave: (_: Cluster, leader: ClusterMember) => leader.stop() },
];

for (const { title, leave } of cases) {
  test(`when the leader ${title}, no write through another member is lost`, async (context) => {
    const cluster = await Cluster.start(context, {
      size: 3,
      flags: ['--strict-reconfig-check=false'],
    });
    const leader = await cluster.waitForLeader();
    let isDone = false;
    const writers = cluster.others(leader).flatMap((member) => {
      return Array.from({ length: 4 }, () => write(member, () => isDone));
    });
    await leave(cluster, leader);
    isDone = true;
    await Promise.all(writers);
  });
}
