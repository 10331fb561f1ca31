import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Report } from '../../src/findings/index.js';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';

const days = (count: number) => ({ endsInHours: 24 * count });
const endOf = (file: string): number =>
  Date.parse(new X509Certificate(readFileSync(file)).validTo) / 1000;

test('certificates that end', async (t) => {
  if (!requireOpenssl(t)) return;
  const root = TestCa.create(t);
  const authorityFor = (name: string, count: number) =>
    root.createIntermediate(t, name, days(count))[0];
  const authority = authorityFor('issuer', 400);
  const client = authority.issue('client', days(31));
  const peer = authority.issue('peer', days(90));
  const bundle = join(root.directory, 'bundle.crt');
  const trust = (...all: TestCa[]): void =>
    writeFileSync(bundle, Buffer.concat(all.map(({ caFile }) => readFileSync(caFile))));
  trust(authority);
  const [metricsPort, peerPort] = await freePorts(2);
  const { clientUrl } = await startMember(t, {
    flags: [
      `--cert-file=${client.certFile}`,
      `--key-file=${client.keyFile}`,
      `--peer-cert-file=${peer.certFile}`,
      `--peer-key-file=${peer.keyFile}`,
      `--peer-trusted-ca-file=${bundle}`,
      `--listen-metrics-urls=https://127.0.0.1:${metricsPort}`,
      `--listen-peer-urls=https://127.0.0.1:${peerPort}`,
    ],
  });
  const found = async (): Promise<string> => {
    const answer = await fetch(`${clientUrl}/v3/kvorum/findings`, { method: 'POST', body: '{}' });
    const { findings = [] } = (await answer.json()) as Partial<Report>;
    return findings
      .map(({ name, detail }) => `${name}: ${detail}`)
      .filter((text) => text.startsWith('cert'))
      .join('\n');
  };
  const ends = async (): Promise<Record<string, number>> => {
    const text = await (await fetch(`${clientUrl}/metrics`)).text();
    const lines = text.matchAll(
      /^kvorum_certificate_expiry_timestamp_seconds\{flag="(.*)"\} (\d+)$/gm,
    );
    return Object.fromEntries([...lines].map(([, flag, value]) => [flag, Number(value)]));
  };

  await t.test('the metric has the end of each file', async () => {
    assert.deepEqual(await ends(), {
      'cert-file': endOf(client.certFile),
      'peer-cert-file': endOf(peer.certFile),
      'peer-trusted-ca-file': endOf(authority.caFile),
    });
    assert.equal(await found(), '');
  });

  await t.test('the finding lasts until a renewal that can be used', async () => {
    authority.issue('client', days(29));
    assert.match(await found(), /^certificate_expiring: CN=client in .*client.crt \(--cert-file\)/);
    authority.issue('client', days(-1));
    assert.match(await found(), /^certificate_expired: CN=client/);
    const renewed = authority.issue('renewed', days(100));
    copyFileSync(renewed.certFile, client.certFile);
    assert.match(await found(), /^certificate_expired: CN=client/);
    copyFileSync(renewed.keyFile, client.keyFile);
    assert.equal(await found(), '');
    assert.equal((await ends())['cert-file'], endOf(renewed.certFile));
  });

  await t.test('an authority counts, unless it was renewed, or has expired unneeded', async () => {
    trust(authority, authorityFor('other', 5));
    assert.match(await found(), /^certificate_expiring: CN=other .*--peer-trusted-ca-file/);
    trust(authorityFor('issuer', -1), authorityFor('other', 100));
    assert.match(await found(), /^certificate_expired: CN=issuer/);
    trust(authority, authorityFor('issuer', 5), authorityFor('other', -1));
    assert.equal(await found(), '');
  });

  await t.test('an issuer in the chain counts', async () => {
    const { certFile, keyFile } = authorityFor('brief', 5).issue('peer', days(90));
    copyFileSync(certFile, peer.certFile);
    copyFileSync(keyFile, peer.keyFile);
    assert.match(await found(), /^certificate_expiring: CN=brief .*--peer-cert-file/);
  });
});
