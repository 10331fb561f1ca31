import test from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { sized } from '../support/size.js';
import { expectReplication, startMembers } from './tls-members.js';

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

test('members with certificates of their own making form a cluster', async (t) => {
  const members = await startMembers(t, undefined, ['--peer-auto-tls']);
  await expectReplication(members);
});
