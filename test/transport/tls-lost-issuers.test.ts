/** Node.js 20 to 24 never free the issuers that they tell. These tests count how often that happens. */
import assert from 'node:assert/strict';
import type { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import test from 'node:test';
import { TLSSocket } from 'node:tls';
import {
  type HandshakenSocket,
  LOST_BYTES_PER_HOUR,
  MAX_REMEMBERED,
  SentCertificates,
} from '../../src/transport/tls/sent-certificates.js';
import { formOf, planOf } from '../compat/tls/certificate-forms.js';
import { writeForm } from '../compat/tls/judges.js';
import { der, integer, nameOf, sequence } from '../compat/tls/mint.js';
import { ManualClock } from '../support/manual-clock.js';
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
    if (told?.issuerCertificate && !tell.call(this)?.issuerCertificate) losses++;
    return told;
  });
  const visit = () => exchange(t, port, { ...form, ca: form.trusted });
  for (let count = 0; count < 5; count++) await visit();
  assert.ok(losses <= 1, `${losses} losses`);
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
  assert.ok(losses <= 2, `${losses} losses`);
});

/** A door that admits whoever comes with the issuer "good", on a Node that loses issuers or not. */
function door({ losesIssuers }: { losesIssuers: boolean }) {
  const clock = new ManualClock();
  const certificates = new SentCertificates(clock);
  const lost: string[] = [];
  const admits = (
    name: string,
    issuer: string,
    { authority = 'ours', objection = 'UNKNOWN' } = {},
  ) => {
    const none = sequence();
    const leaf = sequence(sequence(integer(1), none, nameOf(authority), none, nameOf(name), none));
    let isTaken = false;
    const socket: HandshakenSocket = {
      ssl: {
        verifyError: () => (objection === '' ? null : { code: objection }),
        getSession: () => sequence(integer(1), der(0xa3, leaf)),
      },
      getPeerX509Certificate() {
        if (isTaken) return undefined;
        isTaken = losesIssuers;
        if (isTaken) lost.push(issuer);
        const raw: Buffer = Buffer.from(issuer);
        return { issuerCertificate: { raw } } as X509Certificate;
      },
    };
    try {
      certificates.present(socket, ([, sent]) => assert.ok(String(sent) === 'good', 'refused'));
      return true;
    } catch (error) {
      assert.match(String(error), /refused/);
      return false;
    }
  };
  return { admits, lost, clock };
}

test('where nothing is lost, only what a connection has sent counts', () => {
  const { admits } = door({ losesIssuers: false });
  const verdicts = ['bad', 'good', 'bad'].map((issuer) => admits('client', issuer));
  assert.deepEqual(verdicts, [false, true, false]);
});

test('ever new clients of a CA stop losing issuers', () => {
  const { admits, lost } = door({ losesIssuers: true });
  for (let count = 0; count < 2 * MAX_REMEMBERED; count++) assert.ok(admits(`${count}`, 'good'));
  assert.equal(lost.length, MAX_REMEMBERED);
});

test("a fixed chain counts after a minute, or at once if OpenSSL's opinion changes", () => {
  const { admits, clock } = door({ losesIssuers: true });
  assert.deepEqual([admits('client', 'bad'), admits('client', 'good')], [false, false]);
  assert.ok(admits('client', 'good', { objection: '' }));
  clock.advance(60_000);
  assert.ok(admits('client', 'good'));
});

test('strangers lose a limited amount, and lock out neither known CAs nor usual chains', () => {
  const { admits, lost, clock } = door({ losesIssuers: true });
  assert.ok(admits('early', 'good'));
  const large = 'x'.repeat(50_000);
  for (let count = 0; count < 200; count++)
    assert.ok(!admits(`${count}`, large, { authority: 'theirs' }));
  assert.ok(lost.join('').length <= LOST_BYTES_PER_HOUR + large.length);
  assert.ok(admits('late', 'good'));
  assert.ok(admits('usual', 'good', { authority: 'new', objection: '' }));
  assert.ok(!admits('unusual', 'good', { authority: 'newer' }));
  clock.advance(3_600_000);
  assert.ok(admits('unusual', 'good', { authority: 'newer' }));
});
