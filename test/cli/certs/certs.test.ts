import assert from 'node:assert/strict';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'node:test';
import { shellLine } from '../../../src/base/shell-line.js';
import { endOf, hostsOf } from '../../../src/cli/certs/ca.js';
import { CertificatePlan } from '../../../src/cli/certs/plan.js';
import { parseSubjects } from '../../../src/cli/certs/subjects.js';
import { writeAll } from '../../../src/cli/certs/writes.js';
import { checkIssued, readKeyPair } from '../../../src/transport/index.js';
import { threeMachines } from '../../docs/recipes.js';
import { needsPosix } from '../../support/platforms.js';
import { Certs, printedCommands, variablesIn } from './run.js';

const DAY_MS = 24 * 3600 * 1000;
const KEYS = /\.key$/;
const HOLDERS = parseSubjects(['m1=10.0.0.1'], ['root'], []);

const daysLeft = (certs: Certs, name: string): number =>
  Math.round((endOf(certs.certificate(name)) - Date.now()) / DAY_MS);

/** Throws unless a member would accept the files of this name, on a clock that is off by `skewMs`. */
function check(certs: Certs, name: string, role: 'client' | 'server' = 'client', skewMs = 0): void {
  const { leaf } = readKeyPair(certs.path(`${name}/tls.crt`), certs.path(`${name}/tls.key`));
  for (const ca of ['ca.crt', `${name}/ca.crt`]) {
    checkIssued(leaf, certs.certificate(ca), role, Date.now() + skewMs);
  }
}

function planAt(certs: Certs, daysAgo: number): CertificatePlan {
  const plan = new CertificatePlan(
    certs.directory,
    { unixMs: Date.now() - daysAgo * DAY_MS, days: 365 },
    'kvorum',
  );
  plan.create(HOLDERS);
  return plan;
}

test(
  'each member and client gets a directory, and only the owner can read keys, whatever the umask',
  needsPosix('file modes'),
  async (t) => {
    for (const umask of [0o000, 0o077]) {
      const certs = new Certs(t, 'etc/etcd/certs');
      const before = process.umask(umask);
      await certs.run('create m1=10.0.0.1 --client root').finally(() => process.umask(before));
      const modes = ['.', 'm1', ...Object.keys(certs.contents())].map(
        (name) => `${(statSync(certs.path(name)).mode & 0o777).toString(8)} ${name}`,
      );
      assert.deepEqual(modes, [
        '700 .',
        '700 m1',
        '644 .gitignore',
        '644 ca.crt',
        '600 ca.key',
        '644 m1/ca.crt',
        '600 m1/etcd.env',
        '644 m1/tls.crt',
        '600 m1/tls.key',
        '644 root/ca.crt',
        '644 root/tls.crt',
        '600 root/tls.key',
      ]);
    }
  },
);

test('members serve and dial, clients only dial, also where the clock is 14 hours behind', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=10.0.0.1 --client root,shop --anonymous-client proxy');
  const names = ['m1', 'root', 'shop', 'proxy'];
  assert.deepEqual(
    names.map((name) => certs.certificate(`${name}/tls.crt`).subject),
    ['OU=m1\nCN=kvorum-member', 'CN=root', 'CN=shop', 'OU=proxy'],
  );
  for (const name of names) check(certs, name, 'client', -14 * 3600 * 1000);
  check(certs, 'm1', 'server');
  assert.throws(() => check(certs, 'root', 'server'), /incompatible key usage/);
  assert.deepEqual([daysLeft(certs, 'ca.crt'), daysLeft(certs, 'm1/tls.crt')], [3650, 365]);
});

test('addresses are taken as people have them, and survive a renewal', async (t) => {
  const certs = new Certs(t);
  const addresses = {
    'DB.Example.com.': 'db.example.com',
    'bücher.example': 'xn--bcher-kva.example',
    '*.db.svc': '*.db.svc',
    'db_1:2380': 'db_1',
    'https://10.0.0.1:2380/': '10.0.0.1',
    '2001:DB8:0:0::1': '2001:db8::1',
    'http://[2001:db8::]:2379': '2001:db8::',
    '[fd00:0:0:1:0:0:0:20]': 'fd00:0:0:1::20',
    '::ffff:10.0.0.9': '10.0.0.9',
  };
  const line = `create m1=${Object.keys(addresses)}`;
  const expected = [...Object.values(addresses), 'localhost', '127.0.0.1', '::1'].sort();
  for (const step of [line, 'renew']) {
    await certs.run(step);
    assert.deepEqual(hostsOf(certs.certificate('m1/tls.crt')).sort(), expected);
  }
  assert.match(await certs.run(line), /^Kept /);
});

test('a value of --initial-cluster names the members and their ports', async (t) => {
  const list =
    'a=http://[fd00::1]:7001,a=http://10.0.0.1:7001,b=https://b.example:2379,c=b.example';
  const certs = new Certs(t);
  await certs.run(`create ${list}`);
  const files = ['a', 'b', 'c'].map((name) => variablesIn(certs.path(`${name}/etcd.env`)));
  const cluster = 'a=https://[fd00::1]:7001,b=https://b.example:2380,c=https://b.example:2390';
  assert.deepEqual(
    files.map((file) => [file.ETCD_INITIAL_CLUSTER, file.ETCD_LISTEN_CLIENT_URLS]),
    [
      [cluster, 'https://[fd00::1]:7000,https://127.0.0.1:7000'],
      [cluster, 'https://0.0.0.0:2379'],
      [cluster, 'https://0.0.0.0:2389'],
    ],
  );
});

test('the recipe for three machines has the commands that are printed', async (t) => {
  const { create, service, shell } = threeMachines();
  const printed = printedCommands(await new Certs(t).run(create.replace('kvorum certs ', '')));
  assert.deepEqual(printed.slice(0, 2), [service, shell]);
});

test('bad input is refused before anything is written', async (t) => {
  const certs = new Certs(t);
  const refusals: [RegExp, ...string[]][] = [
    [/name a member/, '--days=1'],
    [/is not NAME=ADDRESS/, 'root', '10.0.0.1', 'm1=a b'],
    [/invalid name/, '../m=a', 'a/b=a', '.=a', '..=a', '=a', 'a\\b=a', `${'n'.repeat(65)}=a`],
    [/invalid name/, '--client=', '--client=,', '--client=-a', '--client=a:', 'a:b=c'],
    [/invalid name "\\x1b\[2J"/, '--client=\x1b[2J'],
    [/that of the CA's file/, 'ca.key=a', '--client=CA.crt'],
    [/given twice/, 'm1=a --client=m1', 'm1=a M1=b'],
    [/could join as a member/, '--client=kvorum-member'],
    [/has no address/, 'm=', 'm=,a'],
    [/invalid address/, 'm=10.0.0.256', 'm=10.0.1', 'm=010.0.0.1', 'm=10.0.0.0/24'],
    [
      /invalid address/,
      'm=fe80::1%eth0',
      'm=[a]',
      'm=a..b',
      'm=a.*.b',
      'm=unix://a',
      'm=u@a',
      'm=a:b',
    ],
    [/the address that others dial/, 'm=0.0.0.0', 'm=https://[::]:2380'],
    [/port is out of range/, 'm=a:0', 'm=a:65536'],
    [/cannot dial/, 'm=*.a.b'],
    [/--days must be/, 'm=a --days=0', 'm=a --days=36501'],
  ];
  for (const [error, ...lines] of refusals) {
    for (const line of lines) await certs.refuses(`create ${line}`, error);
  }
  await certs.refuses('renew', /ca\.crt does not exist/);
});

test('a second run keeps what exists, and adds members and addresses', async (t) => {
  const certs = new Certs(t);
  const first = await certs.run('create m1=10.0.0.1 m2=10.0.0.2');
  const before = certs.contents();
  assert.deepEqual(
    printedCommands(await certs.run('create m1=10.0.0.1 m2=10.0.0.2')),
    printedCommands(first),
  );
  const [add] = printedCommands(await certs.run('create m3=10.0.0.3'));
  assert.match(
    add ?? '',
    /^kvorum member add m3 --learner --peer-urls=https:\/\/10.0.0.3:2380 '?--settings-file=.*m3\/etcd.env'?$/,
  );
  assert.deepEqual(certs.contents(/^(?!m3)/), before);

  const keys = certs.contents(KEYS);
  assert.match(await certs.run('create m1=10.1.0.1'), /^Renewed .* 10\.0\.0\.1, .*10\.1\.0\.1\n/);
  assert.deepEqual(certs.contents(KEYS), keys);
  check(certs, 'm1');
});

test('the steps for a later member leave the service of another on its machine alone', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=10.0.0.1');
  assert.doesNotMatch(await certs.run('create m2=10.0.0.1:2390'), /\/etc\//);
  // With the same port, it can only be a replacement.
  assert.match(await certs.run('create m3=10.0.0.1'), /etcd.env \/etc\/default\/etcd/);
});

test('a line that has grown or changed creates no second cluster', async (t) => {
  const certs = new Certs(t);
  await certs.run('create m1=10.0.0.1');
  const grown = await certs.run('create m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3');
  assert.deepEqual(grown.match(/member add \w+/g), ['member add m2', 'member add m3']);
  assert.doesNotMatch(grown, /Created .*etcd\.env/);
  assert.match(
    await certs.run('create m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3'),
    /If one of these members has run already/,
  );
  for (const line of ['m3=10.0.0.4', 'm1=10.1.0.1 m2=10.1.0.2 m3=10.1.0.3']) {
    const moved = await certs.run(`create ${line}`);
    assert.match(moved, /m3\/tls.crt'? to its member/);
    assert.deepEqual(printedCommands(moved), []);
  }
});

test('a run that is killed after any file is completed by the next, with the same keys', async (t) => {
  const total = planAt(new Certs(t), 0).writes.length;
  for (let count = 1; count < total; count++) {
    const certs = new Certs(t);
    const { writes } = planAt(certs, 0);
    await writeAll(writes.slice(0, count));
    const keys = certs.contents(KEYS);
    const next = dirname(writes[count]?.path ?? '');
    mkdirSync(next, { recursive: true });
    writeFileSync(join(next, '.kvorum-0123456789abcdef.tmp'), 'half a file');
    await certs.run('create m1=10.0.0.1 --client root');
    for (const name of ['m1', 'root']) check(certs, name);
    assert.deepEqual({ ...certs.contents(KEYS), ...keys }, certs.contents(KEYS));
    assert.deepEqual(certs.contents(/\.tmp$/), {});
  }
});

test('of two runs at once, the later does not overwrite a key', async (t) => {
  const certs = new Certs(t);
  const [first, second] = [planAt(certs, 0), planAt(certs, 0)];
  await writeAll(first.writes);
  const before = certs.contents();
  await assert.rejects(writeAll(second.writes), /another run has just made it/);
  assert.deepEqual(certs.contents(), before);
});

test('a renewal replaces only the named certificates, whole, and needs no key but that of the CA', async (t) => {
  const certs = new Certs(t);
  await writeAll(planAt(certs, 400).writes);
  const others = /^(?!m1\/tls\.crt)/;
  const [before, { ino }] = [certs.contents(others), statSync(certs.path('m1/tls.crt'))];
  assert.throws(() => check(certs, 'm1'), /expired/);
  await certs.run('renew m1');
  check(certs, 'm1');
  assert.deepEqual(certs.contents(others), before);
  assert.notEqual(statSync(certs.path('m1/tls.crt')).ino, ino);

  rmSync(certs.path('root/tls.key'));
  await certs.run('renew --days=30');
  assert.deepEqual([daysLeft(certs, 'm1/tls.crt'), daysLeft(certs, 'root/tls.crt')], [30, 30]);
});

test('certificates end with their CA, which can be renewed so that old and new files work together', async (t) => {
  const certs = new Certs(t);
  await writeAll(planAt(certs, 3640).writes);
  const { stderr } = await certs.attempt('renew');
  const [, advice = ''] = /^Warning: the CA expires .*`kvorum certs (.*)`\n$/.exec(stderr) ?? [];
  assert.equal(daysLeft(certs, 'm1/tls.crt'), 10);
  const [oldCa, oldLeaf] = [certs.certificate('ca.crt'), certs.certificate('m1/tls.crt')];
  const keys = certs.contents(KEYS);
  assert.equal(advice, shellLine('renew', '--ca', `--dir=${certs.directory}`));
  await certs.run('renew --ca');
  assert.deepEqual([daysLeft(certs, 'm1/ca.crt'), daysLeft(certs, 'm1/tls.crt')], [3650, 365]);
  checkIssued(oldLeaf, certs.certificate('ca.crt'), 'server', Date.now());
  checkIssued(certs.certificate('m1/tls.crt'), oldCa, 'server', Date.now());
  assert.deepEqual(certs.contents(KEYS), keys);
});

test('an expired CA signs nothing until it is renewed', async (t) => {
  const certs = new Certs(t);
  await writeAll(planAt(certs, 4000).writes);
  for (const line of ['renew', 'create m2=a']) await certs.refuses(line, /CA expired .*renew --ca/);
  await certs.run('renew --ca --days=36500');
  check(certs, 'root', 'client', 36_000 * DAY_MS);
});

test('files that do not fit are refused', async (t) => {
  const [good, other] = [new Certs(t), new Certs(t)];
  for (const certs of [good, other]) await certs.run('create m1=10.0.0.1 --client root');
  const remove = (name: string) => (at: string) => rmSync(join(at, name));
  const copy = (from: string, name: string) => (at: string) => cpSync(from, join(at, name));
  const cases: [(directory: string) => void, string, RegExp][] = [
    [() => {}, 'renew m1 m9', /no certificate for "m9", only for m1, root/],
    [() => {}, 'create m2=a root=b', /is for a client/],
    [remove('ca.key'), 'create m2=a', /ca\.key is missing/],
    [remove('ca.crt'), 'create m2=a', /a certificate for m1 but no ca\.crt/],
    [remove('m1/tls.key'), 'create m1=a', /tls\.key is missing/],
    [copy(other.path('ca.key'), 'ca.key'), 'renew', /private key does not match/],
    [copy(other.path('m1/tls.key'), 'm1/tls.key'), 'create m1=a', /private key does not match/],
    [copy(other.path('root/tls.crt'), 'root/tls.crt'), 'renew', /was not made for root/],
    [copy(good.path('root/tls.crt'), 'm1/tls.crt'), 'renew', /was not made for m1/],
    [copy(good.path('ca.crt'), 'm2/tls.key'), 'create m2=a', /certificate rather than a key/],
    [copy(good.path('ca.crt'), 'm2'), 'create m2=a', /m2 is not a directory/],
    [
      (at) => appendFileSync(join(at, 'ca.crt'), readFileSync(good.path('ca.key'))),
      'renew --ca',
      /also holds a key/,
    ],
  ];
  for (const [damage, line, error] of cases) {
    const certs = new Certs(t);
    cpSync(good.directory, certs.directory, { recursive: true });
    damage(certs.directory);
    await certs.refuses(line, error);
  }
});

test("a key in ca.crt is not copied to a member's directory", async (t) => {
  const certs = new Certs(t);
  await certs.run('create --client root');
  appendFileSync(certs.path('ca.crt'), readFileSync(certs.path('ca.key')));
  await certs.run('create m1=a');
  assert.doesNotMatch(readFileSync(certs.path('m1/ca.crt'), 'utf8'), /KEY/);
});
