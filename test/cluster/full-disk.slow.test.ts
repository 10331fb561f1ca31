/** One of three real disks fills. `server/out-of-service` has the rules, in virtual time. */
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, rmSync, statfsSync, statSync } from 'node:fs';
import { get } from 'node:http';
import { connect } from 'node:http2';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { Lease } from '../../src/proto/generated/etcdserverpb.js';
import { Tab } from '../support/browser.js';
import { requireOpenssl, TestCa } from '../support/certificates.js';
import { temporaryDirectory } from '../support/directories.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { UNLESS_FULL } from '../support/size.js';
import { mountedDirectory } from '../support/tmpfs.js';
import { until, waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

const MIB = 2 ** 20;
const OUT = /out of service, because its disk is full/;
const OTHER_FILE = 'other.log';
const run = promisify(execFile);

function leaveFreeIn(directory: string, freeBytes: number): void {
  const otherFile = join(directory, OTHER_FILE);
  const { bavail, bsize } = statfsSync(directory);
  // The member writes meanwhile, so the last bytes are taken by a write.
  const takenBytes = statSync(otherFile, { throwIfNoEntry: false })?.size ?? 0;
  const sizeBytes = takenBytes + bavail * bsize - (freeBytes || MIB);
  execFileSync('fallocate', ['-l', `${sizeBytes}`, otherFile]);
  if (freeBytes === 0)
    assert.throws(() => appendFileSync(otherFile, Buffer.alloc(8 * MIB)), /ENOSPC/);
}

async function start(context: TestContext, flags: readonly string[] = []) {
  const directory = mountedDirectory(context, 'size=400m');
  if (directory === undefined) return undefined;
  const memberFlags = [[], [], [`--data-dir=${join(directory, 'data')}`, ...flags]];
  const cluster = await Cluster.start(context, { size: 3, memberFlags });
  const [leader = assert.fail(), , full = assert.fail()] = cluster.members;
  await cluster.lead(leader);
  const url = `http://${full.clientAddress}`;
  const ask = (path: string, init?: RequestInit) =>
    fetch(url + path, init).then(
      async (response) => `${response.status} ${await response.text()}`,
      () => 'no answer',
    );
  return {
    cluster,
    leader,
    full,
    directory,
    url,
    ask,
    endpoints: `--endpoints=${cluster.members.map((member) => member.clientAddress)}`,
    leaveFree: (freeBytes: number) => leaveFreeIn(directory, freeBytes),
    giveBack: () => rmSync(join(directory, OTHER_FILE)),
    writeUntilOut: () =>
      waitUntil('the member to be out of service', async () => {
        await leader.client.put('load', 'x'.repeat(10_000));
        return OUT.test(await ask('/readyz'));
      }),
    async assertIsOut(): Promise<void> {
      assert.match(await ask('/livez'), /^200/);
      assert.match(await ask('/health?serializable=true&exclude=NOSPACE'), /^200/);
      for (const path of ['/readyz', '/readyz?exclude=linearizable_read', '/health'])
        assert.match(await ask(path), /^503 .*its disk is full/s);
      assert.match(await ask('/findings'), /"out_of_service"/);
      assert.match(await ask('/metrics'), /^kvorum_finding\{name="out_of_service".*\} 1$/m);
      await waitUntil('the gateway to refuse', async () =>
        /^no answer/.test(
          await ask('/v3/kv/range', { method: 'POST', body: '{"key":"AA==","serializable":true}' }),
        ),
      );
      assert.equal(await ask('/version'), 'no answer');
      // A balancer takes a connection for ready when it has the server's settings.
      const session = connect(url).on('error', () => {});
      session.on('remoteSettings', () => assert.fail('the member has greeted a client of gRPC'));
      await new Promise((resolve) => session.on('close', resolve));
    },
    async assertReturns(): Promise<void> {
      await leader.client.put('last', 'before the return');
      await waitUntil('the member to be ready', async () => /^200/.test(await ask('/readyz')));
      const { stdout } = await kvorum(`--endpoints=${url}`, 'get', 'last', '--consistency=s');
      assert.match(stdout, /before the return/);
    },
  };
}

const kvorum = (...args: string[]) =>
  run(process.execPath, [join(repositoryRoot, 'bin', 'kvorum'), ...args]);

async function status(
  ...args: string[]
): Promise<{ code: number; stdout: string; stderr: string }> {
  return { code: 0, ...(await kvorum('status', ...args).catch((error) => error)) };
}

for (const transport of ['native', 'grpc-js']) {
  test(`a member without free space sends the clients of etcd's library away, over ${transport}`, async (context) => {
    const etcdctl = requireProgram(context, 'etcdctl');
    const subject =
      etcdctl && (await start(context, [`--experimental-grpc-transport=${transport}`]));
    if (!etcdctl || !subject) return;
    const { leader, full, url, endpoints } = subject;
    const watches = Array.from({ length: 6 }, () => {
      const child = spawn(etcdctl, [endpoints, 'watch', '--rev=1', 'config']);
      context.after(() => child.kill());
      const watch = { seen: '' };
      child.stdout.on('data', (data) => {
        watch.seen += data;
      });
      return watch;
    });
    const haveSeen = async (value: string): Promise<void> => {
      await leader.client.put('config', value);
      await until(() => watches.every(({ seen }) => seen.includes(value)));
    };
    await haveSeen('before');
    const body = JSON.stringify({ create_request: { key: btoa('config') } });
    const ofGateway = (await fetch(`${url}/v3/watch`, { method: 'POST', body })).text();

    subject.leaveFree(17 * MIB);
    await subject.writeUntilOut();
    assert.match(await ofGateway, /server stopped/);
    await subject.assertIsOut();
    await haveSeen('after');
    for (let count = 0; count < 6; count++) await run(etcdctl, [endpoints, 'put', 'a', 'b']);
    await kvorum(`--endpoints=${full.clientAddress},${leader.clientAddress}`, 'put', 'a', 'b');
    const { stdout, stderr } = await kvorum(endpoints, '--command-timeout=2s', 'status').catch(
      (error) => error,
    );
    assert.match(stderr, /it is out of service/);
    assert.match(
      stdout,
      /CRITICAL out_of_service.*Verdict at m1, m2: 2 of 3 members; one more loss/s,
    );

    subject.giveBack();
    await subject.assertReturns();
    assert.equal(full.output.split('this member is in service again').length, 2);
    await full.stop();
  });
}

for (const freeMib of [10, 0]) {
  test(`a member that starts with ${freeMib} MiB free is out of service, and returns by itself`, async (context) => {
    const subject = await start(context);
    if (subject === undefined) return;
    const { leader, full } = subject;
    await full.kill();
    await leader.client.put('missed', 'x');
    subject.leaveFree(freeMib * MIB);
    const started = full.start();
    await subject.writeUntilOut();
    await subject.assertIsOut();
    const { stdout } = await waitUntil('the leader to miss it', async () => {
      const told = await status('--cluster', `--endpoints=${leader.clientAddress}`);
      return /members_down at m., m./.test(told.stdout) && told;
    });
    assert.match(stdout, /Members: m1 \(leader\), m2, m3 \(out of service\)/);
    assert.doesNotMatch(stdout, /Start them/);
    subject.giveBack();
    await started;
    await subject.assertReturns();
  });
}

for (const ending of ['gets free space', 'is stopped']) {
  test(`the leader's disk fills at once under writes, and then it ${ending}`, async (context) => {
    const subject = await start(context);
    if (subject === undefined) return;
    const { cluster, leader, full } = subject;
    await cluster.lead(full);
    const acknowledged: string[] = [];
    const write = async (key: string): Promise<void> => {
      await full.client.put(key, 'x'.repeat(200_000));
      acknowledged.push(key);
    };
    await write('first');
    subject.leaveFree(0);
    await assert.rejects(async () => {
      for (let count = 0; count < 100; count++) await write(`key${count}`);
    });
    await cluster.waitForLeader(cluster.others(full));
    await subject.writeUntilOut();
    await subject.assertIsOut();
    for (const key of acknowledged) assert.ok(await leader.client.get(key), key);
    const { stdout, stderr } = await status('--cluster', `--endpoints=${subject.url}`);
    assert.match(stdout, /Members.*: m1.*, m2.*, m3 \(out of service\)/);
    assert.doesNotMatch(stderr, /does not list them/);
    assert.ok(stdout.includes(`The disk is almost full: ${subject.directory}`), stdout);
    if (ending === 'is stopped') return await full.stop();
    subject.giveBack();
    await subject.assertReturns();
    assert.equal(full.life, 'm3#1');
  });
}

test('status shows the cluster, the cause and what to do, at that member and at the others', async (context) => {
  const subject = await start(context);
  if (subject === undefined) return;
  const { leader, url, directory } = subject;
  subject.leaveFree(17 * MIB);
  await subject.writeUntilOut();
  await waitUntil('the free space', async () => /"disk_full"/.test(await subject.ask('/findings')));
  const atLeader = await waitUntil('the leader to know', async () => {
    const told = await status('--check', `--endpoints=${leader.clientAddress}`);
    return /members_down/.test(told.stdout) && told;
  });
  const atFull = await status('--check', `--endpoints=${url}`);
  assert.deepEqual([atLeader.code, atFull.code], [1, 2]);
  for (const { stdout } of [atLeader, atFull]) {
    assert.match(stdout, /Members: m1 \(leader\), m2, m3 \(out of service\)/);
    assert.match(stdout, /its disk is full\)?\n {2}Free space on the full disk/);
    assert.doesNotMatch(stdout, /unreachable|Start them/);
  }
  assert.match(atFull.stdout, new RegExp(`${directory}/data has [\\d.]+ MB free`));
  const json = await status('--check', '--cluster', '-w', 'json', `--endpoints=${url}`);
  const reports = JSON.parse(json.stdout) as { Name: string }[];
  assert.deepEqual(reports.map(({ Name }) => Name).sort(), ['m1', 'm2', 'm3']);
});

test('the others say why a member cannot open its data, until it stops', async (context) => {
  const subject = await start(context);
  if (subject === undefined) return;
  const { leader, full } = subject;
  const leaderSays = (text: RegExp) =>
    waitUntil(`the leader to say ${text}`, async () => {
      const { stdout } = await status(`--endpoints=${leader.clientAddress}`);
      return text.test(stdout) && stdout;
    });
  await full.kill();
  subject.leaveFree(0);
  const neverServes = assert.rejects(full.start());
  const stdout = await leaderSays(/m3 \(out of service\)/);
  assert.match(
    stdout,
    /m3 at \S+ \(out of service: its disk is full\)\n {2}Free space on the full/,
  );
  assert.doesNotMatch(stdout, /unreachable|Start them/);
  const withoutLogin = await (await fetch(`http://${leader.clientAddress}/findings`)).text();
  assert.match(withoutLogin, /Some members are out of service.*Free space on the full disk/);
  const ofWebUi = await fetch(`http://${leader.clientAddress}/v3/kvorum/findings`, {
    method: 'POST',
    body: '{}',
  });
  assert.match(await ofWebUi.text(), /"name":"m3","out_of_service":"full"/);

  await full.kill();
  await neverServes;
  assert.match(await leaderSays(/m3 \(not reached\)/), /Start them/);
});

test('--host-whitelist holds while its data is closed', async (context) => {
  const subject = await start(context, ['--host-whitelist=127.0.0.1']);
  if (subject === undefined) return;
  const { full, url } = subject;
  await full.kill();
  subject.leaveFree(0);
  const neverServes = assert.rejects(full.start());
  await waitUntil('the closed data', async () =>
    /cannot open its data/.test(await subject.ask('/findings')),
  );
  const [answer] = await once(
    get(`${url}/findings`, { headers: { host: 'other.example' } }),
    'response',
  );
  assert.equal(answer.resume().statusCode, 421);
  await full.kill();
  await neverServes;
});

test('they do so too with certificates as under kubeadm', async (context) => {
  const directory = requireOpenssl(context) && mountedDirectory(context, 'size=400m');
  if (!directory) return;
  const authority = TestCa.create(context);
  const ports = await freePorts(6);
  const url = (at: number): string => `https://127.0.0.1:${ports[at]}`;
  const tlsFlags = (prefix: string, name: string): string[] => {
    const { certFile, keyFile } = authority.issue(name);
    const files = [`cert-file=${certFile}`, `key-file=${keyFile}`];
    const checks = [`trusted-ca-file=${authority.caFile}`, 'client-cert-auth'];
    return [...files, ...checks].map((flag) => `--${prefix}${flag}`);
  };
  const members = [0, 1, 2].map((at) => {
    const member = new Member({
      name: `m${at + 1}`,
      dataDirectory: join(at === 2 ? directory : temporaryDirectory(context), 'data'),
      clientPort: ports[at] ?? 0,
      peerPort: ports[3 + at] ?? 0,
      flags: [
        `--initial-cluster=m1=${url(3)},m2=${url(4)},m3=${url(5)}`,
        ...['listen', 'advertise'].map((use) => `--${use}-client-urls=${url(at)}`),
        ...['listen', 'initial-advertise'].map((use) => `--${use}-peer-urls=${url(3 + at)}`),
        ...tlsFlags('', `server${at}`),
        ...tlsFlags('peer-', `peer${at}`),
      ],
    });
    context.after(() => member.kill());
    return member;
  });
  await Promise.all(members.map((member) => member.start()));
  const full = members[2] ?? assert.fail();
  await full.kill();
  leaveFreeIn(directory, 0);
  const neverServes = assert.rejects(full.start());
  const { certFile, keyFile } = authority.issue('operator');
  const login = [`--cacert=${authority.caFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
  const stdout = await waitUntil('m1 to know', async () => {
    const told = await status(...login, `--endpoints=${url(0)}`);
    return /m3 \(out of service\)/.test(told.stdout) && told.stdout;
  });
  assert.match(stdout, /its disk is full\)\n {2}Free space on the full disk/);
  await full.kill();
  await neverServes;
});

test('with authentication, it shows the cause but no directory, and leads to the others', async (context) => {
  const subject = await start(context);
  if (subject === undefined) return;
  const { leader, full, url, directory } = subject;
  const asRoot = (...args: string[]) => kvorum('--user=root:secret', ...args);
  const atFull = `--endpoints=${url}`;
  await kvorum(atFull, 'user', 'add', 'root:secret');
  await kvorum(atFull, 'user', 'grant-role', 'root', 'root');
  await kvorum(atFull, 'auth', 'enable');
  subject.leaveFree(17 * MIB);
  await waitUntil('the member to be out of service', async () => {
    await asRoot(`--endpoints=${leader.clientAddress}`, 'put', 'load', 'x'.repeat(10_000));
    return /"out_of_service".*"disk_full"/.test(await subject.ask('/findings'));
  });
  const { stdout } = await status('--user=root:secret', '--cluster', atFull);
  assert.match(stdout, /out of service: its disk is full.*Members: m1 \(leader\), m2, m3/s);
  assert.ok(!stdout.includes(directory));

  await full.kill();
  subject.leaveFree(0);
  const started = full.start();
  const closed = await waitUntil('the closed data', async () => {
    const text = await subject.ask('/findings');
    return /cannot open its data/.test(text) && text;
  });
  assert.ok(!closed.includes(directory));
  assert.match(closed, /cannot open its data; --initial-cluster names m1, m2, m3"/);
  assert.match((await status('--cluster', atFull)).stderr, /does not list them: ask another one/);
  subject.giveBack();
  await started;
});

test('a client that knows only that member loses its lease, and one that knows all keeps it', {
  skip: UNLESS_FULL,
}, async (context) => {
  const subject = await start(context);
  if (subject === undefined) return;
  const { leader, url } = subject;
  const keepAlive = async (id: bigint, endpoints: string): Promise<void> => {
    await leader.client.call(Lease.methods.leaseGrant, { id, ttl: 10 });
    const args = [endpoints, 'lease', 'keep-alive', `${id}`];
    const child = spawn(process.execPath, [join(repositoryRoot, 'bin', 'kvorum'), ...args]);
    context.after(() => child.kill());
    await once(child.stdout, 'data');
  };
  const leases = async (): Promise<bigint[]> =>
    (await leader.client.call(Lease.methods.leaseLeases, {})).leases.map(({ id }) => id);
  await keepAlive(1n, `--endpoints=${url},${leader.clientAddress}`);
  await keepAlive(2n, `--endpoints=${url}`);
  subject.leaveFree(17 * MIB);
  await subject.writeUntilOut();
  await waitUntil('the lease to expire', async () => !(await leases()).includes(2n));
  assert.deepEqual(await leases(), [1n]);
});

test('its web UI shows the cluster and the directory, and the cause also while the data is closed', {
  skip: UNLESS_FULL,
}, async (context) => {
  const chromium = requireProgram(context, 'chromium');
  const page = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const subject = chromium && (await start(context, [`--listen-ui-urls=${page}`]));
  if (!chromium || !subject) return;
  subject.leaveFree(17 * MIB);
  await subject.writeUntilOut();
  const tab = await Tab.open(context, chromium);
  await tab.visit(`${page}/ui`);
  for (const text of ['Free space on the full disk', 'MB free']) await tab.shows(text);
  await tab.until(
    "/^m3.*out of service/s.test(document.querySelector('.members .bad')?.innerText)",
  );

  await subject.full.kill();
  subject.leaveFree(0);
  const started = subject.full.start();
  for (const text of ['cannot open its data', 'names m1, m2, m3', 'Free space on the full disk'])
    await tab.shows(text);
  subject.giveBack();
  await started;
});
