import assert from 'node:assert/strict';
import { mkdirSync, rmdirSync } from 'node:fs';
import { test } from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { Cluster } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';

test('a forced start that cannot record its flag ends, and removes no member', async (context) => {
  const first = await startMember(context);
  const client = new EtcdClient(first.clientAddress);
  context.after(() => client.close());
  await client.call(Cluster.methods.memberAdd, {
    peerUrls: ['http://127.0.0.1:9'],
    isLearner: true,
  });
  await first.stop();
  const { dataDirectory, clientPort, peerPort } = first;
  const forced = { dataDirectory, clientPort, peerPort, flags: ['--force-new-cluster'] };
  const obstacle = `${layoutOf(dataDirectory).timelineFile}.tmp`;
  mkdirSync(obstacle);
  await assert.rejects(startMember(context, forced), /timeline\.tmp/);
  await first.start();
  assert.equal((await client.call(Cluster.methods.memberList, {})).members.length, 2);
  await first.stop();
  rmdirSync(obstacle);
  await startMember(context, forced);
});
