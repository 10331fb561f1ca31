import assert from 'node:assert/strict';
import test from 'node:test';
import { describeSettings, loadConfig } from '../../src/config/index.js';

test('the settings that a member goes by have the names of their flags, and no secret', async () => {
  const argv = [
    '--name=m1',
    '--listen-client-urls=http://127.0.0.1:1',
    '--auto-compaction-retention=1h',
    '--advertise-client-urls=http://127.0.0.1:1',
    '--discovery-password=secret',
  ];
  const request = await loadConfig(
    argv,
    {},
    {
      readTextFile: () => Promise.reject(new Error('no file is read')),
      detectDefaultHost: () => '',
    },
  );
  assert.ok(request.action === 'start');
  const settings = describeSettings(request.config);
  assert.equal(settings.name, 'm1');
  assert.deepEqual(settings['listen-client-urls'], ['http://127.0.0.1:1']);
  assert.equal(settings['auto-compaction-retention'], '1h0m0s');
  assert.equal(settings['quota-backend-bytes'], 2 ** 31);
  assert.doesNotMatch(JSON.stringify(settings), /secret/);
});
