/** What the library makes of its arguments, before anything is started. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defaultConfig, startCluster, startServer } from 'kvorum';
import * as embed from '../../src/embed/index.js';

function warningsOf(t: TestContext): string[] {
  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (text: string) => warnings.push(text));
  return warnings;
}

test('an unknown option gets a warning with the nearest right one, and the server starts', async (t) => {
  const warnings = warningsOf(t);
  const settings = { port: 0, flags: false, members: ['ann'], ports: [1], quotaBackendBytes: 1 };
  await (await Reflect.apply(startServer, undefined, [settings])).stop();
  assert.deepEqual(warnings, [
    'startServer has no option "members". Its options are port, dataDir, log, flags.',
    'startServer has no option "ports". Did you mean port?',
    `startServer has no option "quotaBackendBytes". Did you mean flags: { 'quota-backend-bytes': … }?`,
  ]);
});

test('a field whose name is only similar gets a warning', (t) => {
  const warnings = warningsOf(t);
  Reflect.apply(defaultConfig, undefined, [{ names: ['a'] }]);
  assert.deepEqual(warnings, ['a configuration has no field "names". Did you mean name?']);
});

test('an unknown flag, and an option that would lose the data, are refused', async () => {
  const cases: [unknown, RegExp][] = [
    [{ datadir: 'data' }, /startServer has no option "datadir"\. Did you mean dataDir\?$/],
    [{ 'data-dir': 'data' }, /Did you mean dataDir\?$/],
    [{ flags: { 'max-txn-op': 5 } }, /-max-txn-op\. Did you mean --max-txn-ops\?$/],
    ['data', /startServer takes an object/],
    [null, /startServer takes an object/],
  ];
  // As JavaScript may call it.
  for (const [options, message] of cases) {
    await assert.rejects(Reflect.apply(startServer, undefined, [options]), message);
  }
});

test('an option of another type is refused, and not turned into a text', async () => {
  const cases: [unknown, RegExp][] = [
    [{ dataDir: new URL('file:///data') }, /dataDir must be a string$/],
    [{ flags: ['--name=a'] }, /flags must be an object/],
    [{ flags: '--name=a' }, /flags must be an object/],
    [{ flags: { 'data-dir': null } }, /the flag data-dir is null$/],
    [{ flags: { '--name': 'a' } }, /write the flag --name without dashes in front$/],
  ];
  for (const [options, message] of cases) {
    await assert.rejects(Reflect.apply(startServer, undefined, [options]), message);
  }
  // @ts-expect-error As from a variable of the environment.
  await assert.rejects(startCluster({ members: '3' }), /members must be a number$/);
});

test('a cluster refuses a directory for its data, which it would not keep', async () => {
  for (const options of [{ dataDir: 'data' }, { flags: { 'data-dir': 'data' } }]) {
    // The number of members is checked next, and spares this test a cluster.
    await assert.rejects(
      Reflect.apply(startCluster, undefined, [{ ...options, members: 0 }]),
      /keeps no data/,
    );
  }
});

test('a protection that is given as an option instead of a flag is refused', async () => {
  for (const options of [{ initialRootPasswordFile: 'file' }, { 'client-cert-auth': true }]) {
    for (const start of [startServer, startCluster])
      await assert.rejects(Reflect.apply(start, undefined, [options]), /Did you mean flags: /);
  }
});

test('a field of another type is refused, at any depth, and an undefined one is the default', () => {
  const { clientTls, dataDir } = defaultConfig();
  const cases: [unknown, RegExp][] = [
    [{ quotaBackendBytes: '8Gi' }, /quotaBackendBytes must be a number$/],
    [{ maxTxnOps: '200' }, /maxTxnOps must be a number$/],
    [{ preVote: 0 }, /preVote must be a boolean$/],
    [{ name: 1 }, /name must be a string$/],
    [{ forceNewCluster: 'false' }, /forceNewCluster must be a boolean$/],
    [{ hostWhitelist: 'a.example.com' }, /hostWhitelist must be an array$/],
    [{ clientTls: { ...clientTls, autoTls: 'no' } }, /clientTls.autoTls must be a boolean$/],
    [{ clientTls: { ...clientTls, trustedCAFile: 'a' } }, /Did you mean trustedCaFile\?$/],
  ];
  for (const [given, message] of cases) {
    assert.throws(() => Reflect.apply(defaultConfig, undefined, [given]), message);
  }
  assert.equal(Reflect.apply(defaultConfig, undefined, [{ dataDir: undefined }]).dataDir, dataDir);
});

test('a listener without an address is refused: it would listen on all of them', () => {
  const text = 'http://127.0.0.1:1234';
  const fields = Object.keys(defaultConfig()).filter((name) => name.startsWith('listen'));
  assert.ok(fields.length >= 5);
  for (const field of fields) {
    for (const url of [text, new URL(text), { kind: 'tcp', text, secure: false, port: 1234 }]) {
      const make = () => Reflect.apply(defaultConfig, undefined, [{ [field]: [url] }]);
      assert.throws(make, new RegExp(`${field} takes objects like`));
    }
  }
});

test('a misspelled field of a configuration is refused, and a foreign one is not', async () => {
  const config = { ...defaultConfig(), datadir: 'data' };
  assert.throws(() => defaultConfig(config), /Did you mean dataDir\?$/);
  await assert.rejects(startServer(config), /Did you mean dataDir\?$/);
  const foreign = { name: 'm1', colourOfTheLogo: 'blue' };
  assert.equal(defaultConfig(foreign).name, 'm1');
});

test('the token may be a text or parsed, whichever entry point gets it', () => {
  const simple = { authToken: 'simple', authTokenTtlSeconds: 7 };
  const parsed = embed.defaultConfig(simple);
  assert.deepEqual(parsed.authToken, { kind: 'simple', ttlMs: 7000 });
  const { authToken, authTokenTtlSeconds } = defaultConfig({ authToken: parsed.authToken });
  assert.deepEqual({ authToken, authTokenTtlSeconds }, simple);
  for (const text of ['', 'jwt,sign-method=RS256,priv-key=a.pem,pub-key=b.pem,ttl=1m30s']) {
    assert.equal(defaultConfig(embed.defaultConfig({ authToken: text })).authToken, text);
  }
  assert.throws(() => defaultConfig({ authToken: 'magic' }), /invalid auth options/);
});
