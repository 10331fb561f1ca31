import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import promises from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import test from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { TlsConnector } from '../../src/transport/tls/connector.js';
import { PATIENCE_MS, Reloading } from '../../src/transport/tls/reloading.js';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { temporaryDirectory } from '../support/directories.js';
import { ManualClock } from '../support/manual-clock.js';
import { until } from '../support/wait.js';
import {
  checkFiles,
  dial,
  dialWith,
  echo,
  exchange,
  LogLines,
  PLAIN,
  pair,
  serverOptions,
  start,
  trusting,
} from './tls-server.js';

test('renewed certificates, keys and CAs are taken up; open connections stay', async (t) => {
  if (!requireOpenssl(t)) return;
  const dir = temporaryDirectory(t);
  const place = (name: string): string => join(dir, name);
  const install = (authority: TestCa): void => {
    const { certFile, keyFile } = authority.issue('server');
    copyFileSync(certFile, place('server.crt'));
    copyFileSync(keyFile, place('server.key'));
    copyFileSync(authority.caFile, place('ca.crt'));
  };
  const former = TestCa.create(t, 'former');
  install(former);
  const files = { certFile: place('server.crt'), keyFile: place('server.key') };
  const { server, port } = await start(t, { ...PLAIN, ...files, trustedCaFile: place('ca.crt') });
  const held = await dial(t, port, trusting(former, former.issue('client')));
  assert.equal(await echo(held), 'hello');

  const latter = TestCa.create(t, 'latter');
  install(latter);
  assert.equal(await exchange(t, port, trusting(latter, latter.issue('client'))), 'hello');
  // Whom only the former CA knows is a stranger now.
  const stranger = { ...pair(former.issue('client')), ca: trusting(latter).ca };
  await assert.rejects(exchange(t, port, stranger));
  assert.equal(await echo(held), 'hello');

  // Half a renewal: the key does not belong to the certificate, so the pair before it stays.
  copyFileSync(latter.issue('other').keyFile, place('server.key'));
  assert.equal(await exchange(t, port, trusting(latter, latter.issue('client'))), 'hello');
  rmSync(place('server.crt'));
  assert.equal(await exchange(t, port, trusting(latter, latter.issue('client'))), 'hello');
  const warnings = server.lines.filter(({ message }) => message.startsWith('cannot reload'));
  assert.deepEqual(
    warnings.map(({ error }) => error),
    [
      `tls: private key does not match public key (${files.keyFile}, ${files.certFile})`,
      `open ${place('server.crt')}: no such file or directory`,
    ],
  );
});

test('a damaged file does not hold up the renewal of the others', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const revoked = authority.issue('revoked');
  authority.revoke(revoked);
  const tls = {
    ...serverOptions(authority),
    trustedCaFile: join(temporaryDirectory(t), 'ca.crt'),
    revocationListFile: authority.revocationList(),
  };
  copyFileSync(authority.caFile, tls.trustedCaFile);
  const { server, port } = await start(t, tls);
  const client = trusting(authority, authority.issue('client'));
  const shown = async (): Promise<string | undefined> => {
    const socket = await dial(t, port, client);
    assert.equal(await echo(socket), 'hello');
    return socket.getPeerX509Certificate()?.serialNumber;
  };

  rmSync(tls.trustedCaFile);
  writeFileSync(tls.revocationListFile, '');
  const before = await shown();
  // Issued under the same name, it replaces the certificate in use.
  const { certFile } = authority.issue('server');
  const { serialNumber } = new X509Certificate(readFileSync(certFile));
  assert.notEqual(serialNumber, before);
  assert.equal(await shown(), serialNumber);
  // Both files keep their former meaning.
  await assert.rejects(exchange(t, port, trusting(authority, revoked)));
  assert.deepEqual(
    server.lines.map(({ error }) => error.replace(/serial \w+/, 'serial')),
    [
      `open ${tls.trustedCaFile}: no such file or directory`,
      `x509: malformed crl (${tls.revocationListFile})`,
      'transport: certificate serial revoked',
    ],
  );
});

test('a member shows others its renewed certificate, also if the file of CAs is gone', async (t) => {
  if (!requireOpenssl(t)) return;
  const authority = TestCa.create(t);
  const { port } = await start(t, { ...serverOptions(authority), trustedCaFile: authority.caFile });
  const tls = {
    ...PLAIN,
    ...authority.issue('member'),
    trustedCaFile: join(temporaryDirectory(t), 'ca.crt'),
  };
  copyFileSync(authority.caFile, tls.trustedCaFile);
  const connector = new TlsConnector(tls, { clock: systemClock, logger: new LogLines() });
  rmSync(tls.trustedCaFile);
  const { certFile } = authority.issue('member');
  await checkFiles(connector);
  const socket = await dialWith(t, port, connector.dialer('localhost'));
  const { serialNumber } = new X509Certificate(readFileSync(certFile));
  assert.equal(socket.getX509Certificate()?.serialNumber, serialNumber);
});

test('a file that stays damaged is complained of every hour', async (t) => {
  const path = join(temporaryDirectory(t), 'certificate');
  writeFileSync(path, 'good');
  const clock = new ManualClock();
  const logger = new LogLines();
  const load = (): void => {
    if (readFileSync(path, 'utf8') !== 'good') throw new Error('damaged');
  };
  const file = new Reloading({ paths: [path], load, label: 'files' }, { clock, logger });
  writeFileSync(path, 'damaged');
  for (let minute = 0; minute < 150; minute++) {
    await file.refresh();
    clock.advance(60_000);
  }
  assert.deepEqual(
    logger.lines.map(({ error }) => error),
    ['damaged', 'damaged', 'damaged'],
  );
});

test('while the disk hangs, handshakes use the files that they know, and one call waits for it', async (t) => {
  const path = join(temporaryDirectory(t), 'certificate');
  writeFileSync(path, 'old');
  const clock = new ManualClock();
  const load = (read: (path: string) => Buffer): string => String(read(path));
  const logger = new LogLines();
  const file = new Reloading({ paths: [path], load, label: 'files' }, { clock, logger });
  writeFileSync(path, 'renewed');
  const { stat } = promises;
  const hung: (() => void)[] = [];
  promises.stat = ((name: string) =>
    new Promise((resolve) => hung.push(() => resolve(stat(name))))) as typeof stat;
  syncBuiltinESMExports();
  try {
    for (let count = 0; count < 2; count++) {
      const refreshed = file.refresh();
      await until(() => hung.length > 0);
      clock.advance(PATIENCE_MS);
      await refreshed;
    }
    // The clock stands still, so these wait for nothing.
    for (let count = 0; count < 100; count++) await file.refresh();
    assert.deepEqual([file.current, hung.length], ['old', 1]);
  } finally {
    promises.stat = stat;
    syncBuiltinESMExports();
  }
  hung[0]?.();
  await until(() => file.current === 'renewed');
});
