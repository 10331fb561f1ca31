import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Finding } from '../../src/findings/catalog.js';
import { answerWhileStarting } from '../../src/http/starting.js';
import {
  AlarmRequest_AlarmAction as Action,
  AlarmType,
  Auth,
  Maintenance,
} from '../../src/proto/generated/etcdserverpb.js';
import { Inspect } from '../../src/proto/generated/kvorumpb.js';
import { Cluster } from '../cluster/support/cluster.js';
import { runCommand, untilPrinted } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { IGNORE_DISK } from '../support/findings.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { programAt, requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { httpText, metricOf } from '../witness/pair.js';

interface Endpoint {
  readonly clientAddress: string;
}

const BRIEF = '--command-timeout=3s';

function status({ clientAddress }: Endpoint, ...flags: string[]) {
  const program = join(repositoryRoot, 'bin', 'kvorum');
  return runCommand(process.execPath, [
    program,
    'status',
    `--endpoints=${clientAddress}`,
    IGNORE_DISK,
    ...flags,
  ]);
}

function untilTold(member: Endpoint, text: string): Promise<boolean> {
  return waitUntil(text, async () =>
    (await httpText(member, '/findings').catch(String)).includes(text),
  );
}

async function enableUsers(client: EtcdClient): Promise<void> {
  const { userAdd, userGrantRole, authEnable } = Auth.methods;
  for (const name of ['root', 'guest']) await client.call(userAdd, { name, password: 'sesame' });
  await client.call(userGrantRole, { user: 'root', role: 'root' });
  await client.call(authEnable, {});
}

test('status on a day that gets worse', async (t) => {
  const cluster = await Cluster.start(t, { size: 3, leader: 0, flags: ['--bcrypt-cost=4'] });
  const [first, second, third] = cluster.members;
  assert.ok(first && second && third);

  await t.test('all is well', async () => {
    for (const member of cluster.members) await untilTold(member, '3 of 3');
    // The leader is chosen by a shorter election timeout, which the members notice after some seconds.
    const ignore = `${IGNORE_DISK},settings_differ`;
    const { stdout, exitCode } = await status(first, '--cluster', '--check', ignore);
    assert.match(stdout, /│ +m2 │ \S+ │ kvorum \d\S+ │/);
    assert.match(stdout.replace(' (leader)', ''), /\nMembers: m1, m2, m3\nBackup: none \(no --/);
    assert.match(stdout, /\nMembers: .* \(leader\)/);
    assert.match(stdout, /^Verdict: 3 of 3 members; writes survive one loss\nNo findings.\n┌/);
    assert.doesNotMatch(stdout, /CRITICAL|WARNING|NOTICE/);
    assert.equal(exitCode, 0);
  });

  await t.test('a member is down: only --check fails', async () => {
    await third.kill();
    await untilTold(first, 'members_down');
    const { stdout, exitCode } = await status(first);
    assert.match(stdout, /WARNING members_down\n.*: m3 at http\S+ \(.+\)\n {2}Start them/);
    assert.equal(exitCode, 0);
    const checked = await status(first, '--check', '-w', 'json');
    const [{ Status, Verdict, Findings }] = JSON.parse(checked.stdout);
    assert.ok(Status.raftIndex > 0);
    assert.equal(Verdict, '2 of 3 members; one more loss stops writes');
    assert.deepEqual(
      Findings.map(({ name }: Finding) => name),
      ['members_down'],
    );
    assert.equal(checked.exitCode, 1);
    assert.equal((await status(first, '--check', `${IGNORE_DISK},members_down`)).exitCode, 0);
    assert.equal(
      await metricOf(first, 'kvorum_finding{name="members_down",severity="warning"}'),
      1,
    );
  });

  await t.test('without a quorum, --cluster still asks all', async () => {
    await second.kill();
    await untilTold(first, 'no_quorum');
    const [plain, checked, dead] = await Promise.all([
      untilPrinted(/"no_quorum"/, () => status(first, BRIEF, '--cluster', '-w', 'json')),
      untilPrinted(/no_quorum.*(ECONNREFUSED.*){2}/s, () =>
        status(first, BRIEF, '--cluster', '--check'),
      ),
      status(third, BRIEF, '--check'),
    ]);
    assert.equal(JSON.parse(plain.stdout).length, 1);
    assert.match(checked.stdout, /CRITICAL no_quorum at m1\n/);
    for (const name of ['m2', 'm3'])
      assert.match(checked.stdout, RegExp(`WARNING no_answer at ${name}\n.*ECONNREFUSED`));
    assert.deepEqual([plain.exitCode, checked.exitCode, dead.exitCode], [1, 2, 2]);
    await second.start();
  });

  await t.test('with users, only root gets the details', async () => {
    await enableUsers(first.client);
    await untilTold(first, 'members_down');
    const as = (user: string) => status(first, `--user=${user}:sesame`, '--dial-timeout=20s');
    assert.match((await as('root')).stdout, /m3 at http/);
    const refused = await status(
      first,
      '--user=nobody:wrong',
      '--dial-timeout=20s',
      '-w',
      'json',
      '--ignore=typo',
    );
    assert.deepEqual([refused.stdout, refused.exitCode], ['', 2]);
    assert.match(refused.stderr, /knows no finding "typo"/);
    const texts = [
      (await as('guest')).stdout,
      (await status(first)).stdout,
      await httpText(first, '/findings'),
    ];
    for (const text of texts) {
      assert.match(text, /members_down/);
      assert.doesNotMatch(text, /m3/);
    }
    const { members } = await first.client.call(Inspect.methods.findings, {});
    assert.deepEqual(
      members.map(({ release }) => release),
      ['', '', ''],
    );
  });

  await t.test('without a quorum nobody can log in, but everybody is told why', async () => {
    await second.kill();
    await untilTold(first, 'no_quorum');
    const { stdout, exitCode } = await status(first, '--user=root:sesame');
    assert.match(stdout, /^CRITICAL no_quorum.*^Verdict: 1 of 3 members; no quorum/ms);
    assert.equal(exitCode, 2);
  });

  await t.test('so it is by a member that has started without one', async () => {
    await first.kill();
    const starting = first.start();
    await untilTold(first, 'no_quorum');
    const { stdout, exitCode } = await untilPrinted(/no_quorum/, () =>
      status(first, BRIEF, '--check'),
    );
    assert.match(stdout, /CRITICAL no_quorum.*WARNING starting/s);
    assert.equal(exitCode, 2);
    await Promise.all([starting, second.start(), third.start()]);
    await untilTold(first, '3 of 3');
    assert.equal((await status(first, '--check')).exitCode, 0);
  });
});

test('endpoints with different cluster ids are critical', async (t) => {
  const [one, other] = await Promise.all([startMember(t), startMember(t)]);
  const both = { clientAddress: `${one.clientAddress},${other.clientAddress}` };
  const { stdout, exitCode } = await status(both, '--check');
  const places = [one, other].map(({ clientAddress }) => `cluster \\w+ at ${clientAddress}`);
  assert.match(stdout, RegExp(`CRITICAL different_clusters .*\n.*: ${places.join('; ')}\n`));
  assert.equal(exitCode, 2);
  assert.equal((await status(both, '--check', `${IGNORE_DISK},different_clusters`)).exitCode, 0);
});

test('so is a forced member beside the rest of its cluster', async (t) => {
  const flags: string[] = [];
  const cluster = await Cluster.start(t, {
    size: 3,
    withNetwork: true,
    memberFlags: [flags, [], []],
  });
  const [forced, ...rest] = cluster.members;
  assert.ok(forced);
  await forced.stop();
  cluster.network?.isolate(forced.name, ['m2', 'm3']);
  flags.push('--force-new-cluster');
  forced.create(`${forced.name}=${forced.peerUrl}`, 'new');
  await forced.start();
  const leader = await cluster.waitForLeader(rest);
  const { stdout, exitCode } = await status(leader, '--cluster', '--check');
  assert.match(
    stdout,
    RegExp(`different_clusters .*\n.* under leader \\w+ at http://${forced.clientAddress}(;|\n)`),
  );
  assert.equal(exitCode, 2);
});

test('a notice is shown, but fails no check and is in no metric', async (t) => {
  const cluster = await Cluster.start(t, { size: 1 });
  const [first = assert.fail()] = cluster.members;
  assert.doesNotMatch((await status(first)).stdout, /NOTICE/);
  await cluster.add('m2');
  await untilTold(first, '2 of 2 members; one loss');
  const { stdout, exitCode } = await status(first, '--check');
  assert.match(
    stdout,
    /No findings.\n(?:.+\n)+\nNOTICE would_create_cluster\n.*only m1\n.*=existing/,
  );
  assert.equal(exitCode, 0);
  const [{ Findings, Notices }] = JSON.parse((await status(first, '-w', 'json')).stdout);
  assert.deepEqual([Findings, Notices[0].name], [[], 'would_create_cluster']);
  assert.doesNotMatch(
    (await status(first, `${IGNORE_DISK},would_create_cluster`)).stdout,
    /NOTICE/,
  );
  assert.doesNotMatch(await httpText(first, '/metrics'), /would_create_cluster/);
  assert.doesNotMatch(await httpText(first, '/findings'), /m1/);
});

test("the backup's state is shown", async (t) => {
  const member = await startMember(t, { flags: [`--backup-url=file://${temporaryDirectory(t)}`] });
  const state = /^Backup: up to date; last full backup \S+Z$/m;
  await waitUntil('a full backup', async () => state.test((await status(member)).stdout));
  const [{ Name, Release, Backup }] = JSON.parse((await status(member, '-w', 'json')).stdout);
  assert.match(`${Name}, ${Release}, ${Backup}`, /^default, kvorum \d\S+, .*last full backup/);
});

test('it is critical when all members only wait for their start', async (t) => {
  const server = createServer(answerWhileStarting).listen(0, '127.0.0.1');
  t.after(() => void server.close());
  await once(server, 'listening');
  const clientAddress = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { stdout, exitCode } = await untilPrinted(/starting/, () =>
    status({ clientAddress }, BRIEF, '--check'),
  );
  assert.match(stdout, /WARNING starting/);
  assert.equal(exitCode, 2);
});

test('an open peer port is told while there are users, also at a port without HTTP', async (t) => {
  const [peerPort = 0, httpPort] = await freePorts(2);
  const member = await startMember(t, {
    peerPort,
    flags: [
      '--bcrypt-cost=4',
      `--listen-peer-urls=http://0.0.0.0:${peerPort}`,
      `--listen-client-http-urls=http://127.0.0.1:${httpPort}`,
    ],
  });
  const client = new EtcdClient(member.clientAddress);
  t.after(() => client.close());
  await enableUsers(client);
  const root = ['--user=root:sesame', '--dial-timeout=20s'];
  assert.match((await status(member, ...root)).stdout, /open_access\n.*the peer port checks no/);
  const etcdctl = join(repositoryRoot, 'bin', 'etcdctl');
  await runCommand(process.execPath, [
    etcdctl,
    `--endpoints=${member.clientAddress}`,
    ...root,
    'auth',
    'disable',
  ]);
  const { stdout, exitCode } = await status(member, '--check');
  assert.match(
    stdout,
    /No findings.\n(?:.+\n)+\nNOTICE open_to_network\n.*: \S+ \(--listen-peer-urls\) asks for no certificate\n/,
  );
  assert.equal(exitCode, 0);
});

test('an etcd is judged by its status, and named by a kvorum beside it', async (t) => {
  const path = requireProgram(t, 'etcd');
  if (path === undefined) return;
  const programs = [programAt(path), programAt(join(repositoryRoot, 'bin', 'etcd'))];
  const [etcd, kvorum] = (await Cluster.start(t, { size: 2, programs })).members;
  assert.ok(etcd && kvorum);
  const well = await status(etcd, '--check');
  assert.match(well.stdout, /lists no findings itself.*│ +m1 │/s);
  assert.equal(well.exitCode, 0);
  await untilTold(kvorum, 'mixed_versions');
  assert.match((await status(kvorum)).stdout, /m1 runs etcd 3\.\d+\.\d+; m2 runs kvorum \d/);
  await etcd.client.call(Maintenance.methods.alarm, {
    action: Action.ACTIVATE,
    alarm: AlarmType.NOSPACE,
    memberId: etcd.id,
  });
  const full = await status(etcd, '--check');
  assert.match(full.stdout, /CRITICAL store_full/);
  assert.equal(full.exitCode, 2);
  const commands = [...full.stdout.matchAll(/`etcdctl (.*?)`/g)].map(([, line = '']) => line);
  assert.deepEqual(commands, ['defrag', 'alarm disarm']);
  for (const line of commands) {
    const words = [
      `--endpoints=${etcd.clientAddress}`,
      '--command-timeout=60s',
      ...line.split(' '),
    ];
    await runCommand(join(repositoryRoot, 'bin', 'etcdctl'), words);
  }
  await etcd.client.put('key', 'value');
});
