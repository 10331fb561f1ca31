/** What `status` says about members that do not serve yet, and about endpoints that lead nowhere. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand, untilPrinted } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { IGNORE_DISK } from '../support/findings.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { httpText } from '../witness/pair.js';

const FORCING = /force-new-cluster-once|for good/;

const kvorum = (...words: string[]) =>
  runCommand(process.execPath, [join(repositoryRoot, 'bin', 'kvorum'), ...words]);

const status = (endpoints: string, ...flags: string[]) =>
  kvorum('status', '--check', IGNORE_DISK, `--endpoints=${endpoints}`, ...flags);

/** Initial members that do not run yet. */
async function machines(t: TestContext, count: number, flags: string[], environment = {}) {
  const ports = await freePorts(2 * count);
  const initial = ports.slice(count).map((port, at) => `m${at + 1}=http://127.0.0.1:${port}`);
  flags.push(`--initial-cluster=${initial}`);
  return ports.slice(0, count).map((clientPort, at) => {
    const member = new Member({
      name: `m${at + 1}`,
      clientPort,
      peerPort: ports[count + at] ?? 0,
      flags,
      environment,
      dataDirectory: join(temporaryDirectory(t), 'data'),
      readyTimeoutMs: 300_000,
    });
    t.after(async () => void (await member.kill()));
    return member;
  });
}

/** Starts a member that does not get ready, and gives its status once it reports `text`. */
async function statusWhileStarting(member: Member, text: RegExp): Promise<string> {
  member.start().catch(() => {});
  await waitUntil(String(text), async () =>
    text.test(await httpText(member, '/findings').catch(String)),
  );
  const { stdout, stderr, exitCode } = await untilPrinted(text, () =>
    status(member.clientUrl, '--command-timeout=3s'),
  );
  assert.match(stderr, /\(it does not serve clients yet\)/);
  assert.equal(exitCode, 2);
  return stdout;
}

for (const flags of [[], ['--auto-replace']]) {
  test(`the first of three names the others, and suggests no force [${flags}]`, async (t) => {
    const metricsAddress = `127.0.0.1:${await freePorts(1)}`;
    const [first = assert.fail()] = await machines(t, 3, [
      ...flags,
      `--listen-metrics-urls=http://${metricsAddress}`,
    ]);
    const text = await statusWhileStarting(first, /ECONNREFUSED.*ECONNREFUSED/);
    assert.match(text, /CRITICAL waiting_for_members\n.* m2 .*ECONNREFUSED.* m3 .*ECONNREFUSED/);
    assert.doesNotMatch(text, /election/);
    await waitUntil('the line in the log', () =>
      /waiting for other|waits for m2/.test(first.output),
    );
    assert.doesNotMatch(text + first.output, FORCING);
    assert.doesNotMatch(await httpText({ clientAddress: metricsAddress }, '/findings'), /m2/);
  });
}

test('a member that waits for its backup says so', async (t) => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume()).listen(
    0,
    '127.0.0.1',
  );
  t.after(() => void silent.close());
  await once(silent, 'listening');
  const [member = assert.fail()] = await machines(t, 1, ['--initial-restore-url=s3://bucket/db'], {
    AWS_ACCESS_KEY_ID: 'key',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_REGION: 'here',
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(silent.address() as AddressInfo).port}`,
  });
  assert.match(
    await statusWhileStarting(member, /backup/),
    /does not serve clients yet: it .* the backup/,
  );
});

test('an endpoint that nobody listens at is reported with the cause', async () => {
  const endpoint = `127.0.0.1:${await freePorts(1)}`;
  const { stderr } = await untilPrinted(/ECONNREFUSED/, () =>
    status(endpoint, '--cluster', '--command-timeout=1s'),
  );
  assert.ok(stderr.includes(`ECONNREFUSED ${endpoint}`), stderr);
});

test('members that advertise one URL fail the check, until all are listed in --endpoints', async (t) => {
  const flags: string[] = [];
  const [first = assert.fail(), second = assert.fail()] = await machines(t, 2, flags);
  flags.push(`--advertise-client-urls=${first.clientUrl}`);
  await Promise.all([first.start(), second.start()]);
  const shared = await status(second.clientUrl, '--cluster');
  assert.match(shared.stdout, /WARNING not_asked\n.*m2 advertises \S+, where m1 answers\n/);
  assert.equal(shared.exitCode, 1);
  const listed = await status(`${first.clientUrl},${second.clientUrl}`);
  assert.match(listed.stdout, /│ +m1 │.*\n│ +m2 │/);
  assert.equal(listed.exitCode, 0);
});
