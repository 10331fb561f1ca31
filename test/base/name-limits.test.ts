/** Name servers that do not answer. The system's files and queries are mocks. */
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { test } from 'node:test';
import { type NameSources, SystemNames, systemNames } from '../../src/base/system-names.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

function silentSystem(resolvConf = '') {
  const clock = new ManualClock();
  const files = { '/etc/resolv.conf': resolvConf, '/etc/hosts': '' };
  const asked: string[] = [];
  const ignore = (name: string): Promise<never> => {
    asked.push(name);
    return new Promise(() => {});
  };
  const sources: NameSources = {
    readText: async (path) => files[path],
    hostname: () => 'node',
    lookup: ignore,
    resolveSrv: ignore,
    reverse: ignore,
  };
  /** The virtual time until a lookup fails. */
  const waitedMs = async (lookup: Promise<unknown>): Promise<number> => {
    let failure: unknown;
    lookup.catch((error: unknown) => {
      failure = error;
    });
    const startMs = clock.nowMs();
    for (await turns(); failure === undefined && clock.nowMs() - startMs < 400_000; await turns())
      clock.advance(500);
    assert.match(String(failure), /DNS lookup of \S+: i\/o timeout/);
    return clock.nowMs() - startMs;
  };
  return { names: new SystemNames(sources, clock), clock, files, asked, waitedMs };
}

test('every kind of lookup ends after the time that resolv.conf has at that moment', async () => {
  const { names, files, waitedMs } = silentSystem();
  for (const [resolvConf, limitMs] of [
    ['', 10_000],
    ['options timeout:1 attempts:1', 1000],
    ['nameserver 10.0.0.1\nnameserver 10.0.0.2\noptions timeout:2\noptions attempts:3', 12_000],
    ['options timeout:0 attempts:x', 1000],
    ['options timeout:999 attempts:999', 150_000],
  ] as const) {
    files['/etc/resolv.conf'] = resolvConf;
    assert.equal(await waitedMs(names.reverse('10.0.0.9')), limitMs);
    assert.equal(await waitedMs(names.resolveSrv('_etcd._tcp.test')), limitMs);
    assert.equal(await waitedMs(names.addresses('db.test')), limitMs);
  }
});

test('each name of the search list has that time', async () => {
  const { names, waitedMs } = silentSystem('search a b');
  assert.equal(await waitedMs(names.resolveSrv('_etcd._tcp.db')), 30_000);
  assert.equal(await waitedMs(names.addresses('db')), 30_000);
});

test("a name whose lookup hangs takes one of the system's threads, however often it is needed", async () => {
  const { names, asked, waitedMs } = silentSystem();
  await waitedMs(Promise.any([names.addresses('db'), names.lookup('db', 0)]).catch(firstError));
  await waitedMs(names.addresses('db'));
  assert.deepEqual(asked, ['db']);
});

function firstError({ errors }: AggregateError): never {
  throw errors[0];
}

test('a name of the hosts file does not wait behind lookups that hang', async () => {
  const { names, files, clock } = silentSystem();
  files['/etc/hosts'] = '10.0.0.1 db\nfd00::1 DB\n';
  const found = Promise.all([names.lookup('db', 0), names.lookup('db', 6)]);
  clock.advance(500);
  assert.deepEqual(await found, [['10.0.0.1', 'fd00::1'], ['fd00::1']]);
});

test('other name servers get a new resolver, and no query outlasts its caller', async (t) => {
  let servers = ['192.0.2.1'];
  t.mock.method(Resolver.prototype, 'getServers', () => servers);
  const cancel = t.mock.method(Resolver.prototype, 'cancel', () => {});
  const query = t.mock.method(Resolver.prototype, 'resolveSrv', async () => []);
  await systemNames.resolveSrv('_etcd._tcp.test.');
  await systemNames.resolveSrv('_etcd._tcp.test.');
  servers = ['192.0.2.2'];
  await systemNames.resolveSrv('_etcd._tcp.test.');
  const [first, second, third] = query.mock.calls.map((call) => call.this);
  assert.deepEqual([first === second, second === third], [true, false]);
  assert.equal(cancel.mock.callCount(), 3);
});
