import assert from 'node:assert/strict';
import { mkdirSync, rmdirSync } from 'node:fs';
import { test } from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { startMember } from '../support/member.js';

test('a member does not run with the flag to force while its data says that it ran without', async (context) => {
  const first = await startMember(context);
  await first.stop();
  const { dataDirectory, clientPort, peerPort } = first;
  const forced = { dataDirectory, clientPort, peerPort, flags: ['--force-new-cluster'] };
  const obstacle = `${layoutOf(dataDirectory).timelineFile}.tmp`;
  mkdirSync(obstacle);
  await assert.rejects(startMember(context, forced), /timeline\.tmp/);
  await first.start();
  await first.stop();
  rmdirSync(obstacle);
  await startMember(context, forced);
});
