/** Names are resolved and compared as in etcd. The hosts file and the name server are mocks. */
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { splitEndpoint } from '../../src/base/go/endpoint.js';
import { silentLogger } from '../../src/base/logger.js';
import { type NameSources, SystemNames } from '../../src/base/system-names.js';
import { defaultConfig } from '../../src/config/index.js';
import { verifyInitialMember } from '../../src/discovery/own-urls.js';
import { DnsServer } from '../cluster/support/dns-server.js';

const HOSTS = '10.0.0.1 one.db.test One # first\r\n::ffff:10.0.0.1\tuno\n10.0.0.2 two\n';
const ADDRESSES: Readonly<Record<string, string[]>> = {
  'one.db.test': ['fd00::1', '10.0.0.1'],
  one: ['10.0.0.1'],
  two: ['10.0.0.2'],
};

function namesOf(resolvConf = '', sources: Partial<NameSources> = {}): SystemNames {
  return new SystemNames({
    readText: async (path) => (path === '/etc/hosts' ? HOSTS : resolvConf),
    hostname: () => 'node.own.test',
    lookup: async (host) => ADDRESSES[host] ?? Promise.reject(new Error('no such host')),
    resolveSrv: (name) => Promise.reject(new Error(`no ${name}`)),
    reverse: async () => ['from.dns.test'],
    ...sources,
  });
}

function verify(advertised: string[], listed: string[], names = namesOf()) {
  const config = defaultConfig({
    initialAdvertisePeerUrls: advertised.map((address) => `http://${address}`),
    initialCluster: listed.map((address) => `default=http://${address}`).join(),
  });
  const clock = { setTimeout: (callback: () => void) => systemClock.setTimeout(callback, 0) };
  return verifyInitialMember(config, { clock, logger: silentLogger, names });
}

test('the advertised URL and the listed one may be two spellings of an address', async () => {
  for (const [advertised = '', listed = ''] of [
    ['one.db.test:1', 'one:1'],
    ['10.0.0.1:1', 'one.db.test:1'],
    ['[fd00:0::1]:1', 'one.db.test:1'],
    ['UNKNOWN:1', 'unknown:1'],
    ['uno.:1', 'one:1'],
  ]) {
    const members = await verify([advertised, 'two:1'], ['10.0.0.2:1', listed]);
    assert.ok(members.get('default')?.includes(`http://${listed}`));
  }
  await assert.rejects(verify(['one:1'], ['two:1']), /but missing from/);
  await assert.rejects(verify(['one:1'], ['one.db.test:2']), /but missing from/);
  await assert.rejects(verify(['one:1', '10.0.0.1:1'], ['one:1', 'two:1']), /but missing from/);
});

test('a name that is not known yet is asked for again, for a while', async () => {
  let asked = 0;
  const lookup = async () => (++asked < 3 ? Promise.reject(new Error('not yet')) : ['10.0.0.1']);
  assert.equal((await verify(['pod:1'], ['10.0.0.1:1'], namesOf('', { lookup }))).size, 1);
  await assert.rejects(verify(['pod:1'], ['one:1']), /failed to resolve pod .*no such host/);
});

test('the SRV records of a short domain are found with the search list of a pod', async (t) => {
  const dns = await DnsServer.start(t);
  const record = { priority: 0, weight: 0, port: 2380, target: 'one.db.test' };
  dns.services.set('_etcd-server._tcp.etcd.default.svc.cluster.test', [record]);
  const resolver = new Resolver();
  resolver.setServers([dns.address]);
  const resolvConf = 'search default.svc.cluster.test cluster.test\noptions ndots:5\n';
  const names = namesOf(resolvConf, { resolveSrv: (name) => resolver.resolveSrv(name) });
  assert.equal((await names.resolveSrv('_etcd-server._tcp.etcd.default.svc'))[0]?.port, 2380);
  await assert.rejects(names.resolveSrv('_etcd-server._tcp.none'), /_tcp\.none$/);
});

test('the search list comes before a name with few dots, and after one with many', async (t) => {
  const asked = async (resolvConf: string, name: string): Promise<string> => {
    const resolveSrv = t.mock.fn((_: string) => Promise.reject(new Error('none')));
    await assert.rejects(namesOf(resolvConf, { resolveSrv }).resolveSrv(name));
    return resolveSrv.mock.calls.map((call) => call.arguments[0]).join(' ');
  };
  assert.equal(await asked('search a b', 's.t'), 's.t s.t.a s.t.b');
  assert.equal(await asked('search a .\noptions edns0 ndots:2', 's.t'), 's.t.a s.t');
  assert.equal(await asked('search a\ndomain b\n#search c', 's.t'), 's.t s.t.b');
  assert.equal(await asked('', 's.t'), 's.t s.t.own.test');
  assert.equal(await asked('search a', 's.t.'), 's.t.');
});

test('an address has every name of the hosts file, and IPv4 comes first', async () => {
  assert.deepEqual(await namesOf().reverse('10.0.0.1'), ['one.db.test', 'One', 'uno']);
  assert.deepEqual(await namesOf().reverse('10.0.0.9'), ['from.dns.test']);
  assert.deepEqual(await namesOf().addresses('one.db.test'), ['10.0.0.1', 'fd00::1']);
});

test('endpoints may have a zone, and a host may be called http', () => {
  assert.equal(splitEndpoint('https://[fe80::1%25eth0]:1').address, '[fe80::1%eth0]:1');
  assert.deepEqual(splitEndpoint('http:1'), {
    address: 'http:1',
    isUnix: false,
    isSecure: undefined,
  });
});
