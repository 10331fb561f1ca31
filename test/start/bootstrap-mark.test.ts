import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { InitialMember, ServerOptions } from '../../src/server/options.js';
import { openMemberData } from '../../src/start/open-member.js';
import { closeMember, memberDependencies, memberOptions } from '../server/snapshots/support.js';
import { temporaryDirectory } from '../support/directories.js';

const members = (...names: string[]): InitialMember[] =>
  names.map((name, position) => ({ name, peerUrls: [`http://127.0.0.1:${position + 1}`] }));

/** Opens a data directory as a start does, and closes it before the member has taken part. */
async function begin(options: ServerOptions) {
  const data = await openMemberData(options, memberDependencies());
  const { clusterId, bootstrapPeers } = data.log;
  await closeMember(data);
  return { clusterId, memberCount: bootstrapPeers.length };
}

test('an initial member that has not taken part begins anew with the settings of its next start', async (context) => {
  const options = memberOptions(temporaryDirectory(context));
  const three = { ...options, initialMembers: members('one', 'two', 'three') };
  const first = await begin(three);
  assert.deepEqual(await begin(three), first);
  const four = await begin({ ...options, initialMembers: members('one', 'two', 'three', 'four') });
  assert.equal(four.memberCount, 4);
  assert.notEqual(four.clusterId, first.clusterId);
});

test('an initial member that has not taken part does not bootstrap a cluster alone if its settings are gone', async (context) => {
  const options = memberOptions(temporaryDirectory(context));
  const three = { ...options, initialMembers: members('one', 'two', 'three') };
  const first = await begin(three);
  const alone = { ...options, initialMembers: members('one') };
  await assert.rejects(begin(alone), /repeat the --initial-cluster/);
  assert.deepEqual(await begin(three), first);
});
