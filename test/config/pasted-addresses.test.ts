import assert from 'node:assert/strict';
import test from 'node:test';
import { openStorage } from '../../src/backup/index.js';
import { splitAddresses } from '../../src/base/go/endpoint.js';
import { adviceFor } from '../../src/daemon/advice.js';
import { needsPosix } from '../support/platforms.js';
import { loadForFirstStart } from './first-start.js';

async function startOf(argv: readonly string[], environment = {}) {
  const request = await loadForFirstStart(argv, environment);
  return request.action === 'start' ? request : assert.fail('no configuration');
}

test('a list of addresses may come from an environment file or a log', () => {
  for (const [a, b] of [
    ['10.0.0.1:1', 'http://b:2'],
    ['[::1]:1', '[fe80::1]'],
  ]) {
    for (const list of [
      `${a},${b}`,
      `"${a},${b}"\r`,
      `'${a}, ${b}'`,
      `"${a}","${b}"`,
      `${a},${b},`,
      `["${a}", "${b}"]`,
      `[${a} ${b}]`,
      `${a}\n${b}\n`,
    ]) {
      assert.deepEqual(splitAddresses(list), [a, b], list);
    }
  }
});

test("a socket's path keeps its spaces, quotes and brackets", () => {
  assert.deepEqual(splitAddresses("unix:///Jo's disk/[a],b:1"), ["unix:///Jo's disk/[a]", 'b:1']);
});

test('a refused URL is shown as it should be', async () => {
  for (const [given, meant] of Object.entries({
    '127.0.0.1:2379': 'http://127.0.0.1:2379',
    'https://127.0.0.1:2379/': 'https://127.0.0.1:2379',
    '["http://[::1]:1","localhost:2"]': 'http://[::1]:1,http://localhost:2',
  })) {
    const advice = `Did you mean ${meant}?`;
    await assert.rejects(startOf([], { ETCD_LISTEN_CLIENT_URLS: given }), { advice });
  }
});

const NO_SHARES = needsPosix('file URLs in which a host is no network share');

test('a file URL with two slashes is shown with three', NO_SHARES, async () => {
  await assert.rejects(openStorage('file://mnt/backups'), /three slashes: file:\/\/\/mnt\/backups/);
});

test('a variable of the server keeps its quotes, and the log says so', async () => {
  const { config, notices } = await startOf([], { ETCD_INITIAL_CLUSTER_TOKEN: '"a"' });
  assert.equal(config.initialClusterToken, '"a"');
  const warning = notices.find(({ message }) => message.includes('quotes'));
  assert.equal(warning?.fields?.['variable-name'], 'ETCD_INITIAL_CLUSTER_TOKEN');
  await assert.rejects(startOf([], { ETCD_ELECTION_TIMEOUT: '"1000"' }), { advice: /quotes/ });
});

test('no other program is blamed if two URLs of the member overlap', async () => {
  const advice = async (place: object, clients: string, ...flags: string[]): Promise<string> => {
    const urls = [`--listen-client-urls=${clients}`, '--advertise-client-urls=http://a:1'];
    const error = Object.assign(new Error(), { code: 'EADDRINUSE', syscall: 'listen' }, place);
    return adviceFor(error, (await startOf([...urls, ...flags])).config) ?? '';
  };
  const tcp = { address: '127.0.0.1', port: 1 };
  const unix = { address: '/run/s', port: -1 };
  assert.match(
    await advice(tcp, 'http://0.0.0.0:1,http://127.0.0.1:1'),
    /^--listen-client-urls http:..0.0.0.0:1 and --listen-client-urls http:..127.0.0.1:1 overlap/,
  );
  assert.match(
    await advice(tcp, 'http://127.0.0.1:1', '--listen-metrics-urls=http://localhost:1'),
    /and --listen-metrics-urls http:..localhost:1 overlap/,
  );
  assert.match(await advice(unix, 'unix:///run/s', '--listen-peer-urls=unix:///run/s'), /overlap/);
  assert.match(
    await advice(
      tcp,
      'http://127.0.0.1:1,https://127.0.0.1:1',
      '--listen-peer-urls=http://[::1]:1',
    ),
    /^another program .* --listen-client-urls$/,
  );
  assert.match(
    await advice(unix, 'http://127.0.0.1:1', '--listen-peer-urls=unix:///run/s'),
    /^another program .* --listen-peer-urls$/,
  );
});
