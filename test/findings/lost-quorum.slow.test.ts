/** `status --cluster` names the survivor to force, and the setting that it prints works. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

const VARIABLE = /^(ETCD_FORCE_NEW_CLUSTER_ONCE)=(.*)$/m;
const FLAG = /^--force-new-cluster-once=.*$/m;

/** Members that do not run yet. With a CA, their client ports want a certificate, as under kubeadm. */
async function machines(t: TestContext, count: number, ca?: TestCa) {
  const ports = await freePorts(2 * count);
  const initial = ports.slice(count).map((port, at) => `m${at + 1}=http://127.0.0.1:${port}`);
  const files = ca?.issue('member');
  const tls = files
    ? [`--cacert=${ca?.caFile}`, `--cert=${files.certFile}`, `--key=${files.keyFile}`]
    : [];
  return ports.slice(0, count).map((clientPort, at) => {
    const url = `${ca ? 'https' : 'http'}://127.0.0.1:${clientPort}`;
    const flags = [
      `--initial-cluster=${initial}`,
      '--bcrypt-cost=4',
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      ...(files ? [`--cert-file=${files.certFile}`, `--key-file=${files.keyFile}`] : []),
      ...(ca ? [`--trusted-ca-file=${ca.caFile}`, '--client-cert-auth'] : []),
    ];
    const environment: Record<string, string> = {};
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
    const program = join(repositoryRoot, 'bin', 'kvorum');
    const run = (...words: string[]) =>
      runCommand(process.execPath, [program, `--endpoints=${url}`, ...tls, ...words]);
    /** The first output of `status --cluster` that matches. */
    const statusWith = async (pattern: RegExp, ...words: string[]): Promise<string> => {
      let stdout = '';
      await waitUntil(
        String(pattern),
        async () => {
          ({ stdout } = await run('status', '--cluster', '--command-timeout=2s', ...words));
          return pattern.test(stdout);
        },
        120_000,
      );
      return stdout;
    };
    return { member, flags, environment, run, statusWith };
  });
}

/** Without a quorum, the start does not end. */
const launch = (member: Member): void => void member.start().catch(() => {});

test('each of two survivors of five names the one with the last write, which is then forced', async (t) => {
  const all = await machines(t, 5);
  const [stale, newest, ...lost] = all;
  assert.ok(stale && newest);
  await Promise.all(all.map(({ member }) => member.start()));
  await stale.member.stop();
  await newest.run('put', 'last', 'write', '--command-timeout=30s');
  await Promise.all(lost.map(({ member }) => member.kill()));
  // While it still leads, it would pass the write on.
  await newest.statusWith(FLAG);
  launch(stale.member);

  const both = /^ {2}m2: term \d+, index \d+\n {2}m1: term \d+, index \d+\n/m;
  const [one, other] = await Promise.all([stale.statusWith(both), newest.statusWith(both)]);
  assert.match(one, /m2 has the newest log.*Could not ask for the log of m3, m4, m5: /s);
  assert.equal(FLAG.exec(one)?.[0], FLAG.exec(other)?.[0]);
  const [, name = '', value = ''] = VARIABLE.exec(one) ?? [];
  const json = await newest.statusWith(/Recovery/, '-w', 'json');
  const { survivor, notAsked, forceNewClusterOnce } = JSON.parse(json)[0].Recovery;
  assert.deepEqual([survivor, notAsked, forceNewClusterOnce], ['m2', ['m3', 'm4', 'm5'], value]);

  await Promise.all([stale.member.stop(), newest.member.stop()]);
  newest.environment[name] = value;
  await newest.member.start();
  assert.equal((await newest.run('get', 'last')).stdout, 'last\nwrite\n');
  assert.doesNotMatch(await newest.statusWith(/1 of 1 member/), FLAG);
});

test('with certificates and users, a survivor gives the same setting after its restart', async (t) => {
  if (!requireOpenssl(t)) return;
  const all = await machines(t, 2, TestCa.create(t));
  const [survivor, lost] = all;
  assert.ok(survivor && lost);
  const metricsUrl = `http://127.0.0.1:${await freePorts(1)}`;
  survivor.flags.push(`--listen-metrics-urls=${metricsUrl}`);
  await Promise.all(all.map(({ member }) => member.start()));
  await survivor.run('user', 'add', 'root:sesame');
  await survivor.run('auth', 'enable');
  await lost.member.kill();
  const root = '--user=root:sesame';

  const [flag = ''] = FLAG.exec(await survivor.statusWith(FLAG, root)) ?? [];
  // That port asks for no certificate.
  assert.doesNotMatch(await (await fetch(`${metricsUrl}/findings`)).text(), /m1/);
  await survivor.member.kill();
  launch(survivor.member);
  assert.ok((await survivor.statusWith(FLAG)).includes(`\n${flag}\n`));
  const json = await survivor.statusWith(/Recovery/, root, '--check', '-w', 'json');
  assert.match(json, /"survivor":"m1".*"notAsked":\["m2"\]/);

  await survivor.member.stop();
  survivor.flags.push(flag);
  await survivor.member.start();
  const { stdout } = await survivor.run('auth', 'status', root, '--dial-timeout=20s');
  assert.match(stdout, /Status: true/);
});

test('a first start that waits for the others is no reason to force', async (t) => {
  const [first] = await machines(t, 3);
  assert.ok(first);
  launch(first.member);
  assert.doesNotMatch(await first.statusWith(/waiting_for_members/), FLAG);
});
