/** Whom a whole cluster lets in. test/transport checks these rules on single connections. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import {
  createMembers,
  expectReplication,
  NAMES,
  REFUSED,
  startMembers,
  waitFor,
} from './tls-members.js';

test('without a file of CAs, members trust those of the system', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const environment = { SSL_CERT_FILE: authority.caFile };
  const flags = ['--peer-trusted-ca-file='];
  await expectReplication(await startMembers(t, authority, flags, environment));
});

test('a member with a foreign certificate stays alone, and the others say why', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const members = await createMembers(t, authority);
  const [first, second, third] = members;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  third.install(TestCa.create(t, 'foreign'));
  const outcast = third.process.start().catch(() => {});
  t.after(() => outcast);
  await Promise.all([first.process.start(), second.process.start()]);
  await expectReplication([first, second]);
  const failure = 'x509: certificate signed by unknown authority';
  await waitFor(() => [first, third].every(({ process }) => process.output.includes(failure)));

  // With the right certificate it is one of them, without any restart.
  third.install(authority);
  await outcast;
  await expectReplication(members);
});

test('a revoked member is cut off from the next connection on, and knows why', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const crl = authority.revocationList('DER');
  const members = await startMembers(t, authority, [`--peer-crl-file=${crl}`]);
  const [first, , third] = members;
  assert.ok(first !== undefined && third !== undefined);
  authority.revoke(third.files);
  authority.revocationList('DER');
  await third.process.stop();
  const restart = third.process.start().catch(() => {});
  t.after(() => restart);
  await waitFor(() => /certificate serial [0-9a-f]+ revoked/.test(first.process.output));
  await waitFor(() => third.process.output.includes(REFUSED));
  await expectReplication(members.slice(0, 2));
});

test('members are told by their common names', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  await expectReplication(
    await startMembers(t, authority, [`--peer-cert-allowed-cn=${NAMES.join()}`]),
  );
});

test('a member with a name that is not allowed learns why it stays alone', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const [first, second, refused] = await createMembers(t, authority, [
    `--peer-cert-allowed-cn=${NAMES.slice(0, 2).join()}`,
  ]);
  assert.ok(first !== undefined && second !== undefined && refused !== undefined);
  const starting = refused.process.start().catch(() => {});
  await Promise.all([first.process.start(), second.process.start()]);
  await waitFor(() => refused.process.output.includes(REFUSED));
  await refused.process.stop();
  await starting;
});
