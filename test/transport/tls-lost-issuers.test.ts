/** The issuers that a client sends are read from each of its connections. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import test from 'node:test';
import { TLSSocket } from 'node:tls';
import { formOf, planOf } from '../compat/tls/certificate-forms.js';
import { writeForm } from '../compat/tls/judges.js';
import { integer, sequence } from '../compat/tls/mint.js';
import { exchange, PLAIN, start } from './tls-server.js';

test('with a revocation list, a client that comes back loses no issuers, admitted or revoked', async (t) => {
  const plan = planOf('ours', 1);
  plan.sent.push(plan.root);
  const form = formOf('', plan);
  const { caFile, ...own } = writeForm(t, form);
  const revocationListFile = `${caFile}.crl`;
  const revoke = (...serials: number[]): void => {
    const entries = sequence(...serials.map((serial) => sequence(integer(serial))));
    writeFileSync(revocationListFile, sequence(sequence(sequence(), sequence(), entries)));
  };
  revoke();
  const { server, port } = await start(t, {
    ...PLAIN,
    ...own,
    trustedCaFile: caFile,
    revocationListFile,
  });
  let losses = 0;
  const tell = TLSSocket.prototype.getPeerX509Certificate;
  t.mock.method(TLSSocket.prototype, 'getPeerX509Certificate', function (this: TLSSocket) {
    const told = tell.call(this);
    // A Node.js that leaks the issuers takes them from the connection.
    if (told?.issuerCertificate && !tell.call(this)?.issuerCertificate) losses++;
    return told;
  });
  const visit = () => exchange(t, port, { ...form, ca: form.trusted });
  for (let count = 0; count < 5; count++) await visit();
  // The root, the intermediate CA, the leaf.
  for (const serials of [[3], [2, 3], [1, 2, 3]]) {
    revoke(...serials);
    await assert.rejects(visit());
    assert.equal(
      (await server.line()).error,
      `transport: certificate serial 0${serials[0]} revoked`,
    );
  }
  revoke();
  assert.equal(await visit(), 'hello');
  assert.equal(losses, 0);
});
