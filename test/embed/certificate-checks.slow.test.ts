/** A check of certificates that the flags ask for is made, or a new member does not start. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { loadConfig } from '../../src/config/index.js';
import { startServer } from '../../src/embed/index.js';
import { type TlsSide, unmadeCheck } from '../../src/embed/tls.js';
import { loadForFirstStart } from '../config/first-start.js';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { temporaryDirectory } from '../support/directories.js';
import { until } from '../support/wait.js';
import { PLAIN } from '../transport/tls-server.js';

const SECURE = '--listen-client-urls=https://127.0.0.1:0';
const SECURE_PEERS = '--listen-peer-urls=https://127.0.0.1:0';

async function start(
  t: TestContext,
  flags: readonly string[],
  dataDir = temporaryDirectory(t),
  clock: Clock = systemClock,
) {
  const usual = [
    `--data-dir=${dataDir}`,
    '--listen-client-urls=http://127.0.0.1:0',
    '--advertise-client-urls=http://127.0.0.1:1',
    '--listen-peer-urls=http://127.0.0.1:0',
  ];
  const request = await loadConfig([...usual, ...flags], {});
  assert.ok(request.action === 'start');
  const warnings: string[] = [];
  const logger = {
    ...silentLogger,
    warn: (text: string) => warnings.push(text),
    child: () => logger,
  };
  const member = await startServer(request.config, { logger, clock });
  return { url: member.clientUrls[0], warnings, [Symbol.asyncDispose]: () => member.stop() };
}

const statusOf = (url: string, identity = {}): Promise<number | undefined> =>
  new Promise((resolve, reject) => {
    const options = { ...identity, rejectUnauthorized: false, agent: false };
    get(url, options, (response) => resolve(response.resume().statusCode)).on('error', reject);
  });

test('with --auto-tls, clients still need a certificate of the given CA', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const check = ['--client-cert-auth', `--trusted-ca-file=${authority.caFile}`];
  await using member = await start(t, [SECURE, '--auto-tls', ...check]);
  await assert.rejects(statusOf(`${member.url}/version`));
  const { certFile, keyFile } = authority.issue('client');
  const identity = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  assert.equal(await statusOf(`${member.url}/version`, identity), 200);
});

test('a new member does not start with a check that it would not make', async (t) => {
  if (!requireOpenssl(t)) return;
  const { certFile, keyFile } = TestCa.create(t).issue('server');
  const own = (side: string) => [`--${side}cert-file=${certFile}`, `--${side}key-file=${keyFile}`];
  const cases: [string[], RegExp][] = [
    [[SECURE, '--auto-tls', '--client-cert-auth'], /--client-cert-auth .*--trusted-ca-file/],
    [[SECURE, '--auto-tls', `--trusted-ca-file=${certFile}`], /--trusted-ca-file has no effect/],
    [
      [SECURE_PEERS, '--peer-auto-tls', `--peer-trusted-ca-file=${certFile}`],
      /--peer-trusted-ca-file has no effect/,
    ],
    [[SECURE_PEERS, '--peer-auto-tls', '--peer-client-cert-auth'], /instead of --peer-auto-tls/],
    [[SECURE, ...own(''), '--client-cert-allowed-cn=a'], /allowed-cn .*--trusted-ca-file/],
    [[SECURE, ...own(''), '--client-cert-allowed-hostname=a'], /allowed-hostname has no effect/],
    [[SECURE_PEERS, ...own('peer-'), '--peer-cert-allowed-cn=a'], /--peer-trusted-ca-file/],
  ];
  for (const [flags, message] of cases) await assert.rejects(start(t, flags), message);
});

test('a check counts as missing on plain URLs only if other machines reach them', async () => {
  const unmade = async (side: TlsSide, urls: string, flag: string): Promise<string> => {
    const flags = ['--advertise-client-urls=http://a:1', `--listen-${side}-urls=${urls}`, flag];
    const request = await loadForFirstStart(flags, {});
    assert.ok(request.action === 'start');
    return unmadeCheck(side, request.config, PLAIN) ?? '';
  };
  const [open, local] = ['http://0.0.0.0:1', 'http://127.0.0.1:1'];
  assert.match(await unmade('client', open, '--client-cert-auth'), /https in --listen-client-urls/);
  assert.match(await unmade('peer', open, '--peer-crl-file=a'), /https in --listen-peer-urls/);
  assert.equal(await unmade('peer', local, '--peer-client-cert-auth'), '');
  assert.equal(await unmade('client', open, '--peer-client-cert-auth'), '');
});

test('a member that has its data starts with such flags, and warns', async (t) => {
  const dataDir = temporaryDirectory(t);
  await (await start(t, [], dataDir))[Symbol.asyncDispose]();
  await using member = await start(t, [SECURE, '--auto-tls', '--client-cert-auth'], dataDir);
  assert.match(member.warnings.join(), /--client-cert-auth has no effect/);
});

test('a member that dials nobody still reads the files for its dials', async (t) => {
  if (!requireOpenssl(t)) return;
  const { certFile, keyFile } = TestCa.create(t).issue('peer');
  const clock: Clock = {
    ...systemClock,
    setInterval: (callback, periodMs) => systemClock.setInterval(callback, Math.min(periodMs, 200)),
  };
  const flags = [`--peer-cert-file=${certFile}`, `--peer-key-file=${keyFile}`];
  await using member = await start(t, flags, undefined, clock);
  writeFileSync(certFile, 'half of a renewal');
  await until(() => member.warnings.some((text) => text.includes('for connections to members')));
});
