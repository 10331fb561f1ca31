/** What the library makes of its arguments, before anything is started. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as embed from '../../src/embed/index.js';
import { defaultConfig, startCluster, startServer } from '../../src/library/index.js';

test('an unknown option is refused, with the nearest right one', async () => {
  const cases: [unknown, RegExp][] = [
    [{ datadir: 'data' }, /startServer has no option "datadir"\. Did you mean dataDir\?$/],
    [{ 'data-dir': 'data' }, /Did you mean dataDir\?$/],
    [{ quotaBackendBytes: 1 }, /Did you mean flags: \{ 'quota-backend-bytes': … \}\?$/],
    [{ folder: 'data' }, /Its options are port, dataDir, log, flags\.$/],
    [{ flags: { 'max-txn-op': 5 } }, /-max-txn-op\. Did you mean --max-txn-ops\?$/],
    ['data', /startServer takes an object/],
    [null, /startServer takes an object/],
  ];
  // As JavaScript may call it.
  for (const [options, message] of cases) {
    await assert.rejects(Reflect.apply(startServer, undefined, [options]), message);
  }
  // @ts-expect-error There is no such option.
  await assert.rejects(startCluster({ member: 5 }), /Did you mean members\?$/);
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
