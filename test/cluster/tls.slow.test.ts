import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import test from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { sized } from '../support/size.js';
import { expectReplication, startMembers, waitFor } from './tls-members.js';

test('three members form a cluster over mutual TLS, and take up renewed certificates', async (t) => {
  if (!requireOpenssl(t)) return;
  const members = await startMembers(t, TestCa.create(t));
  await expectReplication(members);

  // A new CA altogether, and after it every connection is made anew: the members restart one
  // after the other, each finding the others with certificates of the new one without their restart.
  const renewed = TestCa.create(t, 'renewed');
  for (const member of members) member.install(renewed);
  await expectReplication(members);
  for (const member of sized({ quick: members.slice(0, 1), full: members })) {
    await member.process.stop();
    await member.process.start();
    await expectReplication(members);
  }
});

test('a member that waits for the others at its start takes up renewed certificates', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const members = await startMembers(t, authority, ['--auto-replace']);
  const last = members.at(-1) ?? assert.fail();
  await last.process.stop();
  // Without its data, it must ask the others before it can open anything.
  rmSync(last.process.dataDirectory, { recursive: true });
  last.install(TestCa.create(t, 'foreign'));
  const starting = last.process.start();
  await waitFor(() => last.process.output.includes('certificate signed by unknown authority'));

  last.install(authority);
  await starting;
  await expectReplication(members);
});

test('members with certificates of their own making form a cluster', async (t) => {
  const members = await startMembers(t, undefined, ['--peer-auto-tls']);
  await expectReplication(members);
});
