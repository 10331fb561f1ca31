/** How configuration files are typed and saved, and the settings of older releases. */

import assert from 'node:assert/strict';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadConfig } from '../../src/config/index.js';
import { systemDependencies } from '../../src/config/load.js';

async function load(argv: string[], variables = {}, file = '', hasData = false) {
  const request = await loadConfig(argv, variables, {
    readTextFile: async () => file,
    detectDefaultHost: () => undefined,
    hasLog: (walDir) => hasData && walDir === join('default.etcd', 'member', 'wal'),
  });
  assert.ok(request.action === 'start');
  const warnings = request.notices.filter(({ level }) => level === 'warn');
  return { ...request.config, warnings: JSON.stringify(warnings) };
}

const read = (file: string, hasData = false) => load(['--config-file=c.yml'], {}, file, hasData);

test('words that only look like numbers are text', async () => {
  for (const word of ['e1', 'E01', '.', '1:30', '0x', '1e', '._', '2024-01-01', '1e999', 'oN']) {
    const { name, dataDir } = await read(`name: ${word}\ndata-dir: ${word}\n`);
    assert.deepEqual([name, dataDir], [word, word]);
  }
});

test('a file is read with any line break, and in UTF-16', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'kvorum-config-'));
  const path = join(directory.path, 'c.yml');
  for (const lineBreak of ['\n', '\r\n', '\r', '\x85']) {
    const text = `\ufeff${['# settings', 'name: ä', 'max-wals: 7', ''].join(lineBreak)}`;
    const littleEndian = Buffer.from(text, 'utf16le');
    for (const bytes of [Buffer.from(text), littleEndian, Buffer.from(littleEndian).swap16()]) {
      await writeFile(path, bytes);
      const { name, maxWals } = await read(await systemDependencies.readTextFile(path));
      assert.deepEqual([name, maxWals], ['ä', 7]);
    }
  }
});

test('lines in quotes and brackets need no indentation', async () => {
  const config = await read(`initial-cluster: "a=http://a:1,\\
b=http://b:1"# the founders
name: "it\\'s"
peer-transport-security:
  allowed-cn: [# who's ]
a's, "b]"
]
  auto-tls: on
`);
  assert.equal(config.initialCluster, 'a=http://a:1,b=http://b:1');
  assert.equal(config.name, "it's");
  assert.deepEqual(config.peerTls.allowedCommonNames, ["a's", 'b]']);
  assert.equal(config.peerTls.autoTls, true);
});

test('aliases may be many, and nested ones are not expanded', async () => {
  const levels = Array.from(
    { length: 200 },
    (_, at) => `k${at + 1}: &a${at + 1} [*a${at}, *a${at}]`,
  );
  assert.equal((await read(`k0: &a0 x\n${levels.join('\n')}\nname: *a0`)).name, 'x');
});

test('a file that cannot be read is refused with line and cause', async () => {
  const cases = {
    'name: a\nmax-wals: *x': /line 2: unknown anchor 'x'/,
    'name: a\nx: &x [*x]': /line 2: unknown anchor 'x'/,
    'x: [\n1,\n]\nname: 1': /number 1 into .* name of type string \(line 4\)/,
    'name: a\n\0\0\0': /line 2: control characters/,
    '\nname: \ufffd': /line 2: invalid UTF-8/,
    '  name: a\nmax-wals: 3': /line 2: Unexpected/,
    'name: a\n<<: 1': /line 2: map merge/,
    'client-transport-security: {{ tls }}': /line 1: invalid map key/,
    'watch-progress-notify-interval: 1:30': /line 1/,
    'name=a': /cannot unmarshal string .* \(line 1\)/,
    [`x: ${'['.repeat(20_000)}${']'.repeat(20_000)}`]: /line 1: /,
  };
  for (const [file, message] of Object.entries(cases)) {
    await assert.rejects(read(file), { name: 'StartError', message });
  }
});

test('whatever a file says in vain gets a warning', async () => {
  const cases = {
    '# name: a': /has no settings/,
    '---\n---\nname: a': /only the first document.*"line":3/,
    'name: a\nfrobnicate: 1': /"key":"frobnicate","line":2/,
    'constructor: 1': /"key":"constructor"/,
    'quota: 8G': /Did you mean quota-backend-bytes/,
    'peer-crl-file: x': /A file cannot set --peer-crl-file/,
    'socket-options:\n  name: a': /Did you mean name, without indentation/,
    'enable-v2: true': /removed feature.*enable-v2/,
  };
  for (const [file, warning] of Object.entries(cases)) {
    assert.match((await read(file, true)).warnings, warning);
  }
  assert.doesNotMatch((await read('name: a\n---\n# end\n')).warnings, /configuration file/);
});

test('what etcd refuses gets a warning if its meaning is plain', async () => {
  const cases = {
    'max-wals: 90\n# \x1b[0m\x02\x18\x1f': /control character.*"line":2/,
    'max-wals: 90\n~: 1': /"key":"null","line":2/,
    'max-wals: 90\n[name]: a': /unknown key.*"line":2/,
    'max-wals: 1:30': /base 60.*Write 90/,
  };
  for (const [file, warning] of Object.entries(cases)) {
    const { name, maxWals, warnings } = await read(file);
    assert.deepEqual([name, maxWals], ['default', 90]);
    assert.match(warnings, warning);
  }
  const { authToken } = await read('auth-token-ttl: 1:00:00');
  assert.deepEqual(authToken, { kind: 'simple', ttlMs: 3_600_000 });
});

test('times may have a unit', async () => {
  const config = await read('watch-progress-notify-interval: 5s\nelection-timeout: 2s');
  assert.deepEqual([config.watchProgressNotifyIntervalMs, config.electionTimeoutMs], [5000, 2000]);
  const { heartbeatIntervalMs, authToken } = await load(['--heartbeat-interval=50ms'], {
    ETCD_AUTH_TOKEN_TTL: '1m',
  });
  assert.deepEqual([heartbeatIntervalMs, authToken], [50, { kind: 'simple', ttlMs: 60_000 }]);
});

test('settings of older releases start', async () => {
  const config = await read(`
peer-transport-security:
  # cert-file:
client-transport-security: { allowed-cn: one }
auto-compaction-mode: ""
discovery:
discovery-fallback: 'proxy'
proxy: 'off'
logger: capnslog
log-outputs: []
debug: true
`);
  assert.equal(config.autoCompaction.mode, 'periodic');
  assert.deepEqual(config.clientTls.allowedCommonNames, ['one']);
  assert.deepEqual([config.logging.level, config.logging.outputs], ['debug', ['stderr']]);
  const variables = { ETCD_LOGGER: 'capnslog', ETCD_DISCOVERY_FALLBACK: 'proxy', ETCD_NAME: 'a' };
  const flags = ['--name', 'a', '--v2-deprecation=not-yet', '--experimental-enable-v2v3=/v2'];
  assert.match((await load(flags, variables)).warnings, /capnslog.*discovery-fallback/);
});

test('a removed way to find the cluster is refused, unless the member has its data', async () => {
  for (const file of ['discovery: http://127.0.0.1:1/v2/keys/x', "proxy: 'on'", 'proxy: on']) {
    await assert.rejects(read(file), /is no longer supported/);
    assert.match((await read(file, true)).warnings, /removed feature/);
  }
});
