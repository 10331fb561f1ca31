import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { GrpcError } from '../support/grpc.js';
import { isLong } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import type { ClusterMember } from './support/cluster-member.js';
import { ClusterRun } from './support/run.js';

const ROUNDS = isLong ? 4 : 1;
const SYNC_DELAY_MS = 150;
/** Longer than the clients wait. So a member that answers a write has not logged it yet. */
const LONG_DELAY_MS = 2000;

test('the disk of a follower, then that of the leader, is slow', async (context) => {
  const run = await ClusterRun.start(context, { size: 3 });
  const { cluster } = run;
  for (let round = 0; round < ROUNDS; round++) {
    for (const slow of [await cluster.follower(), await cluster.waitForLeader()]) {
      slow.slowDownDisk(SYNC_DELAY_MS);
      await run.progress();
      slow.recoverDisk();
      await run.progress();
    }
  }
  await run.finish();
});

test('a member answers writes ahead of its slow disk, and is killed: it comes back with all that it has served', async (context) => {
  const run = await ClusterRun.start(context, { size: 3 });
  const { cluster } = run;
  for (let round = 0; round < ROUNDS; round++) {
    for (const role of ['follower', 'leader', 'follower, with its leader'] as const) {
      const leader = await cluster.waitForLeader();
      const slow = role === 'leader' ? leader : await cluster.follower();
      slow.slowDownDisk(run.dice.between(200, 800));
      await run.progress();
      slow.slowDownDisk(LONG_DELAY_MS);
      await waitUntil(`a write at the slow ${role}`, () => run.load.putMany('slow', slow));
      const served = await ownRevision(slow);
      // Without the leader, only the third member has what the slow one has answered.
      const alsoKilled = role === 'follower, with its leader' ? [leader] : [];
      await Promise.all([slow, ...alsoKilled].map((member) => member.kill()));
      slow.recoverDisk();
      const [first] = await Promise.all([ownRevision(slow), slow.start()]);
      assert.ok(first >= served, `the ${role} had served ${served}, and went back to ${first}`);
      await run.progress();
      for (const member of alsoKilled) await member.start();
    }
  }
  await run.finish();
});

/** The revision of the first serializable read that the member answers. */
function ownRevision({ name, client }: ClusterMember): Promise<number> {
  const request = { key: Buffer.from('none'), serializable: true };
  return waitUntil(`a read at ${name}`, async () => {
    try {
      return (await client.call(KV.methods.range, request)).header?.revision;
    } catch (error) {
      if (error instanceof GrpcError) return undefined;
      throw error;
    }
  });
}
