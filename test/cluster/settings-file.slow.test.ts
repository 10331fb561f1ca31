/** `member add` and `member replace` with `--settings-file`, against real members. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { settingsText } from '../../src/cli/certs/settings.js';
import { loadConfig } from '../../src/config/index.js';
import { startServer } from '../../src/embed/index.js';
import { Certs, variablesIn } from '../cli/certs/run.js';
import { proxyFor } from '../proxy/support/start-proxy.js';
import { RunningCommand, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePortPair } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

const KVORUM = join(repositoryRoot, 'bin', 'kvorum');
type Reachable = { clientAddress: string };
const flagsFor = (member: Reachable): string[] => [
  `--endpoints=${member.clientAddress}`,
  '--command-timeout=60s',
];
const kvorum = (member: Reachable, ...words: string[]) =>
  runCommand(KVORUM, [...flagsFor(member), ...words]);

function startFrom(t: TestContext, file: string): RunningCommand {
  const member = new RunningCommand('sh', ['-c', 'set -a && . "$0" && exec "$1"', file, KVORUM]);
  t.after(async () => {
    member.signal('SIGKILL');
    await member.end();
  });
  return member;
}

test('a replacement starts from its file alone, and agrees with the others', async (t) => {
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, 'the backup'));
  const flags = [`--backup-url=file://${directory}/the backup`, '--quota-backend-bytes=3G'];
  const cluster = await Cluster.start(t, { size: 3, flags });
  const [first, , lost] = cluster.members;
  assert.ok(first !== undefined && lost !== undefined);
  await lost.kill();
  const file = join(directory, 'new.env');
  const urls = `--peer-urls=http://127.0.0.1:${(await freePortPair()) + 1}`;
  const replace = ['member', 'replace', lost.name, urls, `--settings-file=${file}`];
  const command = new RunningCommand(KVORUM, [...flagsFor(first), ...replace]);
  await command.waitForOutput('ETCD_INITIAL_CLUSTER_STATE="existing"', 60_000);
  const member = startFrom(t, file);
  const { exitCode, stdout, stderr } = await command.end();
  assert.equal(exitCode, 0, stderr);
  assert.match(stdout, /promoted in cluster/);
  assert.ok(existsSync(join(directory, `${lost.name}.etcd`, 'member')));
  member.signal('SIGTERM');
  const { stderr: log } = await member.end();
  assert.match(log, /"quota-backend-bytes":3000000000/);
  assert.equal(variablesIn(file).ETCD_BACKUP_URL, `file://${directory}/the backup`);
  assert.doesNotMatch(log, /is outdated|unrecognized/);
});

test('a joiner asks clients for a certificate only if the others do', async (t) => {
  const certs = new Certs(t);
  const [port, newPort] = [await freePortPair(), await freePortPair()];
  await certs.run(`create a=127.0.0.1:${port + 1}`);
  await certs.run('create b=127.0.0.1');
  const [own, file] = [certs.path('a/etcd.env'), certs.path('b/etcd.env')];
  const demands = /^ETCD_(?:TRUSTED_CA_FILE|CLIENT_CERT_AUTH)=.*/gm;
  writeFileSync(own, readFileSync(own, 'utf8').replace(demands, ''));
  const ask = (at: number, ...words: string[]) =>
    kvorum(
      { clientAddress: `https://127.0.0.1:${at}` },
      `--cacert=${certs.path('ca.crt')}`,
      ...words,
    );
  const start = (settings: string, at: number) => {
    startFrom(t, settings);
    const read = () => ask(at, 'get', 'key', '--consistency=s');
    return waitUntil('a read without a certificate', async () => (await read()).exitCode === 0);
  };
  await start(own, port);
  const plain = ['member', 'add', 'b', '--peer-urls=http://127.0.0.1:2', `--settings-file=${file}`];
  assert.match((await ask(port, ...plain)).stderr, /http would let anybody in/);
  const urls = `--peer-urls=https://127.0.0.1:${newPort + 1}`;
  await ask(port, 'member', 'add', 'b', '--learner', urls, `--settings-file=${file}`);
  assert.equal(variablesIn(file).ETCD_CERT_FILE, certs.path('b/tls.crt'));
  await start(file, newPort);
});

test('a member that does not report its settings', async (t) => {
  const port = await freePortPair();
  const [clientAddress, peerUrl] = [`127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}`];
  const request = await loadConfig([], {
    ETCD_DATA_DIR: temporaryDirectory(t),
    ETCD_NAME: 'a',
    ETCD_LISTEN_PEER_URLS: peerUrl,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrl,
    ETCD_LISTEN_CLIENT_URLS: `http://${clientAddress}`,
    ETCD_ADVERTISE_CLIENT_URLS: `http://${clientAddress}`,
  });
  assert.ok(request.action === 'start');
  const { variables: _, ...config } = request.config;
  const server = await startServer(config);
  t.after(() => server.stop());
  const certs = new Certs(t);
  await certs.run('create new=127.0.0.1');
  const file = certs.path('new/etcd.env');
  const urls = `--peer-urls=https://127.0.0.1:${(await freePortPair()) + 1}`;
  const add = ['member', 'add', 'old', '--learner', urls, `--settings-file=${file}`];
  const before = readFileSync(file, 'utf8');
  const { stderr } = await kvorum({ clientAddress }, ...add);

  await t.test('the command asks for them, and changes nothing', async () => {
    assert.match(stderr, /--setting ETCD_LISTEN_CLIENT_URLS=VALUE[\s\S]*does not report/);
    assert.equal(readFileSync(file, 'utf8'), before);
    assert.doesNotMatch((await kvorum({ clientAddress }, 'member', 'list')).stdout, /unstarted/);
  });

  const given = {
    ETCD_LISTEN_CLIENT_URLS: 'http://127.0.0.1:1,http://[::1]:1',
    ETCD_ADVERTISE_CLIENT_URLS: 'http://127.0.0.1:1',
    ETCD_PEER_CLIENT_CERT_AUTH: 'true',
    ETCD_PEER_CERT_ALLOWED_CN: '',
  };
  const settings = Object.entries(given).map((pair) => `--setting=${pair.join('=')}`);
  const added = await kvorum({ clientAddress }, ...add, ...settings);
  assert.equal(added.exitCode, 0, added.stderr);

  await t.test('the certificate beside the file is used, also under a name that is kept', () => {
    assert.equal(variablesIn(file).ETCD_PEER_CERT_FILE, certs.path('new/tls.crt'));
  });

  await t.test('the file has what was given, and no compaction of its own', () => {
    assert.equal(variablesIn(file).ETCD_LISTEN_CLIENT_URLS, given.ETCD_LISTEN_CLIENT_URLS);
    assert.doesNotMatch(readFileSync(file, 'utf8'), /COMPACTION|ALLOWED_CN/);
  });
});

test('the printed lines have no name that a shell would expand', async (t) => {
  const first = await startMember(t);
  const words = ['member', 'add', 'a$b', '--learner', '--peer-urls=http://127.0.0.1:2'];
  assert.match((await kvorum(first, ...words)).stdout, /^ETCD_NAME='a\$b'$/m);
});

test('a replacement that was killed after the removal says how to go on', async (t) => {
  const first = await startMember(t);
  const urls = `--peer-urls=http://127.0.0.1:${(await freePortPair()) + 1}`;
  const { stderr } = await kvorum(first, 'member', 'replace', 'removed', urls);
  assert.ok(stderr.includes(`"member add removed --auto-promote ${urls}"`), stderr);
});

test('the certificate beside a file', async (t) => {
  const first = await startMember(t);
  const certs = new Certs(t);
  await certs.run('create new=127.0.0.1 --client root');
  const written = async (name: string, file: string) => {
    const urls = `--peer-urls=https://127.0.0.1:${(await freePortPair()) + 1}`;
    await kvorum(first, 'member', 'add', name, '--learner', urls, `--settings-file=${file}`);
    return variablesIn(file);
  };

  await t.test('serves an https URL, also if the others have none', async () => {
    const variables = await written('old', certs.path('new/etcd.env'));
    assert.equal(variables.ETCD_PEER_CERT_FILE, certs.path('new/tls.crt'));
    // A replaced member's data may still be in old.etcd.
    assert.match(variables.ETCD_DATA_DIR ?? '', /\/new\.etcd$/);
  });

  await t.test('is not taken from a client', async () => {
    const words = ['member', 'add', 'b', '--learner', '--peer-urls=https://127.0.0.1:2'];
    const { stderr } = await kvorum(first, ...words, `--settings-file=${certs.path('root/b.env')}`);
    assert.match(stderr, /--setting ETCD_PEER_CERT_FILE=VALUE/);
  });
});

test('a file for another machine', async (t) => {
  const directory = temporaryDirectory(t);
  const first = await startMember(t, {
    flags: [`--backup-url=file://${directory}`, '--leader-priority=3', '--max-learners=2'],
  });
  const file = join(directory, 'b.env');
  // Not a loopback address, so it counts as another machine. But a dial stays on this one.
  const peerUrl = `http://0.0.0.0:${(await freePortPair()) + 1}`;
  const add = (name: string, url: string, path = file, ...more: string[]) =>
    kvorum(
      first,
      'member',
      'add',
      name,
      '--learner',
      `--peer-urls=${url}`,
      `--settings-file=${path}`,
      ...more,
    );
  const memberCount = async (): Promise<number> =>
    (await kvorum(first, 'member', 'list')).stdout.trim().split('\n').length;

  await t.test('bad input adds no member and writes no file', async () => {
    const refusals: [RegExp, string, string, string?][] = [
      [/a member is named/, first.name, peerUrl],
      [/cannot list the name/, 'a,b', peerUrl],
      [/cannot list the name/, 'a\nETCD_FORCE_NEW_CLUSTER', peerUrl],
      [/Peer URLs already exists/, 'b', first.peerUrl],
      [/http or https/, 'b', 'unix://b:1'],
      [/is empty/, 'b', peerUrl, ''],
      [/is not kvorum's/, 'b', peerUrl, directory],
      [/cannot (?:read|write)/, 'b', peerUrl, join(KVORUM, 'b.env')],
    ];
    for (const [error, name, url, path] of refusals) {
      assert.match((await add(name, url, path)).stderr, error);
    }
    assert.deepEqual([await memberCount(), existsSync(file)], [1, false]);
  });

  await t.test('nor does a setting that is mistyped, or that the member would refuse', async () => {
    const words = ['member', 'add', 'b', `--peer-urls=${peerUrl}`, `--settings-file=${file}`];
    for (const [setting, error] of Object.entries({
      'ETCD_WALDIR=/w': /Did you mean ETCD_WAL_DIR/,
      'ETCD_NAME=c': /cannot set ETCD_NAME/,
      'wal-dir=/w': /takes a variable/,
      'ETCD_MAX_WALS=x': /would not start: invalid value/,
      "ETCD_WAL_DIR=/it's $5": /read ETCD_WAL_DIR differently/,
    })) {
      assert.match((await kvorum(first, ...words, `--setting=${setting}`)).stderr, error);
    }
    assert.deepEqual([await memberCount(), existsSync(file)], [1, false]);
  });

  await t.test('a proxy that lists itself instead of the members is refused', async (t) => {
    const members = { advertisedUrl: '127.0.0.1:23790', prefix: '', ttlSeconds: 0 };
    const proxy = await proxyFor(t, [first.clientAddress], { members });
    const words = ['member', 'add', 'b', '--learner', `--peer-urls=${peerUrl}`];
    const through = { clientAddress: proxy.address };
    const { stderr } = await kvorum(through, ...words, `--settings-file=${file}`);
    assert.match(stderr, /set --endpoints to a member/);
    assert.deepEqual([await memberCount(), existsSync(file)], [1, false]);
  });

  await t.test('the output is the usual one, and the notes say what is left to do', async () => {
    const { stdout, stderr } = await add('b', peerUrl);
    const printed = [...stdout.matchAll(/^(ETCD_\w+)="(.*)"$/gm)];
    assert.match(stdout, /^Member +\w+ added as learner to cluster +\w+\n\n(?:ETCD_.*\n){4}$/);
    const variables = variablesIn(file);
    for (const [, name = '', value = ''] of printed) {
      assert.deepEqual(variables[name]?.split(',').sort(), value.split(',').sort());
    }
    assert.equal(variables.ETCD_DATA_DIR, first.dataDirectory);
    assert.equal(statSync(file).mode & 0o777, 0o600);
    assert.match(variables.ETCD_LISTEN_CLIENT_URLS ?? '', /^http:\/\/127\.0\.0\.1:\d+$/);
    assert.match(stderr, /^Left out.*ETCD_LEADER_PRIORITY/m);
    assert.ok(stderr.includes(`The new machine also needs ${first.dataDirectory}, ${directory}\n`));
  });

  await t.test('a member that is added already still gets its file', async () => {
    const { stderr } = await add('b', peerUrl, `${file}.2`);
    // An id is made from the URL and the second, as in etcd.
    assert.match(stderr, /^Wrote [\s\S]*(?:Peer URLs|member ID) already exist/);
    assert.equal(readFileSync(`${file}.2`, 'utf8'), readFileSync(file, 'utf8'));
  });

  await t.test('a member that has not started is listed by its id', async () => {
    // It shares the machine of b.
    await add(
      'c',
      `http://0.0.0.0:${(await freePortPair()) + 1}`,
      `${file}.3`,
      '--setting=ETCD_DATA_DIR=/c',
    );
    const names = variablesIn(`${file}.3`)
      .ETCD_INITIAL_CLUSTER?.replace(/=[^,]*/g, '')
      .split(',');
    assert.equal(new Set(names?.filter(Boolean)).size, 3);
  });

  await t.test('the file of a running member stays, and so does the cluster', async () => {
    const own = join(directory, 'own.env');
    const text = settingsText({ ETCD_NAME: first.name });
    writeFileSync(own, text);
    const { stderr } = await add('d', 'http://127.0.0.1:2', own);
    assert.ok(stderr.includes(`has the settings of member ${first.name}`), stderr);
    assert.deepEqual([await memberCount(), readFileSync(own, 'utf8')], [3, text]);
  });

  await t.test('so does the file of a member that has not started', async () => {
    const before = readFileSync(file, 'utf8');
    assert.match((await add('d', 'http://127.0.0.1:2')).stderr, /has the settings of member/);
    assert.equal(readFileSync(file, 'utf8'), before);
  });

  await t.test('an edited file stays, and so does the cluster', async () => {
    appendFileSync(file, 'ETCD_UI=true\n');
    const before = readFileSync(file, 'utf8');
    assert.match((await add('d', 'http://127.0.0.1:2')).stderr, /has been edited/);
    assert.deepEqual([await memberCount(), readFileSync(file, 'utf8')], [3, before]);
  });

  await t.test('with authentication, only root gets the settings', async () => {
    for (const line of ['user add root:r', 'user add shop:s', 'auth enable']) {
      await kvorum(first, ...line.split(' '));
    }
    const ask = async (name: string, password: string): Promise<string> => {
      const post = (path: string, body: object, headers = {}) =>
        fetch(`${first.clientUrl}/v3/${path}`, {
          method: 'POST',
          body: JSON.stringify(body),
          headers,
        });
      const { token } = JSON.parse(
        await (await post('auth/authenticate', { name, password })).text(),
      );
      return (await post('kvorum/settings', {}, { authorization: token })).text();
    };
    assert.match(await ask('root', 'r'), /ETCD_BACKUP_URL/);
    assert.match(await ask('shop', 's'), /permission denied/);
  });
});
